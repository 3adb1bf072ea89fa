/**
 * The shards of a coordinator: one for each partition of its internal topic that this broker leads and that is in use. A shard is opened on
 * first use, or at startup if it has data.
 *
 * Invariants
 * - A partition has at most one shard. A shard never serves a request after it, or its partition log, has been closed.
 * - A key's partition is Kafka's: abs(hashCode) modulo the topic's partitions.
 *
 * Neighbours: `shard-log.ts` (the log of a shard), `group/group-coordinator.ts` and `transaction/transaction-coordinator.ts` (the
 * coordinators).
 */
import type { Clock } from "../base/clock.ts";
import { messageOf } from "../base/trouble.ts";
import type { Config } from "../config/config.ts";
import type { ClusterMetadata, NewTopic, TopicView } from "../metadata/cluster-metadata.ts";
import type { Ownership, OwnershipChange } from "../partition/ownership.ts";
import { PartitionLog } from "../partition/partition-log.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import type { Storage } from "../storage/storage.ts";
import { ShardLog } from "./shard-log.ts";
import { shardOfKey } from "./shard-of-key.ts";

export type ShardState = "loading" | "active" | "closed";

export type ShardError =
  /** This broker does not lead the key's partition, or the topic does not exist. */
  | "not-coordinator"
  /** The partition is being loaded. */
  | "loading"
  /** The broker is stopping, or the internal topic cannot be created now. */
  | "not-available";

export interface LogShard {
  readonly partition: number;
  readonly state: ShardState;
  /**
   * False if the log of this partition of the internal topic has been closed. The coordinator must then no longer answer from its state.
   */
  readonly isServing: boolean;
  /**
   * Rebuilds the coordinator's in-memory state from this partition's log. Resolves when `state` is "active" or "closed". It never rejects.
   */
  load(): Promise<void>;
  /** Stops serving this partition of the internal topic. Requests that still wait get the error "not-coordinator". */
  close(): void;
}

export interface ShardSetOptions<Shard extends LogShard> {
  readonly topicName: string;
  readonly config: Config;
  readonly clock: Clock;
  readonly metadata: ClusterMetadata;
  readonly ownership: Ownership;
  readonly partitions: PartitionRegistry;
  readonly storage: Storage;
  /** Returns the definition of the coordinator's internal topic, so that the topic can be created on first use. */
  describeTopic(): NewTopic;
  createShard(log: ShardLog, topicId: string): Shard;
  onLoaded(shard: Shard): void;
  /**
   * Is called when the coordinator drops its state for a partition of the internal topic. `level` is the log level for the event. It is
   * "info" for a planned move to another broker, and "warn" if this broker has lost the partition or cannot write to it.
   */
  onUnloaded(shard: Shard, reason: string, level: "info" | "warn"): void;
  onOpenFailed(partition: number, message: string): void;
  onTopicNotCreated(message: string): void;
  /** The size above which a partition of the internal topic may be compacted (`log-rewrite.ts`). The default is REWRITE_ABOVE_BYTES. */
  readonly rewriteAboveBytes?: number | undefined;
}

/** The maximum number of partitions of the internal topic that the coordinator loads at the same time. Each load needs its own buffer. */
const MAX_PARALLEL_LOADS = 4;
/**
 * A log's size is sampled as it grows, to estimate how many bytes lie below an offset. It has this many samples when it reaches the size at
 * which it may be compacted (`rewriteAboveBytes`). More samples give a better estimate.
 */
const SIZE_STEPS = 16;

export class ShardSet<Shard extends LogShard> {
  readonly #options: ShardSetOptions<Shard>;
  readonly #shards = new Map<number, Shard>();
  readonly #opening = new Map<number, Promise<Shard | ShardError>>();
  readonly #loadQueue: (() => void)[] = [];
  #runningLoads = 0;
  #creation: Promise<TopicView | undefined> | undefined;
  /** True once the broker serves requests. A partition that it gains after that is loaded at once. */
  #isServing = false;
  #isClosed = false;

