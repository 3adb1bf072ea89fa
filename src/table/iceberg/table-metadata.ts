/** A table's metadata file and its changes, spelled as in Iceberg's table format 2 and its REST API. Snapshot ids need 64 bits. */
import type { TableSchema } from "../../schema/columns/table-schema.ts";

export interface PartitionSpec {
  readonly "spec-id": number;
  readonly fields: readonly {
    readonly name: string;
    readonly transform: string;
    readonly "source-id": number;
    readonly "field-id": number;
  }[];
}

export interface Snapshot {
  readonly "snapshot-id": bigint;
  readonly "parent-snapshot-id"?: bigint | undefined;
  readonly "sequence-number": number;
  readonly "timestamp-ms": number;
  readonly "manifest-list": string;
  readonly summary: Readonly<Record<string, string>>;
  readonly "schema-id"?: number | undefined;
}

export interface SnapshotRef {
  readonly "snapshot-id": bigint;
  readonly type: "branch" | "tag";
}

export interface TableMetadata {
  readonly "format-version": number;
  readonly "table-uuid": string;
  readonly location: string;
  readonly "last-sequence-number": number;
  readonly "last-updated-ms": number;
  readonly "last-column-id": number;
  readonly "current-schema-id": number;
  readonly schemas: readonly TableSchema[];
  readonly "default-spec-id": number;
  readonly "partition-specs": readonly PartitionSpec[];
  readonly "last-partition-id": number;
  readonly "default-sort-order-id": number;
  readonly "sort-orders": readonly unknown[];
  readonly properties: Readonly<Record<string, string>>;
  /** Absent while the table has no snapshot. */
  readonly "current-snapshot-id"?: bigint;
  readonly refs: Readonly<Record<string, SnapshotRef>>;
  readonly snapshots: readonly Snapshot[];
  readonly "snapshot-log": readonly { readonly "snapshot-id": bigint; readonly "timestamp-ms": number }[];
  readonly "metadata-log": readonly { readonly "metadata-file": string; readonly "timestamp-ms": number }[];
}

export type TableUpdate =
  | { readonly action: "add-schema"; readonly schema: TableSchema; readonly "last-column-id": number }
  /** In this update, the schema id -1 means the schema that the same Iceberg commit has just added. */
  | { readonly action: "set-current-schema"; readonly "schema-id": number }
  | { readonly action: "add-snapshot"; readonly snapshot: Snapshot }
  | { readonly action: "set-snapshot-ref"; readonly "ref-name": "main"; readonly type: "branch"; readonly "snapshot-id": bigint }
  | { readonly action: "remove-snapshots"; readonly "snapshot-ids": readonly bigint[] }
  | { readonly action: "set-properties"; readonly updates: Readonly<Record<string, string>> };

export interface NewTable {
  readonly schema: TableSchema;
  readonly spec: PartitionSpec;
  readonly properties: Readonly<Record<string, string>>;
}
