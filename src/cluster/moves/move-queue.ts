/**
 * Queues the moves of this broker's partitions to other brokers, as requested by AlterPartitionReassignments or by the balancer. The queue
 * is only in memory, because a broker that stops gives all its partitions away anyway.
 *
 * Partitions move one batch at a time, and those of a batch are paused together. A requested move that fails, for example because the
 * object store is unavailable, is retried until it succeeds, is cancelled, or its target has left the cluster. A move of the balancer is
 * tried only once, because its plan is soon out of date. A requested move replaces the balancer's move of the same partition.
 */

import { assert } from "../../base/assert.ts";
import { type Backoff, longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { MoveCause } from "../../controller/changes.ts";
import { isLeaving } from "../../metadata/balance/marks.ts";
import { isServing } from "../../metadata/broker-status.ts";
import { BATCH_PARTITIONS, type HandOver } from "../../partition/hand-over.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { Held } from "../balance/holdings.ts";

export interface PartitionMove extends StreamId {
  readonly toNodeId: number;
}

export interface MoveQueueOptions {
  readonly ownership: Pick<Ownership, "leaderEpochOf">;
  readonly handOver: Pick<HandOver, "handOver">;
  readonly metadata: Pick<BrokerMetadata, "pin"> & { readonly image: Pick<BrokerMetadata["image"], "getBroker" | "getConfigs"> };
  /** How long the balancer leaves a partition on the broker to which an operator has moved it, from `balance.pin.ms`. */
  readonly pinMs: number;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

const RETRY: Backoff = { firstPauseMs: 500, maxPauseMs: 10_000 };
const PLAN_VALID_MS = 10_000;
const PIN_WITHIN_MS = 3_000;
/**
 * After the balancer has moved ordinary partitions, it waits this long before it moves partitions of internal topics, and with them the
 * coordinators. A transaction that was delayed by the first move ends within this time, so it is not delayed again by its coordinator's
 * move.
 */
const BEFORE_COORDINATORS_MS = 750;

/** A group of partition moves that the balancer has planned, and that are handed over together. */
interface Plan {
  readonly expiresMs: number;
  readonly why: string;
  readonly hasCoordinators: boolean;
  readonly end: (moved: readonly StreamId[]) => void;
}

interface QueuedMove extends PartitionMove {
  /**
   * Who has requested the partition move: an operator, a drain of the broker, or a plan of the balancer. Partitions are handed over
   * together only if their moves have the same origin.
   */
  readonly origin: "operator" | "drain" | Plan;
  /** The partition's leader epoch when the balancer planned the move. The move is dropped if the epoch has changed. */
  readonly leaderEpoch?: number;
}

const isPlanned = (move: QueuedMove | undefined): move is QueuedMove & { readonly origin: Plan } => typeof move?.origin === "object";

function explain({ origin }: QueuedMove): string {
  if (typeof origin === "object") return origin.why;
  return origin === "drain" ? "an operator drains the broker" : "an operator has asked for it";
}

export class MoveQueue {
  readonly #options: MoveQueueOptions;
  readonly #waiting = new Map<StreamKey, QueuedMove>();
  /** The partition moves that are being carried out now. They stay in `#waiting` until they have ended. */
  #batch: readonly QueuedMove[] = [];
  #batchEnd: Promise<void> = Promise.resolve();
  /** The balancer's moves of coordinator partitions do not begin before this time. */
  #coordinatorsFromMs = 0;
  #isRunning = false;
  #isClosed = false;
  readonly #plans = new Set<Plan>();
  #onRequested: (() => void) | undefined;

  constructor(options: MoveQueueOptions) {
    this.#options = options;
  }

  get isBusy(): boolean {
    return this.#isClosed || this.#waiting.size > 0;
  }

  /** Sets the listener that is called when a client asks to move a partition away from this broker. */
  onRequested(listener: () => void): void {
    this.#onRequested = listener;
  }

  /** True if this broker is leaving, and gives all its partitions away. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Resolves when the current hand-over of partitions has ended, whether or not they have moved. */
  get whenBatchEnds(): Promise<void> {
    return this.#batchEnd;
  }

  /**
   * Lists the unfinished moves that clients have requested. The balancer's moves are left out, because Kafka's reassignment tools refuse to
   * start while any reassignment is listed.
   */
  list(): readonly PartitionMove[] {
    return [...this.#waiting.values()]
      .filter((move) => !isPlanned(move))
      .map(({ topicId, partition, toNodeId }) => ({ topicId, partition, toNodeId }));
  }

  /**
   * Queues the move of a partition, replacing any queued move of the same partition. Returns false if this broker does not lead the
   * partition. The caller must then send the request to the leader.
   */
  async start(move: PartitionMove, isDrain = false): Promise<boolean> {
    await this.#settled(move);
    if (!this.#isOwn(move)) return false;
    if (move.toNodeId === this.#options.nodeId) {
      this.#waiting.delete(streamKey(move));
      return true;
    }
    this.#onRequested?.();
    this.#waiting.set(streamKey(move), { ...move, origin: isDrain ? "drain" : "operator" });
    if (!this.#isRunning) this.#run().catch(this.#options.onBug);
    return true;
  }

  /**
   * Pins partitions to this broker, so that the balancer leaves them here. It is used when an operator reassigns partitions to the broker
   * that leads them already.
   */
  async pinStaying(ids: readonly StreamId[]): Promise<void> {
    const { metadata, pinMs, clock, logger } = this.#options;
    const partitions = ids.filter((id) => this.#isOwn(id)).map(({ topicId, partition }) => ({ topicId, partition }));
    try {
      if (partitions.length > 0 && pinMs > 0) await metadata.pin(partitions, clock.wallMs() + pinMs, PIN_WITHIN_MS);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      logger.warn("partition.pin-failed", `partitions were not pinned to this broker: ${error.message}`, { partitions: partitions.length });
    }
  }

  /**
   * Moves `partitions` together to the broker `toNodeId`, on behalf of the balancer. It tries once, and resolves with those that have
   * moved.
   */
  give(partitions: readonly Held[], toNodeId: number, why?: string, hasCoordinators = false): Promise<readonly StreamId[]> {
    return toNodeId === this.#options.nodeId ? Promise.resolve([]) : this.#plan(partitions, toNodeId, why, hasCoordinators);
  }

  #plan(
    partitions: readonly Held[],
    toNodeId: number,
    why = "the balancer has planned it",
    hasCoordinators = false,
  ): Promise<readonly StreamId[]> {
    const { clock, onBug } = this.#options;
    const free = partitions.filter((held) => !this.#waiting.has(streamKey(held)));
    if (free.length === 0 || this.#isClosed) return Promise.resolve([]);
    const { promise, resolve } = Promise.withResolvers<readonly StreamId[]>();
    const origin = { expiresMs: clock.monotonicMs() + PLAN_VALID_MS, why, hasCoordinators, end: resolve };
    this.#plans.add(origin);
    for (const held of free) this.#waiting.set(streamKey(held), { ...held, toNodeId, origin });
    if (!this.#isRunning) this.#run().catch(onBug);
    return promise;
  }

  /**
   * Cancels an operator's request to move this partition, and returns whether there was one. A move that the balancer has planned is not
   * cancelled.
   */
  async cancel(id: StreamId): Promise<boolean> {
    await this.#settled(id);
    return !isPlanned(this.#waiting.get(streamKey(id))) && this.#waiting.delete(streamKey(id));
  }

  close(): void {
    this.#isClosed = true;
    this.#waiting.clear();
  }

  /**
   * Ends each balancer plan that has no moves left in the queue because they were all dropped. The balancer is told that nothing has moved.
   */
  #endDroppedPlans(): void {
    const waiting = new Set(Array.from(this.#waiting.values(), ({ origin }) => origin));
    for (const plan of this.#plans) if (!waiting.has(plan) && this.#plans.delete(plan)) plan.end([]);
  }

  /**
   * Waits while the partition is being moved to another broker. Until the move has ended, it is unknown which broker will lead the
   * partition.
   */
  async #settled(id: StreamId): Promise<void> {
    while (this.#batch.some((move) => streamKey(move) === streamKey(id))) await this.#batchEnd;
  }

  #isOwn({ topicId, partition }: StreamId): boolean {
    return this.#options.ownership.leaderEpochOf(topicId, partition) !== undefined;
  }

  async #run(): Promise<void> {
    assert(!this.#isRunning, "the move queue runs twice");
    this.#isRunning = true;
    // Moves that are requested in the same event-loop iteration share a batch, and so pause only once.
    await Promise.resolve();
    for (let failures = 0; this.#waiting.size > 0 && !this.#isClosed;) {
      const [next] = this.#waiting.values();
      const earlyMs = isPlanned(next) && next.origin.hasCoordinators ? this.#coordinatorsFromMs - this.#options.clock.monotonicMs() : 0;
      if (earlyMs > 0) await this.#options.clock.sleep(Math.ceil(earlyMs));
      const isDone = await this.#moveNextBatch();
      this.#endDroppedPlans();
      failures = isDone ? 0 : failures + 1;
      if (failures > 0) await this.#options.clock.sleep(longestPauseMs(RETRY, failures));
    }
    this.#endDroppedPlans();
    this.#isRunning = false;
  }

  /** Carries out the next batch of queued partition moves. Returns false if some of them must be retried. */
  async #moveNextBatch(): Promise<boolean> {
    assert(this.#batch.length === 0, "a batch of moves begins before the last one has ended");
    const batch = this.#takeBatch();
    if (batch.length === 0 || this.#isClosed) return true;
    const end = Promise.withResolvers<void>();
    this.#batch = batch;
    this.#batchEnd = end.promise;
    const moved = await this.#move(batch);
    const [first] = batch;
    if (isPlanned(first)) {
      for (const move of batch) this.#waiting.delete(streamKey(move));
      first.origin.end(moved);
      if (moved.length > 0 && !first.origin.hasCoordinators)
        this.#coordinatorsFromMs = this.#options.clock.monotonicMs() + BEFORE_COORDINATORS_MS;
    }
    const isDone = !batch.some((move) => this.#waiting.has(streamKey(move)));
    this.#putLast(batch);
    this.#batch = [];
    end.resolve();
    return isDone;
  }

  /**
   * Returns the next partitions to move together: the oldest queued move, and others with the same requester and target broker. It also
   * drops the queued moves that are out of date, or whose target is leaving or has left.
   */
  #takeBatch(): readonly QueuedMove[] {
    const { metadata, logger } = this.#options;
    const batch: QueuedMove[] = [];
    for (const [key, move] of this.#waiting) {
      const { topicId, partition, toNodeId } = move;
      const target = metadata.image.getBroker(toNodeId);
      const isLost = !this.#isOwn(move) || this.#isOutdated(move);
      const [first = move] = batch;
      if (isLost || target === undefined || !isServing(target) || isLeaving(metadata.image, target)) {
        this.#waiting.delete(key);
        if (!isLost && !isPlanned(move))
          logger.warn("partition.move-dropped", `broker ${toNodeId} is leaving or has left; the move to it is cancelled`, {
            topicId,
            partition,
            to: toNodeId,
          });
      } else if (batch.length < BATCH_PARTITIONS && toNodeId === first.toNodeId && move.origin === first.origin) batch.push(move);
    }
    return batch;
  }

  #isOutdated(move: QueuedMove): boolean {
    const { ownership, clock } = this.#options;
    return (
      isPlanned(move) &&
      (clock.monotonicMs() > move.origin.expiresMs || ownership.leaderEpochOf(move.topicId, move.partition) !== move.leaderEpoch)
    );
  }

  #findCause({ origin }: QueuedMove): MoveCause | undefined {
    const { pinMs, clock } = this.#options;
    if (typeof origin === "object") return { kind: "balancer", nowMs: clock.wallMs() };
    return origin === "operator" && pinMs > 0 ? { kind: "operator", pinUntilMs: clock.wallMs() + pinMs } : undefined;
  }

  /** Moves the batch to the end of the queue, so that a broker that accepts nothing does not block moves to other brokers. */
  #putLast(batch: readonly QueuedMove[]): void {
    for (const move of batch) if (this.#waiting.delete(streamKey(move))) this.#waiting.set(streamKey(move), move);
  }

  /**
   * Moves the partitions of `batch` to their target broker, and returns those that have moved. The moves of the others stay in `#waiting`.
   */
  async #move(batch: readonly QueuedMove[]): Promise<readonly StreamId[]> {
    const { handOver, nodeId, logger } = this.#options;
    const toNodeId = batch[0]?.toNodeId;
    // `toNodeId` must be defined. Without it, `handOver` would let the controller choose the new leader.
    assert(toNodeId !== undefined && toNodeId !== nodeId, `broker ${nodeId} moves partitions to broker ${toNodeId}`);
    assert(
      batch.every((move) => move.toNodeId === toNodeId),
      "a batch of moves has more than one target",
    );
    try {
      const { moved, kept } = await handOver.handOver(
        batch.map(({ topicId, partition }) => ({ topicId, partition })),
        { toNodeId, cause: this.#findCause(batch[0]!), why: explain(batch[0]!) },
      );
      const keptKeys = new Set(kept.map(streamKey));
      for (const move of batch) if (!keptKeys.has(streamKey(move))) this.#waiting.delete(streamKey(move));
      if (kept.length > 0 && !isPlanned(batch[0])) {
        const message = `partitions cannot be moved now: broker ${toNodeId} does not respond, or they are not recovered yet`;
        logger.warn("partition.move-waits", message, { to: toNodeId, partitions: kept.length });
      }
      return moved;
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      logger.warn("partition.move-waits", `partitions cannot be moved now: ${error.message}`, { code: error.code, to: toNodeId });
      return [];
    }
  }
}