  constructor(options: ShardSetOptions<Shard>) {
    this.#options = options;
    options.ownership.onChange((change) => this.#onOwnershipChange(change));
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The number of partitions of the internal topic whose logs are being opened. `all` does not return those partitions yet. */
  get openingCount(): number {
    return this.#opening.size;
  }

  all(): Iterable<Shard> {
    return this.#shards.values();
  }

  /** Returns the node id of the key's coordinator. It creates the topic if that does not exist yet. */
  async findOwner(key: string): Promise<number | "not-available"> {
    const { metadata, topicName } = this.#options;
    const topic = metadata.image.getTopic(topicName) ?? (await this.#createTopic());
    if (topic === undefined) return "not-available";
    const owner = metadata.image.getPartition(topic.topicId, shardOfKey(key, topic.partitionCount))?.ownerNodeId ?? -1;
    return owner < 0 ? "not-available" : owner;
  }

  /** Returns the key's partition of the internal topic, or undefined if the topic does not exist yet. */
  partitionOf(key: string): number | undefined {
    const topic = this.#options.metadata.image.getTopic(this.#options.topicName);
    return topic === undefined ? undefined : shardOfKey(key, topic.partitionCount);
  }

  #createTopic(): Promise<TopicView | undefined> {
    this.#creation ??= this.#askForTopic().finally(() => {
      this.#creation = undefined;
    });
    return this.#creation;
  }

