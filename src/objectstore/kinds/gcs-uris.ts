/** Parses the `gs://` locations and the `gcs.*` properties of external Iceberg catalogs. */
import { GCS_ENDPOINT, isBucketName, isProject, tryParseEndpoint } from "../gcs/gcs-bucket.ts";
import { toGcsPlace } from "./gcs-kind.ts";
import { failForeignEndpoint, splitFolder, type UriKind } from "./uri-kind.ts";

export const GCS_URIS: UriKind = {
  spellings: /^gc?s:\/\//i,
  start: "gs://",
  locate(path, access, own, fail) {
    const [bucket = "", ...parts] = path.split("/");
    if (!isBucketName(bucket)) throw fail("the name of a Cloud Storage bucket");
    const token = access["gcs.oauth2.token"] || undefined;
    // A token that is not valid in an HTTP header is rejected here. Otherwise the runtime would throw an error that quotes the secret
    // token.
    if (/[^!-~]/.test(token ?? "")) throw fail("a token in ASCII and without spaces from the catalog");
    const ownEndpoint = own.access["gcs.service.host"] ?? GCS_ENDPOINT;
    const endpoint = tryParseEndpoint(access["gcs.service.host"] || ownEndpoint);
    if (endpoint === undefined) throw fail("a gcs.service.host that is an https: or http: URL without a password and without parameters");
    if (token === undefined && endpoint !== ownEndpoint && endpoint !== GCS_ENDPOINT) throw failForeignEndpoint(fail, endpoint, "a token");
    const userProject = access["gcs.user-project"] || (token === undefined ? own.access["gcs.user-project"] : undefined);
    if (userProject !== undefined && !isProject(userProject)) throw fail("the id of a project in gcs.user-project");
    const server = { endpoint: endpoint === GCS_ENDPOINT ? undefined : endpoint, userProject };
    const { prefix, folder } = splitFolder(parts);
    return { place: toGcsPlace({ bucket, prefix, ...server }, token), folder, login: JSON.stringify([server, token]) };
  },
  properties: /^gcs\.(?:oauth2\.token(?:-expires-at)?|service\.host|user-project)$/,
  findEndMs(access) {
    if (!access["gcs.oauth2.token"]) return undefined;
    const endMs = Number(access["gcs.oauth2.token-expires-at"]);
    return endMs > 0 ? endMs : Number.POSITIVE_INFINITY;
  },
};
