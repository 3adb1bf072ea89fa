/**
 * The HTTP routes that write records. `access/admission.ts` has already limited the body's size, and counted it against the memory limit.
 */
import { createRoute } from "@hono/zod-openapi";
import type { TopicInfo } from "../../../client/kafka-client.ts";
import { estimateBytes, requestProducerId } from "../../../client/producer.ts";
import { PARTITIONERS, type PartitionerName } from "../../../client/records/key-partitions.ts";
import { describeMissingPartition } from "../../../client/records/record-lines.ts";
import { RECORD_PARTS } from "../../../config/topics/record-parts.ts";
import type { RecordHeader } from "../../../protocol/records.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { type ApiRouter, answers, PROBLEMS, TopicPath } from "../api-router.ts";
import { ApiProblem, toProblem } from "../problems.ts";
import { encodeRecords } from "./encode-records.ts";
import { getMaxJsonBytes } from "./json-size.ts";
import { ARRAY_TYPE, LINES_TYPE, type NamedRecord, parseRecords } from "./parse-records.ts";
import { addRemedies, checkRawBody, ProduceChecks } from "./produce-checks.ts";
import { NewProducer, NewRecord, NotProduced, Produced, ProduceHeaders, ProduceQuery } from "./produce-schemas.ts";
import { type RecordLimits, throttled } from "./record-limits.ts";
import { type PlacedRecord, RecordWriter, type Sequence } from "./write-records.ts";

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
  const { clock } = services;
  const checks = new ProduceChecks(limits);
  api.openAPIRegistry.register("NewRecord", NewRecord);

  api.openapi(CREATE_PRODUCER, async (context) => {
    const { kafka } = context.var;
    const { producerId } = await kafka.retrying(() => requestProducerId(kafka));
    return context.json({ producerId: `${producerId}` }, 200);
  });

  api.openapi(PRODUCE, async (context) => {
    const { kafka, user } = context.var;
    const { principal } = user;
    const throttleMs = limits.getThrottleMs(principal);
    if (throttleMs > 0) throw throttled(throttleMs);
    const topic = (await kafka.retrying(() => kafka.topics([context.req.valid("param").topic])))[0]!;
    const query = context.req.valid("query");
    const headers = context.req.valid("header");
    const shared = readShared(query, headers, context.req.raw.headers);
    const sequence = readSequence(headers);
    if ((context.req.header("content-encoding") ?? "identity") !== "identity")
      throw new ApiProblem(415, "unsupported-encoding", "a body with a Content-Encoding is not accepted");
    const body = Buffer.from(await context.req.raw.arrayBuffer());
    const isTombstone = query.tombstone === "true";
    if (isTombstone && body.length > 0) throw new ApiProblem(400, "invalid-tombstone", "a tombstone has an empty body");
    const type = context.req.header("content-type")?.split(";")[0]?.trim().toLowerCase();
    const isMany = type === LINES_TYPE || type === ARRAY_TYPE;
    const ofBody = isMany ? [] : checkRawBody(body, type);
    const encoded = RECORD_PARTS.filter((part) => query[`${part}Subject`] !== undefined);
    const maxJsonBytes = getMaxJsonBytes(context.var, topic.name, encoded.length > 0);
    const given = isMany
      ? await parseRecords(body, { type, clock, maxJsonBytes, encoded, firstLine: query.firstLine })
      : [{ value: isTombstone ? null : body }];
    const kept = keepFields(await encodeRecords(context.var, query, given, shared.key), shared);
    const { partitioner, warnings: ofRecords } = await checks.check(context.var, topic, kept, shared);
    const warnings = addRemedies([...ofBody, ...ofRecords]);
    const records = place(kept, shared, topic, partitioner, services);
    if (sequence !== undefined) {
      expectOnePartition(records, shared, topic);
      // A key and headers from the URL's query string are copied into every record, so the batch can be far larger than the request body.
      if (records.reduce((sum, record) => sum + estimateBytes(record), 0) > services.config.sizeLimits.largestBatchBytes)
        throw new ApiProblem(413, "message-too-large", "the records of a request with a producer id must fit into one batch");
    }
    if (query.dryRun === "true")
      return context.json(
        { records: records.map(({ partition }) => ({ status: "not-stored" as const, partition, code: "dry-run" })), warnings },
        200,
      );
    const writer = new RecordWriter({ services, limits, kafka, principal, topic, sequence });
    await writer.write(records);
    if (writer.failure === undefined) return context.json({ records: writer.outcomes, warnings }, 200);
    const { status, code, message, remedy, headers: more } = toProblem(writer.failure, services, user);
    return context.json({ code, message, remedy, records: writer.outcomes }, (STATUSES[code] ?? status) as 400, more);
  });
}

/** The key, partition, headers and options that the query string and the HTTP headers of a produce request set for all of its records. */
type Shared = Pick<NamedRecord, "key" | "partition"> &
  Pick<ProduceQuery, "keepPartitions" | "keepTimestamps" | "partitioner"> & { readonly headers: readonly RecordHeader[] };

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
  const { keepPartitions, keepTimestamps, partitioner, partition = known["weir-partition"] } = query;
  if (partition !== undefined && partitioner !== undefined)
    throw new ApiProblem(400, "invalid-record", "partitioner cannot be combined with a partition", { remedy: "send one of them" });
  return { key, partition, headers, keepPartitions, keepTimestamps, partitioner };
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

/** Applies the request's default key. Removes each record's partition and timestamp if the query says to ignore them. */
function keepFields(given: readonly NamedRecord[], shared: Shared): NamedRecord[] {
  return given.map((record) => ({
    ...record,
    key: record.key === undefined ? shared.key : record.key,
    partition: shared.keepPartitions === "true" ? record.partition : undefined,
    timestamp: shared.keepTimestamps === "true" ? record.timestamp : undefined,
  }));
}

/** Assigns a partition to each record. All records without key and partition go to the same random partition. */
function place(
  given: readonly NamedRecord[],
  shared: Shared,
  topic: TopicInfo,
  partitioner: PartitionerName,
  { clock, random }: ConsoleServices,
): PlacedRecord[] {
  const count = topic.partitions.length;
  const anyPartition = random.nextInt(count);
  const nowMs = BigInt(clock.latestWallMs());
  return given.map((record, index) => {
    const { key = null, partition: named, timestamp = nowMs } = record;
    const partition = named ?? shared.partition ?? (key === null ? anyPartition : PARTITIONERS[partitioner](key, count));
    if (partition >= count) {
      const message = `${named === undefined ? "" : `${record.name}: `}${describeMissingPartition(topic.name, count, partition)}`;
      throw new ApiProblem(404, "unknown-topic-or-partition", message, { field: "partition" });
    }
    const headers = [...shared.headers, ...(record.headers ?? [])];
    return { index, partition, key, value: record.value, headers, timestamp };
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
