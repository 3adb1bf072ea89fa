/**
 * Transfers the leadership of partitions to other brokers. Records that are only in the WAL (the tail) are uploaded first. Then one entry
 * of the metadata log names the new leaders.
 *
 * 1. Upload the tail while producers keep writing, until little is left or an upload no longer halves the rest.
 * 2. Freeze the partitions. Appends wait, and reads continue. Before that, batches that were forwarded to the source of a cluster link may
 * finish.
 * 3. Upload the rest, with checkpoints of the producer state. The change of leaders is written to the metadata log in the same entry as
 * this last upload. From then on reads wait too, because this broker may be the last to learn that it is no longer the leader.
 * 4. When this broker applies that entry, it closes the logs. Waiting producers and long polls receive the new leader.
 *
 * A failure before the change of leaders was sent ends the freeze, and nothing has changed. Once it is sent, the partitions stay frozen
 * until its outcome is known, because an append to a partition that has another leader would be lost.
 *
 * In the failover of a dead broker nobody appends, so everything is uploaded in step 3 (`handOverIdle`).
 *
 * Neighbours: `partition-registry.ts` freezes; `storage/storage.ts` (`MovableStorage`) uploads; `controller/evaluate.ts` decides.
 */

import { assert } from "../base/assert.ts";
import type { Clock, TimerHandle } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { MoveCause } from "../controller/changes.ts";
import type { StreamId } from "../storage/types.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import { type StatelessTailOptions, tryQueueWithoutState } from "./opening/stateless-tail.ts";
import type { FrozenPartition, PartitionRegistry } from "./partition-registry.ts";

export interface HandOverOptions extends StatelessTailOptions {
  readonly partitions: PartitionRegistry;
  readonly metadata: Pick<BrokerMetadata, "handOver" | "image" | "committedRanges">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The broker to which a set of partitions is handed over, and why. */
export interface Destination {
  /** The new leader. If it is undefined, the controller chooses one for each partition. */
  readonly toNodeId?: number | undefined;
  readonly cause?: MoveCause | undefined;
  /** The reason for the move in words, as the web console shows it. */
  readonly why?: string | undefined;
  /** Returns a partition's load in bytes a second. The controller uses it to spread the partitions evenly over their new leaders. */
  readonly getWork?: (id: StreamId) => number;
  /** How long appends may be blocked while the last records are uploaded. A value below the default, FREEZE_LIMIT_MS, is ignored. */
  readonly freezeLimitMs?: number | undefined;
}

/** A set of partitions that is being handed over, or was handed over, as the console shows it. */
export interface HandOverNote {
  readonly toNodeId: number | undefined;
  readonly why: string;
  readonly partitions: readonly StreamId[];
  readonly end?: { readonly atMs: number; readonly pauseMs: number };
}

export interface HandOverResult {
  readonly moved: readonly StreamId[];
  /**
   * The partitions that this broker still leads and serves, because no broker can take them or they could not be opened. A partition that
   * this broker did not lead is in neither `moved` nor `kept`.
   */
  readonly kept: readonly StreamId[];
  /** How long appends had to wait. */
  readonly pauseMs: number;
}

/**
 * The number of partitions whose leadership is handed over together. Their appends pause together, for one upload and one write to the
 * metadata log. The number is large because more partitions hardly lengthen that pause, whereas a producer whose partitions move in two
 * groups pauses twice.
 */
export const BATCH_PARTITIONS = 500;
/** When no more than this many bytes are left to upload, appends to the moving partitions are blocked, and the rest is uploaded. */
const SMALL_REST_BYTES = 1024 * 1024;
/**
 * Before a leadership transfer, records are uploaded in rounds while producers keep writing. If a round fails to halve the remaining bytes,
 * but at most this many remain, appends are blocked and the rest is uploaded.
 */
const FAIR_REST_BYTES = 8 * 1024 * 1024;
/**
 * The maximum number of uploads before appends to the moving partitions are blocked. It is needed because producers may write faster than
 * uploads catch up.
 */
const MAX_ROUNDS = 12;
/** An upload that nobody waits for in a freeze fails when it has made no progress for this long. A backlog may take much longer in all. */
const UPLOAD_LIMIT_MS = 60_000;
/**
 * The time limit for the last upload of a leadership transfer, during which appends are blocked. If the object store is slower, the
 * transfer is abandoned and appends resume here.
 */
const FREEZE_LIMIT_MS = 2_000;
const NOTES_MAX = 20;

interface Batch {
  readonly frozen: readonly FrozenPartition[];
  readonly destination: Destination;
  /** The time limit for uploading the partitions' last records while their appends are blocked. It is undefined if nobody appends. */
  readonly limitMs: number | undefined;
  /** For each partition, whether the controller has accepted its new leader. It is undefined until the change of leaders is sent. */
  answer: Promise<readonly boolean[]> | undefined;
  /**
   * True if the hand-over was given up and appends have resumed here. The change of leaders must then no longer be sent to the controller.
   */
  isAbandoned: boolean;
}

/**
 * A hook that runs before a leadership transfer blocks appends to the partitions. The transfer waits for the returned promise, if there is
 * one. The promise resolves with a callback, which is called when the transfer has ended.
 */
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

