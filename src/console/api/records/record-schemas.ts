/** What the routes for records take and answer. */
import { z } from "@hono/zod-openapi";
import { PARTITIONER_NAMES } from "../../../client/records/key-partitions.ts";
import { DECODER_CHOICES } from "../../../client/records/plain-decoders.ts";
import { FILTER_PLACES, FILTER_TYPES } from "../../../client/records/record-filter.ts";
import { WARNING_CODES } from "../../../client/records/write-warnings.ts";
import { Count, Flag, INT32_MAX, Int64, Offset, Partition, Problem, TopicPath, wholeNumber } from "../api-router.ts";

export const MAX_RECORDS = 10_000;
/** A header takes two bytes in a batch, and about a hundred as an object. */
export const MAX_RECORD_HEADERS = 10_000;
const MEBIBYTE = 1024 * 1024;

export const RecordPath = TopicPath.extend({ partition: wholeNumber(0, INT32_MAX).openapi({ example: 0 }), offset: Offset });

export const Bytes = z
  .object({
    encoding: z.enum(["text", "base64"]).describe("`text` if the bytes are UTF-8."),
    data: z.string(),
    bytes: Count.describe("The size before any cut."),
    isCut: z.boolean(),
  })
  .openapi("Bytes");
export type Bytes = z.infer<typeof Bytes>;
const BytesOrNull = z.union([Bytes, z.null()]);

export const DecodedPart = z
  .object({
    id: z.union([Count, z.string()]).optional().describe("Of the schema, or its GUID."),
    type: z.string().optional().describe("AVRO, PROTOBUF or JSON. INTERNAL in the topics of the coordinators."),
    subject: z.string().optional().describe("The subject of the request, if it was used instead of a schema id."),
    version: Count.optional().describe("The version of that subject."),
    message: z
      .string()
      .optional()
      .describe("The indexes of a Protobuf message, for `keyMessage` and `valueMessage`. With `subject`, its full name."),
    json: z.string().optional().describe("JSON as text, so that no number is rounded. Absent if there is a problem."),
    isCut: z.boolean().optional(),
    problem: z.string().optional().describe("Why it was not decoded."),
  })
  .openapi("DecodedPart", { description: "With `decode`, for a key or a value that names a schema, or whose subject the request names." });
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
        keyBase64: z.string().optional().describe("Of a name that is not UTF-8. Not with `cut`."),
        value: BytesOrNull,
      }),
    ),
    headerCount: Count.describe("With `cut`, it can exceed the number of listed headers."),
  })
  .openapi("TopicRecord");
export type TopicRecord = z.infer<typeof TopicRecord>;

const PartitionRange = z.object({ partition: Partition, start: Int64, end: Int64 }).openapi("PartitionRange");
export type PartitionRange = z.infer<typeof PartitionRange>;

const KeySearch = z
  .object({
    partitions: z.array(Partition).optional().describe("Only these are read. Absent if all are."),
    partitioner: z.enum(PARTITIONER_NAMES).optional().describe("It has placed the oldest and the newest records."),
    whyAll: z.enum(["few-keys", "other-placement", "schema"]).optional(),
  })
  .openapi("KeySearch", { description: "In the first page of a search by key that has chosen its partitions." });
export type KeySearch = z.infer<typeof KeySearch>;

export const RecordPage = z
  .object({
    records: z.array(TopicRecord),
    cursor: z.string().describe("Continues after these records, at any broker."),
    remaining: Int64.describe("Offsets beyond the cursor in the direction of reading. 0 at the end."),
    scanned: z.object({
      records: Count,
      bytes: Count,
      partly: Count.describe("Records that were too long for the pattern to see all of them."),
      undecoded: Count.optional().describe("Records whose bytes were searched, because the registry or the decoder has failed."),
      undecodable: Count.optional().describe("The same, because their schema is unknown, is closed to this user, or does not fit them."),
    }),
    skipped: z
      .array(PartitionRange.extend({ reason: z.enum(["behind", "unreadable"]) }))
      .describe("Offsets passed over: because of `maxLag`, or in a batch that is damaged or too large to decode."),
    uncommitted: z.array(PartitionRange).describe("Offsets that `read_committed` hides until an open transaction ends."),
    keySearch: KeySearch.optional(),
  })
  .openapi("RecordPage");
