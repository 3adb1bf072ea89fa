/**
 * Holds the open logs of the partitions that this broker leads. A log is opened once, however many callers ask for it. It is closed when
 * the metadata log says that its topic is deleted or that its leader epoch has changed. `opening/` has the code that opens a log.
 *
 * Invariant: a partition has at most one PartitionLog. It serves only while the cluster metadata names this broker as the leader, under the
 * log's leader epoch.
 */

import { assert } from "../base/assert.ts";
import type { TimerHandle } from "../base/clock.ts";
import { type PeriodicOptions, PeriodicTasks } from "../base/periodic.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { ClusterMetadata, PartitionView, TopicView } from "../metadata/cluster-metadata.ts";
import { isRestoring } from "../metadata/topics/restoring-topics.ts";
import { ALL_STOPS, STOPPED_WRITES } from "../metadata/undelete/stopped-writes.ts";
import { type Reservation, type Stream, type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import { Arrivals } from "./arrivals.ts";
import { CopyUpkeep } from "./copies/copy-upkeep.ts";
import { Flows } from "./flows.ts";
import { LogLoader, type LogSources } from "./opening/log-loader.ts";
import { RunningOpenings } from "./opening/running-openings.ts";
import type { Ownership } from "./ownership.ts";
import { PartitionLog } from "./partition-log.ts";
import type { ProducerSnapshot } from "./producer-state.ts";
import { IdleProducers } from "./producers/idle-producers.ts";
import type { RecordHold } from "./record-hold.ts";
import { StateTallies } from "./state-tallies.ts";
import { MARKER_BATCH_BYTES } from "./transaction-ports.ts";

/** Why a partition cannot be served here. */
export type Unavailable = "unknown-partition" | "not-owner";
export type Lookup = PartitionLog | Unavailable;

/** A partition that is being handed over to another broker. Its appends wait until it is known which broker leads it next. */
export interface FrozenPartition {
  readonly id: StreamId;
  /** This broker's leader epoch at the time when appends to the partition were blocked. */
  readonly leaderEpoch: number;
}

export interface PartitionRegistryOptions extends PeriodicOptions, LogSources {
  readonly ownership: Ownership;
  /** The broker's memory budgets. It is undefined in a process that serves no clients, which neither counts nor expires producers. */
  readonly clientState: Pick<ClientState, "budgets"> | undefined;
  readonly metadata: Pick<ClusterMetadata, "image" | "onChange" | "advanceLogStarts">;
}

interface Hold {
  /**
   * Appends to a partition are blocked while it moves to another broker. This resolves when the block ends, or after `HOLD_MS` at the
   * latest.
   */
  readonly ended: Promise<void>;
  readonly end: () => void;
  readonly timer: TimerHandle;
  isHandedOver: boolean;
}

/**
 * The maximum time that a request waits for a partition that is blocked while it moves to another broker. A move normally takes less. The
 * limit is short because the connection's requests for other partitions wait behind this one.
 */
const HOLD_MS = 1_000;

export class PartitionRegistry {
  readonly flows = new Flows();
  readonly tallies = new StateTallies();
  readonly #options: PartitionRegistryOptions;
  /** The open logs, by topic id and then by partition. */
  readonly #logs = new Map<string, Map<number, PartitionLog>>();
  readonly #byStream = new Map<Stream, PartitionLog>();
  readonly #busy = new Set<PartitionLog>();
  readonly #loader: LogLoader;
  readonly #openings: RunningOpenings<Lookup>;
  /** The partitions whose appends are blocked while they move to another broker, by `streamKey`. */
  readonly #frozen = new Map<StreamKey, Hold>();
  readonly #arrivals: Arrivals;
  readonly #openedListeners: ((log: PartitionLog) => void)[] = [];
  readonly #failureListeners: ((id: StreamId, offset: number | undefined) => void)[] = [];
  readonly #tasks: PeriodicTasks;
  readonly #copies: CopyUpkeep;
  readonly #producers: IdleProducers | undefined;
  /** The marks of the topics that are about to be deleted, as the open logs have applied them. */
  #stops: ReadonlyMap<string, string> = new Map();
  #isClosed = false;

  constructor(options: PartitionRegistryOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#copies = new CopyUpkeep(options, this.#tasks);
    this.#loader = new LogLoader({
      ...options,
      flows: this.flows,
      // A closed log must not be added to `#busy`, the logs with recent traffic. This callback can still be called for one, because a read
      // from the object store can finish after its log was closed.
      onBusy: (log) => {
        if (log.isServing || this.isCurrent(log)) this.#busy.add(log);
      },
      onFailedRead: (id, offset) => this.#noteFailure(id, offset),
    });
    this.#openings = new RunningOpenings({
      clock: options.clock,
      open: ({ topicId, partition }) => this.#openUntilCurrent(topicId, partition),
      getProgress: () => this.#loader.progress,
      onFailure: (id) => {
        if (options.ownership.leaderEpochOf(id.topicId, id.partition) === undefined) this.#openings.forget(id);
        this.#noteFailure(id);
      },
    });
    this.#arrivals = new Arrivals(options);
    options.ownership.onChange(({ lost, newLeaderEpoch }) => {
      this.#closeAll([...lost, ...newLeaderEpoch]);
      // These partitions have moved to other brokers. Wake the requests that wait for the move to end, so that they return the new leader
      // now.
      for (const id of lost) this.#frozen.get(streamKey(id))?.end();
      for (const id of lost) this.#openings.forget(id);
    });
    options.metadata.onChange((topicIds) => this.#onMetadataChange(topicIds));
    options.storage.onReleased((streams) => {
      for (const stream of streams) this.#byStream.get(stream)?.onReleased();
    });
    const budget = options.clientState?.budgets.producers;
    this.#producers =
      budget && new IdleProducers({ ...options, budget, tallies: this.tallies, listOpen: () => this.listOpen() }, this.#tasks);
  }

  /** `listener` runs when a log begins to serve. */
  onOpened(listener: (log: PartitionLog) => void): void {
    this.#openedListeners.push(listener);
  }

  /**
   * Registers a listener for failures of partitions. It gets an `offset` if a read at that offset has failed. It gets undefined if the log
   * could not be opened, or if a request has given up waiting for it.
   */
  onFailure(listener: (id: StreamId, offset: number | undefined) => void): void {
    this.#failureListeners.push(listener);
  }

  #noteFailure(id: StreamId, offset?: number): void {
    for (const listener of this.#failureListeners) listener(id, offset);
  }

  /**
   * Sets the check that protects records which an Iceberg table still needs, in partitions that a cluster link copies. The log start offset
   * of such a partition does not advance past those records.
   */
  holdCopies(hold: RecordHold): void {
    this.#copies.hold = hold;
  }

  listOpen(): Iterable<PartitionLog> {
    return this.#byStream.values();
  }

  /**
   * Returns the partition's log if it is open. Unlike `find`, it also does so while the partition is being handed over to another broker.
   */
  getOpen(topicId: string, partition: number): PartitionLog | undefined {
    return this.#logs.get(topicId)?.get(partition);
  }

  /**
   * Returns the open logs that have had appends or fetches since the last call. The caller must then collect each log's `traffic` counts.
   * Otherwise that log is not listed again.
   */
  takeBusy(): readonly PartitionLog[] {
    const logs = [...this.#busy].filter((log) => this.isCurrent(log));
    this.#busy.clear();
    return logs;
  }

  /**
   * Returns whether `log` is still the open log of its partition. It is, even while its appends are blocked because the partition is moving
   * to another broker.
   */
  isCurrent(log: PartitionLog): boolean {
    return this.#byStream.get(log.stream) === log;
  }

  /** Loads any broker's partition from the bucket into a log that does not serve, and passes it to `examine`. Rejects with a Trouble. */
  async inspect<Result>(id: StreamId, view: PartitionView, examine: (log: PartitionLog) => Promise<Result>): Promise<Result> {
    const { leaderEpoch, logStartOffset, committedEndOffset } = view;
    const log = await this.#loader.load(id, {
      leaderEpoch,
      logStartOffset: Math.min(logStartOffset, committedEndOffset),
      committedEndOffset,
    });
    try {
      return await examine(log);
    } finally {
      this.#options.storage.closeStream(id);
    }
  }

  /** Returns the log if it is open, or the reason why it cannot be served. Returns undefined if it must be opened first (`open`). */
  find(topicId: string, partition: number): Lookup | undefined {
    const log = this.#logs.get(topicId)?.get(partition);
    if (log?.isServing === true) return log;
    const { ownership, metadata } = this.#options;
    if (ownership.leaderEpochOf(topicId, partition) !== undefined) return undefined;
    return metadata.image.getPartition(topicId, partition) === undefined ? "unknown-partition" : "not-owner";
  }

  /** Like `find`, but for an append. It also returns undefined while a hand-over blocks appends, so that the caller waits in `open`. */
  findForAppend(topicId: string, partition: number): Lookup | undefined {
    const found = this.find(topicId, partition);
    return found instanceof PartitionLog && found.isFrozen ? undefined : found;
  }

  /**
   * Like `find`, or `findForAppend` with `isAppending`, but for a client's request. It returns "not-owner" for a topic that is being
   * restored from a backup, which clients may not use yet. The restore itself, hand-overs and maintenance use such a topic's logs as usual.
   */
  findForClient(topic: TopicView, partition: number, isAppending = false): Lookup | undefined {
    if (isRestoring(topic)) return "not-owner";
    return isAppending ? this.findForAppend(topic.topicId, partition) : this.find(topic.topicId, partition);
  }

  /**
   * Opens the partition's log unless it is open. If the partition is blocked because it is moving to another broker, this waits until the
   * block ends, for at most `HOLD_MS`. Rejects with a `Trouble` error if the log's state cannot be read, and the next call tries again.
   */
  open(topicId: string, partition: number): Promise<Lookup> {
    return this.#open({ topicId, partition }, false);
  }

  /**
   * Like `open`, but for a client's request, which holds up the other requests of its connection. So it also rejects if the opening makes
   * no progress (`opening/running-openings.ts`). The opening itself continues.
   */
  openForClient(topicId: string, partition: number): Promise<Lookup> {
    return this.#open({ topicId, partition }, true);
  }

  /** The number of logs that are being opened, without those whose opening makes no progress. */
  get openingCount(): number {
    return this.#openings.promisingCount;
  }

  /** A number that rises while logs that are being opened make progress. */
  get openingProgress(): number {
    return this.#loader.progress;
  }

  #open(id: StreamId, isForClient: boolean): Promise<Lookup> {
    const hold = this.#frozen.get(streamKey(id));
    if (hold !== undefined) return this.#openAfter(hold, id, isForClient);
    const found = this.find(id.topicId, id.partition);
    if (found !== undefined) return Promise.resolve(found);
    if (!isForClient) return this.#openings.join(id);
    const opening = this.#openings.joinForClient(id);
    // Report this failure to the listeners too. If opening the log makes no progress, only the clients' requests are rejected. The opening
    // itself may never fail, so the listeners would not hear of it otherwise.
    opening.catch(() => this.#noteFailure(id));
    return opening;
  }

  async #openAfter(hold: Hold, id: StreamId, isForClient: boolean): Promise<Lookup> {
    await hold.ended;
    if (!this.#frozen.has(streamKey(id))) return this.#open(id, isForClient);
    this.#noteFailure(id);
    return "not-owner";
  }

  /**
   * Blocks appends to the given partitions, and returns the blocked ones. Partitions that this broker does not lead are skipped. Reads
   * continue until `markHandedOver`.
   */
  freeze(ids: readonly StreamId[]): readonly FrozenPartition[] {
    const { ownership, clock } = this.#options;
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const timer = clock.schedule(HOLD_MS, end);
    const frozen: FrozenPartition[] = [];
    for (const id of ids) {
      const leaderEpoch = ownership.leaderEpochOf(id.topicId, id.partition);
      const key = streamKey(id);
      if (leaderEpoch === undefined || this.#frozen.has(key)) continue;
      this.#frozen.set(key, { ended, end, timer, isHandedOver: false });
      this.#logs.get(id.topicId)?.get(id.partition)?.freeze();
      frozen.push({ id, leaderEpoch });
    }
    if (frozen.length === 0) timer.cancel();
    return frozen;
  }

  isFrozen(id: StreamId): boolean {
    return this.#frozen.has(streamKey(id));
  }

  /**
   * Blocks reads of the partitions as well as appends, until `unfreeze`. Call it when the request to change their leaders is sent. From
   * then on another broker may lead them, and this broker would not know that leader's new records and committed offsets.
   */
  markHandedOver(partitions: readonly FrozenPartition[]): void {
    for (const { id } of partitions) {
      const hold = this.#frozen.get(streamKey(id));
      if (hold !== undefined) hold.isHandedOver = true;
      this.#logs.get(id.topicId)?.get(id.partition)?.markHandedOver();
    }
  }

  /** Unblocks the partitions after a hand-over has ended. Appends resume here, or at the new leader if the cluster metadata names one. */
  unfreeze(partitions: readonly FrozenPartition[]): void {
    for (const { id } of partitions) {
      const hold = this.#frozen.get(streamKey(id));
      this.#frozen.delete(streamKey(id));
      this.#logs.get(id.topicId)?.get(id.partition)?.unfreeze();
      hold?.timer.cancel();
      hold?.end();
    }
  }

  /** Closes every log. If the broker has shut down gracefully, their producer state is already stored in checkpoints. */
  close(): void {
    this.#isClosed = true;
    this.#tasks.close();
    this.#openings.close();
    for (const logs of [...this.#logs.values()]) {
      for (const log of logs.values()) this.#closeLog(log);
    }
  }

  /** Opens the log, and starts over if the leader epoch has changed meanwhile. */
  async #openUntilCurrent(topicId: string, partition: number): Promise<Lookup> {
    for (;;) {
      const { metadata, ownership } = this.#options;
      const view = metadata.image.getPartition(topicId, partition);
      if (view === undefined) return "unknown-partition";
      const leaderEpoch = ownership.leaderEpochOf(topicId, partition);
      if (leaderEpoch === undefined || this.#isClosed) return "not-owner";
      const log = await this.#loader.load({ topicId, partition }, view);
      // Find the transactions that were still open at the offset at which this topic was forked, in order to abort them. This is skipped
      // for a topic that a cluster link copies, because the source cluster or the failover ends its transactions.
      const forkedEnd = this.#copies.isLinked(log) ? undefined : this.#options.ranges.getForkedEnd({ topicId, partition });
      const orphans = log.listOrphans(forkedEnd ?? 0);
      const room = orphans.length === 0 ? undefined : await this.#reserveMarkers(log, orphans.length);
      const hold = room === undefined ? undefined : this.#frozen.get(streamKey({ topicId, partition }));
      if (hold !== undefined) {
        room?.release();
        this.#options.storage.closeStream({ topicId, partition });
        await hold.ended;
        // `hold.ended` resolves after HOLD_MS even if the partition is still blocked for its move to another broker. Give up in that case,
        // because the next iteration of this loop would not wait at all.
        if (this.#frozen.get(streamKey({ topicId, partition })) === hold) return "not-owner";
        continue;
      }
      const now = metadata.image.getPartition(topicId, partition);
      if (now !== undefined && ownership.leaderEpochOf(topicId, partition) === leaderEpoch && !this.#isClosed) {
        if (hasSuccessor(log, now)) {
          room?.release();
          this.#options.storage.closeStream({ topicId, partition });
          return "not-owner";
        }
        this.#copies.prepare(log);
        log.startServing(this.#arrivals.getGuardEndMs(log), this.#producers);
        this.#producers?.trimLoaded(log);
        if (room !== undefined) this.#abortOrphans(log, orphans, room);
        this.#follow(log, now);
        this.#add(log);
        this.#copies.add(log);
        for (const listener of this.#openedListeners) listener(log);
        return log;
      }
      room?.release();
      this.#options.storage.closeStream({ topicId, partition });
    }
  }

  async #reserveMarkers(log: PartitionLog, count: number): Promise<Reservation> {
    const { storage } = this.#options;
    try {
      return await storage.reserve(count * MARKER_BATCH_BYTES, count);
    } catch (error) {
      storage.closeStream(log);
      throw error;
    }
  }

  /**
   * Aborts the transactions that were open at the offset at which this topic was forked. Their markers are the first batches that the fork
   * does not share with its source.
   */
  #abortOrphans(log: PartitionLog, orphans: readonly ProducerSnapshot[], room: Reservation): void {
    for (const { producerId, epoch: producerEpoch, coordinatorEpoch, transactionFirstOffset: onlyFirstOffset } of orphans) {
      const marker = { producerId, producerEpoch, coordinatorEpoch, onlyFirstOffset, isCommit: false, transactionVersion: 0 } as const;
      const { kind } = log.appendMarker(marker, room, this.#options.clock.latestWallMs());
      assert(kind === "appended", `the marker of producer ${producerId} was answered with ${kind}`);
    }
    room.release();
  }

  #add(log: PartitionLog): void {
    const logs = this.#logs.get(log.topicId) ?? new Map<number, PartitionLog>();
    this.#logs.set(log.topicId, logs.set(log.partition, log));
    this.#byStream.set(log.stream, log);
    // The partition may have been blocked for a move to another broker while its log was being opened. The new log must then be blocked
    // too.
    const hold = this.#frozen.get(streamKey(log));
    if (hold !== undefined) log.freeze();
    if (hold?.isHandedOver === true) log.markHandedOver();
    this.#followStops();
    log.isStopped = this.#stops.has(log.topicId);
  }

  #closeLog(log: PartitionLog): void {
    log.close();
    this.#copies.remove(log);
    this.#byStream.delete(log.stream);
    this.#busy.delete(log);
    const logs = this.#logs.get(log.topicId);
    logs?.delete(log.partition);
    if (logs?.size === 0) this.#logs.delete(log.topicId);
    this.#options.storage.closeStream({ topicId: log.topicId, partition: log.partition });
  }

  #closeAll(ids: readonly StreamId[]): void {
    for (const { topicId, partition } of ids) {
      const log = this.#logs.get(topicId)?.get(partition);
      if (log !== undefined) this.#closeAsLost(log);
    }
  }

  #closeAsLost(log: PartitionLog): void {
    const { topicId, partition } = log;
    const view = this.#options.metadata.image.getPartition(topicId, partition);
    const reason =
      view === undefined
        ? "topic deleted"
        : `owned by ${view.ownerNodeId} under leader epoch ${view.leaderEpoch}, begins at ${view.logStartOffset}`;
    this.#options.logger.debug("partition.closed", `a partition log was closed: ${reason}`, { topicId, partition });
    this.#closeLog(log);
  }

  /**
   * Applies new log start offsets, and the progress of log compaction, to the open logs. The logs of partitions that this broker no longer
   * leads were already closed by the ownership listener.
   */
  #onMetadataChange(topicIds: ReadonlySet<string>): void {
    const changed = topicIds.has("*") ? [...this.#logs.keys()] : topicIds;
    for (const topicId of changed) {
      for (const log of this.#logs.get(topicId)?.values() ?? []) {
        const view = this.#options.metadata.image.getPartition(topicId, log.partition);
        assert(view !== undefined, "the log of a partition that is gone was closed");
        if (hasSuccessor(log, view)) this.#closeAsLost(log);
        else this.#follow(log, view);
      }
    }
    this.#copies.onMetadataChange(this.listOpen());
    this.#followStops();
  }

  #followStops(): void {
    const [before, stops] = [this.#stops, STOPPED_WRITES.getTexts(this.#options.metadata.image, ALL_STOPS)];
    if (stops === before) return;
    this.#stops = stops;
    for (const topicId of [...before.keys(), ...stops.keys()])
      for (const log of this.#logs.get(topicId)?.values() ?? []) log.isStopped = stops.has(topicId);
  }

  #follow(log: PartitionLog, { logStartOffset, compaction }: PartitionView): void {
    log.advanceLogStart(logStartOffset);
    if (compaction === undefined) return;
    // Log compaction, on whichever broker it ran, has removed aborted records below this offset from the object store. This broker's WAL
    // and its in-memory cache may still hold them, so storage is told to stop serving those copies.
    this.#options.storage.noteCompacted(log, compaction.purgedEndOffset);
    log.forgetAborted(compaction.purgedEndOffset);
  }
}

/**
 * Returns whether the log start offset in the metadata is above the end of this log. If so, a newer process with this node id has replaced
 * this process, and has since written and deleted more records. The leader epoch does not reveal that, because it stays the same across a
 * restart. This process will soon learn that it is fenced.
 */
function hasSuccessor(log: PartitionLog, { logStartOffset }: PartitionView): boolean {
  return logStartOffset > log.logEndOffset;
}
