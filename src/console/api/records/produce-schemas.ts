/** The request and response schemas of the HTTP routes that write records. */
import { z } from "@hono/zod-openapi";
import { ALLOWABLE_CODES } from "../../../client/records/write-refusal.ts";
import { PARTITIONER_NAMES } from "../../../protocol/writes/key-fits.ts";
import { Count, Flag, INT32_MAX, Int64, Partition, Problem, wholeNumber } from "../api-router.ts";
import { MAX_RECORD_HEADERS, Name, Version } from "./record-schemas.ts";

const Text = z.string();
const Base64 = z.base64();
const Ignored = z.unknown().optional().describe("A field of exported records. It is ignored.");
const AnyJson = z
  .unknown()
  .optional()
  .describe("The key or the value. A string is stored as UTF-8. Other JSON is stored as it was written.");

/** The format of one record, for the OpenAPI document. `client/records/record-lines.ts` does the parsing. */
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

const ALLOWED = [...ALLOWABLE_CODES, "several-records"].join("|");

const Subject = Name.describe(
  "The subject whose schema encodes the key or value of each record, which must then be JSON. The default is TOPIC-key or TOPIC-value.",
);
const MessageName = Name.describe("The name of a Protobuf message, or its indexes. The default is the first.");
const SchemaId = wholeNumber(1, INT32_MAX)
  .optional()
  .describe("A schema id to use instead of a version. The subject then only names the context.");

export const ProduceQuery = z.object({
  key: z.string().max(8000).optional().describe("The default for records that do not have this field."),
  partition: wholeNumber(0, INT32_MAX).optional().describe("The default for records that do not have this field."),
  partitioner: z
    .enum(PARTITIONER_NAMES)
    .optional()
    .describe("The partitioner of Java, librdkafka or Sarama. The default is the one that matches the topic's keys, or `murmur2`."),
  header: z
    .union([QueryHeader, z.array(QueryHeader).max(100)])
    .optional()
    .describe("A record header as NAME:VALUE, which is added to each record. The parameter can be repeated."),
  tombstone: Flag.default("false").describe("Writes a null value. The body must be empty."),
  keepPartitions: Flag.default("true").describe("With `false`, the partitions that the records name are ignored."),
  keepTimestamps: Flag.default("true").describe("With `false`, all records get the present time."),
  firstLine: wholeNumber(1, 1e15).optional().describe("The line of a file with which the body begins. Errors then name line numbers."),
  dryRun: Flag.default("false").describe("Checks the records, but stores none."),
  allow: z
    .string()
    .max(200)
    .regex(new RegExp(`^(?:${ALLOWED})(?:,(?:${ALLOWED}))*$`), `is a list of ${ALLOWED.replaceAll("|", ", ")}`)
    .optional()
    .describe("The codes of the refusals that do not apply, because the write is meant. Commas separate them."),
  schema: Flag.default("true").describe("With `false`, a key or value without a named subject is stored as raw bytes."),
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
  "weir-key": z.string().max(8000).optional().describe("The same as the parameter `key`. `Weir-Header-NAME` adds a header to each record."),
  "weir-partition": wholeNumber(0, INT32_MAX).optional(),
  "weir-producer-id": wholeNumber(0, Number.MAX_SAFE_INTEGER).optional().describe("A producer id from `POST /producers`."),
  "weir-sequence": wholeNumber(0, INT32_MAX).optional().describe("How many records this producer has stored in the partition before."),
});
export type ProduceHeaders = z.infer<typeof ProduceHeaders>;

export const RecordOutcome = z
  .object({
    status: z.enum(["stored", "not-stored", "unknown"]),
    partition: Partition,
    offset: Int64.optional(),
    code: z.string().optional().describe("The reason why the record was not stored."),
  })
  .openapi("RecordOutcome");
export type RecordOutcome = z.infer<typeof RecordOutcome>;

export const Produced = z.object({ records: z.array(RecordOutcome) }).openapi("Produced");
export type Produced = z.infer<typeof Produced>;

export const NotProduced = Problem.extend({
  records: z
    .array(RecordOutcome)
    .optional()
    .describe("The outcome of each record, in the order of the request. If it is absent, nothing was stored."),
}).openapi("NotProduced");

export const NewProducer = z.object({ producerId: Int64 }).openapi("NewProducer");