export type RecordPage = z.infer<typeof RecordPage>;

export const CursorGone = Problem.extend({ ranges: z.array(PartitionRange) }).openapi("CursorGone");

const Name = z.string().min(1).max(1000).optional();
const Version = wholeNumber(1, INT32_MAX).optional().describe("The version of the subject. The default is the latest.");
const ChosenSubject = Name.describe("With `decode`, this subject decodes the part in records without a schema id.");
const ChosenMessage = Name.describe("The name of a Protobuf message. It is needed if the schema has several.");

export const OneRecordQuery = z.object({
  isolation: z.enum(["read_committed", "read_uncommitted"]).default("read_committed"),
  cut: Flag.default("false").describe("Cuts the key, the value and the headers at 64 KiB each."),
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
  cursor: Cursor.optional().describe("Of an earlier answer. It replaces the start and `partitions`."),
  from: z.enum(["beginning", "end"]).optional().describe("The default is `beginning`, or `end` with `order=newest`."),
  last: wholeNumber(1, MAX_RECORDS).optional().describe("Starts before the newest so many records."),
  offset: Offset.optional().describe("Starts before this offset, or at the nearest end of each partition."),
  time: wholeNumber(0, Number.MAX_SAFE_INTEGER).optional().describe("Starts before the first record of this time, in ms."),
  partitions: z
    .string()
    .max(10_000)
    .regex(/^\d{1,9}(,\d{1,9})*$/)
    .optional()
    .openapi({ description: "The default is all.", example: "0" }),
  order: z.enum(["oldest", "newest"]).default("oldest").describe("`newest` reads backwards."),
  limit: wholeNumber(1, MAX_RECORDS).default(100),
  waitMs: wholeNumber(0, 30_000).default(0).describe("How long to wait at the end for a record."),
  filter: z.string().max(1000).optional().describe("The text, the pattern, the key, or the value of a field or a header."),
  filterType: z.enum(FILTER_TYPES).default("text").describe("`text` matches in any case. `regex` has the syntax of RE2."),
  filterName: z.string().max(1000).optional().describe("The path of a field, or the name of a header."),
  filterIn: z.enum(FILTER_PLACES).default("all").describe("For a text, a pattern or a field."),
  filterDecoder: z.enum(DECODER_CHOICES).default("auto").describe("How a key or the value of a header was written."),
  allPartitions: Flag.default("false").describe("A search by key also reads where the key should not be."),
  scanBytes: wholeNumber(1, 256 * MEBIBYTE)
    .default(64 * MEBIBYTE)
    .describe("The answer is sent when so many bytes were scanned."),
  scanMs: wholeNumber(1, 10_000).default(2000).describe("The answer is sent when the scan has taken so long."),
  maxLag: wholeNumber(1, 1e9).optional().describe("A partition that is more offsets behind its end skips ahead."),
});
export type ReadQuery = z.infer<typeof ReadQuery>;

const NOT_FOR_EXPORTS = { cursor: true, from: true, last: true, order: true, limit: true, cut: true, waitMs: true, maxLag: true } as const;

export const ExportQuery = ReadQuery.omit({ ...NOT_FOR_EXPORTS, scanBytes: true, scanMs: true }).extend({
  format: z.enum(["ndjson", "csv"]).default("ndjson").describe("`ndjson` keeps every byte, and is never decoded."),
  endOffset: Offset.optional().describe("Ends before this offset in each partition."),
  endTime: wholeNumber(0, Number.MAX_SAFE_INTEGER).optional().describe("Ends before the first record of this time."),
});

const Text = z.string();
const Base64 = z.base64();
const Ignored = z.unknown().optional().describe("An export has it. It is ignored.");
const AnyJson = z.unknown().optional().describe("A string is stored as UTF-8. Other JSON is stored as it was written.");

