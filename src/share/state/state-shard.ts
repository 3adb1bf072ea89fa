/**
 * The share coordinator's state for one partition of __share_group_state.
 *
 * Invariants
 * - A change is applied in memory at once, so fencing takes effect then. "done" and states are returned only when they are durable.
 * - Nothing is rolled back. When an append fails the shard ends, and the next load reads what the log has.
 *
 * Neighbours: `state-writer.ts` (the way to the log), `state-records.ts` (the formats), `share-state-coordinator.ts`.
 */

import { SHARE_STATE_TOPIC } from "../../config/topics/topic-names.ts";
import { loadToEnd } from "../../coordinator/load-to-end.ts";
import { LogRewrite, type LogRewrites, type StateRecord } from "../../coordinator/log-rewrite.ts";
import type { WaitFailure } from "../../coordinator/pending-answers.ts";
import { replayRecords } from "../../coordinator/replay-records.ts";
import type { ShardLog } from "../../coordinator/shard-log.ts";
import type { LogShard, ShardState } from "../../coordinator/shard-set.ts";
import type {
  SharePartitionKey,
  ShareState,
  ShareStateRefusal,
  ShareSummary,
  StateChange,
  StateVersion,
  WindowHolder,
} from "../../coordinator/share-state-port.ts";
import { reportUnreadable } from "../../coordinator/unreadable-records.ts";
import type { Decompress } from "../../partition/batch/batch-validation.ts";
import { forEachBatch } from "../../partition/batch/stored-batches.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { CONTROL_BIT } from "../../protocol/record-batch.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import type { Counter, Logger } from "../../telemetry/telemetry.ts";
import { replayStateRecord } from "./state-records.ts";
import { StateWriter, type StateWriterOptions } from "./state-writer.ts";
import { nameState, StoredState } from "./stored-state.ts";

export interface StateShardOptions extends StateWriterOptions {
  readonly logger: Logger;
  readonly decompress: Decompress;
  readonly rewrites: LogRewrites;
  readonly loadBufferBytes: number;
  readonly unreadableRecords: Counter;
  readonly writes: Counter;
  hasTopic(topicId: string): boolean;
}

export type ShardRefusal = Exclude<ShareStateRefusal, "not-now" | "gone"> | WaitFailure;
type Answer<Value> = Promise<Value | ShardRefusal> | ShardRefusal;

export class StateShard implements LogShard {
  readonly partition: number;
  readonly #options: StateShardOptions;
  readonly #log: ShardLog;
  readonly #states = new Map<string, StoredState>();
  readonly #writer: StateWriter;
  readonly #rewrite: LogRewrite<StateRecord>;
  #state: ShardState = "loading";
  /**
   * The creation time of the newest share-partition state in this shard. Each new state gets a strictly later time, even within the same
   * millisecond. The creation time is part of a state's version, so a state that is deleted and recreated never has the same version.
   */
  #lastCreatedMs = 0;

  constructor(options: StateShardOptions, log: ShardLog) {
    this.partition = log.log.partition;
    this.#options = options;
    this.#log = log;
    this.#writer = new StateWriter(options, log, this.#states);
    this.#rewrite = new LogRewrite(options.rewrites, log, this.#writer);
  }

  get state(): ShardState {
    return this.#state;
  }

  get isServing(): boolean {
    return this.#log.log.isServing;
  }

  get count(): number {
    return this.#states.size;
  }

