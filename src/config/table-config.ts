/** The typed view of the settings for Iceberg tables, which other modules read. */
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";

export const TABLE_MODES = ["append", "upsert", "debezium"] as const;
export type TableMode = (typeof TABLE_MODES)[number];

/** The maximum length of a table's name. A table's folder has the name and a UUID, and a file system allows 255 bytes. */
export const MAX_TABLE_NAME_LENGTH = 200;
export const TABLE_NAME = new RegExp(`^[a-z0-9_]{1,${MAX_TABLE_NAME_LENGTH}}$`);

/** The settings `weir.table*` of a topic that is kept as an Iceberg table. */
export interface TopicTable {
  readonly mode: TableMode;
  /** The table's name. It consists of lower-case letters, digits and `_`. */
  readonly name: string;
  readonly intervalMs: number;
  readonly historyMs: number;
  /**
   * Whether the topic sets `weir.table.history.ms` explicitly. In a catalog that expires snapshots by itself, only an explicit value is
   * applied.
   */
  readonly isHistorySet?: boolean;
  /** For how long rows are kept in the table, from `weir.table.retention.ms`. -1 means no limit. */
  readonly retentionMs: number;
}

export interface OutsideCatalogConfig {
  readonly uri: string;
  readonly warehouse: string | undefined;
  readonly auth: "none" | "bearer" | "oauth2" | "sigv4";
  /** The credential for the external catalog: a token, or `CLIENT_ID:SECRET`. */
  readonly credential: string | undefined;
  readonly oauth2Uri: string | undefined;
  readonly oauth2Scope: string | undefined;
  readonly signingName: string | undefined;
  /** True if the external catalog merges and deletes the tables' files itself, from `table.catalog.maintains`. */
  readonly maintains: boolean;
}

export interface TableConfig {
  /** The location of `table.store`, which has one folder for each table of the built-in catalog. */
  readonly store: StorePlace;
  readonly namespace: string;
  readonly workers: number;
  readonly workerMemoryBytes: number;
  readonly holdMs: number;
  readonly credentialsRole: string | undefined;
  /** The external catalog, or undefined for the built-in catalog. */
  readonly catalog: OutsideCatalogConfig | undefined;
}
