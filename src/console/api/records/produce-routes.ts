/**
 * The HTTP routes that write records. `access/admission.ts` has already limited the body's size, and counted it against the memory limit.
 */
import { createRoute } from "@hono/zod-openapi";
import { TimeSlices } from "../../../base/time-slices.ts";
import type { TopicInfo } from "../../../client/kafka-client.ts";
import { estimateBytes, requestProducerId } from "../../../client/producer.ts";
import { asBuffer, describeMissingPartition } from "../../../client/records/record-lines.ts";
import type { WrittenTopic } from "../../../client/records/topic-schemas.ts";
import { WriteCheck } from "../../../client/records/write-check.ts";
import { WriteRefusal } from "../../../client/records/write-refusal.ts";
import type { RecordHeader } from "../../../protocol/records.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { UserFacts } from "../../users/user-facts.ts";
import { type ApiRouter, answers, PROBLEMS, TopicPath } from "../api-router.ts";
import { ApiProblem, toProblem } from "../problems.ts";
import type { UserScope } from "../scope.ts";
import { encodePart, openEncoders } from "./encode-records.ts";
import { getMaxJsonBytes } from "./json-size.ts";
import { ARRAY_TYPE, expectOneValue, findRecordsType, LINES_TYPE, type NamedRecord, parseRecords } from "./parse-records.ts";
import { NewProducer, NewRecord, NotProduced, Produced, ProduceHeaders, ProduceQuery } from "./produce-schemas.ts";
import { type RecordLimits, throttled } from "./record-limits.ts";
import { type PlacedRecord, RecordWriter, type Sequence } from "./write-records.ts";
import { toRefusalProblem, WrittenTopics } from "./written-topics.ts";

const HEADER_PREFIX = "weir-header-";
const STATUSES: Readonly<Record<string, number>> = { "outcome-unknown": 503, "out-of-order-sequence-number": 409 };

/**
 * The route that writes records. Its body is declared without a Zod schema, because the router would otherwise read and parse the body
 * itself.
 */
const PRODUCE = createRoute({
  method: "post",
  path: "/topics/{topic}/records",
  operationId: "produceRecords",
  summary: "Write one record or many",
  request: {
    params: TopicPath,
    query: ProduceQuery,
    headers: ProduceHeaders,
    body: {
      description:
        "A body of any other type, also `application/json`, is the value of one record. Requests for Confluent's REST Proxy go to `/topics/{topic}` at the listener's root.",
      content: {
        "application/octet-stream": { schema: { type: "string", format: "binary" } },
        [LINES_TYPE]: { schema: { type: "string", description: "One NewRecord on each line." } },
        [ARRAY_TYPE]: { schema: { type: "array", minItems: 1, items: { $ref: "#/components/schemas/NewRecord" } } },
      },
    },
  },
  responses: {
    200: answers(Produced, "All records are durable."),
    ...PROBLEMS,
    "4XX": answers(NotProduced, "The request or a record is invalid, too large, above a quota or not allowed."),
    503: answers(NotProduced, "A broker is unavailable or busy. Try again."),
  },
});

const CREATE_PRODUCER = createRoute({
  method: "post",
  path: "/producers",
  operationId: "createProducer",
  summary: "Get a producer id, for retries without duplicates",
  responses: { 200: answers(NewProducer, "A producer id that is valid at every broker."), ...PROBLEMS },
});

