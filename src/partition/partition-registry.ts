/**
 * The partitions that this broker owns and has open. A log is opened once, however many callers ask for it. It is closed when the metadata
 * log says that the topic is gone or that the leader epoch has moved on. `opening/` has the parts that open a log.
 *
 * Invariant: at most one PartitionLog per stream; it serves only while the image says "this broker, this leader epoch".
 */

import { assert } from "../base/assert.ts";
import type { TimerHandle } from "../base/clock.ts";
import { type PeriodicOptions, PeriodicTasks } from "../base/periodic.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { ClusterMetadata, PartitionView, TopicView } from "../metadata/cluster-metadata.ts";
import { isRestoring } from "../metadata/topics/restoring-topics.ts";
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
import { MARKER_BATCH_BYTES } from "./transaction-ports.ts";

/** Why a partition cannot be served here. */
export type Unavailable = "unknown-partition" | "not-owner";
export type Lookup = PartitionLog | Unavailable;

/** A partition whose appends wait until it is known who owns it next. */
export interface FrozenPartition {
  readonly id: StreamId;
  /** This broker's leader epoch at the time of the freeze. */
  readonly leaderEpoch: number;
}

export interface PartitionRegistryOptions extends PeriodicOptions, LogSources {
  readonly ownership: Ownership;
  /** The broker's memory budgets. It is undefined in a process that serves no clients, which neither counts nor expires producers. */
  readonly clientState: Pick<ClientState, "budgets"> | undefined;
  readonly metadata: Pick<ClusterMetadata, "image" | "onChange" | "advanceLogStarts">;
}

interface Hold {
  /** Resolves when the freeze ends, or after `HOLD_MS`. */
  readonly ended: Promise<void>;
  readonly end: () => void;
  readonly timer: TimerHandle;
  isHandedOver: boolean;
}

/**
 * The maximum time for which a request waits for a frozen partition. A hand-over takes less, and the connection's requests for other
 * partitions wait behind it.
 */
const HOLD_MS = 1_000;

export class PartitionRegistry {
  readonly flows = new Flows();
  readonly #options: PartitionRegistryOptions;
  /** The open logs, by topic id and then by partition. */
  readonly #logs = new Map<string, Map<number, PartitionLog>>();
  readonly #byStream = new Map<Stream, PartitionLog>();
  readonly #busy = new Set<PartitionLog>();
  readonly #loader: LogLoader;
  readonly #openings: RunningOpenings<Lookup>;
  /** The partitions whose appends are blocked for a hand-over, by `streamKey`. */
  readonly #frozen = new Map<StreamKey, Hold>();
  readonly #arrivals: Arrivals;
  readonly #openedListeners: ((log: PartitionLog) => void)[] = [];
  readonly #failureListeners: ((id: StreamId, offset: number | undefined) => void)[] = [];
  readonly #tasks: PeriodicTasks;
  readonly #copies: CopyUpkeep;
  readonly #producers: IdleProducers | undefined;
  #isClosed = false;

