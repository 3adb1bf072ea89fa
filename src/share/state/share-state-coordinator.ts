/**
 * The share coordinator of this broker. It serves the share-partitions whose state is in a partition of __share_group_state that this
 * broker leads. For each such partition that is in use, it keeps the state in memory, in a shard. `cluster-share-state.ts` routes each call
 * to the right broker.
 */

import type { Config } from "../../config/config.ts";
import { SHARE_STATE_TOPIC } from "../../config/topics/topic-names.ts";
import type { CoordinatorOptions } from "../../coordinator/coordinator-options.ts";
import { LogRewrites } from "../../coordinator/log-rewrite.ts";
import { readMaxBatchBytes } from "../../coordinator/max-batch-bytes.ts";
import { type ShardError, ShardSet } from "../../coordinator/shard-set.ts";
import type {
  SharePartitionKey,
  ShareState,
  ShareSummary,
  StateChange,
  StateVersion,
  WindowHolder,
} from "../../coordinator/share-state-port.ts";
import { TimerQueue } from "../../coordinator/timer-queue.ts";
import { countUnreadable } from "../../coordinator/unreadable-records.ts";
import type { NewTopic } from "../../metadata/cluster-metadata.ts";
import { getFate } from "../../metadata/undelete/deleted-topics.ts";
import { type ShardRefusal, StateShard, type StateShardOptions } from "./state-shard.ts";
import { exposeLag } from "./stored-lag.ts";
import { nameState } from "./stored-state.ts";

export type StateError = ShardRefusal | ShardError | "gone";

export class ShareStateCoordinator {
  readonly #options: CoordinatorOptions;
  readonly #timers: TimerQueue;
  readonly #shards: ShardSet<StateShard>;

  constructor(options: CoordinatorOptions) {
    const { config, clock, logger, metrics, metadata } = options;
    this.#options = options;
    this.#timers = new TimerQueue(clock);
    const shardOptions: StateShardOptions = {
      ...options,
      timers: this.#timers,
      rewrites: new LogRewrites({ ...options, topicName: SHARE_STATE_TOPIC }),
      loadBufferBytes: config.getNumber("share.coordinator.load.buffer.size"),
      writeTimeoutMs: config.getNumber("share.coordinator.write.timeout.ms"),
      unreadableRecords: countUnreadable(metrics, SHARE_STATE_TOPIC),
      writes: metrics.counter("weir_share_state_writes_total", "Changes of share-partitions that were stored here."),
      maxBatchBytes: () => readMaxBatchBytes(options, SHARE_STATE_TOPIC),
      hasTopic: (topicId) => metadata.image.getTopicById(topicId) !== undefined || this.#isKept(topicId),
    };
    this.#shards = new ShardSet<StateShard>({
      ...options,
      topicName: SHARE_STATE_TOPIC,
      describeTopic: () => describeTopic(config),
      createShard: (log) => new StateShard(shardOptions, log),
      onLoaded: () => {},
      onUnloaded: ({ partition, count }, reason, level) =>
        logger[level]("share.state-unloaded", `the share coordinator has unloaded a partition of ${SHARE_STATE_TOPIC}: ${reason}`, {
          partition,
          sharePartitions: count,
        }),
      onOpenFailed: (partition, message) =>
        logger.warn("share.state-open-failed", `the share coordinator cannot open a partition: ${message}`, { partition }),
      onTopicNotCreated: (message) =>
        logger.warn("share.topic-not-created", `an internal topic could not be created: ${message}`, { topic: SHARE_STATE_TOPIC }),
    });
    const sum = (count: (shard: StateShard) => number): number => [...this.#shards.all()].reduce((total, shard) => total + count(shard), 0);
    metrics.observedGauge("weir_share_states", "Share-partitions whose state is stored here.", () => sum(({ count }) => count));
    metrics.observedGauge(
      "weir_share_state_partitions_loading",
      `Partitions of ${SHARE_STATE_TOPIC} that are being read.`,
      () => this.#shards.openingCount + sum(({ state }) => Number(state === "loading")),
    );
    exposeLag(options, () => [...this.#shards.all()].flatMap((shard) => shard.listStates()));
    metadata.onChange((topicIds) => {
      if (topicIds.values().every((topicId) => metadata.image.getTopicById(topicId) !== undefined)) return;
      for (const shard of [...this.#shards.all()]) shard.removeDeletedTopics();
    });
  }

  /**
   * Returns the node id of the share coordinator for a share-partition, whose `name` is `group:topicId:partition`. It creates
   * __share_group_state if that is missing.
   */
  findCoordinator(name: string): Promise<number | "not-available"> {
    return this.#shards.findOwner(name);
  }

  initialize(key: SharePartitionKey, stateEpoch: number, startOffset: number): Promise<"done" | StateError> {
    return this.#ask(key, (shard) => shard.initialize(key, stateEpoch, startOffset));
  }

  read(key: SharePartitionKey, holder: WindowHolder): Promise<ShareState | StateError> {
    return this.#ask(key, (shard) => shard.read(key, holder));
  }

  write(key: SharePartitionKey, holder: WindowHolder, version: StateVersion, change: StateChange): Promise<"done" | StateError> {
    return this.#ask(key, (shard) => shard.write(key, holder, version, change));
  }

  delete(key: SharePartitionKey, createdMs?: number): Promise<"done" | StateError> {
    return this.#ask(key, (shard) => shard.delete(key, createdMs), this.#isKept(key.topicId));
  }

  summarize(key: SharePartitionKey): Promise<ShareSummary | StateError> {
    return this.#ask(key, (shard) => shard.summarize(key), this.#isKept(key.topicId));
  }

  /** The state of a deleted topic is kept, so that its groups continue in the undeleted topic (`group/share/state-manager.ts`). */
  #isKept(topicId: string): boolean {
    const { image } = this.#options.metadata;
    return image.getTopicById(topicId) === undefined && getFate(image, topicId) !== "gone";
  }

  async #ask<Value>(
    key: SharePartitionKey,
    ask: (shard: StateShard) => Promise<Value> | ShardRefusal,
    isKept = false,
  ): Promise<Value | StateError> {
    const { metadata } = this.#options;
    const exists = (): boolean => isKept || metadata.image.getPartition(key.topicId, key.partition) !== undefined;
    // An unknown partition may have been created by another broker a moment ago, so the newest metadata is read first.
    if (!exists() && (await metadata.readOn()) === false) return "not-available";
    const shard = await this.#shards.shardOf(nameState(key));
    if (typeof shard === "string") return shard;
    if (shard.state !== "active") return "not-coordinator";
    return exists() ? ask(shard) : "gone";
  }

  loadOwned(): void {
    this.#shards.loadOwned();
  }

  close(): void {
    this.#shards.close();
    this.#timers.close();
  }
}

/**
 * Describes __share_group_state as Kafka creates it. Its update records hold only changes, so neither log compaction nor retention may
 * remove one.
 */
function describeTopic(config: Config): NewTopic {
  return {
    name: SHARE_STATE_TOPIC,
    partitionCount: config.getNumber("share.coordinator.state.topic.num.partitions"),
    replicationFactor: config.getNumber("share.coordinator.state.topic.replication.factor"),
    configs: new Map([
      ["cleanup.policy", "delete"],
      ["compression.type", "producer"],
      ["min.insync.replicas", config.get("share.coordinator.state.topic.min.isr")],
      ["retention.bytes", "-1"],
      ["retention.ms", "-1"],
      ["segment.bytes", config.get("share.coordinator.state.topic.segment.bytes")],
    ]),
  };
}
