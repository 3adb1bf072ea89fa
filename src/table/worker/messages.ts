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
import type { TableMode } from "../../config/tables/table-config.ts";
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
/** The maximum number of ranges in one request. */
export const MAX_RANGES = 16;
export const MAX_RANGES_BYTES = 8 * 1024 ** 2;

export interface WorkerStart {
  readonly memoryBytes: number;
}

export interface ConvertTask {
  readonly mode: TableMode;
  /** As in `RowOptions`. */
  readonly chosenParts?: readonly RecordPart[];
  readonly schema: TableSchema;
  readonly rowGroupBytes: number;
  readonly fileBytes: number;
  readonly keyBytes: number;
  /** The path of the new file, for its position deletes. */
  readonly path: string;
  readonly files: readonly JobFile[];
  /** The key forms that an upsert table already has. */
  readonly keyForms?: readonly KeyForm[] | undefined;
  /** Each record is reported as a step, so that the parent knows which one ends the worker. */
  readonly isProbe: boolean;
}

/** Records that become error rows without being decoded. */
export interface Exclusions {
  readonly records: readonly (readonly [offset: number, problem: string])[];
  /** All records in [from, to) that have one of the labels, which are as in `Step`. */
  readonly stretches: readonly { readonly from: number; readonly to: number; readonly labels: readonly string[] }[];
}

export interface BatchesOrder {
  readonly partition: number;
  /** Only records in [from, to) are taken. */
  readonly from: number;
  readonly to: number;
  /** The worker stops after this time, but not before it has taken a record. */
  readonly withinMs: number;
  readonly exclusions?: Exclusions | undefined;
}

export interface Progress {
  /** The number of rows and deletions. */
  readonly recordCount: number;
  /** The records from this offset on were not taken. */
  readonly stopOffset?: number | undefined;
  /** The task has reached a limit, and takes no more batches. */
  readonly isFull: boolean;
  readonly wantedSchema?: unknown;
  /** Why the batch at `stopOffset` cannot be read. */
  readonly damage?: string | undefined;
}

export interface MergeTask {
  readonly files: readonly JobFile[];
  /** Indexes into `files`. */
  readonly merged: readonly number[];
}

/** Together these files name each dead row once. The other earlier delete files are removed. */
export interface Deletes<File> {
  /** Indexes of the task's files. */
  readonly kept: readonly number[];
  readonly added: readonly File[];
}

/** The maximum number of delete files that one job writes. Their descriptions must fit into one message. */
export const MAX_DELETE_FILES = 256;

export interface Outcome {
  readonly rows?: FileStats | undefined;
  /** Absent in a conversion for an append table, and in a job that only counts. */
  readonly deletes?: Deletes<FileStats> | undefined;
  /** The number of deleted rows in each of the task's files, and then in the new file. */
  readonly deadCounts: readonly number[];
  readonly deletionCount: number;
  readonly errorRows: number;
  readonly lastError?: string | undefined;
  readonly scanMs: number;
  /** As in `RowBuilder`. */
  readonly unfitValues?: number | undefined;
  readonly truncatedOffset?: number | undefined;
  /** The key forms that the task did not have. */
  readonly keyForms?: readonly NewKeyForm[] | undefined;
}

export interface PieceOrder {
  /** The data file, or the index of a new delete file. */
  readonly file: "rows" | number;
  readonly start: number;
  readonly end: number;
}

export interface SchemaQuestion {
  readonly part: RecordPart;
  readonly id?: SchemaId | undefined;
  /** Until the next step, the worker only prepares this schema. */
  readonly isAlone: boolean;
}

export type FileRange = readonly [file: number, start: number, end: number];

/** What the worker does from now on. The time limit applies to each step. A label is the schema id before the value, or empty. */
export type Step = { readonly at: "records" | "files" } | { readonly at: "record"; readonly offset: number; readonly label: string };

/** Encodes the header that precedes a body of this size. */
export function encodeHeading<Kind extends string>(kinds: readonly Kind[], kind: Kind, bodyBytes: number): Buffer {
  const heading = Buffer.allocUnsafe(LENGTH_BYTES + 1);
  heading.writeUInt32LE(1 + bodyBytes);
  heading[LENGTH_BYTES] = kinds.indexOf(kind);
  return heading;
}

export const encodeJson = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
