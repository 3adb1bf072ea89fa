/**
 * Transfers the leadership of partitions to other brokers. Records that are only in the WAL (the tail) are uploaded first. Then one entry
 * of the metadata log names the new leaders.
 *
 * 1. Upload what there is while producers go on, until little is left, or uploads do not halve the rest any more.
 * 2. Freeze: appends wait, readers go on. Before that, batches that were forwarded to the source of a link may finish.
 * 3. Upload the rest, with checkpoints. The change `hand-over` goes with the last commit, in the same slot. From then on readers wait too: this broker may be the
 *    last to hear that it is not the owner any more.
 * 4. The new image closes the logs; producers and long polls that wait are told the new leader.
 *
 * A failure before the change was sent ends the freeze, and nothing has happened. Once it is sent, the partitions stay frozen until its outcome is known: an
 * append to a partition that has another owner would be lost.
 *
 * Where nobody appends, in the evacuation of a dead broker, everything is uploaded in step 3 (`handOverIdle`).
 *
 * Neighbours: `partition-registry.ts` freezes; `storage/storage.ts` (`MovableStorage`) uploads; `controller/evaluate.ts` decides.
 */

import { assert } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { CallTimeout } from "../base/waits/call-timeout.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { MoveCause } from "../controller/changes.ts";
import type { MovableStorage } from "../storage/storage.ts";
import type { StreamId } from "../storage/types.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { FrozenPartition, PartitionRegistry } from "./partition-registry.ts";

export interface HandOverOptions {
  readonly partitions: PartitionRegistry;
  readonly storage: MovableStorage;
  readonly metadata: Pick<BrokerMetadata, "handOver">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Where the partitions of a batch go. */
export interface Destination {
  /** Undefined: the controller chooses for each partition. */
  readonly toNodeId?: number | undefined;
  readonly cause?: MoveCause | undefined;
  /** The reason in words, for the console. */
  readonly why?: string | undefined;
  /** In bytes a second. The controller weighs the partitions by it. */
  readonly getWork?: (id: StreamId) => number;
  /** For how long appends may wait for the upload, if that is longer than usual. */
  readonly freezeLimitMs?: number | undefined;
}

/** A batch that is moving or has moved. */
export interface HandOverNote {
  readonly toNodeId: number | undefined;
  readonly why: string;
  readonly partitions: readonly StreamId[];
  readonly end?: { readonly atMs: number; readonly pauseMs: number };
}

export interface HandOverResult {
  readonly moved: readonly StreamId[];
  /** Still this broker's, and served: nobody can take them, or they could not be opened. Those that are not this broker's are in neither list. */
  readonly kept: readonly StreamId[];
  /** How long appends had to wait. */
  readonly pauseMs: number;
}

/**
 * Those of one batch pause together, for as long as one upload and one slot of the metadata log take. A larger batch pauses hardly longer, and a producer that writes to
 * partitions of two batches pauses twice.
 */
export const BATCH_PARTITIONS = 500;
/** With less than this left, the rest is uploaded while appends wait. */
const SMALL_REST_BYTES = 1024 * 1024;
/** The same when an upload has not halved it, because producers write meanwhile. */
const FAIR_REST_BYTES = 8 * 1024 * 1024;
/** Producers may write faster than uploads catch up. */
const MAX_ROUNDS = 12;
/** The limit for one round of uploads before the freeze. */
const UPLOAD_LIMIT_MS = 60_000;
/** The object store is too slow for a pause: appends go on here. */
const FREEZE_LIMIT_MS = 2_000;
const NOTES_MAX = 20;

interface Batch {
  readonly frozen: readonly FrozenPartition[];
  readonly destination: Destination;
  /** For the upload. */
  readonly limitMs: number;
  /** Undefined until the change is sent. */
  answer: Promise<readonly boolean[]> | undefined;
  /** Appends go on here: the change must not be sent any more. */
  isAbandoned: boolean;
}

/** Resolves when the partitions may be frozen, with what to call when the move has ended. Undefined: nothing to wait for. */
export type BeforeFreeze = (partitions: readonly StreamId[]) => Promise<() => void> | undefined;

export class HandOver {
  readonly #options: HandOverOptions;
  #notes: readonly HandOverNote[] = [];
  #beforeFreeze: BeforeFreeze | undefined;

