/** Parses the `oss://` locations and the storage properties of external Iceberg catalogs. */
import { chooseOssServer, findOssRegion, parseOssBucket } from "../oss/oss-bucket.ts";
import type { OssKeys } from "../oss/oss-credentials.ts";
import { toOssPlace } from "./oss-kind.ts";
import type { StorageAccess } from "./store-kind.ts";
import { failForeignEndpoint, splitFolder, type UriKind } from "./uri-kind.ts";

/** The property names for the access key id, its secret and the security token, in Iceberg's Java, Rust and Python libraries. */
const KEY_PROPERTIES = [
  ["client.access-key-id", "client.access-key-secret", "client.security-token"],
  ["oss.access-key-id", "oss.access-key-secret", "oss.security-token"],
  ["s3.access-key-id", "s3.secret-access-key", "s3.session-token"],
] as const;

export const OSS_URIS: UriKind = {
  spellings: /^oss:\/\//i,
  start: "oss://",
  locate(path, access, own, fail) {
    const [bucket = "", ...parts] = path.split("/");
    if (!/^[a-z0-9-]+$/.test(bucket)) throw fail("a bucket name without an endpoint or options");
    parseOssBucket(`${bucket}?region=cn-hangzhou`, fail, "oss://BUCKET/PREFIX");
    if (!/^(?:none)?$/i.test(access["s3.sse.type"] ?? ""))
      throw fail("no s3.sse.type for an oss:// location", "Remove it from the catalog, and turn on the bucket's default encryption.");
    const keys = readKeys(access, fail);
    const ownEndpoint = own.access["oss.endpoint"];
    const endpoint = access["oss.endpoint"] || access["s3.endpoint"] || ownEndpoint;
    const ofHost = endpoint && findOssRegion(endpoint.includes("://") ? endpoint : `https://${endpoint}`);
    const ownRegion = ownEndpoint === undefined ? undefined : own.access["s3.region"];
    const region = ofHost || access["s3.region"] || access["client.region"] || ownRegion;
    const server = chooseOssServer(bucket, { region, endpoint }, (expected) => fail(`${expected} from the catalog or from table.store`));
    const isAlibaba = server.endpoint.startsWith("https:") && findOssRegion(server.endpoint) !== undefined;
    if (keys === undefined && !isAlibaba && server.endpoint !== ownEndpoint) throw failForeignEndpoint(fail, server.endpoint);
    const { prefix, folder } = splitFolder(parts);
    return { place: toOssPlace({ bucket, prefix, ...server }, keys), folder, login: JSON.stringify([server, keys]) };
  },
  properties: /^(?:oss\.endpoint|(?:oss|client)\.(?:access-key-(?:id|secret)|security-token))$/,
  findEndMs: (access) => (access["client.access-key-id"] || access["oss.access-key-id"] ? Number.POSITIVE_INFINITY : undefined),
};

function readKeys(access: StorageAccess, fail: (expected: string) => Error): OssKeys | undefined {
  const names = KEY_PROPERTIES.find((each) => each.some((name) => access[name]));
  if (names === undefined) return undefined;
  const [accessKeyId, accessKeySecret, securityToken] = names.map((name) => access[name] || undefined);
  if (accessKeyId === undefined || accessKeySecret === undefined)
    throw fail(`both ${names[0]} and ${names[1]} from the catalog, or neither`);
  // Credentials that are not valid in an HTTP header are rejected here. Otherwise the runtime would throw an error that quotes them.
  if (/[^!-~]/.test(accessKeyId + (securityToken ?? ""))) throw fail("credentials in ASCII and without spaces from the catalog");
  return { accessKeyId, accessKeySecret, securityToken };
}