  /** The most recent transfers of partition leadership away from this broker, newest first. */
  get notes(): readonly HandOverNote[] {
    return this.#notes;
  }

  /**
   * Moves one batch of partitions, whose appends pause together. Rejects with a Trouble if nothing was moved, for example because the
   * object store is unavailable. All partitions are then served here as before.
   */
  async handOver(partitions: readonly StreamId[], destination: Destination = {}): Promise<HandOverResult> {
    const { toNodeId, why = "the broker is leaving" } = destination;
    const note = { toNodeId, why, partitions };
    this.#notes = [note, ...this.#notes];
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
    const end = { atMs: this.#options.clock.wallMs(), pauseMs: result.pauseMs };
    if (result.moved.length > 0) this.#notes = [{ ...note, partitions: result.moved, end }, ...this.#notes].slice(0, NOTES_MAX);
    const text =
      result.moved.length > 0
        ? "the leadership of partitions was handed over to other brokers"
        : "a hand-over of leadership has ended, and no partition has a new leader";
    this.#options.logger.info("partition.handed-over", text, fields);
    return result;
  }

  /**
   * Hands over partitions that no client uses, as in the failover of a dead broker. All their records are uploaded in one step. Several
   * calls may run at a time.
   */
  async handOverIdle(partitions: readonly StreamId[]): Promise<HandOverResult> {
    await this.#openRecovered(partitions, { mayOmitState: true });
    return this.#move(partitions, {}, undefined);
  }

  async #move(partitions: readonly StreamId[], destination: Destination, limitMs: number | undefined): Promise<HandOverResult> {
    const { partitions: registry, storage, clock } = this.#options;
    const unopened = partitions.filter((id) => storage.isRecovering(id));
    const ready = partitions.filter((id) => !storage.isRecovering(id));
    const frozenMs = clock.monotonicMs();
    const batch: Batch = { frozen: registry.freeze(ready), destination, limitMs, answer: undefined, isAbandoned: false };
    const accepted = await this.#finish(batch);
    const moved = batch.frozen.filter((_, index) => accepted[index]);
    // The log of a moved partition must be closed by now. Otherwise it would accept appends again when the freeze ends.
    const isLeftOpen = ({ id, leaderEpoch }: FrozenPartition) => registry.getOpen(id.topicId, id.partition)?.leaderEpoch === leaderEpoch;
    assert(!moved.some(isLeftOpen), "a partition has a new owner, and its log is still open here");
    for (const { id, leaderEpoch } of moved) storage.endStream(id, leaderEpoch);
    registry.unfreeze(batch.frozen);
    const pauseMs = Math.round(clock.monotonicMs() - frozenMs);
    const kept = [...batch.frozen.filter((_, index) => !accepted[index]).map(({ id }) => id), ...unopened];
    return { moved: moved.map(({ id }) => id), kept, pauseMs };
  }

