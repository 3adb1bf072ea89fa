/** Live stats, as all parts of the API show them. */
import { z } from "@hono/zod-openapi";
import { Count, TopicName } from "../api-router.ts";

const rate = z.number().describe("A second, as the mean of the last 10 seconds.");

export const Rates = z.object({ producedBytes: rate, producedRecords: rate, fetchedBytes: rate, fetchedRecords: rate }).openapi("Rates");
export type Rates = z.infer<typeof Rates>;

const storedBytes = z.number().describe("Of record batches in the object store and in WALs, before Weir's compression.");

export const TopicStats = z.object({ ...Rates.shape, storedBytes }).openapi("TopicStats");
export type TopicStats = z.infer<typeof TopicStats>;

export const NamedTopicStats = z.object({ name: TopicName, ...TopicStats.shape }).openapi("NamedTopicStats");
export type NamedTopicStats = z.infer<typeof NamedTopicStats>;

export const MissingBroker = z
  .object({ id: Count, reason: z.string() })
  .openapi("MissingBroker", { description: "A broker whose share the stats lack." });
export type MissingBroker = z.infer<typeof MissingBroker>;

export const Latency = z
  .object({ p50Ms: z.number(), p99Ms: z.number() })
  .describe("Of the Produce requests of the last 10 seconds, estimated from the buckets of weir_request_seconds.");
export type Latency = z.infer<typeof Latency>;

export const HistoryRange = z.enum(["hour", "day"]).default("hour").describe("An hour has steps of 10 s, and a day of 5 minutes.");
export type HistoryRange = z.infer<typeof HistoryRange>;

const column = z.array(z.number().nullable());

export const History = z
  .object({
    stepMs: z.number(),
    timesMs: z.array(z.number()).describe("The end of each step."),
    producedBytes: column,
    producedRecords: column,
    fetchedBytes: column,
    fetchedRecords: column,
    produceP50Ms: column,
    produceP99Ms: column,
    isPartial: z.array(z.boolean()).describe("The step lacks the share of a broker that has restarted or is lost."),
    missing: z.array(MissingBroker),
  })
  .openapi("History", { description: "Columns of equal length. Rates are a second. Null stands for an unknown value." });
export type History = z.infer<typeof History>;

export const LagHistory = z
  .object({
    stepMs: z.number(),
    timesMs: z.array(z.number()).describe("When the last sample of each step was due."),
    lag: column.describe("Unread records."),
    lagMs: column.describe("For how long the oldest unread record had waited."),
    isPartial: z.array(z.boolean()).describe("The step lacks a topic whose lag could not be measured."),
    missing: z.array(MissingBroker),
  })
  .openapi("LagHistory", {
    description: "Columns of equal length, with the highest samples of each step. Null stands for an unknown value.",
  });
export type LagHistory = z.infer<typeof LagHistory>;

export const TopicsEvent = z
  .object({ atMs: z.number(), topics: z.array(NamedTopicStats), missing: z.array(MissingBroker) })
  .openapi("TopicsEvent");
export type TopicsEvent = z.infer<typeof TopicsEvent>;