  constructor(options: HandOverOptions) {
    this.#options = options;
  }

  beforeFreeze(hold: BeforeFreeze): void {
    this.#beforeFreeze = hold;
  }

  /** The last batches, the newest first. */
  get notes(): readonly HandOverNote[] {
    return this.#notes;
  }

  /**
   * Moves one batch, whose partitions pause together. Rejects with a Trouble
   * when nothing was moved, for example because the object store is away; then all are served here as before.
   */
  async handOver(partitions: readonly StreamId[], destination: Destination = {}): Promise<HandOverResult> {
    const { toNodeId, cause, why = "the broker is leaving" } = destination;
    const note = { toNodeId, why, partitions };
    if (cause?.kind !== "renewal") this.#notes = [note, ...this.#notes];
    let result: HandOverResult;
    let endHold: (() => void) | undefined;
    try {
      await this.#openRecovered(partitions);
      await this.#uploadMost(partitions);
      const holding = this.#beforeFreeze?.(partitions);
      if (holding !== undefined) endHold = await holding;
      result = await this.#move(partitions, destination, Math.max(FREEZE_LIMIT_MS, destination.freezeLimitMs ?? 0));
    } finally {
      endHold?.();
      this.#notes = this.#notes.filter((other) => other !== note);
    }
    const fields = { moved: result.moved.length, kept: result.kept.length, pauseMs: result.pauseMs };
    if (cause?.kind === "renewal") return result;
    const end = { atMs: this.#options.clock.wallMs(), pauseMs: result.pauseMs };
    if (result.moved.length > 0) this.#notes = [{ ...note, partitions: result.moved, end }, ...this.#notes].slice(0, NOTES_MAX);
    const text =
      result.moved.length > 0
        ? "the leadership of partitions was handed over to other brokers"
        : "a hand-over of leadership has ended, and no partition has a new leader";
    this.#options.logger.info("partition.handed-over", text, fields);
    return result;
  }

  /** As `handOver`, of partitions that no client uses. Several calls may run at a time. */
  async handOverIdle(partitions: readonly StreamId[]): Promise<HandOverResult> {
    await this.#openRecovered(partitions);
    return this.#move(partitions, {}, UPLOAD_LIMIT_MS);
  }

  async #move(partitions: readonly StreamId[], destination: Destination, limitMs: number): Promise<HandOverResult> {
    const { partitions: registry, storage, clock } = this.#options;
    const unopened = partitions.filter((id) => storage.isRecovering(id));
    const ready = partitions.filter((id) => !storage.isRecovering(id));
    const frozenMs = clock.monotonicMs();
    const batch: Batch = { frozen: registry.freeze(ready), destination, limitMs, answer: undefined, isAbandoned: false };
    const accepted = await this.#finish(batch);
    const moved = batch.frozen.filter((_, index) => accepted[index]);
    // The end of the freeze would let such a log append again.
    const isLeftOpen = ({ id, leaderEpoch }: FrozenPartition) => registry.getOpen(id.topicId, id.partition)?.leaderEpoch === leaderEpoch;
    assert(!moved.some(isLeftOpen), "a partition has a new owner, and its log is still open here");
    for (const { id, leaderEpoch } of moved) storage.endStream(id, leaderEpoch);
    registry.unfreeze(batch.frozen);
    const pauseMs = Math.round(clock.monotonicMs() - frozenMs);
    const kept = [...batch.frozen.filter((_, index) => !accepted[index]).map(({ id }) => id), ...unopened];
    return { moved: moved.map(({ id }) => id), kept, pauseMs };
  }