export function addProduceRoutes(api: ApiRouter, services: ConsoleServices, limits: RecordLimits): void {
  const written = new WrittenTopics();
  const facts = new UserFacts(services);
  api.openAPIRegistry.register("NewRecord", NewRecord);

  api.openapi(CREATE_PRODUCER, async (context) => {
    const { kafka } = context.var;
    const { producerId } = await kafka.retrying(() => requestProducerId(kafka));
    return context.json({ producerId: `${producerId}` }, 200);
  });

  api.openapi(PRODUCE, async (context) => {
    const scope = context.var;
    const { kafka, user } = scope;
    const { principal } = user;
    const throttleMs = limits.getThrottleMs(principal);
    if (throttleMs > 0) throw throttled(throttleMs);
    const name = context.req.valid("param").topic;
    const topic = await facts.recall(user, `topic ${name}`, async () => (await kafka.retrying(() => kafka.topics([name])))[0]!);
    const query = context.req.valid("query");
    const headers = context.req.valid("header");
    const shared = readShared(query, headers, context.req.raw.headers);
    const sequence = readSequence(headers);
    if ((context.req.header("content-encoding") ?? "identity") !== "identity")
      throw new ApiProblem(415, "unsupported-encoding", "a body with a Content-Encoding is not accepted");
    const body = asBuffer(scope.recordsBody!);
    const type = context.req.header("content-type")?.split(";")[0]?.trim().toLowerCase();
    const records = await readRecords(scope, written.open(scope, topic), { query, shared, type, body }).catch((error: unknown) => {
      throw error instanceof WriteRefusal ? toRefusalProblem(error) : error;
    });
    if (sequence !== undefined) {
      expectOnePartition(records, shared, topic);
      // A key and headers from the URL's query string are copied into every record, so the batch can be far larger than the request body.
      if (records.reduce((sum, record) => sum + estimateBytes(record), 0) > services.config.sizeLimits.largestBatchBytes)
        throw new ApiProblem(413, "message-too-large", "the records of a request with a producer id must fit into one batch");
    }
    if (query.dryRun === "true")
      return context.json(
        { records: records.map(({ partition }) => ({ status: "not-stored" as const, partition, code: "dry-run" })) },
        200,
      );
    const writer = new RecordWriter({ services, limits, kafka, principal, topic, sequence });
    await writer.write(records);
    if (writer.failure === undefined) return context.json({ records: writer.outcomes }, 200);
    const { status, code, message, remedy, headers: more } = toProblem(writer.failure, services, user);
    return context.json({ code, message, remedy, records: writer.outcomes }, (STATUSES[code] ?? status) as 400, more);
  });
}

/** The key, partition and headers that the query string and the HTTP headers of a produce request set for all of its records. */
type Shared = Pick<NamedRecord, "key" | "partition"> & { readonly headers: readonly RecordHeader[] };

function readShared(query: ProduceQuery, known: ProduceHeaders, all: Headers): Shared {
  const headers = [query.header ?? []].flat().map((text) => {
    const colon = text.indexOf(":");
    return { key: text.slice(0, colon), value: Buffer.from(text.slice(colon + 1)) };
  });
  // The runtime gives each byte of an HTTP header as one character.
  for (const [name, value] of all)
    if (name.startsWith(HEADER_PREFIX)) headers.push({ key: name.slice(HEADER_PREFIX.length), value: Buffer.from(value, "latin1") });
  const headerKey = known["weir-key"] === undefined ? undefined : Buffer.from(known["weir-key"], "latin1");
  const key = query.key === undefined ? headerKey : Buffer.from(query.key);
  if (headerKey !== undefined && !headerKey.equals(key!)) throw contradiction("key", "Weir-Key");
  if (query.partition !== undefined && (known["weir-partition"] ?? query.partition) !== query.partition)
    throw contradiction("partition", "Weir-Partition");
  const { partitioner, partition = known["weir-partition"] } = query;
  if (partition !== undefined && partitioner !== undefined)
    throw new ApiProblem(400, "invalid-record", "partitioner cannot be combined with a partition", { remedy: "send one of them" });
  return { key, partition, headers };
}

function contradiction(parameter: string, header: string): ApiProblem {
  return new ApiProblem(400, "invalid-record", `the parameter ${parameter} and the header ${header} differ`, {
    remedy: "send one of them",
  });
}

function readSequence({ "weir-producer-id": producerId, "weir-sequence": baseSequence }: ProduceHeaders): Sequence | undefined {
  if (producerId === undefined && baseSequence === undefined) return undefined;
  if (producerId === undefined || baseSequence === undefined)
    throw new ApiProblem(400, "invalid-sequence", "Weir-Producer-Id and Weir-Sequence must be sent together");
  return { producerId: BigInt(producerId), producerEpoch: 0, baseSequence };
}

