/** The HTTP routes that read records. */

import { createRoute, z } from "@hono/zod-openapi";
import type { Context } from "hono";
import { LinkedController } from "../../../base/waits/linked-controller.ts";
import type { ConsumedRecord } from "../../../client/consumer.ts";
import { RECORD_PARTS } from "../../../config/topics/record-parts.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { type ApiEnv, type ApiRouter, answers, PROBLEMS, StreamEvent, TopicPath } from "../api-router.ts";
import { ApiProblem } from "../problems.ts";
import { RecordDecoding } from "./decode-records.ts";
import { addExportRoutes } from "./export-routes.ts";
import { GoneProblem } from "./find-start.ts";
import { addProduceRoutes } from "./produce-routes.ts";
import { type Reading, readRecords } from "./read-records.ts";
import { busy, RecordLimits } from "./record-limits.ts";
import { Cursor, CursorGone, OneRecordQuery, ReadQuery, RecordPage, RecordPath, TopicRecord } from "./record-schemas.ts";
import { streamRecords } from "./record-stream.ts";
import { makeFilter, searchPage } from "./search-records.ts";
import { expectShowable, showRecord } from "./show-record.ts";

const EVENTS_TYPE = "text/event-stream";

const READ = createRoute({
  method: "get",
  path: "/topics/{topic}/records",
  operationId: "readRecords",
  summary: "Read records, as one page or as server-sent events",
  request: { params: TopicPath, query: ReadQuery, headers: z.object({ "last-event-id": Cursor.optional() }) },
  responses: {
    200: {
      description: `With \`Accept: ${EVENTS_TYPE}\`, each event is a page, and its id is the cursor.`,
      content: { "application/json": { schema: RecordPage }, [EVENTS_TYPE]: { schema: StreamEvent } },
    },
    410: answers(CursorGone, "The cursor is out of range, or belongs to another topic."),
    ...PROBLEMS,
  },
});

const READ_ONE = createRoute({
  method: "get",
  path: "/topics/{topic}/records/{partition}/{offset}",
  operationId: "readRecord",
  summary: "Read one record",
  request: { params: RecordPath, query: OneRecordQuery },
  responses: { 200: answers(TopicRecord, "The record."), ...PROBLEMS },
});

const DOWNLOAD = createRoute({
  method: "get",
  path: "/topics/{topic}/records/{partition}/{offset}/{part}",
  operationId: "downloadRecord",
  summary: "Download the key or the value of one record",
  request: {
    params: RecordPath.extend({ part: z.enum(RECORD_PARTS).openapi({ example: "value" }) }),
    query: OneRecordQuery.pick({ isolation: true }),
  },
  responses: {
    200: {
      description: "The bytes of the key or value.",
      content: { "application/octet-stream": { schema: { type: "string", format: "binary" } } },
    },
    204: { description: "The key or value is null." },
    ...PROBLEMS,
  },
});

export function addRecordRoutes(api: ApiRouter, services: ConsoleServices): void {
  const limits = new RecordLimits(services.clock);
  addProduceRoutes(api, services, limits);

  const beginReading = async (context: Context<ApiEnv>, topic: string, ended: LinkedController, query: ReadQuery): Promise<Reading> => {
    const filter = makeFilter(query);
    const decoding = await RecordDecoding.open(context.var, topic, query);
    const { signal } = ended;
    const { openKafka, user } = context.var;
    ended.link(context.req.raw.signal);
    return { services, memory: user.memory, kafka: openKafka(signal), openKafka, signal, topic, filter, decoding };
  };

  addExportRoutes(api, beginReading);

  const readOne = async (context: Context<ApiEnv>, path: z.infer<typeof RecordPath>, isolation: string): Promise<ConsumedRecord> => {
    const { topic, partition, offset } = path;
    const query = ReadQuery.parse({ partitions: `${Math.min(partition, 1e9 - 1)}`, offset, limit: 1, isolation });
    const ended = new LinkedController();
    const reading = await beginReading(context, topic, ended, query);
    const { records, scanned, remaining } = await readRecords(reading, query).finally(() => ended.abort());
    if (records[0]?.offset === BigInt(offset)) return records[0];
    if (scanned.bytes === 0 && remaining !== "0") throw busy(`partition ${topic}-${partition} did not return the record in time`);
    throw new ApiProblem(404, "record-not-found", `partition ${topic}-${partition} has no record at offset ${offset}`);
  };

  api.openapi(READ, async (context) => {
    const given = context.req.valid("query");
    const query = { ...given, cursor: context.req.valid("header")["last-event-id"] || given.cursor };
    const isStream = context.req.header("accept")?.includes(EVENTS_TYPE) === true;
    expectOneStart(query, isStream);
    const ended = new LinkedController();
    const reading = await beginReading(context, context.req.valid("param").topic, ended, query);
    try {
      if (isStream) return await streamRecords(reading, query, context.var.user, () => ended.abort());
      const page = await searchPage(reading, query);
      ended.abort();
      return context.json(page, 200);
    } catch (error) {
      ended.abort();
      if (!(error instanceof GoneProblem)) throw error;
      return context.json({ code: error.code, message: error.message, remedy: error.remedy, ranges: error.ranges }, 410);
    }
  });

  api.openapi(READ_ONE, async (context) => {
    const query = context.req.valid("query");
    const { isolation, cut, decode } = query;
    const path = context.req.valid("param");
    const decoding = await RecordDecoding.open(context.var, path.topic, query);
    const record = await readOne(context, path, isolation);
    const decoded = decode === "true" ? await decoding.decode([record]) : [];
    if (cut !== "true") expectShowable(record, context.var.user.memory);
    return context.json(showRecord(record, cut === "true", decoded[0]), 200);
  });

  api.openapi(DOWNLOAD, async (context) => {
    const path = context.req.valid("param");
    const bytes = (await readOne(context, path, context.req.valid("query").isolation))[path.part];
    if (bytes === null) return context.body(null, 204);
    const headers = {
      "content-type": "application/octet-stream",
      "content-disposition": `attachment; filename="${path.topic}-${path.partition}-${path.offset}-${path.part}.bin"`,
      "content-security-policy": "sandbox; default-src 'none'",
      "x-content-type-options": "nosniff",
    };
    return new Response(bytes, { headers });
  });
}

function expectOneStart(query: ReadQuery, isStream: boolean): void {
  const starts = (["from", "last", "offset", "time"] as const).filter((name) => query[name] !== undefined);
  if (starts.length > 1) throw new ApiProblem(400, "invalid-start", `${starts.join(" and ")} exclude each other`);
  if (query.order === "newest" && (isStream || query.last !== undefined))
    throw new ApiProblem(400, "invalid-start", `order=newest cannot be combined with ${isStream ? "a stream" : "last"}`);
}
