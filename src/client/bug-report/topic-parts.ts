/**
 * Collects the topics and consumer groups for a bug report. Each gets one row, without details of its partitions. Those with problems come
 * first.
 */
import { showTopicValue } from "../../config/sources/harmless-values.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import { describeConfigs, nameSource } from "../admin/configs.ts";
import { readLags } from "../admin/groups/group-lags.ts";
import { readListings } from "../admin/groups/group-listing.ts";
import { kafkaTrouble } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import type { ReportRun } from "./report-run.ts";

export const ROWS = 1_000;

export async function collectTopics(run: ReportRun, client: KafkaClient) {
  const listing = await run.collect("topics", client.metadata(null, false, true));
  if (listing === null) return null;
  const all = listing.topics.map(({ name, topicId, errorCode, partitions }) => {
    const led = Map.groupBy(partitions, ({ leaderId }) => leaderId);
    return {
      name: name ?? "",
      id: topicId,
      error: errorCode === ErrorCodes.NONE ? undefined : (errorInfo(errorCode)?.name ?? errorCode),
      partitions: partitions.length,
      partitionsByLeader: Object.fromEntries([...led].filter(([id]) => id >= 0).map(([id, { length }]) => [id, length])),
      offlinePartitions: led.get(-1)?.map(({ partitionIndex }) => partitionIndex) ?? [],
    };
  });
  all.sort((left, right) => right.offlinePartitions.length - left.offlinePartitions.length || (left.name < right.name ? -1 : 1));
  const rows = run.take("topics", all, ROWS);
  const names = rows.map(({ name }) => name);
  const settings = await run.collect("settings of topics", readTopicSettings(run, client, names));
  return {
    count: all.length,
    partitionCount: all.reduce((sum, { partitions }) => sum + partitions, 0),
    rows: rows.map((row) => ({ ...row, settings: settings?.get(row.name) ?? null })),
  };
}

/** Reads the settings that each topic overrides. Settings that come from a default are left out. */
async function readTopicSettings(run: ReportRun, client: KafkaClient, names: readonly string[]) {
  const settings = new Map<string, Record<string, string>>();
  for (const { resourceName, errorCode, configs } of await describeConfigs(await client.any(), ConfigResourceType.TOPIC, names)) {
    const own = configs.filter(({ configSource }) => nameSource(configSource) === "topic");
    if (errorCode === ErrorCodes.NONE)
      settings.set(resourceName, Object.fromEntries(own.map(({ name, value }) => [name, showTopicValue(name, value ?? "")])));
    else if (errorCode === ErrorCodes.TOPIC_AUTHORIZATION_FAILED)
      run.noteMissing("settings of some topics", "topic-authorization-failed", "they need DESCRIBE_CONFIGS on each topic");
    else run.noteFailure("settings of some topics", kafkaTrouble(errorCode, `topic ${resourceName}`));
  }
  return settings;
}

/** Collects the groups with their lag. The metadata of offsets and of members is left out, because it is the applications' own data. */
export async function collectGroups(run: ReportRun, client: KafkaClient) {
  const listing = readListings(client, (trouble) => run.noteFailure("some groups", trouble));
  const all = await run.collect("groups", listing);
  if (all === null) return null;
  const rank = (state: string): number => (state === "Stable" ? 1 : state === "Empty" ? 2 : 0);
  const sorted = all.toSorted((left, right) => rank(left.groupState) - rank(right.groupState) || (left.groupId < right.groupId ? -1 : 1));
  const listed = run.take("groups", sorted, ROWS);
  const measuring = readLags(client, listed, (trouble) => run.noteFailure("lag of some groups", trouble));
  const lags = await run.collect("lag of groups", measuring);
  const rows = listed.map(({ groupId, groupType, groupState, coordinator }, at) => {
    const { lag = null, lagMs = null, committedAtMs = null, topics = null } = lags?.[at] ?? {};
    return { id: groupId, type: groupType, state: groupState, coordinator, lag: lag?.toString() ?? null, lagMs, committedAtMs, topics };
  });
  return { count: all.length, rows };
}
