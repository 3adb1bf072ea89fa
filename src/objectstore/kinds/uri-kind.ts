/** What a kind of store supplies so that outside Iceberg catalogs can put tables there. `uri-kinds.ts` lists them. */
import { isKey } from "../keys.ts";
import type { StorageAccess, StorePlace } from "./store-kind.ts";

export type Fail = (expected: string, remedy?: string) => Error;

export interface UriKind {
  /** Matches the start of its URIs, as all engines spell it. */
  readonly spellings: RegExp;
  /** The spelling of that start in `StorePlace.uri`. */
  readonly start: string;
  /**
   * `path` follows `start`. The broker's own credentials must reach only the server of `own` or the vendor's service. On an error it throws
   * the result of `fail`, which takes a description of what was expected.
   */
  locate(path: string, access: StorageAccess, own: StorePlace, fail: Fail): LocatedFolder;
  /** Matches the names of the properties that it reads. */
  readonly properties?: RegExp;
  /** As `findAccessEndMs`. */
  findEndMs?(access: StorageAccess): number | undefined;
}

export interface LocatedFolder {
  readonly place: StorePlace;
  /** A folder of keys in `place`. "": the whole place. */
  readonly folder: string;
  /** Places with the same `uri` and `login` are the same. It may hold secrets. */
  readonly login: string;
}

/** The longest folder that is part of each key. It leaves space for the file's own name. */
const MAX_FOLDER_BYTES = 300;

/** Tables with the same credentials share the store of their bucket, unless their folder cannot be part of a key. */
export function splitFolder(parts: readonly string[]): { readonly prefix: string; readonly folder: string } {
  const path = parts.join("/");
  return isKey(path) && path.length <= MAX_FOLDER_BYTES ? { prefix: "", folder: path } : { prefix: path, folder: "" };
}

export function failForeignEndpoint(fail: Fail, endpoint: string | undefined, needed = "credentials"): Error {
  const expected = `${needed} from the catalog for its endpoint ${endpoint}, because the broker's own go only to that of table.store`;
  return fail(expected, "Let the catalog vend credentials, or set table.store to a folder at that endpoint.");
}