interface Posted {
  readonly query: ProduceQuery;
  readonly shared: Shared;
  /** The content type, in lower case and without parameters. */
  readonly type: string | undefined;
  readonly body: Buffer;
}

/** Parses, encodes, checks and places the records of a request. All records without key and partition go to the same random partition. */
async function readRecords(scope: UserScope, topic: WrittenTopic, { query, shared, type: given, body }: Posted): Promise<PlacedRecord[]> {
  const { clock, random } = scope.services;
  const [isTombstone, keepsPartitions, allowed] = [
    query.tombstone === "true",
    query.keepPartitions === "true",
    query.allow?.split(",") ?? [],
  ];
  if (isTombstone && body.length > 0) throw new ApiProblem(400, "invalid-tombstone", "a tombstone has an empty body");
  const type = findRecordsType(given);
  if (type === undefined && given !== "application/octet-stream" && !allowed.includes("several-records")) expectOneValue(body);
  const parts = type === undefined && shared.key === undefined ? (["value"] as const) : (["key", "value"] as const);
  const { encoders, schemas } = await openEncoders(scope, query, topic, parts);
  const listParts = (isDefault: boolean) => encoders.filter((each) => each.isDefault === isDefault).map(({ part }) => part);
  const maxJsonBytes = getMaxJsonBytes(scope, topic.name, encoders.length > 0);
  const parsing = { clock, maxJsonBytes, encoded: listParts(false), byDefault: listParts(true), firstLine: query.firstLine };
  const parsed: NamedRecord[] =
    type === undefined ? [{ value: isTombstone ? null : body }] : await parseRecords(body, { ...parsing, type });
  let records = parsed.map((record) => ({
    ...record,
    key: (record.key === undefined ? shared.key : record.key) ?? null,
    headers: [...shared.headers, ...(record.headers ?? [])],
    timestamp: query.keepTimestamps === "true" ? record.timestamp : undefined,
  }));
  for (const { name, partition: own } of records) {
    const isOwn = keepsPartitions && own !== undefined;
    const partition = (isOwn ? own : shared.partition) ?? 0;
    if (partition < topic.partitionCount) continue;
    const message = `${isOwn ? `${name}: ` : ""}${describeMissingPartition(topic.name, topic.partitionCount, partition)}`;
    throw new ApiProblem(404, "unknown-topic-or-partition", message, { field: "partition" });
  }
  for (const encoder of encoders) records = await encodePart(records, encoder);
  const check = new WriteCheck(topic, { partition: shared.partition, partitioner: query.partitioner, keepsPartitions, allowed, schemas });
  const slices = new TimeSlices(clock, "an import");
  const refused = await check.check(records, clock.latestWallMs(), () => (slices.isOver ? slices.next() : undefined));
  if (refused !== undefined) throw toRefusalProblem(refused.refusal, records[refused.index]!.name);
  const refusal = await check.checkTogether();
  if (refusal !== undefined) throw refusal;
  const [anyPartition, now] = [random.nextInt(topic.partitionCount), BigInt(clock.latestWallMs())];
  return records.map((record, index) => {
    const { key, value, headers, timestamp = now } = record;
    return { index, partition: check.getPartition(record) ?? anyPartition, key, value, headers, timestamp };
  });
}

/**
 * A request with a producer id must name one partition. Kafka counts sequence numbers for each partition, so a retry must reach the same
 * one.
 */
function expectOnePartition(records: readonly PlacedRecord[], shared: Shared, topic: TopicInfo): void {
  if (topic.partitions.length === 1 || records.every(({ partition }) => partition === shared.partition)) return;
  throw new ApiProblem(400, "invalid-sequence", "a request with a producer id must name one partition for all its records", {
    remedy: "add partition=N to the query",
  });
}
