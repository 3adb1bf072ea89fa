/**
 * The interface of an Iceberg catalog, which knows the current version of each table. All tables are in one namespace. Each method rejects
 * with a Trouble. After a rejected `create` or `commit`, the change may have happened or may still happen.
 */
import { type Random, randomUuidBytes } from "../../base/random.ts";
import type { StorageAccess } from "../files/table-files.ts";
import type { NewTable, TableMetadata, TableUpdate } from "../iceberg/table-metadata.ts";

export interface LoadedTable {
  readonly name: string;
  readonly metadata: TableMetadata;
  readonly metadataLocation: string | undefined;
  readonly access: StorageAccess;
  /** From this wall time on, `access` must not be handed to a job. */
  readonly renewAtMs: number | undefined;
}

export interface Catalog {
  /** Identifies the catalog without any secret. It is "built-in", or the URI with warehouse and namespace. */
  readonly identity: string;
  /** Whether the catalog merges and deletes files itself. */
  readonly maintains: boolean;
  /** Returns undefined only if the table certainly does not exist. */
  load(name: string): Promise<LoadedTable | undefined>;
  /** The catalog may renumber the fields. */
  create(name: string, topicId: string, table: NewTable): Promise<LoadedTable | "exists">;
  /** Returns "conflict" if the table is gone, or its UUID, main snapshot or schema is no longer that of `base`. Nothing was changed. */
  commit(base: LoadedTable, updates: readonly TableUpdate[]): Promise<LoadedTable | "conflict">;
  /** Returns true if the table is known, without a request, to have been changed or dropped. */
  isStale(table: LoadedTable): boolean;
}

/** Creates a random UUID in the hyphenated form. */
export function makeTableUuid(random: Random): string {
  const digits = Buffer.from(randomUuidBytes(random)).toString("hex");
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** The table's name is cut, because a file system allows names of 255 bytes. */
export const toFolderName = (name: string, uuid: string): string => `${name.slice(0, 100)}-${uuid}`;
