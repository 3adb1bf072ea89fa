/** The request and response schemas of the HTTP routes that read records. */

import { z } from "@hono/zod-openapi";
import { DECODER_CHOICES } from "../../../client/records/plain-decoders.ts";
import { FILTER_PLACES, FILTER_TYPES } from "../../../client/records/record-filter.ts";
import { PARTITIONER_NAMES } from "../../../protocol/writes/key-fits.ts";
import { Count, Flag, INT32_MAX, Int64, Offset, Partition, Problem, TopicPath, wholeNumber } from "../api-router.ts";
import { GapList } from "./gap-schema.ts";

export const MAX_RECORDS = 10_000;
/**
 * The maximum number of headers of a record. It limits memory, because a header can take only two bytes in a batch, but takes about a
 * hundred as a JavaScript object.
 */
export const MAX_RECORD_HEADERS = 10_000;
const MEBIBYTE = 1024 * 1024;

export const RecordPath = TopicPath.extend({ partition: wholeNumber(0, INT32_MAX).openapi({ example: 0 }), offset: Offset });

export const Bytes = z
  .object({
    encoding: z.enum(["text", "base64"]).describe("The encoding of `data`. It is `text` if the bytes are UTF-8."),
    data: z.string(),
    bytes: Count.describe("The size in bytes before truncation."),
    isCut: z.boolean(),
  })
  .openapi("Bytes");
export type Bytes = z.infer<typeof Bytes>;
const BytesOrNull = z.union([Bytes, z.null()]);

export const DecodedPart = z
  .object({
    id: z.union([Count, z.string()]).optional().describe("The id or the GUID of the schema."),
    type: z.string().optional().describe("The schema type: AVRO, PROTOBUF or JSON. It is INTERNAL in the topics of the coordinators."),
    subject: z.string().optional().describe("The subject of the request, if it was used instead of a schema id."),
    version: Count.optional().describe("The version of the subject in `subject`."),
    message: z
      .string()
      .optional()
      .describe("The indexes of a Protobuf message, for `keyMessage` and `valueMessage`. With `subject`, its full name."),
    json: z.string().optional().describe("The decoded JSON as text, so that no number is rounded. It is absent if decoding failed."),
    isCut: z.boolean().optional(),
    hasUnknownFields: z.boolean().optional().describe("It is true if `json` leaves out Protobuf fields that the schema lacks."),
    problem: z.string().optional().describe("The reason why decoding failed."),
    isSchemaUnknown: z
      .boolean()
      .optional()
      .describe("It is true if the schema was not found, or was not looked up after many unknown ids."),
  })
  .openapi("DecodedPart", {
    description: "A decoded key or value. It needs `decode`, and a schema id in the record or a subject in the request.",
  });
export type DecodedPart = z.infer<typeof DecodedPart>;

export const TopicRecord = z
  .object({
    partition: Partition,
    offset: Int64,
    timestamp: Int64,
    key: BytesOrNull,
    value: BytesOrNull,
    decodedKey: DecodedPart.optional(),
    decodedValue: DecodedPart.optional(),
    headers: z.array(
      z.object({
        key: z.string(),
        keyBase64: z.string().optional().describe("The header's name in base64, if it is not UTF-8. It is absent with `cut`."),
        value: BytesOrNull,
      }),
    ),
    headerCount: Count.describe("The number of headers. With `cut`, it can exceed the number of listed headers."),
  })
  .openapi("TopicRecord");
export type TopicRecord = z.infer<typeof TopicRecord>;

const PartitionRange = z.object({ partition: Partition, start: Int64, end: Int64, gaps: GapList }).openapi("PartitionRange");
export type PartitionRange = z.infer<typeof PartitionRange>;

const KeySearch = z
  .object({
    partitions: z.array(Partition).optional().describe("The partitions that are read. It is absent if all are read."),
    partitioner: z.enum(PARTITIONER_NAMES).optional().describe("The partitioner that matches the oldest and the newest records."),
    whyAll: z.enum(["few-keys", "other-placement", "schema"]).optional(),
  })
  .openapi("KeySearch", { description: "The partitions that a search by key has selected. Only the first page has this field." });
export type KeySearch = z.infer<typeof KeySearch>;

export const RecordPage = z
  .object({
    records: z.array(TopicRecord),
    cursor: z.string().describe("The cursor that continues after these records. Any broker accepts it."),
    remaining: Int64.describe(
      "The number of offsets beyond the cursor in the direction of reading, without gaps. It is 0 only at the end.",
    ),
    scanned: z.object({
      records: Count,
      bytes: Count,
      partly: Count.describe("Records that were too long for the pattern to see all of them."),
      undecoded: Count.optional().describe("Records whose bytes were searched, because the registry or the decoder has failed."),
      undecodable: Count.optional().describe(
        "Records whose bytes were searched, because their schema is unknown, is not readable by this user, or does not match them.",
      ),
    }),
    skipped: z
      .array(PartitionRange.extend({ reason: z.enum(["behind", "unreadable"]) }))
      .describe("Offsets that were skipped because of `maxLag`, or because their batch is corrupt or too large to decode."),
    uncommitted: z.array(PartitionRange).describe("Offsets that `read_committed` hides until an open transaction ends."),
    incomplete: z
      .array(Partition)
      .optional()
      .describe(
        "Partitions that were not read far enough within the budget. They may have records that belong before or between the listed ones. Later pages return those, except before the start of `last`. It is absent if there are none.",
      ),
    keySearch: KeySearch.optional(),
  })
  .openapi("RecordPage");
