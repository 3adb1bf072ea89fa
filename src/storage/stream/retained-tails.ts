/**
 * Limits the index entries of batches that are uploaded, but can still be read from the WAL or its memory buffer. The oldest go first,
 * which is also the order in which the WAL reuses its space. Those of a partition that is gone go with it.
 */
import type { Lsn } from "../types.ts";
import type { Wal } from "../wal/wal.ts";
import type { StreamLog } from "./stream-log.ts";

/** What is held of one stream. */
interface RetainedLog {
  /** Undefined: the stream is gone, and its runs are only waiting to be swept out. */
  log: StreamLog | undefined;
  batchCount: number;
  runCount: number;
}

interface RetainedRun {
  readonly of: RetainedLog;
  readonly endSequence: number;
  readonly count: number;
  /** First block of the commit with the run's last batch: once that is reused, all of the run is. */
  readonly lastLsn: Lsn;
}

export class RetainedTails {
  readonly #wal: Wal;
  readonly #maxBatches: number;
  readonly #logs = new Map<StreamLog, RetainedLog>();
  #runs: RetainedRun[] = [];
  /** Index of the oldest run that was not released. */
  #first = 0;
  /** Runs from `first` on whose stream is gone. */
  #goneCount = 0;
  #count = 0;

  constructor(wal: Wal, maxBatches: number) {
    this.#wal = wal;
    this.#maxBatches = maxBatches;
  }

  /** References to committed batches held, at most. */
  get batchCount(): number {
    return this.#count;
  }

  /** Streams and runs in memory. */
  get heldCount(): number {
    return this.#logs.size + this.#runs.length;
  }

  /** The log's batches up to `endSequence` are committed; `count` of them since the last call. */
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

  /** The stream is closed and all of it is in objects: nobody reads through this log any more. */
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

  /** Rewrites the runs once most of them are of no use. */
  #sweep(): void {
    const useless = this.#first + this.#goneCount;
    if (useless <= 256 || useless * 2 <= this.#runs.length) return;
    this.#runs = this.#runs.slice(this.#first).filter(({ of }) => of.log !== undefined);
    this.#first = 0;
    this.#goneCount = 0;
  }
}