/** It describes what `client/records/record-lines.ts` parses. */
export const NewRecord = z
  .strictObject({
    key: AnyJson,
    keyBase64: Base64.optional(),
    value: AnyJson,
    valueBase64: Base64.optional(),
    headers: z
      .array(
        z.strictObject({
          key: Text.optional(),
          keyBase64: Base64.optional(),
          value: Text.nullable().optional(),
          valueBase64: Base64.optional(),
        }),
      )
      .max(MAX_RECORD_HEADERS)
      .optional(),
    partition: Partition.optional(),
    timestamp: z.union([Count, Int64, z.iso.datetime({ offset: true })]).optional(),
    topic: Ignored,
    offset: Ignored,
    deliveryCount: Ignored,
  })
  .openapi("NewRecord");
export type NewRecord = z.infer<typeof NewRecord>;

const QueryHeader = z.string().max(8000).regex(/:/, "has the form NAME:VALUE");

const Subject = Name.describe("This part of each record is JSON, and the subject's schema encodes it.");
const MessageName = Name.describe("The name of a Protobuf message, or its indexes. The default is the first.");
const SchemaId = wholeNumber(1, INT32_MAX).optional().describe("Instead of a version. The subject then only names the context.");

export const ProduceQuery = z.object({
  key: z.string().max(8000).optional().describe("For records that name none."),
  partition: wholeNumber(0, INT32_MAX).optional().describe("For records that name none."),
  partitioner: z
    .enum(PARTITIONER_NAMES)
    .optional()
    .describe("Of Java, librdkafka or Sarama. The default is the one that has placed the topic's keys, or `murmur2`."),
  header: z
    .union([QueryHeader, z.array(QueryHeader).max(100)])
    .optional()
    .describe("NAME:VALUE, added to each record. It can be repeated."),
  tombstone: Flag.default("false").describe("With an empty body, the value is null."),
  keepPartitions: Flag.default("true").describe("With `false`, the partitions that the records name are ignored."),
  keepTimestamps: Flag.default("true").describe("With `false`, all records get the present time."),
  firstLine: wholeNumber(1, 1e15).optional().describe("The body begins with this line of a file. Errors then name lines."),
  dryRun: Flag.default("false").describe("Checks the records and gives the warnings, but stores none."),
  keySubject: Subject,
  keyVersion: Version,
  keySchemaId: SchemaId,
  keyMessage: MessageName,
  valueSubject: Subject,
  valueVersion: Version,
  valueSchemaId: SchemaId,
  valueMessage: MessageName,
});
export type ProduceQuery = z.infer<typeof ProduceQuery>;

export const ProduceHeaders = z.object({
  "weir-key": z.string().max(8000).optional().describe("As `key`. `Weir-Header-NAME` adds a header to each record."),
  "weir-partition": wholeNumber(0, INT32_MAX).optional(),
  "weir-producer-id": wholeNumber(0, Number.MAX_SAFE_INTEGER).optional().describe("From `POST /producers`."),
  "weir-sequence": wholeNumber(0, INT32_MAX).optional().describe("How many records this producer has stored in the partition before."),
});
export type ProduceHeaders = z.infer<typeof ProduceHeaders>;

export const RecordOutcome = z
  .object({
    status: z.enum(["stored", "not-stored", "unknown"]),
    partition: Partition,
    offset: Int64.optional(),
    code: z.string().optional().describe("Why it was not stored."),
  })
  .openapi("RecordOutcome");
export type RecordOutcome = z.infer<typeof RecordOutcome>;

const WriteWarning = z.object({ code: z.enum(WARNING_CODES), message: z.string(), remedy: z.string() }).openapi("WriteWarning");

export const Produced = z
  .object({
    records: z.array(RecordOutcome),
    warnings: z.array(WriteWarning).optional().describe("Why the write may not do what was meant. Absent if there are none."),
  })
  .openapi("Produced");
export type Produced = z.infer<typeof Produced>;

export const NotProduced = Problem.extend({
  records: z.array(RecordOutcome).optional().describe("In the order of the request. If absent, nothing was stored."),
}).openapi("NotProduced");

export const NewProducer = z.object({ producerId: Int64 }).openapi("NewProducer");
