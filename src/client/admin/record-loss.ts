/**
 * Estimates how many records a change of a topic's settings would delete. The counts are differences of offsets, so they include
 * transaction markers and records that log compaction has removed. Retention deletes records in large chunks, so some of the counted
 * records may stay for a while.
 */

import { countBigRecords } from "../../base/collections/offset-gaps.ts";
import { keepTrouble } from "../../base/trouble.ts";
import type { TopicSetting } from "../../config/topic-setting.ts";
import { convertSynonymValue, getSynonymName, getTopicSetting, parseTopicValue } from "../../config/topic-settings.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { STATS_CALL } from "../../protocol/stats-report.ts";
import { byLeader, EARLIEST, LATEST, readOffsets } from "../consumer.ts";
import type { KafkaClient, TopicInfo } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { readConfigs, type SettingChanges, topicResource } from "./configs.ts";
import { laterOf } from "./groups/partition-bounds.ts";
import { toKafkaValue } from "./setting-values.ts";
import { readGaps } from "./topics/read-gaps.ts";

export interface RecordLoss {
  /** The number of records that the new retention would delete. For `retention.bytes`, all records are assumed to have the same size. */
  readonly deleted: bigint;
  /**
   * If the change turns on log compaction, the number of records that it would then apply to. Records that retention would delete are not
   * included.
   */
  readonly compacted: bigint;
  readonly total: bigint;
}

interface Rules {
  /** The topic's `retention.ms`. It is Infinity if there is no limit, or if the cleanup policy lacks "delete". */
  readonly retentionMs: number;
  readonly retentionBytes: number;
  readonly isCompacted: boolean;
}

const DECIDING = ["cleanup.policy", "retention.ms", "retention.bytes"];

const TOPICS_AT_ONCE = 16;
const MOST_TOPICS = 1_000;

/**
 * The records that a change of settings would delete. It is undefined if there are none, and "unknown" if there may be some but they cannot
 * be counted.
 */
export type LossFinding = RecordLoss | "unknown" | undefined;

/**
 * Estimates the records that a change of broker defaults, such as `log.retention.ms`, would delete. It sums over the topics that do not
 * override those defaults.
 */
export async function findLossOfDefaults(client: KafkaClient, changes: SettingChanges): Promise<LossFinding> {
  const deciding = changes.filter(([setting]) => DECIDING.some((each) => setting === `log.${each}`));
  const ofTopics = deciding.map(([setting, value]) => [setting.slice("log.".length), value] as const);
  if (ofTopics.length === 0) return undefined;
  // If a broker default is being removed, the number of lost records is unknown. DescribeConfigs for a topic does not show which value
  // would apply afterwards.
  if (ofTopics.some(([, value]) => value === null)) return "unknown";
  const topics = (await client.retrying(() => client.metadata(null))).topics.filter(({ isInternal }) => !isInternal);
  if (topics.length > MOST_TOPICS) return "unknown";
  const findings: LossFinding[] = [];
  for (let at = 0; at < topics.length; at += TOPICS_AT_ONCE) {
    const some = topics.slice(at, at + TOPICS_AT_ONCE);
    findings.push(...(await Promise.all(some.map(({ name }) => findRecordLoss(client, name ?? "", ofTopics, { areDefaults: true })))));
    if (findings.includes("unknown")) return "unknown";
  }
  const losses = findings.filter((finding) => typeof finding === "object");
  const sum = (field: keyof RecordLoss): bigint => losses.reduce((total, loss) => total + loss[field], 0n);
  return losses.length === 0 ? undefined : { deleted: sum("deleted"), compacted: sum("compacted"), total: sum("total") };
}

interface LossOptions {
  /** Whether the changes are to broker defaults. They then apply only where the topic does not override the setting. */
  readonly areDefaults?: boolean;
  /**
   * Returns the default value that a topic setting gets when it is reset. If this function is absent, the defaults are read from a broker's
   * settings, which needs DESCRIBE_CONFIGS on the cluster.
   */
  readonly getDefault?: GetDefault;
}
type GetDefault = (setting: TopicSetting) => string;

/**
 * Reads the topic defaults from a broker's settings. DescribeConfigs for a topic is not enough. As in Kafka, its synonyms leave out
 * `log.retention.hours`.
 */
async function readDefaults(client: KafkaClient): Promise<GetDefault> {
  const [nodeId] = await client.listBrokers();
  const configs = await readConfigs(client, {
    title: `broker ${nodeId}`,
    resourceType: ConfigResourceType.BROKER,
    resourceName: `${nodeId}`,
  });
  const values = new Map(configs.map(({ name, value }) => [name, value]));
  return ({ synonyms, defaultValue }) => {
    const synonym = synonyms.find((each) => values.get(getSynonymName(each)));
    return synonym === undefined ? defaultValue : convertSynonymValue(synonym, values.get(getSynonymName(synonym))!);
  };
}

