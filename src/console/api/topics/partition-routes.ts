/** The HTTP routes for the partitions of a topic. */

import { createRoute } from "@hono/zod-openapi";
import { countBigRecords } from "../../../base/collections/offset-gaps.ts";
import { tryInTime } from "../../../client/admin/ask-brokers.ts";
import { keyOf } from "../../../client/admin/groups/group-view.ts";
import { readPlaces } from "../../../client/admin/groups/partition-bounds.ts";
import { deleteRecords, growTopic } from "../../../client/admin/topic-changes.ts";
import { emptyTopic, planEmptying } from "../../../client/admin/topics/empty-topic.ts";
import { readGaps } from "../../../client/admin/topics/read-gaps.ts";
import { kafkaTrouble } from "../../../client/client-troubles.ts";
import { EARLIEST, LATEST, readOffsets } from "../../../client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../../client/kafka-client.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import { type ApiRouter, answers, body, PROBLEMS, TopicPath } from "../api-router.ts";
import { showGaps } from "../records/gap-schema.ts";
import { change, refuseRowLosses } from "./topic-problems.ts";
import {
  EmptiedTopic,
  Emptying,
  PartitionList,
  PartitionPath,
  PartitionQuery,
  PartitionStart,
  PartitionTotal,
  RecordDeletion,
} from "./topic-schemas.ts";

/** Reads a topic's metadata. As in Kafka, a user who may not describe the topic is rejected whether it exists or not. */
export async function readTopic(kafka: KafkaClient, name: string): Promise<TopicInfo> {
  const [topic] = await kafka.retrying(() => kafka.owners([name]));
  if (topic === undefined) throw kafkaTrouble(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, `topic ${name}`);
  return topic;
}

export function addPartitionRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/topics/{topic}/partitions",
      operationId: "listPartitions",
      summary: "List the partitions of a topic with their leaders and offsets",
      request: { params: TopicPath, query: PartitionQuery },
      responses: { 200: answers(PartitionList, "One page of partitions, in order of number."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const { skip, limit } = context.req.valid("query");
      const topic = await readTopic(kafka, context.req.valid("param").topic);
      const page = { ...topic, partitions: topic.partitions.slice(skip, skip + limit) };
      // If a partition's leader does not respond, the request still succeeds, and that partition's offsets are null.
      const read = (place: bigint) => readPlaces(kafka, [page], place, () => {});
      const [starts, ends] = await Promise.all([read(EARLIEST), read(LATEST)]);
      const gaps = await readGaps(kafka, page, (partition) => ends.get(keyOf({ topic: page.name, partition })));
      const items = page.partitions.map(({ partition, leaderId, leaderEpoch }) => ({
        partition,
        owner: leaderId < 0 ? null : leaderId,
        leaderEpoch,
        startOffset: starts.get(keyOf({ topic: page.name, partition }))?.toString() ?? null,
        endOffset: ends.get(keyOf({ topic: page.name, partition }))?.toString() ?? null,
        ...showGaps(gaps.get(partition)),
      }));
      return context.json({ items, total: topic.partitions.length }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/topics/{topic}/partitions",
      operationId: "addPartitions",
      summary: "Add partitions to a topic",
      request: { params: TopicPath, body: body(PartitionTotal, "The new number of partitions.") },
      responses: { 200: answers(PartitionTotal, "The topic has this many partitions."), ...PROBLEMS },
    }),
    async (context) => {
      const { total } = context.req.valid("json");
      const fields = { "invalid-partitions": "total", "policy-violation": "total" };
      await change(context.var, { fields }, () => growTopic(context.var.kafka, context.req.valid("param").topic, total));
      return context.json({ total }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/topics/{topic}/partitions/{partition}/delete-records",
      operationId: "deleteRecords",
      summary: "Delete the records of a partition before an offset",
      description: "This cannot be undone, and does not wait for the topic's table. A fork that was made before keeps the records.",
      request: {
        params: PartitionPath,
        body: body(RecordDeletion, "The offset before which records are deleted. The end offset deletes all records."),
      },
      responses: { 200: answers(PartitionStart, "The new log start offset, and the number of deleted offsets."), ...PROBLEMS },
    }),
    async (context) => {
      const { topic, partition } = context.req.valid("param");
      const before = BigInt(context.req.valid("json").before);
      const { kafka } = context.var;
      const readFormer = async () => {
        const info = await readTopic(kafka, topic);
        const gaps = await readGaps(kafka, info, (each) => (each === partition ? before : 0));
        return { start: (await readOffsets(kafka, info, EARLIEST)).get(partition), gaps: gaps.get(partition) };
      };
      const former = await tryInTime(kafka.options.clock, readFormer());
      const start = await change(context.var, { fields: { "offset-out-of-range": "before" } }, () =>
        deleteRecords(kafka, topic, partition, before),
      );
      const deleted = former?.start === undefined ? null : String(countBigRecords(former.start, start, former.gaps));
      return context.json({ startOffset: String(start), deleted }, 200);
    },
  );
}

export function addEmptyingRoute(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "post",
      path: "/topics/{topic}/empty",
      operationId: "emptyTopic",
      summary: "Delete all records of a topic",
      description: "This cannot be undone. It also empties a compacted topic. A fork that was made before keeps the records.",
      request: { params: TopicPath, body: body(Emptying, "The options. An empty object deletes the records.") },
      responses: { 200: answers(EmptiedTopic, "The records that were deleted, or would be in a dry run."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const { dryRun, acceptDataLoss } = context.req.valid("json");
      const plan = await kafka.retrying(() => planEmptying(kafka, context.req.valid("param").topic));
      if (!dryRun && !acceptDataLoss) refuseRowLosses([plan.tableLoss]);
      if (!dryRun) await change(context.var, {}, () => emptyTopic(kafka, plan));
      return context.json({ deleted: String(plan.deleted), kept: String(plan.kept), tableLoss: plan.tableLoss }, 200);
    },
  );
}
