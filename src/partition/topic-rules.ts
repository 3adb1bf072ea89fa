/**
 * The topic configs that appends and reads need, in parsed form. They are parsed again only when the topic or the broker's configs change.
 */
import type { Config } from "../config/config.ts";
import { describeLargestBatch } from "../config/limits.ts";
import { getTopicValue, type TopicSettingName, type TopicValues } from "../config/topic-settings.ts";
import { getMaxBatchBytes } from "../config/topics/batch-limit.ts";
import { RECORD_PARTS } from "../config/topics/record-parts.ts";
import { SHARE_STATE_TOPIC } from "../config/topics/topic-names.ts";
import type { SubjectStrategy } from "../config/topics/weir-topic-settings.ts";
import type { TopicView } from "../metadata/cluster-metadata.ts";
import { BATCH_HEADER_BYTES } from "../protocol/record-batch.ts";
import type { BatchRules } from "./batch/batch-validation.ts";

export interface TopicRules extends BatchRules {
  /** True if `cleanup.policy` contains "delete". */
  readonly isDeleted: boolean;
  /** `retention.ms` and `retention.bytes`. -1 means no limit. A value above 2^53 is a limit that nothing reaches. */
  readonly retentionMs: number;
  readonly retentionBytes: number;
  readonly compaction: CompactionRules;
  /** The topic's `weir.zone.parcels`. */
  readonly allowsParcels: boolean;
  /**
   * Says whether each record's key, value or both must have a registered schema id. It is undefined if the topic has no schema validation,
   * and empty if it has only `valueCheck`.
   */
  readonly schemas: readonly SchemaDemand[] | undefined;
  readonly valueCheck: ValueDemand | undefined;
}

/** The requirement that the key or the value of each produced record names a registered schema. */
export interface SchemaDemand {
  readonly topicName: string;
  readonly part: (typeof RECORD_PARTS)[number];
  readonly strategy: SubjectStrategy;
  /** The topic name, "key" or "value", and the subject name strategy, joined into one string for use as a map key. */
  readonly scope: string;
}

/** A schema id in a produced batch that is not in the cache, so that the registry must confirm it before the batch is appended. */
export interface UnverifiedId {
  readonly demand: SchemaDemand;
  /** The numeric id, or the GUID. */
  readonly id: number | string;
}

/** `weir.schema.check`: each produced value must match its schema. */
export interface ValueDemand extends SchemaDemand {
  readonly mode: "refuse" | "warn";
}

/** The configs that say when records of a compacted topic may be removed, and when compaction is worth the work. */
export interface CompactionRules {
  readonly minLagMs: number;
  readonly maxLagMs: number;
  readonly deleteRetentionMs: number;
  readonly minDirtyRatio: number;
  readonly segmentMs: number;
  /** The size at which Kafka would roll a segment. Kafka can compact a segment only after it has rolled. */
  readonly segmentBytes: number;
}

type GetValue = <Name extends TopicSettingName>(name: Name) => TopicValues[Name];

const TIME_INDEX_ENTRY_BYTES = 12;
const TARGET_CODECS: ReadonlyMap<string, number> = new Map([
  ["uncompressed", 0],
  ["gzip", 1],
  ["snappy", 2],
  ["lz4", 3],
  ["zstd", 4],
]);

/** Returns the codec in which `compression.type` stores batches (BrokerCompressionType.targetCompression), and its level. */
function parseTarget(get: GetValue): Pick<BatchRules, "targetCodec" | "compressionLevel"> {
  const type = get("compression.type");
  const hasLevel = type === "gzip" || type === "lz4" || type === "zstd";
  return { targetCodec: TARGET_CODECS.get(type), compressionLevel: hasLevel ? get(`compression.${type}.level`) : undefined };
}

/**
 * Returns the size at which Kafka would roll a segment. Besides `segment.bytes`, Kafka also rolls when the time index is full. That index
 * gets at most one entry for each batch.
 */
function parseSegmentBytes(get: GetValue): number {
  const indexedBytes = (get("segment.index.bytes") / TIME_INDEX_ENTRY_BYTES) * Math.max(get("index.interval.bytes"), BATCH_HEADER_BYTES);
  return Math.min(get("internal.segment.bytes") ?? get("segment.bytes"), indexedBytes);
}

function parseSchemaDemands(topicName: string, get: GetValue): Pick<TopicRules, "schemas" | "valueCheck"> {
  const toDemand = (part: SchemaDemand["part"]): SchemaDemand => {
    const strategy = get(`confluent.${part}.subject.name.strategy`);
    return { topicName, part, strategy, scope: `${topicName} ${part} ${strategy}` };
  };
  const demands = RECORD_PARTS.map(toDemand).filter(({ part }) => get(`confluent.${part}.schema.validation`));
  const mode = get("weir.schema.check");
  if (mode !== "off") return { schemas: demands, valueCheck: { ...toDemand("value"), mode } };
  return { schemas: demands.length === 0 ? undefined : demands, valueCheck: undefined };
}

export class TopicRulesCache {
  readonly #config: Config;
  #byView = new WeakMap<TopicView, TopicRules>();
  #revision: number;

  constructor(config: Config) {
    this.#config = config;
    this.#revision = config.revision;
  }

  get(topic: TopicView): TopicRules {
    if (this.#config.revision !== this.#revision) {
      this.#byView = new WeakMap();
      this.#revision = this.#config.revision;
    }
    const known = this.#byView.get(topic);
    if (known !== undefined) return known;
    const rules = this.#parse(topic);
    this.#byView.set(topic, rules);
    return rules;
  }

  #parse({ name: topicName, configs }: TopicView): TopicRules {
    const get: GetValue = (name) => getTopicValue(configs, name, this.#config);
    const policies = get("cleanup.policy");
    const { sizeLimits } = this.#config;
    const maxMessageBytes = getMaxBatchBytes(this.#config, configs);
    return {
      allowsParcels: get("weir.zone.parcels"),
      ...parseSchemaDemands(topicName, get),
      // Retention never applies to __share_group_state. Its records are deltas, and retention would remove the snapshots that they apply
      // to.
      isDeleted: policies.includes("delete") && topicName !== SHARE_STATE_TOPIC,
      retentionMs: get("retention.ms"),
      retentionBytes: get("retention.bytes"),
      compaction: {
        minLagMs: get("min.compaction.lag.ms"),
        maxLagMs: get("max.compaction.lag.ms"),
        deleteRetentionMs: get("delete.retention.ms"),
        minDirtyRatio: get("min.cleanable.dirty.ratio"),
        segmentMs: get("segment.ms"),
        segmentBytes: parseSegmentBytes(get),
      },
      maxMessageBytes,
      maxPortableBytes: Math.min(2 * maxMessageBytes, sizeLimits.largestBatchBytes),
      brokerLimit: maxMessageBytes === sizeLimits.largestBatchBytes ? describeLargestBatch(sizeLimits) : undefined,
      isLogAppendTime: get("message.timestamp.type") === "LogAppendTime",
      timestampBeforeMaxMs: get("message.timestamp.before.max.ms"),
      timestampAfterMaxMs: get("message.timestamp.after.max.ms"),
      isCompacted: policies.includes("compact"),
      maxDecompressedRecordBytes: get("max.decompressed.message.bytes"),
      ...parseTarget(get),
    };
  }
}
