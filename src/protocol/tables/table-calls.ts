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
  /**
   * If true, only enabled Iceberg tables that need attention are returned. A table needs attention if it lacks some records, or if its
   * state is not "current".
   */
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
  /** The URL scheme of the locations in `table.store`, such as "gs". It is absent for an external catalog or a directory. */
  readonly scheme?: string;
}

export interface TablesAnswer {
  /** The tables, ordered by topic name. A topic without a table is left out. */
  readonly tables: readonly TableFields[];
  /** The reason why the server can have no tables. A broker sends null, which the `weir` command of 0.7.0 demands. */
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

/** The result of dropping a topic's Iceberg table. After a dry run, it says what the drop would do. */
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
  /** True if the table has one row per record, but log compaction has removed some of those records from the topic. */
  readonly isCompacted: boolean;
  /**
   * Whether the Iceberg table may be impossible to rebuild because a schema is gone. It is true if the table has typed columns, and any
   * schema was deleted permanently after the table's creation. The registry does not remember which schema that was, so the table may have
   * needed it.
   */
  readonly mayLackSchemas?: boolean;
}

export type DropAnswer = { readonly dropped: DroppedTable } | { readonly problem: TableProblem };

/**
 * The response to `weir table resume`. On success, `passed` is the problem that had stopped the table and is now skipped. After a dry run,
 * the table is still stopped. On failure, `problem` says why the request was rejected.
 */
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