  /** What recovery found of a partition is uploaded by its open log. One that cannot be opened stays, with its tail. */
  async #openRecovered(partitions: readonly StreamId[]): Promise<void> {
    const { partitions: registry, storage, logger } = this.#options;
    const open = async (id: StreamId): Promise<void> => {
      try {
        await registry.open(id.topicId, id.partition);
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        logger.warn("partition.open-failed", `a partition log could not be opened: ${error.message}`, { ...id, code: error.code });
      }
    };
    await Promise.all(partitions.filter((id) => storage.isRecovering(id)).map(open));
  }

  async #uploadMost(partitions: readonly StreamId[]): Promise<void> {
    const { storage } = this.#options;
    const open = partitions.filter((id) => !storage.isRecovering(id));
    let leftBytes = storage.getWaitingBytes(open);
    for (let round = 0; round < MAX_ROUNDS && leftBytes > SMALL_REST_BYTES; round++) {
      const beforeBytes = leftBytes;
      await this.#withLimit((signal) => storage.flushToObjects(signal), UPLOAD_LIMIT_MS);
      leftBytes = storage.getWaitingBytes(open);
      if (leftBytes <= FAIR_REST_BYTES && leftBytes > beforeBytes / 2) return;
    }
  }

  /** Which of the frozen partitions have a new owner. Rejects when none has, and ends the freeze. */
  async #finish(batch: Batch): Promise<readonly boolean[]> {
    const { partitions: registry, storage } = this.#options;
    const ids = batch.frozen.map(({ id }) => id);
    try {
      if (storage.getWaitingBytes(ids) > 0) {
        const onCommitting = (): void => {
          if (!batch.isAbandoned) void this.#submit(batch);
        };
        await this.#withLimit((signal) => storage.flushStreams(ids, onCommitting, signal), batch.limitMs);
      }
    } catch (error) {
      // Sent already: only its answer says who owns the partitions.
      if (batch.answer === undefined) {
        // The upload itself goes on.
        batch.isAbandoned = true;
        registry.unfreeze(batch.frozen);
        throw error;
      }
    }
    try {
      const accepted = await this.#submit(batch);
      // The limit had passed when the last commit was answered, and storage has not taken note of the answer yet.
      if (storage.getWaitingBytes(ids) > 0) await storage.flushStreams(ids, () => {}, new AbortController().signal);
      return accepted;
    } catch (error) {
      // The one failure that says that the change was not sent. After any other this broker is about to end.
      if (error instanceof Trouble && error.code === "metadata-busy") registry.unfreeze(batch.frozen);
      throw error;
    }
  }

  #submit(batch: Batch): Promise<readonly boolean[]> {
    const { metadata, storage, partitions } = this.#options;
    if (batch.answer !== undefined) return batch.answer;
    // An append after the end offset was read would be acknowledged here and unknown to the next owner.
    assert(!batch.isAbandoned, "a hand-over is sent after its freeze has ended");
    assert(
      batch.frozen.every(({ id }) => partitions.isFrozen(id)),
      "a partition is handed over that is not frozen",
    );
    const { toNodeId, cause, getWork } = batch.destination;
    const handed = batch.frozen.map(({ id, leaderEpoch }) => ({
      ...id,
      leaderEpoch,
      endOffset: storage.getCutOffset(id),
      work: getWork?.(id),
    }));
    partitions.markHandedOver(batch.frozen);
    batch.answer = handed.length === 0 ? Promise.resolve([]) : metadata.handOver(handed, toNodeId, cause);
    batch.answer.catch(() => undefined);
    return batch.answer;
  }

  async #withLimit(work: (signal: AbortSignal) => Promise<void>, limitMs: number): Promise<void> {
    const timeout = new CallTimeout(this.#options.clock, limitMs, undefined, () => tooSlow(limitMs));
    try {
      await work(timeout.signal);
    } finally {
      timeout.dispose();
    }
  }
}

function tooSlow(limitMs: number): Trouble {
  return new Trouble({
    code: "hand-over-slow",
    message: `the records of partitions that were to be handed over could not be uploaded within ${limitMs} ms; this broker keeps them`,
    remedy: "Check the object store. The partitions are served as before.",
    retryable: true,
  });
}
