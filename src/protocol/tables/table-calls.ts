/**
 * Weir's own requests for managing Iceberg tables, from `weir table` and the console. `api/own/table-request.ts` serves them at every
 * broker.
 */
import { checked, json, ownCall, pickStrings } from "../own-tags.ts";
import type { TableFields, TableProblem } from "./table-report.ts";

export interface TablesRequest {
  /** The topics whose tables are requested. Null stands for all topics that the client may describe. */
  readonly topics: readonly string[] | null;
  readonly hasDetail: boolean;
  /** If it is true, only enabled tables that have a gap or are not current are returned. */
  readonly isForHealth?: boolean;
}

/** How table readers reach the built-in Iceberg catalog at the responding broker. */
export interface CatalogEndpoint {
  /** The host is empty if the broker listens on all interfaces. */
  readonly listener: { readonly host: string; readonly port: number; readonly hasTls: boolean };
  /** `console.url`, without a slash at its end. */
  readonly consoleUrl: string | null;
}

export type CatalogLogin =
  | { readonly kind: "none" | "token" }
  | { readonly kind: "password"; readonly user?: string | undefined }
  | { readonly kind: "oauth2"; readonly uri: string | undefined; readonly scope: string | undefined }
  | { readonly kind: "sigv4"; readonly signingName: string | undefined };

/**
 * What a table reader, such as DuckDB, must know to reach the catalog and the files. It has no secret. `client/admin/table-lines.ts` builds
 * the readers' configuration from it.
 */
export interface TableReading {
  /** The external Iceberg catalog, or null if the built-in catalog is used. */
  readonly outside: { readonly uri: string; readonly warehouse: string | undefined } | null;
  /** The login method that suits the requesting client. */
  readonly login: CatalogLogin;
  /**
   * How readers access the table's files. "folder" means a local folder, and "vended" that the catalog hands out credentials. Otherwise it
   * has Iceberg properties, such as `s3.endpoint`, of a bucket for which readers need their own credentials.
   */
  readonly files: "folder" | "vended" | Readonly<Record<string, string>>;
  /**
   * The URL scheme of the locations in `table.store`, such as "gs". It is absent for an external catalog or a directory, and in earlier
   * releases.
   */
  readonly scheme?: string;
}

export interface TablesAnswer {
  /** The tables, ordered by topic name. A topic without a table is left out. */
  readonly tables: readonly TableFields[];
  /** Why no table can be turned on, as a sentence with its remedy. */
  readonly obstacle: string | null;
  /** The endpoint of the built-in catalog. Null if this broker does not serve it. */
  readonly door: CatalogEndpoint | null;
  /** How readers reach the table. It is set only if the request asks for a table's detail. */
  readonly reading: TableReading | null;
}

export interface DropRequest {
  readonly topic: string;
  readonly isDryRun: boolean;
}

/** What a drop has done, or would do. */
export interface DroppedTable {
  readonly topic: string;
  /** The table's name, with its namespace. */
  readonly table: string;
  /** Whether the table is in an external catalog. It then stays there, and Weir only forgets it. */
  readonly isOutside: boolean;
  /** Whether `weir.table` is still on, so that a new table is built from the log start offset. */
  readonly isRebuilt: boolean;
  /** The number of offsets that the topic no longer has. It is the sum of the partitions' log start offsets. */
  readonly deletedOffsets: number;
  /** Whether the table has a row for each record while log compaction has removed some of those records from the topic. */
  readonly isCompacted: boolean;
  /**
   * Whether the table has typed columns, and some schema was deleted permanently after the table's creation. The registry does not remember
   * which schema, so the table may have needed it.
   */
  readonly mayLackSchemas?: boolean;
}

export type DropAnswer = { readonly dropped: DroppedTable } | { readonly problem: TableProblem };

/** `passed` is the problem that had stopped the table, or that still stops it after a dry run. */
export type ResumeAnswer = { readonly passed: TableProblem } | { readonly problem: TableProblem };

export const TABLES_CALL = ownCall<TablesRequest, TablesAnswer>(
  10_160,
  checked(({ topics, hasDetail, isForHealth }) => ({
    topics: topics === null ? null : pickStrings(topics),
    hasDetail: hasDetail === true,
    isForHealth: isForHealth === true,
  })),
  json(),
);

export const RESUME_TABLE_CALL = ownCall<{ readonly topic: string; readonly isDryRun: boolean }, ResumeAnswer>(
  10_165,
  checked(({ topic, isDryRun }) => ({ topic: typeof topic === "string" ? topic : "", isDryRun: isDryRun !== false })),
  json(),
);

export const DROP_TABLE_CALL = ownCall<DropRequest, DropAnswer>(
  10_161,
  checked(({ topic, isDryRun }) => ({ topic: typeof topic === "string" ? topic : "", isDryRun: isDryRun !== false })),
  json(),
);
