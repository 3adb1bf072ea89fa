/**
 * What the producers have written. A writer is one producer with one producer id. It numbers its records in each partition, and an
 * idempotent producer's records are stored in that order. So a few counters say which records must be read.
 *
 * Invariant, for each writer and partition: acknowledged <= readable <= written.
 */
import { assert } from "../../base/assert.ts";
import { type AcknowledgedBatch, OffsetLedger } from "./offset-ledger.ts";

/** The number of recent batches whose offsets are kept, so that a lost record can be reported with its offset. */
const REMEMBERED_BATCHES = 65_536;
const [WRITER, PARTITION, SEQUENCE, COUNT, OFFSET, FIELDS] = [0, 1, 2, 3, 4, 5];

/** The record counts of one producer id. Each array has one count for each partition. */
export class Writer {
  readonly id: number;
  readonly written: Float64Array;
  /**
   * For each partition, the number of written records that a `read_committed` consumer may see. The others are in a transaction whose
   * commit has not been requested yet.
   */
  readonly readable: Float64Array;
  readonly acknowledged: Float64Array;
  /** For each partition, the offset after the last acknowledged record. */
  readonly ends: Float64Array;

  constructor(id: number, partitions: number) {
    this.id = id;
    this.written = new Float64Array(partitions);
    this.readable = new Float64Array(partitions);
    this.acknowledged = new Float64Array(partitions);
    this.ends = new Float64Array(partitions);
  }
}

export class WriteCounts {
  readonly partitions: number;
  /** The record counts of each producer id that the run has used, indexed by `Writer.id`. */
  readonly writers: Writer[] = [];
  readonly ledger: OffsetLedger;
  acknowledgedCount = 0;
  abortedCount = 0;
  readonly #batches = new Float64Array(REMEMBERED_BATCHES * FIELDS);
  batchCount = 0;

  constructor(partitions: number) {
    this.partitions = partitions;
    this.ledger = new OffsetLedger(partitions);
  }

  addWriter(): Writer {
    this.writers.push(new Writer(this.writers.length, this.partitions));
    return this.writers.at(-1)!;
  }

  noteAcknowledged({ id, acknowledged, readable, ends }: Writer, batch: AcknowledgedBatch): void {
    const { partition, firstSequence, count, baseOffset } = batch;
    const at = (this.batchCount++ % REMEMBERED_BATCHES) * FIELDS;
    if (baseOffset >= 0) {
      this.#batches.set([id, partition, firstSequence, count, baseOffset], at);
      ends[partition] = baseOffset + count;
    }
    this.ledger.add(id, batch);
    acknowledged[partition]! += count;
    this.acknowledgedCount += count;
    assert(acknowledged[partition]! <= readable[partition]!, "only a readable record is acknowledged");
  }

  /** Returns the offset that the leader has reported to the producer, or undefined if it is no longer known. */
  findOffset(writerId: number, partition: number, sequence: number): number | undefined {
    const batches = this.#batches;
    for (let at = 0; at < batches.length; at += FIELDS) {
      const index = sequence - batches[at + SEQUENCE]!;
      if (batches[at + WRITER] === writerId && batches[at + PARTITION] === partition && index >= 0 && index < batches[at + COUNT]!)
        return batches[at + OFFSET]! + index;
    }
    return undefined;
  }

  countUnacknowledged(partition: number): number {
    return this.writers.reduce((sum, { written, acknowledged }) => sum + written[partition]! - acknowledged[partition]!, 0);
  }

  countWritten(): number {
    return this.writers.reduce((sum, { written }) => written.reduce((total, count) => total + count, sum), 0);
  }
}
