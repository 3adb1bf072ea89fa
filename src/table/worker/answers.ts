/** Validates the messages that a broker receives from the worker process of Iceberg tables. The worker is not trusted. */
import { z } from "zod";
import { tryParseJson } from "../../base/text/json.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import { BrokenProtocol } from "../../machine/child-frames.ts";
import { MAX_COLUMNS } from "../../schema/columns/table-schema.ts";
import { KEY_FORM, MAX_KEY_FORMS } from "../rows/key-history.ts";
import {
  type FileRange,
  MAX_DELETE_FILES,
  MAX_PROBLEM_LENGTH,
  MAX_RANGES,
  type Outcome,
  type Progress,
  type SchemaQuestion,
  type Step,
} from "./messages.ts";

/** The maximum length of a column's lower or upper bound. It is large because in a delete file the bound is a whole URI. */
const MAX_BOUND_LENGTH = 4_096;
const MAX_ROW_GROUPS = 10_000;
const GUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

const count = z.int().min(0);
const problem = z.string().max(MAX_PROBLEM_LENGTH).optional();
const bound = z.base64().max(MAX_BOUND_LENGTH).optional();
const stat = count.optional();
const column = z.object({
  fieldId: z.int32().min(0),
  sizeBytes: stat,
  valueCount: stat,
  nullCount: stat,
  nanCount: stat,
  lower: bound,
  upper: bound,
});
const file = z
  .object({
    rowCount: count.min(1),
    sizeBytes: count,
    splitOffsets: z.array(count).max(MAX_ROW_GROUPS),
    columns: z.array(column).max(2 * MAX_COLUMNS),
  })
  .refine(({ splitOffsets, sizeBytes }) => splitOffsets.every((offset, at) => offset < (splitOffsets[at + 1] ?? sizeBytes)))
  .refine(({ columns }) => new Set(columns.map(({ fieldId }) => fieldId)).size === columns.length);

export const NOTHING = z.null();
export const GREETING = z.string().max(MAX_PROBLEM_LENGTH);

export const PROGRESS: z.ZodType<Progress> = z.object({
  recordCount: count,
  stopOffset: stat,
  isFull: z.boolean(),
  wantedSchema: z.unknown().optional(),
  damage: problem,
});

export const OUTCOME: z.ZodType<Outcome> = z.object({
  rows: file.optional(),
  deletes: z.object({ kept: z.array(count), added: z.array(file).max(MAX_DELETE_FILES) }).optional(),
  deadCounts: z.array(count),
  deletionCount: count,
  errorRows: count,
  lastError: problem,
  scanMs: z.number().min(0),
  unfitValues: stat,
  truncatedOffset: stat,
  keyForms: z
    .array(z.object({ form: KEY_FORM, offset: count }))
    .max(MAX_KEY_FORMS + 1)
    .optional(),
});

export const SCHEMA_QUESTION: z.ZodType<SchemaQuestion> = z.object({
  part: z.enum(RECORD_PARTS),
  id: z.union([z.uint32(), z.string().regex(GUID)]).optional(),
  isAlone: z.boolean(),
});

export const RANGES: z.ZodType<FileRange[]> = z.array(z.tuple([count, count, count])).max(MAX_RANGES);

export const STEP: z.ZodType<Step> = z.union([
  z.object({ at: z.enum(["records", "files"]) }),
  z.object({ at: z.literal("record"), offset: count, label: z.string().max(36) }),
]);

/** Parses and validates a JSON message of the worker. Throws BrokenProtocol if it is invalid. */
export function parseMessage<Value>(shape: z.ZodType<Value>, body: Buffer): Value {
  const parsed = shape.safeParse(tryParseJson(body.toString()));
  if (parsed.success) return parsed.data;
  throw new BrokenProtocol(`a message of the wrong shape (${parsed.error.issues[0]?.path.join(".")})`);
}
