/**
 * Weir's own requests for managing Iceberg tables, from `weir table` and the console. `api/own/table-request.ts` serves them at every
 * broker.
 */
import { checked, json, ownCall, pickStrings } from "../own-tags.ts";
import type { TableFields, TableProblem } from "./table-report.ts";

export interface TablesRequest {
  /** Null stands for all topics that the client may describe. */
  readonly topics: readonly string[] | null;
  readonly hasDetail: boolean;
  /** Only tables that are on, and that have a gap or are not current. */
  readonly isForHealth?: boolean;
}

/** How readers reach the built-in catalog at the broker that answers. */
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
 * What readers must know of the catalog and the files. It has no secret. `client/admin/table-lines.ts` builds the readers' configuration
 * from it.
 */
export interface TableReading {
  /** Null: the built-in catalog. */
  readonly outside: { readonly uri: string; readonly warehouse: string | undefined } | null;
  /** The login method that suits the requesting client. */
  readonly login: CatalogLogin;
  /**
   * "vended": the catalog hands out credentials. Iceberg's properties, such as `s3.endpoint`, describe a bucket for which readers have
   * their own.
   */
  readonly files: "folder" | "vended" | Readonly<Record<string, string>>;
  /** The URL scheme of the locations in `table.store`, such as "gs". Absent: an outside catalog, a directory, or an earlier release. */
  readonly scheme?: string;
}

export interface TablesAnswer {
  /** By topic name. A topic without a table is left out. */
  readonly tables: readonly TableFields[];
  /** Why no table can be turned on, as a sentence with its remedy. */
  readonly obstacle: string | null;
  /** The endpoint of the built-in catalog. Null if this broker does not serve it. */
  readonly door: CatalogEndpoint | null;
  /** Only with the detail of a table. */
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
  /** The table stays in an outside catalog. Weir only forgets it. */
  readonly isOutside: boolean;
  /** `weir.table` is on, so a new table begins at the log start. */
  readonly isRebuilt: boolean;
  /** The sum of the partitions' log starts. */
  readonly deletedOffsets: number;
  /** The table has a row for each record, and log compaction has removed some of those. */
  readonly isCompacted: boolean;
  /** The table has typed columns, and a schema was deleted permanently after its creation. The registry does not remember which one. */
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