export async function findRecordLoss(
  client: KafkaClient,
  name: string,
  changes: SettingChanges,
  { areDefaults, getDefault }: LossOptions = {},
): Promise<LossFinding> {
  if (!changes.some(([setting]) => DECIDING.includes(setting))) return undefined;
  try {
    const configs = await readConfigs(client, topicResource(name));
    const getNow = (setting: string) => configs.find((each) => each.name === setting);
    const hasReset = changes.some(
      ([setting, value]) => value === null && DECIDING.includes(setting) && getNow(setting)?.source === "topic",
    );
    const findDefault = getDefault ?? (hasReset ? await readDefaults(client) : undefined);
    const before = toRules((setting) => getNow(setting)?.value);
    const after = toRules((setting) => {
      const value = changes.findLast(([changed]) => changed === setting)?.[1];
      if (value === undefined || (areDefaults && getNow(setting)?.source === "topic")) return getNow(setting)?.value;
      if (value !== null) return toKafkaValue(setting, value);
      return findDefault?.(getTopicSetting(setting)!) ?? getNow(setting)?.value;
    });
    const added: Rules = {
      retentionMs: after.retentionMs < before.retentionMs ? after.retentionMs : Number.POSITIVE_INFINITY,
      retentionBytes: after.retentionBytes < before.retentionBytes ? after.retentionBytes : Number.POSITIVE_INFINITY,
      isCompacted: after.isCompacted && !before.isCompacted,
    };
    if (!added.isCompacted && Math.min(added.retentionMs, added.retentionBytes) === Number.POSITIVE_INFINITY) return undefined;
    const loss = await countLoss(client, (await client.owners([name]))[0]!, added);
    return loss !== "unknown" && loss.deleted + loss.compacted === 0n ? undefined : loss;
  } catch (error) {
    return keepTrouble(error).code === "unknown-topic-or-partition" ? undefined : "unknown";
  }
}

function toRules(get: (setting: string) => string | null | undefined): Rules {
  const policies = parseTopicValue("cleanup.policy", get("cleanup.policy")) ?? [];
  const getLimit = (setting: "retention.ms" | "retention.bytes"): number => {
    const limit = parseTopicValue(setting, get(setting)) ?? -1;
    return limit >= 0 && policies.includes("delete") ? limit : Number.POSITIVE_INFINITY;
  };
  return { retentionMs: getLimit("retention.ms"), retentionBytes: getLimit("retention.bytes"), isCompacted: policies.includes("compact") };
}

async function countLoss(client: KafkaClient, topic: TopicInfo, rules: Rules): Promise<RecordLoss | "unknown"> {
  const oldestMs = Math.floor(client.options.clock.wallMs() - rules.retentionMs);
  const [starts, firstKept, storedBytes] = await Promise.all([
    readOffsets(client, topic, EARLIEST),
    readOffsets(client, topic, oldestMs > 0 ? BigInt(oldestMs) : EARLIEST),
    Number.isFinite(rules.retentionBytes) ? readStoredBytes(client, topic) : 0,
  ]);
  if (storedBytes === undefined) return "unknown";
  // The end offsets are read last, so that the offsets read above cannot exceed them while records are being produced.
  const ends = await readOffsets(client, topic, LATEST);
  const gaps = await readGaps(client, topic, (partition) => ends.get(partition));
  const logs = [...ends].map(([partition, end]) => {
    const [start = end, kept = -1n] = [starts.get(partition), firstKept.get(partition)];
    const countFrom = (offset: bigint): number => Number(countBigRecords(offset, end, gaps.get(partition)));
    return { count: countFrom(start), young: kept < 0n ? 0 : countFrom(laterOf(kept, start)) };
  });
  const total = logs.reduce((sum, { count }) => sum + count, 0);
  const fitting = storedBytes === 0 ? total : Math.floor((rules.retentionBytes * total) / storedBytes);
  const staying = logs.reduce((sum, { young }) => sum + Math.min(young, fitting), 0);
  return { deleted: BigInt(total - staying), compacted: BigInt(rules.isCompacted ? staying : 0), total: BigInt(total) };
}

/**
 * Returns the size of a topic in bytes, from the leaders' stats. Unlike DescribeLogDirs, it includes the records that are still only in a
 * WAL. Returns undefined if a leader reports no stats.
 */
async function readStoredBytes(client: KafkaClient, topic: TopicInfo): Promise<number | undefined> {
  const ask = async (nodeId: number) => (await askBroker(await client.broker(nodeId), STATS_CALL, { topics: [topic.name] }))?.topics[0];
  const rows = await Promise.all([...byLeader(topic).keys()].map(ask));
  if (rows.includes(undefined)) return undefined;
  return rows.reduce((sum, row) => sum + row!.tailBytes, rows[0]?.uploadedBytes ?? 0);
}
