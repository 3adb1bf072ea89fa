/**
 * Finds the object store for the URI of a folder that an Iceberg catalog has chosen. Only the code for tables loads this file. Such a URI
 * has no percent-encoding and no options.
 */
import { hideSecrets } from "../../base/hide-secrets.ts";
import { mistake } from "../../base/trouble.ts";
import { AZURE_URIS } from "./azure-uris.ts";
import { GCS_URIS } from "./gcs-uris.ts";
import { DIRECTORY_KIND } from "./local-kinds.ts";
import { OSS_URIS } from "./oss-uris.ts";
import { S3_URIS } from "./s3-uris.ts";
import type { StorageAccess, StorePlace } from "./store-kind.ts";
import type { LocatedFolder, UriKind } from "./uri-kind.ts";

const DIRECTORY_URIS: UriKind = {
  spellings: /^(?:file:(?:\/\/(?:localhost)?)?)?\/(?!\/)/,
  start: "file:///",
  locate: (path, _access, _own, fail) => ({ place: DIRECTORY_KIND.parse(`/${path}`, fail, ""), folder: "", login: "" }),
};

const URI_KINDS: readonly UriKind[] = [S3_URIS, GCS_URIS, AZURE_URIS, OSS_URIS, DIRECTORY_URIS];
/**
 * The maximum length of the path in a table's location. A file's key below that path can have up to 700 bytes, and together they must stay
 * within S3's key limit of 1,024 bytes.
 */
const MAX_PATH_BYTES = 320;

/** Rewrites the URI's scheme to its canonical spelling. For example, `s3a://` becomes `s3://`. */
export function normalizeUri(uri: string): string {
  const kind = URI_KINDS.find(({ spellings }) => spellings.test(uri));
  return kind === undefined ? uri : uri.replace(kind.spellings, kind.start);
}

/**
 * Finds the store and the folder for a table location that `normalizeUri` has returned. `own` is the store that the operator has
 * configured. Throws the Trouble "table-location-unusable" if the location is invalid.
 */
export function locateFolder(uri: string, access: StorageAccess, own: StorePlace): LocatedFolder {
  const fail = (expected: string, remedy = "Correct the location or the settings of the table in its catalog.") =>
    mistake(
      "table-location-unusable",
      `the catalog has put a table at ${JSON.stringify(hideSecrets(uri.slice(0, 400)))}; Weir needs ${expected}`,
      remedy,
    );
  const kind = URI_KINDS.find(({ start }) => uri.startsWith(start));
  if (kind === undefined) throw fail(`a location that begins with ${URI_KINDS.map(({ start }) => start).join(" or ")}`);
  const path = uri.slice(kind.start.length);
  if (Buffer.byteLength(path) > MAX_PATH_BYTES) throw fail(`a location of at most ${MAX_PATH_BYTES} bytes`);
  if (/\p{Cc}/u.test(path) || !path.isWellFormed()) throw fail("a location without control characters");
  if (path.split("/").some((part) => /^\.{0,2}$/.test(part))) throw fail('a location without an empty part, "." or ".."');
  return kind.locate(path, access, own, fail);
}

/** Picks the properties of a table that are needed to reach its store. */
export function pickAccess(properties: StorageAccess): StorageAccess {
  return Object.fromEntries(Object.entries(properties).filter(([name]) => URI_KINDS.some((kind) => kind.properties?.test(name))));
}

/**
 * Returns the wall time at which the credentials in `access` expire. Returns Infinity if no expiry is given, and undefined if there are no
 * credentials.
 */
export function findAccessEndMs(access: StorageAccess): number | undefined {
  return URI_KINDS.map((kind) => kind.findEndMs?.(access)).find((endMs) => endMs !== undefined);
}
