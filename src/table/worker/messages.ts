/**
 * The messages between a broker and the worker process of Iceberg tables, in the frames of `machine/child-frames.ts`. The parent sends one
 * request (an order) at a time. Before it responds, the worker may request schemas or file ranges, and report steps. All bodies are JSON,
 * except those of "bytes" and "piece".
 *
 * | Order | Body | Answer |
 * |---|---|---|
 * | start | `WorkerStart` | the restrictions that the system has refused, as text |
 * | convert | `ConvertTask` | null |
 * | batches | `BatchesOrder`, and then "bytes" with whole batches | `Progress` |
 * | finish | null | `Outcome` |
 * | merge | `MergeTask` | `Outcome` |
 * | piece | `PieceOrder` | "piece", with bytes of a file of the last outcome |
 * | forget | null | null. The task's memory is free. |
 *
 * | From the worker | Body | Reply |
 * |---|---|---|
 * | schema | `SchemaQuestion` | "bytes" with a `FoundSchema` as JSON, or empty for undefined |
 * | ranges | `FileRange[]` | "bytes" for each |
 * | step | `Step` | none |
 * | damaged, exhausted, bug | a message, instead of an answer | none. The parent ends the worker. |
 */
import type { TableMode } from "../../config/table-config.ts";
import { LENGTH_BYTES } from "../../machine/child-frames.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { RecordPart, SchemaId } from "../../schema/wire-format.ts";
import type { FileStats } from "../files/data-file.ts";
import type { JobFile } from "../jobs/table-job.ts";
import type { NewKeyForm } from "../rows/key-forms.ts";
import type { KeyForm } from "../rows/key-history.ts";

export const PARENT_KINDS = ["start", "convert", "batches", "finish", "merge", "piece", "forget", "bytes"] as const;
export type ParentKind = (typeof PARENT_KINDS)[number];
export const WORKER_KINDS = ["answer", "piece", "schema", "ranges", "step", "damaged", "exhausted", "bug"] as const;
export type WorkerKind = (typeof WORKER_KINDS)[number];

/** The limit for one message of a worker. The parent parses it on its event loop. */
export const MAX_WORKER_MESSAGE_BYTES = 2 * 1024 ** 2;
export const MAX_PROBLEM_LENGTH = 1_000;
/** The maximum number of byte ranges of files that the worker requests from its parent in one message. */
export const MAX_RANGES = 16;
export const MAX_RANGES_BYTES = 8 * 1024 ** 2;
/** The size of the first read from a file's end. It covers the footer of most files, and all of a small one. */
export const TAIL_BYTES = 256 * 1024;

export interface WorkerStart {
  readonly memoryBytes: number;
}

export interface ConvertTask {
  readonly mode: TableMode;
  /** Says whether the topic's settings name a schema for the key, for the value, or for both, as in `RowOptions`. */
  readonly chosenParts?: readonly RecordPart[];
  readonly schema: TableSchema;
  readonly rowGroupBytes: number;
  readonly fileBytes: number;
  readonly keyBytes: number;
  /** The URI that the new Parquet file will get. The worker needs it for position deletes that refer to rows of this file. */
  readonly path: string;
  readonly files: readonly JobFile[];
  /** The ways of serializing record keys that an upsert table has already seen, one for each key schema. */
  readonly keyForms?: readonly KeyForm[] | undefined;
  /**
   * Whether this task only searches for a record that exceeds the worker's limits. The worker then reports each record before it decodes
   * it, so that the parent knows which one ended the worker.
   */
  readonly isProbe: boolean;
}

/** Records that become error rows without being decoded. */
export interface Exclusions {
  readonly records: readonly (readonly [offset: number, problem: string])[];
  /**
   * Ranges of offsets [from, to). A record in one is excluded if the schema id of its value is among `labels`. An empty label means no id.
   */
  readonly stretches: readonly { readonly from: number; readonly to: number; readonly labels: readonly string[] }[];
}

export interface BatchesOrder {
  readonly partition: number;
  /** The worker converts only the records with offsets in [from, to), even if the batches have more. */
  readonly from: number;
  readonly to: number;
  /** The time after which the worker stops converting these batches. It always converts at least one record. */
  readonly withinMs: number;
  readonly exclusions?: Exclusions | undefined;
}

export interface Progress {
  /** The number of records that the worker has converted to rows or deletions. */
  readonly recordCount: number;
  /** Set if the worker stopped before the end of the batches. It is the offset of the first record that was not converted. */
  readonly stopOffset?: number | undefined;
  /** Whether the conversion has reached a limit, such as its time or the file size. The parent must then send no more batches. */
  readonly isFull: boolean;
  readonly wantedSchema?: unknown;
  /** Why the batch at `stopOffset` cannot be read. */
  readonly damage?: string | undefined;
}

export interface MergeTask {
  readonly files: readonly JobFile[];
  /** The files to merge, as indexes into `files`. */
  readonly merged: readonly number[];
}

/**
 * The Iceberg delete files of a partition after a job. Together they name each deleted row once. Existing delete files that are not in
 * `kept` are removed from the table.
 */
export interface Deletes<File> {
  /** The existing delete files that stay, as indexes into the task's `files`. */
  readonly kept: readonly number[];
  readonly added: readonly File[];
}

/** The maximum number of delete files that one job writes. Their descriptions must fit into one message. */
export const MAX_DELETE_FILES = 256;

export interface Outcome {
  readonly rows?: FileStats | undefined;
  /**
   * The partition's delete files. They are absent in a conversion for an append table, and in a merge job that only counts deleted rows.
   */
  readonly deletes?: Deletes<FileStats> | undefined;
  /** The number of deleted rows in each file. The files that the task lists come first, and the newly written file is last. */
  readonly deadCounts: readonly number[];
  readonly deletionCount: number;
  readonly errorRows: number;
  readonly lastError?: string | undefined;
  readonly scanMs: number;
  /** The number of values that were written as null because their columns cannot hold them. */
  readonly unfitValues?: number | undefined;
  readonly truncatedOffset?: number | undefined;
  /** The ways of serializing record keys that the job has found, and that the task's `keyForms` did not list yet. */
  readonly keyForms?: readonly NewKeyForm[] | undefined;
}

export interface PieceOrder {
  /** Which of the worker's new files to read from: "rows" for the data file, or the index of a delete file. */
  readonly file: "rows" | number;
  readonly start: number;
  readonly end: number;
}

export interface SchemaQuestion {
  readonly part: RecordPart;
  readonly id?: SchemaId | undefined;
  /**
   * True if the worker only parses this schema, and decodes no record, until its next progress report (`Step`). If the worker exceeds a
   * limit in that time, the schema must be the cause.
   */
  readonly isAlone: boolean;
}

export type FileRange = readonly [file: number, start: number, end: number];

/**
 * The worker's announcement of its next step. The CPU time limit applies to each step separately. `label` is the schema id at the start of
 * the record's value, or empty if there is none.
 */
export type Step = { readonly at: "records" | "files" } | { readonly at: "record"; readonly offset: number; readonly label: string };

/** Encodes the header that precedes a body of this size. */
export function encodeHeading<Kind extends string>(kinds: readonly Kind[], kind: Kind, bodyBytes: number): Buffer {
  const heading = Buffer.allocUnsafe(LENGTH_BYTES + 1);
  heading.writeUInt32LE(1 + bodyBytes);
  heading[LENGTH_BYTES] = kinds.indexOf(kind);
  return heading;
}

export const encodeJson = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
