/**
 * Limits the index entries of batches that are uploaded, but can still be read from the WAL or its memory buffer. The oldest are dropped
 * first, which is also the order in which the WAL reuses its space. The entries of a partition that is gone are dropped with it.
 */
import type { Lsn } from "../types.ts";
import type { Wal } from "../wal/wal.ts";
import type { StreamLog } from "./stream-log.ts";

/** Counts what is retained of one stream. A run is the batches that were committed together. */
interface RetainedLog {
  /** Undefined if the stream is gone. Its runs then only wait for `#sweep`. */
  log: StreamLog | undefined;
  batchCount: number;
  runCount: number;
}

interface RetainedRun {
  readonly of: RetainedLog;
  readonly endSequence: number;
  readonly count: number;
  /** The first block of the WAL commit with the run's last batch. When that block is overwritten, the whole run has been overwritten. */
  readonly lastLsn: Lsn;
}

export class RetainedTails {
  readonly #wal: Wal;
  readonly #maxBatches: number;
  readonly #logs = new Map<StreamLog, RetainedLog>();
  #runs: RetainedRun[] = [];
  /** The index of the oldest run that has not been released. */
  #first = 0;
  /** The number of runs from `#first` on whose stream is gone. */
  #goneCount = 0;
  #count = 0;

  constructor(wal: Wal, maxBatches: number) {
    this.#wal = wal;
    this.#maxBatches = maxBatches;
  }

  /** An upper bound of the number of committed batches that still have index entries. */
  get batchCount(): number {
    return this.#count;
  }

  /** The number of streams and runs in memory. */
  get heldCount(): number {
    return this.#logs.size + this.#runs.length;
  }

  /** Records that the log's batches below `endSequence` are committed. `count` of them are new since the last call. */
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
    while (oldest !== undefined && (this.#count > this.#maxBatches || !this.#wal.isOnDevice(oldest.lastLsn))) {
      this.#release(oldest);
      this.#first += 1;
      oldest = this.#runs[this.#first];
    }
    this.#sweep();
  }

  /** Forgets a stream that is closed and completely uploaded, because nobody reads through its log any more. */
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

  /** Compacts the list of runs when most of them are released or belong to streams that are gone. */
  #sweep(): void {
    const useless = this.#first + this.#goneCount;
    if (useless <= 256 || useless * 2 <= this.#runs.length) return;
    this.#runs = this.#runs.slice(this.#first).filter(({ of }) => of.log !== undefined);
    this.#first = 0;
    this.#goneCount = 0;
  }
}
