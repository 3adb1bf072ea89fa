/** Collects stats and time series from all brokers for the HTTP API. They contain only what the user may describe. */

import { readAddressedNode } from "../../../api/http-user-addresses.ts";
import { groupInSlices } from "../../../base/collections/in-slices.ts";
import { askBrokers } from "../../../client/admin/ask-brokers.ts";
import { getLagSpan } from "../../../client/admin/groups/lag-trend.ts";
import { sumTopics } from "../../../client/admin/topics/topic-summaries.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { startListing } from "../../../client/start-listing.ts";
import { tryReadTenantName } from "../../../config/topics/tenant-names.ts";
import { DAY_STEPS, HISTORY_STEPS, type HistorySpan, STEP_MS } from "../../../protocol/stats-report.ts";
import { addHistories } from "./add-histories.ts";
import { addTopics, nameRates, round } from "./add-stats.ts";
import { joinLagHistories } from "./join-lag-histories.ts";
import type { History, HistoryRange, LagHistory, MissingBroker, TopicStats } from "./stats-schemas.ts";

const IDLE: TopicStats = { ...nameRates([]), storedBytes: 0 };

export interface StatsOfTopics {
  /** Returns zeros for a topic that is empty and idle, that does not exist, or that the user may not describe. */
  get(name: string): TopicStats;
  readonly missing: MissingBroker[];
}

export interface SummarizedTopics extends StatsOfTopics {
  summarize(name: string, partitions: number): { records: string | null; cleanupPolicy: string | null };
}

/**
 * Reads the rates and sizes of the named topics from all brokers. `names` may have at most 1,000 entries. Without it, the stats of all
 * topics are read.
 */
export async function readTopicStats(kafka: KafkaClient, names?: readonly string[]): Promise<SummarizedTopics> {
  const { reports, missing } = await askBrokers(
    kafka,
    { topics: names ?? "all", isSurveyed: names === undefined, hasSummaries: true },
    readAddressedNode,
  );
  const slices = startListing(kafka.options);
  const topics = await addTopics(slices, reports.values());
  const sum = await sumTopics(slices, reports.values());
  const summarize = (name: string, partitions: number) => {
    const { records, cleanupPolicy } = sum(name, partitions);
    return { records: records?.toString() ?? null, cleanupPolicy };
  };
  return { get: (name) => topics.get(name) ?? IDLE, summarize, missing };
}

/**
 * Reads the rates and sizes of all topics, grouped by tenant. The result's `get` takes the name of a tenant, and returns the sum over that
 * tenant's topics.
 */
export async function readTenantStats(kafka: KafkaClient): Promise<StatsOfTopics> {
  const { reports, missing } = await askBrokers(kafka, { topics: "all", isSurveyed: true }, readAddressedNode);
  const slices = startListing(kafka.options);
  const byTenant = await groupInSlices(slices, await addTopics(slices, reports.values()), ([name]) => tryReadTenantName(name));
  const get = (tenant: string): TopicStats => {
    const sum = { ...IDLE };
    for (const [, topic] of byTenant.get(tenant) ?? []) {
      for (const field of Object.keys(sum) as (keyof TopicStats)[]) sum[field] = round(sum[field] + topic[field]);
    }
    return sum;
  };
  return { get, missing };
}

/**
 * Returns the time range of a history, in steps of 10 s, ending with the last complete step. It is computed before the brokers are asked,
 * so that this step is complete at each of them.
 */
function getSpan(kafka: KafkaClient, range: HistoryRange): HistorySpan {
  return { endStep: Math.floor(kafka.options.clock.wallMs() / STEP_MS), steps: countSteps(range) };
}

const countSteps = (range: HistoryRange): number => (range === "day" ? DAY_STEPS : HISTORY_STEPS);

/** Reads the time series of throughput and latency from all brokers, for one topic. Without `topic`, it reads the totals of all topics. */
export async function readHistory(kafka: KafkaClient, range: HistoryRange, topic?: string): Promise<History> {
  const span = getSpan(kafka, range);
  const { reports, missing } = await askBrokers(kafka, { history: topic ?? null, span }, readAddressedNode);
  return { ...addHistories([...reports.values()], span, topic !== undefined), missing };
}

/**
 * Reads the time series of a consumer group's lag. Every broker is asked, because any of them may have been the group's coordinator during
 * that time.
 */
export async function readLagHistory(kafka: KafkaClient, range: HistoryRange, group: string): Promise<LagHistory> {
  const span = getLagSpan(kafka, countSteps(range));
  const { reports, missing } = await askBrokers(kafka, { group, span }, readAddressedNode);
  const histories = [...reports.values()].flatMap(({ lagHistory }) => lagHistory ?? []);
  return { ...joinLagHistories(histories, span), missing };
}
