/**
 * Limits the memory that partitions use to remember where their already uploaded batches lie in the WAL. Those index entries let consumers
 * read recent batches without the bucket. The oldest entries are dropped first, which is also the order in which the WAL reuses its space.
 * A closed partition's entries are dropped with it.
 */
import type { Lsn } from "../types.ts";
import type { Wal } from "../wal/wal.ts";
import { ROW_BYTES } from "./batch-index.ts";
import type { StreamLog } from "./stream-log.ts";

/**
 * Counts the uploaded batches of one partition whose positions in the WAL are still indexed. `runCount` counts the groups of batches that
 * were uploaded together.
 */
interface RetainedLog {
  /**
   * The partition's log. It is undefined once the partition is closed and completely uploaded. `#sweep` later removes the items of `#runs`
   * that still point here.
   */
  log: StreamLog | undefined;
  batchCount: number;
  runCount: number;
}

interface RetainedRun {
  readonly of: RetainedLog;
  readonly endSequence: number;
  readonly count: number;
  /**
   * The WAL position (log sequence number) of the WAL commit that holds the newest batch of this group of uploaded batches. The WAL is
   * circular, and overwrites its oldest data first. So once this position is overwritten, no batch of the group can be read from the WAL.
   */
  readonly lastLsn: Lsn;
}

/** About how much memory a `RetainedRun` takes. A slow partition has one for each batch. */
const RUN_BYTES = 96;

export class RetainedTails {
  readonly #wal: Wal;
  readonly #maxBytes: number;
  readonly #logs = new Map<StreamLog, RetainedLog>();
  #runs: RetainedRun[] = [];
  /** The position in `#runs` of the oldest group of uploaded batches whose index entries have not been dropped yet. */
  #first = 0;
  /** The number of entries in `#runs`, from index `#first` on, whose partition is closed. `#sweep` removes them. */
  #goneCount = 0;
  #count = 0;

  constructor(wal: Wal, maxBytes: number) {
    this.#wal = wal;
    this.#maxBytes = maxBytes;
  }

  /** An upper bound for the number of uploaded batches that still have index entries. */
  get batchCount(): number {
    return this.#count;
  }

  /**
   * The number of tracking objects that this class has in memory: one for each partition, and one for each group of batches that were
   * uploaded together.
   */
  get heldCount(): number {
    return this.#logs.size + this.#runs.length;
  }

  get #usedBytes(): number {
    return this.#count * ROW_BYTES + (this.#runs.length - this.#first - this.#goneCount) * RUN_BYTES;
  }

  /**
   * Records that a partition's batches with sequence numbers below `endSequence` are uploaded. `count` of them are new since the last call.
   * It also drops the oldest index entries if there are too many, or if the WAL has overwritten their batches.
   */
  noteCommitted(log: StreamLog, endSequence: number, count: number): void {
    if (count > 0 && log.index.holds(endSequence - 1)) {
      const of = this.#logs.get(log) ?? { log, batchCount: 0, runCount: 0 };
      this.#logs.set(log, of);
      this.#runs.push({ of, endSequence, count, lastLsn: log.index.lsn(endSequence - 1) });
      of.batchCount += count;
      of.runCount += 1;
      this.#count += count;
    }
    let oldest = this.#runs[this.#first];
    while (oldest !== undefined && (this.#usedBytes > this.#maxBytes || !this.#wal.isOnDevice(oldest.lastLsn))) {
      this.#release(oldest);
      this.#first += 1;
      oldest = this.#runs[this.#first];
    }
    this.#sweep();
  }

  /**
   * Stops tracking the uploaded batches of a partition that is closed and completely uploaded. No consumer can read them from the WAL any
   * more.
   */
  forget(log: StreamLog): void {
    const of = this.#logs.get(log);
    if (of === undefined) return;
    this.#logs.delete(log);
    of.log = undefined;
    this.#count -= of.batchCount;
    this.#goneCount += of.runCount;
    this.#sweep();
  }

  #release({ of, endSequence, count }: RetainedRun): void {
    if (of.log === undefined) {
      this.#goneCount -= 1;
      return;
    }
    of.log.index.trimTo(endSequence);
    of.batchCount -= count;
    of.runCount -= 1;
    this.#count -= count;
    if (of.runCount === 0) this.#logs.delete(of.log);
  }

  /**
   * `#runs` has one item for each group of batches that were uploaded together. This removes the obsolete items once they are the majority.
   * An item is obsolete if its batches were dropped from the partition's index, or if the partition was closed.
   */
  #sweep(): void {
    const useless = this.#first + this.#goneCount;
    if (useless <= 256 || useless * 2 <= this.#runs.length) return;
    this.#runs = this.#runs.slice(this.#first).filter(({ of }) => of.log !== undefined);
    this.#first = 0;
    this.#goneCount = 0;
  }
}
