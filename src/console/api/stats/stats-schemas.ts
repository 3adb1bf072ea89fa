/** The HTTP API's response schemas for rates, latency and time series. */
import { z } from "@hono/zod-openapi";
import { Count, TopicName } from "../api-router.ts";

const rate = z.number().describe("A rate per second, averaged over the last 10 seconds.");

export const Rates = z.object({ producedBytes: rate, producedRecords: rate, fetchedBytes: rate, fetchedRecords: rate }).openapi("Rates");
export type Rates = z.infer<typeof Rates>;

const storedBytes = z.number().describe("The size of the record batches in the object store and in WALs, before Weir's compression.");

export const TopicStats = z.object({ ...Rates.shape, storedBytes }).openapi("TopicFigures");
export type TopicStats = z.infer<typeof TopicStats>;

export const NamedTopicStats = z.object({ name: TopicName, ...TopicStats.shape }).openapi("NamedTopicFigures");

export const MissingBroker = z
  .object({ id: Count, reason: z.string() })
  .openapi("MissingBroker", { description: "A broker whose data is missing from the stats." });
export type MissingBroker = z.infer<typeof MissingBroker>;

export const Latency = z
  .object({ p50Ms: z.number(), p99Ms: z.number() })
  .describe("The latency of Produce requests in the last 10 seconds, estimated from the buckets of weir_request_seconds.");
export type Latency = z.infer<typeof Latency>;

export const HistoryRange = z
  .enum(["hour", "day"])
  .default("hour")
  .describe("The time range. An hour has steps of 10 s, and a day has steps of 5 minutes.");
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
    isPartial: z.array(z.boolean()).describe("For each step, whether it lacks the data of a broker that has restarted or failed."),
    missing: z.array(MissingBroker),
  })
  .openapi("History", { description: "Time series of equal length. Rates are per second. Null stands for an unknown value." });
export type History = z.infer<typeof History>;

export const LagHistory = z
  .object({
    stepMs: z.number(),
    timesMs: z.array(z.number()).describe("When the last sample of each step was due."),
    lag: column.describe("The number of unread records."),
    lagMs: column.describe("How long the oldest unread record had waited."),
    isPartial: z.array(z.boolean()).describe("For each step, whether it lacks a topic whose lag could not be measured."),
    missing: z.array(MissingBroker),
  })
  .openapi("LagHistory", {
    description: "Time series of equal length, with the highest samples of each step. Null stands for an unknown value.",
  });
export type LagHistory = z.infer<typeof LagHistory>;

export const TopicsEvent = z
  .object({ atMs: z.number(), topics: z.array(NamedTopicStats), missing: z.array(MissingBroker) })
  .openapi("TopicsEvent");
export type TopicsEvent = z.infer<typeof TopicsEvent>;
