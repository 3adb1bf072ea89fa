/**
 * The interface of an Iceberg catalog, which knows the current version of each table. All tables are in one namespace. A method that fails
 * rejects with an operational error (`Trouble`). After a rejected `create` or `commit`, the change may have happened or may still happen.
 */
import { type Random, randomUuidBytes } from "../../base/random.ts";
import type { StorageAccess } from "../files/table-files.ts";
import type { NewTable, TableMetadata, TableUpdate } from "../iceberg/table-metadata.ts";

export interface LoadedTable {
  readonly name: string;
  readonly metadata: TableMetadata;
  readonly metadataLocation: string | undefined;
  readonly access: StorageAccess;
  /** The wall time at which the storage credentials in `access` are due for renewal. From then on they must not be handed to a job. */
  readonly renewAtMs: number | undefined;
}

export interface Catalog {
  /**
   * A text that identifies the catalog, and contains no secret. It is "built-in", or the catalog's URI with its warehouse and namespace.
   */
  readonly identity: string;
  /** Whether the catalog service itself merges the small data files of its tables and deletes their unused files. */
  readonly maintains: boolean;
  /** Returns undefined only if the table certainly does not exist. */
  load(name: string): Promise<LoadedTable | undefined>;
  /** Creates a table, or returns "exists" if the name is taken. The catalog may assign other field ids than those in `table`. */
  create(name: string, topicId: string, table: NewTable): Promise<LoadedTable | "exists">;
  /**
   * Applies `updates` to the table as one Iceberg commit. Returns "conflict", and changes nothing, if the table is gone, or if its UUID,
   * main snapshot or schema is no longer that of `base`.
   */
  commit(base: LoadedTable, updates: readonly TableUpdate[]): Promise<LoadedTable | "conflict">;
  /**
   * Returns true if this broker already knows, without asking the catalog, that the loaded table must be loaded again. The table may have
   * been changed or dropped, or its storage credentials may be due for renewal.
   */
  isStale(table: LoadedTable): boolean;
}

/** Creates a random UUID in the hyphenated form. */
export function makeTableUuid(random: Random): string {
  const digits = Buffer.from(randomUuidBytes(random)).toString("hex");
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** Returns the name of a table's folder. The table's name is truncated, because a file system limits a name to 255 bytes. */
export const toFolderName = (name: string, uuid: string): string => `${name.slice(0, 100)}-${uuid}`;
