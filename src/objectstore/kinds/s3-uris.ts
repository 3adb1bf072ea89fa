/** Parses the `s3://` locations and the `s3.*` properties of external Iceberg catalogs. This file must not load the AWS SDK. */
import { isDirectoryBucket, parseS3Bucket } from "../s3/s3-bucket.ts";
import type { Credentials } from "../s3/s3-credentials.ts";
import { type HeaderOptions, parseHeaderOptions } from "../s3/s3-header-options.ts";
import { toS3Place } from "./s3-kind.ts";
import type { StorageAccess } from "./store-kind.ts";
import { type Fail, failForeignEndpoint, splitFolder, type UriKind } from "./uri-kind.ts";

/** Matches AWS's own endpoints, which the SDK derives from the region alone. */
const AWS_ENDPOINT = /^https:\/\/s3(?:\.([a-z]{2}(?:-[a-z]+)+-\d+))?\.amazonaws\.com$/;

/** Maps each value of Iceberg's property `s3.sse.type` (server-side encryption) to the value of the option `sse` in Weir's `s3://` URLs. */
const SSE_BY_TYPE: ReadonlyMap<string, string> = new Map([
  ["s3", "AES256"],
  ["kms", "aws:kms"],
  ["dsse-kms", "aws:kms:dsse"],
]);

export const S3_URIS: UriKind = {
  spellings: /^s3[an]?:\/\//i,
  start: "s3://",
  locate(path, access, own, fail) {
    const [bucket = "", ...parts] = path.split("/");
    if (parseS3Bucket(bucket, fail, "s3://BUCKET/PREFIX").bucket !== bucket) throw fail("a bucket name without options");
    if (isDirectoryBucket(bucket)) throw fail("a general purpose bucket, because it lists a table's files in their order");
    const credentials = readCredentials(access, fail);
    const server = chooseServer(access, own.access, credentials !== undefined, fail);
    const isOwnServer = server.endpoint === readEndpoint(own.access, fail);
    const checksum = isOwnServer ? own.checksum : undefined;
    // The header options of `table.store`, such as its KMS key, apply only to tables in the same bucket. The readers of another bucket may
    // have no access to that key.
    const ownOptions = isOwnServer && `${own.uri}/`.startsWith(`s3://${bucket}/`) ? own.headerOptions : undefined;
    const headerOptions = addEncryption(ownOptions, access, fail);
    const { prefix, folder } = splitFolder(parts);
    const place = toS3Place({ bucket, prefix, ...server, checksum, headerOptions }, credentials);
    return { place, folder, login: JSON.stringify([server, credentials, headerOptions]) };
  },
  properties:
    /^(?:s3\.(?:access-key-id|secret-access-key|session-token(?:-expires-at-ms)?|endpoint|region|path-style-access|sse\.(?:type|key))|client\.region)$/,
  findEndMs(access) {
    if (!access["s3.access-key-id"]) return undefined;
    const endMs = Number(access["s3.session-token-expires-at-ms"]);
    return endMs > 0 ? endMs : Number.POSITIVE_INFINITY;
  },
};

/**
 * Merges the server-side encryption that an Iceberg catalog asks for into the options of the setting `table.store` (`own`). The catalog's
 * choice wins. If it asks for KMS without naming a key, the key of `table.store` is kept.
 */
function addEncryption(own: HeaderOptions | undefined, access: StorageAccess, fail: Fail): HeaderOptions | undefined {
  const type = access["s3.sse.type"]?.toLowerCase() || "none";
  if (type === "none") return own;
  const sse = SSE_BY_TYPE.get(type);
  if (sse === undefined) throw fail("an s3.sse.type of none, s3, kms or dsse-kms from the catalog, because it cannot send SSE-C keys");
  const { sseKmsKeyId: ownKey, ...others } = own ?? {};
  const key = type === "s3" ? undefined : access["s3.sse.key"] || ownKey;
  const options = new Map(Object.entries({ ...others, sse, ...(key === undefined ? {} : { sseKmsKeyId: key }) }));
  return parseHeaderOptions(options, false, () => fail("an s3.sse.key from the catalog that is the ARN, id or alias of a KMS key"));
}

function readCredentials(access: StorageAccess, fail: Fail): Credentials | undefined {
  const { "s3.access-key-id": accessKeyId, "s3.secret-access-key": secretAccessKey, "s3.session-token": sessionToken } = access;
  if (!accessKeyId && !secretAccessKey && !sessionToken) return undefined;
  if (!accessKeyId || !secretAccessKey) throw fail("both s3.access-key-id and s3.secret-access-key from the catalog, or neither");
  // Credentials that are not valid in an HTTP header are rejected here. Otherwise the runtime would throw an error that quotes them.
  if (/[^!-~]/.test(accessKeyId + (sessionToken ?? ""))) throw fail("credentials in ASCII and without spaces from the catalog");
  return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) };
}

function chooseServer(named: StorageAccess, own: StorageAccess, hasCredentials: boolean, fail: Fail) {
  const [ownEndpoint, namedEndpoint] = [own, named].map((access) => readEndpoint(access, fail));
  const atAws = AWS_ENDPOINT.exec(namedEndpoint ?? "");
  const endpoint = atAws === null ? (namedEndpoint ?? ownEndpoint) : undefined;
  const isOwn = (namedEndpoint ?? ownEndpoint) === ownEndpoint || endpoint === ownEndpoint;
  if (!isOwn && !hasCredentials) throw failForeignEndpoint(fail, namedEndpoint);
  const region = named["s3.region"] || named["client.region"] || atAws?.[1] || (isOwn ? own["s3.region"] : undefined);
  // The region is validated because it becomes a part of the host name.
  if (region !== undefined && !/^[\w-]{1,63}$/.test(region)) throw fail("a region of letters, digits and dashes from the catalog");
  const style = named["s3.path-style-access"] ?? (isOwn ? own["s3.path-style-access"] : String(endpoint !== undefined));
  return { endpoint: isOwn ? ownEndpoint : endpoint, region, pathStyle: style?.toLowerCase() === "true" };
}

function readEndpoint({ "s3.endpoint": text }: StorageAccess, fail: Fail): string | undefined {
  if (!text) return undefined;
  const url = URL.parse(text);
  if (url !== null && /^https?:$/.test(url.protocol) && url.href === url.origin + url.pathname) return url.href.replace(/\/+$/, "");
  throw fail("an s3.endpoint that is an https: or http: URL without a password and without parameters");
}
