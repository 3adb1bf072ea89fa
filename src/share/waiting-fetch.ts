/** The long poll of one ShareFetch. It acquires records only in the step that ends its wait, so it holds no locks while it waits. */
import type { Timer, TimerQueue } from "../coordinator/timer-queue.ts";
import type { Room } from "./acquisition.ts";
import type { Delivery } from "./delivery.ts";
import type { ShareFailure, SharePartition, WaitingMember } from "./share-partition.ts";

/** How long a ShareFetch may wait beyond its MaxWaitMs while a share-partition's state or records are still being loaded. */
const LOAD_GRACE_MS = 1_000;

export interface Demand {
  readonly memberId: string;
  readonly partitions: readonly SharePartition[];
  readonly maxRecords: number;
  readonly minBytes: number;
  readonly maxWaitMs: number;
  readonly isRecordLimit: boolean;
  readonly batchSize: number;
  /**
   * Returns the fetch's byte limit. It is called just before records are acquired. Undefined means that the member may acquire no records
   * now, which ends its wait.
   */
  getMaxBytes(): number | undefined;
  /** Returns whether the member may read the partition. It is called just before records are acquired. */
  mayRead(partition: SharePartition): boolean;
}

/**
 * The result of a ShareFetch for each partition that has records or a failure. "loading" means that the share-partition's state is still
 * being loaded, so its start offset may not be stored yet.
 */
export type FetchResults = Map<SharePartition, Delivery | ShareFailure | "forbidden" | "loading">;

export class WaitingFetch implements WaitingMember {
  isOverdue = false;
  readonly memberId: string;
  readonly results: Promise<FetchResults>;
  readonly #demand: Demand;
  readonly #found: FetchResults = new Map();
  readonly #resolve: (results: FetchResults) => void;
  readonly #timer: Timer;
  #isDone = false;

  constructor(demand: Demand, timers: TimerQueue) {
    const { promise, resolve } = Promise.withResolvers<FetchResults>();
    this.results = promise;
    this.#resolve = resolve;
    this.#demand = demand;
    this.memberId = demand.memberId;
    this.#timer = timers.create(() => (this.isOverdue ? this.#giveUp() : this.#becomeOverdue()));
    for (const partition of demand.partitions) partition.waiting.add(this);
    if (demand.maxWaitMs <= 0) this.#becomeOverdue();
    else {
      this.check();
      if (this.#isDone) return;
      this.#timer.start(demand.maxWaitMs);
      for (const partition of demand.partitions) partition.shortenWaitsOfHolders();
    }
  }

  /** Tries to complete the fetch. `first` is the partition that has changed, so it is tried first. */
  check(first?: SharePartition): void {
    const { partitions } = this.#demand;
    if (this.#hasEnough()) {
      if (first === undefined || this.isOverdue || this.#demand.minBytes > 1) this.#take(partitions);
      else if (!this.#isDone) this.#take([first, ...partitions.filter((partition) => partition !== first)]);
    }
    for (const partition of partitions) {
      if (partition.failure !== undefined && !this.#found.has(partition)) this.#found.set(partition, partition.failure);
    }
    if (this.#found.size > 0 || (this.isOverdue && !partitions.some(({ isBusy }) => isBusy))) this.finish();
  }

  fail(partition: SharePartition, failure: ShareFailure): void {
    if (!this.#found.has(partition)) this.#found.set(partition, failure);
    this.finish();
  }

  shorten(dueMs: number, nowMs: number): void {
    if (!this.isOverdue && dueMs < this.#timer.dueMs) this.#timer.start(dueMs - nowMs);
  }

  /** Ends the wait without records. */
  finish(): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#timer.cancel();
    for (const partition of this.#demand.partitions) partition.waiting.delete(this);
    this.#resolve(this.#found);
  }

  #hasEnough(): boolean {
    const { partitions, minBytes } = this.#demand;
    if (minBytes <= 1 || this.isOverdue) return true;
    let bytes = 0;
    for (const partition of partitions) {
      const offset = partition.findWork();
      if (offset !== undefined) bytes += partition.batches.countBytes(offset, minBytes);
    }
    return bytes >= minBytes;
  }

  #take(partitions: readonly SharePartition[]): void {
    const demand = this.#demand;
    const { maxRecords: records, isRecordLimit, batchSize } = demand;
    let room: Room | undefined;
    for (const partition of partitions) {
      if ((room?.records ?? records) <= 0) return;
      if (partition.findWork() === undefined) {
        // `findWork` may have ended the share-partition, which also ends this fetch.
        if (this.#isDone) return;
        continue;
      }
      if (!demand.mayRead(partition)) {
        this.#found.set(partition, "forbidden");
        continue;
      }
      if (room === undefined) {
        const bytes = demand.getMaxBytes();
        if (bytes === undefined) {
          this.finish();
          return;
        }
        room = { records, bytes, isUnused: true, isRecordLimit, batchSize };
      }
      const delivery = partition.take(demand.memberId, room);
      if (delivery !== undefined) this.#found.set(partition, delivery);
    }
  }

  #becomeOverdue(): void {
    this.isOverdue = true;
    this.check();
    if (!this.#isDone) this.#timer.start(LOAD_GRACE_MS);
  }

  #giveUp(): void {
    for (const partition of this.#demand.partitions) if (partition.window === undefined) this.#found.set(partition, "loading");
    this.finish();
  }
}
