/**
 * The interface that a kind of object store implements so that external Iceberg catalogs can place tables in it. `uri-kinds.ts` lists the
 * implementations.
 */
import { isKey } from "../keys.ts";
import type { StorageAccess, StorePlace } from "./store-kind.ts";

export type Fail = (expected: string, remedy?: string) => Error;

export interface UriKind {
  /** Matches every spelling of the URI scheme that query engines use, such as `s3://` and `s3a://`. */
  readonly spellings: RegExp;
  /** The canonical spelling of the URI scheme, as `StorePlace.uri` has it. */
  readonly start: string;
  /**
   * Finds the store and the folder for a table location. `path` is the URI without its scheme, `access` has the catalog's properties, and
   * `own` is the store that the operator has configured. The broker's own credentials may only be sent to the server of `own` or to the
   * vendor's service. On an error it throws `fail(expected)`.
   */
  locate(path: string, access: StorageAccess, own: StorePlace, fail: Fail): LocatedFolder;
  /** Matches the names of the catalog properties that this kind of store reads. */
  readonly properties?: RegExp;
  /**
   * Returns the wall time at which the credentials in `access` expire. It is Infinity without an expiry, and undefined without credentials.
   */
  findEndMs?(access: StorageAccess): number | undefined;
}

export interface LocatedFolder {
  readonly place: StorePlace;
  /** The key prefix of the table within the store `place`. It is "" if the store's own prefix already is the table's folder. */
  readonly folder: string;
  /**
   * Identifies the endpoint and the credentials that reach this folder. Two folders with equal `place.uri` and `login` can share one object
   * store client. It may contain secrets.
   */
  readonly login: string;
}

/** The maximum length of a table's folder that is put in front of each key. It leaves space in the key for the file's own name. */
const MAX_FOLDER_BYTES = 300;

/**
 * Splits a table's path within its bucket into the `prefix` of an object store client and a `folder` below that prefix. Normally the prefix
 * is empty and the path is the folder, so tables with the same credentials can share one client for the bucket. A path that is not a valid
 * key, or is longer than 300 bytes, becomes the prefix of a separate client instead.
 */
export function splitFolder(parts: readonly string[]): { readonly prefix: string; readonly folder: string } {
  const path = parts.join("/");
  return isKey(path) && path.length <= MAX_FOLDER_BYTES ? { prefix: "", folder: path } : { prefix: path, folder: "" };
}

export function failForeignEndpoint(fail: Fail, endpoint: string | undefined, needed = "credentials"): Error {
  const expected = `${needed} from the catalog for its endpoint ${endpoint}, because the broker's own go only to that of table.store`;
  return fail(expected, "Let the catalog vend credentials, or set table.store to a folder at that endpoint.");
}
