/**
 * Builds one block of a segment object during an upload. It copies a partition's batches from the WAL's memory or device, and adds the
 * block to the object's index.
 */
import { assert } from "../../base/assert.ts";
import { SPAN_FIELDS } from "../../base/jobs.ts";
import { type IsBatchCompressed, rawBlockBytes, writeBatchCount, writeBatchEntry } from "../segment/data-block.ts";
import { CODEC_NONE, CODEC_ZSTD } from "../segment/segment-format.ts";
import type { SegmentWriter } from "../segment/segment-writer.ts";
import type { PayloadPlace, Wal } from "../wal/wal.ts";
import type { PartRun, PlannedBlock } from "./upload-plan.ts";

/**
 * How many batches of a block are sampled to find out whether producers have compressed it. Not all are checked, because each access to a
 * batch misses the CPU cache.
 */
const SAMPLES = 8;

/** A batch that must be read from the WAL's device. `position` says where it belongs in the buffer of the new object. */
export interface UnreadBatch extends PayloadPlace {
  readonly position: number;
}

export class GatheredBlock {
  readonly run: PartRun;
  readonly planned: PlannedBlock;
  readonly batchCount: number;
  readonly rawBytes: number;
  /** The size of the block as it is stored. It is less than `rawBytes` once the block has been compressed with zstd. */
  storedBytes: number;
  /**
   * The position at which the block is assembled in the new object's buffer. The block is later moved to its final position in that buffer.
   */
  start = 0;
  /**
   * The positions in the new object of a few sample batches, which show whether the producers have compressed the block's batches. The
   * samples are the batches at SAMPLES evenly spaced positions in the block.
   */
  readonly #samples: number[] = [];
  #newestSequence: number;
  /** The batches below this one were read from the device. They have `#readBytes` together. */
  #unreadSequence: number;
  #readBytes = 0;

  constructor(run: PartRun, planned: PlannedBlock) {
    this.run = run;
    this.planned = planned;
    this.batchCount = planned.endSequence - planned.firstSequence;
    this.rawBytes = rawBlockBytes(this.batchCount, planned.payloadBytes);
    this.storedBytes = this.rawBytes;
    this.#newestSequence = planned.firstSequence;
    this.#unreadSequence = planned.firstSequence;
  }

  /** The LSN of the first batch that has not been read from the device. It is Infinity if all have been. */
  get unreadLsn(): number {
    return this.#unreadSequence < this.planned.endSequence ? this.run.log.index.lsn(this.#unreadSequence) : Number.POSITIVE_INFINITY;
  }

  /**
   * Estimates from a sample whether most of the block's bytes are in batches that their producer has compressed. All batches must have been
   * copied already.
   */
  isCompressedByProducer(object: Uint8Array, isBatchCompressed: IsBatchCompressed): boolean {
    return 2 * this.#samples.filter((start) => isBatchCompressed(object, start)).length > this.#samples.length;
  }

  /**
   * Lists the copy instructions (source, target, length) for those of the block's batches that are still in the WAL's memory buffer. They
   * are written into `spans` from the index `first` on, for `BlockJobs.copySpans`. Returns the next free index.
   */
  listSpans(wal: Wal, spans: Uint32Array, first: number): number {
    const { index } = this.run.log;
    let position = this.start + rawBlockBytes(this.batchCount, this.#readBytes);
    let next = first;
    for (let sequence = this.#unreadSequence; sequence < this.planned.endSequence; sequence += 1) {
      const location = index.location(sequence);
      if (wal.isInRing(location)) {
        spans[next] = wal.findInRing(location);
        spans[next + 1] = position;
        spans[next + 2] = location.length;
        next += SPAN_FIELDS;
      }
      position += location.length;
    }
    return next;
  }

  /**
   * Returns the LSN of the newest batch that must still be read from the device, or -1 if there is none. Call it after the copy from the
   * ring. A batch that is no longer in the ring may have been overwritten before or during the copy.
   */
  findMissingLsn(wal: Wal): number {
    const { index } = this.run.log;
    for (let sequence = this.planned.endSequence - 1; sequence >= this.#unreadSequence; sequence -= 1) {
      if (!wal.isInRing(index.location(sequence))) return index.lsn(sequence);
    }
    return -1;
  }

  /** Adds the batches below `endLsn` that have not been read from the device to `batches`. The caller must read them. */
  takeUnread(endLsn: number, batches: UnreadBatch[]): void {
    const { index, id: stream, leaderEpoch } = this.run.log;
    for (; this.unreadLsn < endLsn; this.#unreadSequence += 1) {
      const location = index.location(this.#unreadSequence);
      const position = this.start + rawBlockBytes(this.batchCount, this.#readBytes);
      batches.push({ location, stream, leaderEpoch, baseOffset: index.baseOffset(this.#unreadSequence), position });
      this.#readBytes += location.length;
    }
  }

  /** Writes the block's directory, which lists the offsets, timestamp and length of each batch. */
  writeDirectory(view: DataView): void {
    const { batchCount, start } = this;
    const { index } = this.run.log;
    let position = start + rawBlockBytes(batchCount, 0);
    const sampleStep = this.planned.payloadBytes / SAMPLES;
    let sampleAt = position + sampleStep / 2;
    let newestMs = Number.NEGATIVE_INFINITY;
    writeBatchCount(view, start, batchCount);
    for (let at = 0; at < batchCount; at += 1) {
      const sequence = this.planned.firstSequence + at;
      const length = index.lengthBytes(sequence);
      const timestampMs = index.maxTimestampMs(sequence);
      writeBatchEntry(view, start, batchCount, at, index.baseOffset(sequence), index.lastOffset(sequence), timestampMs, length);
      for (; sampleAt < position + length; sampleAt += sampleStep) this.#samples.push(position);
      position += length;
      if (timestampMs <= newestMs) continue;
      newestMs = timestampMs;
      this.#newestSequence = sequence;
    }
    assert(position === start + this.rawBytes, "the batches fill their block");
  }

  /** Adds the block to the index of the new object. The block's bytes must already have been moved to `writer.position`. */
  addTo(writer: SegmentWriter, checksum: number): void {
    const { run, planned, rawBytes, storedBytes } = this;
    const { index, id } = run.log;
    if (planned === run.blocks[0]) writer.beginStream(id, run.checkpoint && { bytes: run.checkpoint, endOffset: run.endOffset });
    writer.takeBlock(storedBytes, checksum, {
      codec: storedBytes < rawBytes ? CODEC_ZSTD : CODEC_NONE,
      rawBytes,
      leaderEpoch: run.log.leaderEpoch,
      baseOffset: index.baseOffset(planned.firstSequence),
      endOffset: index.lastOffset(planned.endSequence - 1) + 1,
      maxTimestampMs: index.maxTimestampMs(this.#newestSequence),
      maxTimestampBaseOffset: index.baseOffset(this.#newestSequence),
      batchCount: this.batchCount,
    });
  }
}