  constructor(options: PartitionRegistryOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#copies = new CopyUpkeep(options, this.#tasks);
    this.#loader = new LogLoader({
      ...options,
      flows: this.flows,
      // A closed log is not listed as busy. A read from the object store can end, and count as traffic, after its log was closed.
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
      // Requests that wait for the end of a freeze learn the new leader now.
      for (const id of lost) this.#frozen.get(streamKey(id))?.end();
      for (const id of lost) this.#openings.forget(id);
    });
    options.metadata.onChange((topicIds) => this.#onMetadataChange(topicIds));
    options.storage.onReleased((streams) => {
      for (const stream of streams) this.#byStream.get(stream)?.onReleased();
    });
    const budget = options.clientState?.budgets.producers;
    this.#producers = budget && new IdleProducers({ ...options, budget, listOpen: () => this.listOpen() }, this.#tasks);
  }

  /** `listener` runs when a log begins to serve. */
  onOpened(listener: (log: PartitionLog) => void): void {
    this.#openedListeners.push(listener);
  }

  /** `listener` runs when a read at `offset` has failed. Without an offset, a log could not be opened, or a request has given up on it. */
  onFailure(listener: (id: StreamId, offset: number | undefined) => void): void {
    this.#failureListeners.push(listener);
  }

  #noteFailure(id: StreamId, offset?: number): void {
    for (const listener of this.#failureListeners) listener(id, offset);
  }

  /** Keeps the log start offsets of a cluster link's copies from passing records that an Iceberg table still needs. */
  holdCopies(hold: RecordHold): void {
    this.#copies.hold = hold;
  }

  listOpen(): Iterable<PartitionLog> {
    return this.#byStream.values();
  }

  /** Unlike `find`, it also returns a log that is being handed over. */
  getOpen(topicId: string, partition: number): PartitionLog | undefined {
    return this.#logs.get(topicId)?.get(partition);
  }

  /** Returns the open logs with traffic since the last call. The caller must take their traffic counts, or they are not listed again. */
  takeBusy(): readonly PartitionLog[] {
    const logs = [...this.#busy].filter((log) => this.isCurrent(log));
    this.#busy.clear();
    return logs;
  }

  /** False once the log is closed. A frozen log is still current. */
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

  /** As `find`, for an append. It also returns undefined while the partition is frozen. */
  findForAppend(topicId: string, partition: number): Lookup | undefined {
    const found = this.find(topicId, partition);
    return found instanceof PartitionLog && found.isFrozen ? undefined : found;
  }

  /**
   * As `find` or `findForAppend`, for a client's request. A topic that is being restored has no leader for clients. The restore itself,
   * hand-overs and maintenance use its logs as usual.
   */
  findForClient(topic: TopicView, partition: number, isAppending = false): Lookup | undefined {
    if (isRestoring(topic)) return "not-owner";
    return isAppending ? this.findForAppend(topic.topicId, partition) : this.find(topic.topicId, partition);
  }

  /**
   * Opens the log unless it is open. If it is frozen, it waits for the end of the freeze, for at most `HOLD_MS`. Rejects with a Trouble if
   * the log's state cannot be read, and the next call tries again.
   */
  open(topicId: string, partition: number): Promise<Lookup> {
    return this.#open({ topicId, partition }, false);
  }

  /**
   * As `open`, for a client's request, behind which the other requests of its connection wait. It also rejects if the opening is stuck
   * (`opening/running-openings.ts`). The opening then goes on.
   */
  openForClient(topicId: string, partition: number): Promise<Lookup> {
    return this.#open({ topicId, partition }, true);
  }

  /** How many logs are being opened, without those that are stuck. */
  get openingCount(): number {
    return this.#openings.promisingCount;
  }

  #open(id: StreamId, isForClient: boolean): Promise<Lookup> {
    const hold = this.#frozen.get(streamKey(id));
    if (hold !== undefined) return this.#openAfter(hold, id, isForClient);
    const found = this.find(id.topicId, id.partition);
    if (found !== undefined) return Promise.resolve(found);
    if (!isForClient) return this.#openings.join(id);
    const opening = this.#openings.joinForClient(id);
    // The failure is reported here too, because a stuck opening rejects only for its clients, and may itself never fail.
    opening.catch(() => this.#noteFailure(id));
    return opening;
  }

  async #openAfter(hold: Hold, id: StreamId, isForClient: boolean): Promise<Lookup> {
    await hold.ended;
    if (!this.#frozen.has(streamKey(id))) return this.#open(id, isForClient);
    this.#noteFailure(id);
    return "not-owner";
  }

  /** Blocks appends to those of the partitions that this broker leads, and returns them. Reads continue until `markHandedOver`. */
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
   * Blocks reads too, until `unfreeze`. From now on the metadata log may name another leader, whose records and committed offsets are not
   * known here.
   */
  markHandedOver(partitions: readonly FrozenPartition[]): void {
    for (const { id } of partitions) {
      const hold = this.#frozen.get(streamKey(id));
      if (hold !== undefined) hold.isHandedOver = true;
      this.#logs.get(id.topicId)?.get(id.partition)?.markHandedOver();
    }
  }

  /** Ends the freeze. Appends resume here, or at the new leader if the image names one. */
  unfreeze(partitions: readonly FrozenPartition[]): void {
    for (const { id } of partitions) {
      const hold = this.#frozen.get(streamKey(id));
      this.#frozen.delete(streamKey(id));
      this.#logs.get(id.topicId)?.get(id.partition)?.unfreeze();
      hold?.timer.cancel();
      hold?.end();
    }
  }

  /** Closes every log. After a drain, their state is in checkpoints. */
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
      // Transactions that were open at a fork point are aborted below, except in a cluster link's copy. There the source or the failover
      // ends them.
      const forkedEnd = this.#copies.isLinked(log) ? undefined : this.#options.ranges.getForkedEnd({ topicId, partition });
      const orphans = log.listOrphans(forkedEnd ?? 0);
      const room = orphans.length === 0 ? undefined : await this.#reserveMarkers(log, orphans.length);
      const hold = room === undefined ? undefined : this.#frozen.get(streamKey({ topicId, partition }));
      if (hold !== undefined) {
        room?.release();
        this.#options.storage.closeStream({ topicId, partition });
        await hold.ended;
        // `ended` also resolves after HOLD_MS. If the partition is still frozen then, the opening gives up, because the loop would no
        // longer wait.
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

  /** Aborts the transactions that were open at the fork point. These markers are the first batches of the fork's own. */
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
    // The partition was frozen while its log was being opened.
    const hold = this.#frozen.get(streamKey(log));
    if (hold !== undefined) log.freeze();
    if (hold?.isHandedOver === true) log.markHandedOver();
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

  /** Applies new log start offsets and log compaction. The logs of lost partitions are closed by now. */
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
  }

  #follow(log: PartitionLog, { logStartOffset, compaction }: PartitionView): void {
    log.advanceLogStart(logStartOffset);
    if (compaction === undefined) return;
    // The WAL and its in-memory cache may still hold aborted records that log compaction has removed from the object store, on whichever
    // broker it ran. So storage is told.
    this.#options.storage.noteCompacted(log, compaction.purgedEndOffset);
    log.forgetAborted(compaction.purgedEndOffset);
  }
}

/**
 * Returns whether the log start offset is above the log end known here. Then another process has replaced this one under the same leader
 * epoch (a restart keeps it), and has written and deleted further records. This process will learn that it is fenced.
 */
function hasSuccessor(log: PartitionLog, { logStartOffset }: PartitionView): boolean {
  return logStartOffset > log.logEndOffset;
}