  /**
   * Returns the states of all share-partitions in this partition of __share_group_state. The result is empty until that partition is
   * loaded.
   */
  listStates(): StoredState[] {
    return this.state === "active" ? [...this.#states.values()] : [];
  }

  async load(): Promise<void> {
    const { clock, logger, decompress, loadBufferBytes, unreadableRecords } = this.#options;
    const { partition } = this;
    const startedMs = clock.monotonicMs();
    const setAside = reportUnreadable({ event: "share.record-unreadable", partition, logger, count: unreadableRecords });
    const replay = (record: DecodedRecord): void => replayStateRecord(this.#states, record);
    const isClosed = (): boolean => this.#state === "closed";
    const endOffset = await loadToEnd({
      log: this.#log,
      clock,
      bufferBytes: loadBufferBytes,
      isClosed,
      replay: (bytes, fromOffset) =>
        forEachBatch(bytes, viewOf(bytes), (batch) => {
          if (batch.lastOffset < fromOffset || (batch.attributes & CONTROL_BIT) !== 0 || batch.recordCount === 0) return;
          replayRecords(bytes, batch, { fromOffset, decompress, replay, setAside });
        }),
      onProblem: ({ message, offset, endOffset }) =>
        logger.warn("share.state-load-waits", `the share coordinator cannot load a partition yet: ${message}`, {
          partition,
          offset,
          endOffset,
        }),
    });
    if (isClosed()) return;
    this.#state = "active";
    this.removeDeletedTopics();
    this.#rewrite.onLoaded();
    if (endOffset === 0) return;
    const tookMs = Math.round(clock.monotonicMs() - startedMs);
    logger.info("share.state-loaded", `the share coordinator has loaded a partition of ${SHARE_STATE_TOPIC}`, {
      partition,
      sharePartitions: this.count,
      endOffset,
      tookMs,
    });
  }

  initialize(key: SharePartitionKey, stateEpoch: number, startOffset: number): Answer<"done"> {
    const name = nameState(key);
    const old = this.#states.get(name);
    if (old !== undefined && old.stateEpoch > stateEpoch) return "version-fenced";
    if (old?.stateEpoch === stateEpoch) return this.#writer.commit();
    this.#lastCreatedMs = Math.max(this.#options.clock.latestWallMs(), this.#lastCreatedMs + 1);
    const state = new StoredState(key, { stateEpoch, createdMs: this.#lastCreatedMs });
    state.ranges.merge(startOffset, []);
    if (old !== undefined) {
      state.holder = old.holder;
      state.snapshotEpoch = (old.snapshotEpoch + 1) | 0;
    }
    // Encode the snapshot record before adding the state to the map, so that nothing is kept if encoding throws. That can happen with a
    // group id that was invalid UTF-8. Decoding such an id can make it too long for the record's key.
    this.#writer.addSnapshot(state);
    this.#states.set(name, state);
    return this.#writer.commit();
  }

  read(key: SharePartitionKey, holder: WindowHolder): Answer<ShareState> {
    const state = this.#states.get(nameState(key));
    if (state === undefined) return "not-initialized";
    if (state.isFenced(holder)) return "holder-fenced";
    if (state.raiseHolder(holder)) this.#writer.addUpdate(state, [], true);
    const { stateEpoch, createdMs, ranges } = state;
    return this.#whenDurable({ stateEpoch, createdMs, startOffset: ranges.startOffset, ranges: ranges.list() });
  }

  write(key: SharePartitionKey, holder: WindowHolder, version: StateVersion, change: StateChange): Answer<"done"> {
    const state = this.#states.get(nameState(key));
    if (state === undefined) return "not-initialized";
    if (state.isFenced(holder)) return "holder-fenced";
    if (!state.hasVersion(version)) return "version-fenced";
    if (this.#writer.isBackedUp) return "not-available";
    state.writtenMs = this.#options.clock.latestWallMs();
    state.ranges.merge(change.startOffset, change.ranges);
    this.#writer.addUpdate(state, change.ranges, state.raiseHolder(holder));
    this.#options.writes.add(1);
    return this.#writer.commit();
  }

  delete(key: SharePartitionKey, createdMs?: number): Answer<"done"> {
    const state = this.#states.get(nameState(key));
    if (state !== undefined && createdMs !== undefined && state.createdMs !== createdMs) return "version-fenced";
    if (state !== undefined) this.#remove(state);
    return this.#writer.commit();
  }

  summarize(key: SharePartitionKey): Answer<ShareSummary> {
    const state = this.#states.get(nameState(key));
    if (state === undefined) return "not-initialized";
    const { stateEpoch, createdMs, holder, ranges } = state;
    return this.#whenDurable({
      stateEpoch,
      createdMs,
      leaderEpoch: holder.leaderEpoch,
      startOffset: ranges.startOffset,
      finishedCount: ranges.finishedCount,
    });
  }

  removeDeletedTopics(): void {
    if (this.#state !== "active") return;
    const before = this.count;
    for (const state of this.#states.values()) if (!this.#options.hasTopic(state.key.topicId)) this.#remove(state);
    if (this.count < before) void this.#writer.commit();
  }

  #remove(state: StoredState): void {
    this.#lastCreatedMs = Math.max(this.#lastCreatedMs, state.createdMs);
    this.#states.delete(nameState(state.key));
    this.#writer.addTombstone(state);
  }

  async #whenDurable<Value>(value: Value): Promise<Value | WaitFailure> {
    const outcome = await this.#writer.commit();
    return outcome === "done" ? value : outcome;
  }

  close(): void {
    this.#state = "closed";
    this.#log.close();
    this.#writer.close();
  }
}