  async #askForTopic(): Promise<TopicView | undefined> {
    const { config, metadata, topicName, describeTopic, onTopicNotCreated } = this.#options;
    try {
      await metadata.createTopics([describeTopic()], config.getNumber("request.timeout.ms"));
    } catch (error) {
      onTopicNotCreated(messageOf(error));
    }
    return metadata.image.getTopic(topicName);
  }

  /**
   * Returns the shard for a group id, transactional id or other key. A shard is the coordinator's loaded state of one partition of its
   * internal topic. Returns an error if this broker cannot serve the key's partition now.
   */
  shardOf(key: string): Promise<Shard | ShardError> {
    const partition = this.partitionOf(key);
    if (partition === undefined) return Promise.resolve(this.#isClosed ? "not-available" : "not-coordinator");
    return this.shardAt(partition);
  }

  /**
   * The synchronous form of `shardOf`, which saves frequent requests the cost of promises. Returns undefined unless the key's shard is
   * already open and active.
   */
  tryShardOf(key: string): Shard | undefined {
    const { metadata, ownership, topicName } = this.#options;
    const topic = metadata.image.getTopic(topicName);
    if (topic === undefined || this.#isClosed) return undefined;
    const partition = shardOfKey(key, topic.partitionCount);
    const shard = this.#shards.get(partition);
    const isActive = shard?.state === "active" && shard.isServing;
    return isActive && ownership.leaderEpochOf(topic.topicId, partition) !== undefined ? shard : undefined;
  }

  /** Returns the coordinator's loaded state for a partition of the internal topic, or the reason why this broker cannot serve it now. */
  async shardAt(partition: number): Promise<Shard | ShardError> {
    const { metadata, ownership, topicName } = this.#options;
    if (this.#isClosed) return "not-available";
    const topic = metadata.image.getTopic(topicName);
    if (topic === undefined) return "not-coordinator";
    if (ownership.leaderEpochOf(topic.topicId, partition) === undefined) return "not-coordinator";
    const known = this.#shards.get(partition);
    if (known !== undefined && !known.isServing) this.#unload(known, "its partition log was closed");
    const shard = this.#shards.get(partition) ?? (await this.#open(topic.topicId, partition));
    if (typeof shard === "string") return shard;
    if (shard.state === "active") return shard;
    return shard.state === "loading" ? "loading" : "not-coordinator";
  }

  /**
   * Opens a partition of the internal topic and creates its shard, the coordinator's state for it. Concurrent calls share one attempt. The
   * parameter is a topic id and not a `TopicView`, because a view that stayed referenced would keep the metadata of all the topic's segment
   * objects in memory.
   */
  #open(topicId: string, partition: number): Promise<Shard | ShardError> {
    return this.#opening.getOrInsertComputed(partition, () =>
      this.#openLog(topicId, partition).finally(() => this.#opening.delete(partition)),
    );
  }

  /**
   * Opens the log of a partition of the internal topic, and returns the coordinator's state for it. If the log is empty, that state is
   * ready for requests. Otherwise it is still being loaded in the background.
   */
  async #openLog(topicId: string, partition: number): Promise<Shard | ShardError> {
    const { partitions, storage, clock, createShard, onOpenFailed, rewriteAboveBytes } = this.#options;
    try {
      const log = await partitions.open(topicId, partition);
      if (!(log instanceof PartitionLog) || this.#isClosed) return "not-coordinator";
      const shardLog = new ShardLog({
        log,
        storage,
        sizeStepBytes: rewriteAboveBytes === undefined ? undefined : rewriteAboveBytes / SIZE_STEPS,
        wallMs: () => clock.latestWallMs(),
        onLost: (reason) => this.#unload(shard, reason),
      });
      const shard: Shard = createShard(shardLog, topicId);
      this.#shards.set(partition, shard);
      if (log.logEndOffset === log.logStartOffset) await shard.load();
      else void this.#loadInTurn(shard);
      return shard;
    } catch (error) {
      onOpenFailed(partition, messageOf(error));
      return "loading";
    }
  }

  async #loadInTurn(shard: Shard): Promise<void> {
    if (this.#runningLoads >= MAX_PARALLEL_LOADS) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#loadQueue.push(resolve);
      await promise;
    } else this.#runningLoads += 1;
    try {
      await shard.load();
      if (shard.state === "active") this.#options.onLoaded(shard);
    } finally {
      const next = this.#loadQueue.shift();
      if (next === undefined) this.#runningLoads -= 1;
      else next();
    }
  }

  /** Loads all non-empty partitions that this broker leads. Until a partition is loaded, its requests get the error "loading". */
  loadOwned(): void {
    const { metadata, ownership, partitions, topicName } = this.#options;
    const topic = metadata.image.getTopic(topicName);
    this.#isServing = true;
    if (topic === undefined || this.#isClosed) return;
    for (let partition = 0; partition < topic.partitionCount; partition++) {
      if (this.#shards.has(partition) || this.#opening.has(partition)) continue;
      if (ownership.leaderEpochOf(topic.topicId, partition) === undefined) continue;
      const committedEnd = metadata.image.getPartition(topic.topicId, partition)?.committedEndOffset ?? 0;
      const open = partitions.find(topic.topicId, partition);
      const hasData = committedEnd > 0 || (open instanceof PartitionLog && open.logEndOffset > 0);
      if (hasData) void this.#open(topic.topicId, partition);
    }
  }

  #unload(shard: Shard, reason: string): void {
    if (this.#shards.get(shard.partition) !== shard) return;
    this.#shards.delete(shard.partition);
    const { metadata, partitions, topicName, onUnloaded } = this.#options;
    const topicId = metadata.image.getTopic(topicName)?.topicId;
    const isPlanned = topicId !== undefined && partitions.isFrozen({ topicId, partition: shard.partition });
    onUnloaded(shard, reason, isPlanned ? "info" : "warn");
    shard.close();
  }

  /**
   * Handles a change of partition leadership. It unloads the partitions of the internal topic that this broker no longer leads, and loads
   * those that it now leads. The partition registry is notified before this listener, so the logs of lost partitions are already closed.
   */
  #onOwnershipChange({ gained, newLeaderEpoch }: OwnershipChange): void {
    if (this.#isClosed) return;
    for (const shard of [...this.#shards.values()]) if (!shard.isServing) this.#unload(shard, "its partition is no longer on this broker");
    const topicId = this.#options.metadata.image.getTopic(this.#options.topicName)?.topicId;
    if (this.#isServing && [...gained, ...newLeaderEpoch].some((id) => id.topicId === topicId)) this.loadOwned();
  }

  /** Unloads all partitions of the internal topic. Later requests are rejected. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const shard of this.#shards.values()) shard.close();
    this.#shards.clear();
  }
}