export type RecordPage = z.infer<typeof RecordPage>;

export const CursorGone = Problem.extend({ ranges: z.array(PartitionRange) }).openapi("CursorGone");

export const Name = z.string().min(1).max(1000).optional();
export const Version = wholeNumber(1, INT32_MAX).optional().describe("The version of the subject. The default is the latest.");
const ChosenSubject = Name.describe("The subject that decodes the key or value of records without a schema id. It needs `decode`.");
const ChosenMessage = Name.describe("The name of a Protobuf message. It is needed if the schema has several.");

export const OneRecordQuery = z.object({
  isolation: z.enum(["read_committed", "read_uncommitted"]).default("read_committed"),
  cut: Flag.default("false").describe("Truncates the key, the value and the headers to 64 KiB each."),
  decode: Flag.default("false").describe("Decodes keys and values by their schemas. A filter then sees the JSON."),
  keySubject: ChosenSubject,
  keyVersion: Version,
  keyMessage: ChosenMessage,
  valueSubject: ChosenSubject,
  valueVersion: Version,
  valueMessage: ChosenMessage,
});
export type OneRecordQuery = z.infer<typeof OneRecordQuery>;

export const Cursor = z.string().max(16_000);

export const ReadQuery = OneRecordQuery.extend({
  cursor: Cursor.optional().describe("The cursor of an earlier response. It replaces the start and `partitions`."),
  from: z.enum(["beginning", "end"]).optional().describe("Where to start. The default is `beginning`, or `end` with `order=newest`."),
  last: wholeNumber(1, MAX_RECORDS).optional().describe("Starts this many records before the end."),
  offset: Offset.optional().describe("Starts at this offset, or at the nearest end of each partition."),
  time: wholeNumber(0, Number.MAX_SAFE_INTEGER)
    .optional()
    .describe("Starts at the first record of this time, in milliseconds since the epoch."),
  partitions: z
    .string()
    .max(10_000)
    .regex(/^\d{1,9}(,\d{1,9})*$/)
    .optional()
    .openapi({ description: "The partitions to read, separated by commas. The default is all.", example: "0" }),
  order: z.enum(["oldest", "newest"]).default("oldest").describe("The direction of reading. `newest` reads backwards."),
  limit: wholeNumber(1, MAX_RECORDS).default(100),
  waitMs: wholeNumber(0, 30_000).default(0).describe("How long to wait at the end for a record."),
  filter: z.string().max(1000).optional().describe("The text, the pattern, the key, or the value of a field or a header."),
  filterType: z.enum(FILTER_TYPES).default("text").describe("The kind of filter. `text` ignores case. `regex` has the syntax of RE2."),
  filterName: z.string().max(1000).optional().describe("The path of a field, or the name of a header."),
  filterIn: z.enum(FILTER_PLACES).default("all").describe("The part of the record in which a text, a pattern or a field is searched."),
  filterDecoder: z.enum(DECODER_CHOICES).default("auto").describe("How a key or the value of a header was written."),
  allPartitions: Flag.default("false").describe(
    "Whether a search by key reads all partitions, and not only those that the partitioner selects.",
  ),
  scanBytes: wholeNumber(1, 256 * MEBIBYTE)
    .default(64 * MEBIBYTE)
    .describe("The number of scanned bytes after which the response is sent."),
  scanMs: wholeNumber(1, 10_000)
    .default(2000)
    .describe("The duration of the scan after which the response is sent. A read without a result takes longer."),
  maxLag: wholeNumber(1, 1e9).optional().describe("The largest lag in offsets. A partition that is further behind its end skips ahead."),
});
export type ReadQuery = z.infer<typeof ReadQuery>;

const NOT_FOR_EXPORTS = { cursor: true, from: true, last: true, order: true, limit: true, cut: true, waitMs: true, maxLag: true } as const;

export const ExportQuery = ReadQuery.omit({ ...NOT_FOR_EXPORTS, scanBytes: true, scanMs: true }).extend({
  format: z.enum(["ndjson", "csv"]).default("ndjson").describe("The file format. `ndjson` keeps every byte, and is never decoded."),
  endOffset: Offset.optional().describe("Ends before this offset in each partition."),
  endTime: wholeNumber(0, Number.MAX_SAFE_INTEGER).optional().describe("Ends before the first record of this time."),
});
