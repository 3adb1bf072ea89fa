/**
 * The interface to the files of one Iceberg table. Iceberg names a file by its URI. Only files in the table's folder may be read, and only
 * files with a name from `file-names.ts` may be written or deleted. Each method rejects with a `Trouble` error if it fails, or if it is
 * given any other URI.
 */
import type { StorageAccess } from "../../objectstore/kinds/store-kind.ts";

export type { StorageAccess };

export interface TablePlace {
  /** The URI of the table's folder, without a slash at its end. */
  readonly location: string;
  /**
   * The storage credentials as an external catalog supplies them. They are secret. If this is empty, the broker's own credentials apply.
   */
  readonly access: StorageAccess;
}

export interface ListedFile {
  readonly path: string;
  readonly sizeBytes: number;
}

export interface TableFiles {
  /** Writes a file. A name is never used for different contents, so a write may safely be retried. */
  write(path: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void>;
  /** Reads the whole file, or its bytes [start, end). Rejects with the error code "table-file-missing" if the file does not exist. */
  read(path: string, range?: { start: number; end: number }, signal?: AbortSignal): Promise<Uint8Array>;
  /** Lists pages of the files whose URI begins with `prefix` and sorts after `after`, in byte order. */
  list(prefix: string, after?: string): AsyncIterable<readonly ListedFile[]>;
  delete(paths: readonly string[]): Promise<void>;
}

/**
 * Returns the object through which one table's files are read and written. It makes no request to the object store, and is cheap enough to
 * call for each use.
 */
export type OpenTableFiles = (place: TablePlace) => Promise<TableFiles>;