  /**
   * Opens the partitions for which WAL recovery has found records, because storage uploads those records only once the partition is open. A
   * partition that cannot be opened is not handed over, and its records stay in the WAL. With `mayOmitState`, a partition with a large
   * producer state is not opened, and its records are uploaded without a checkpoint.
   */
  async #openRecovered(partitions: readonly StreamId[], { mayOmitState = false } = {}): Promise<void> {
    const { partitions: registry, storage, logger } = this.#options;
    const withTails = partitions.filter((id) => storage.isRecovering(id));
    const wave = { count: withTails.length, bytes: storage.getWaitingBytes(withTails) };
    const open = async (id: StreamId): Promise<void> => {
      try {
        if (mayOmitState && (await tryQueueWithoutState(id, wave, this.#options))) return;
        await registry.open(id.topicId, id.partition);
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        logger.warn("partition.open-failed", `a partition log could not be opened: ${error.message}`, { ...id, code: error.code });
      }
    };
    await Promise.all(withTails.map(open));
  }

  async #uploadMost(partitions: readonly StreamId[]): Promise<void> {
    const { storage } = this.#options;
    const open = partitions.filter((id) => !storage.isRecovering(id));
    let leftBytes = storage.getWaitingBytes(open);
    for (let round = 0; round < MAX_ROUNDS && leftBytes > SMALL_REST_BYTES; round++) {
      const beforeBytes = leftBytes;
      await this.#withLimit((signal) => storage.flushToObjects(signal));
      leftBytes = storage.getWaitingBytes(open);
      if (leftBytes <= FAIR_REST_BYTES && leftBytes > beforeBytes / 2) return;
    }
  }

  /**
   * Uploads the last records of the frozen partitions, and sends the change of leaders to the controller. Returns for each partition
   * whether it has a new leader. If it fails before the change is sent, it ends the freeze and rejects.
   */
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
      // The upload has failed. Appends may resume only if the change of leaders has not been sent yet. Once it is sent, only the
      // controller's response can tell who leads the partitions.
      if (batch.answer === undefined) {
        // Only the hand-over is abandoned. The upload continues in the background.
        batch.isAbandoned = true;
        registry.unfreeze(batch.frozen);
        throw error;
      }
    }
    try {
      const accepted = await this.#submit(batch);
      // The upload may have timed out just as the metadata log acknowledged it. Storage then still counts its records as not uploaded, so
      // wait until storage has processed the acknowledgement.
      if (storage.getWaitingBytes(ids) > 0) await storage.flushStreams(ids, () => {}, new AbortController().signal);
      return accepted;
    } catch (error) {
      // Only "metadata-busy" proves that the change of leaders was not sent, so appends may resume. After any other failure this broker is
      // about to stop.
      if (error instanceof Trouble && error.code === "metadata-busy") registry.unfreeze(batch.frozen);
      throw error;
    }
  }

  #submit(batch: Batch): Promise<readonly boolean[]> {
    const { metadata, storage, partitions } = this.#options;
    if (batch.answer !== undefined) return batch.answer;
    // Appends to the partitions must still be blocked, because their end offsets are read below. A later append would be acknowledged by
    // this broker, but the next leader would not know of it.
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

  /** Runs an upload. Without `limitMs`, it may go on for as long as uploads make progress. */
  async #withLimit(work: (signal: AbortSignal) => Promise<void>, limitMs?: number): Promise<void> {
    const { clock, storage } = this.#options;
    const [controller, waitMs] = [new AbortController(), limitMs ?? UPLOAD_LIMIT_MS];
    const watch = (seenBytes: number): TimerHandle =>
      clock.schedule(waitMs, () => {
        if (limitMs === undefined && storage.uploadedBytes > seenBytes) timer = watch(storage.uploadedBytes);
        else controller.abort(tooSlow(waitMs));
      });
    let timer = watch(storage.uploadedBytes);
    try {
      await work(controller.signal);
    } finally {
      timer.cancel();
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
