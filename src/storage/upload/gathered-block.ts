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
  /**
   * The batches that were already overwritten in the WAL's memory buffer, and so must be read from the device. `starts` says where each
   * belongs in the buffer of the new object.
   */
  #unread: { readonly places: PayloadPlace[]; readonly starts: number[] } | undefined;

  constructor(run: PartRun, planned: PlannedBlock) {
    this.run = run;
    this.planned = planned;
    this.batchCount = planned.endSequence - planned.firstSequence;
    this.rawBytes = rawBlockBytes(this.batchCount, planned.payloadBytes);
    this.storedBytes = this.rawBytes;
    this.#newestSequence = planned.firstSequence;
  }

  /** True if all batches of the block have been copied. Otherwise `readRest` must read the missing ones from the WAL device. */
  get isWhole(): boolean {
    return this.#unread === undefined;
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
    let position = this.start + rawBlockBytes(this.batchCount, 0);
    let next = first;
    for (let sequence = this.planned.firstSequence; sequence < this.planned.endSequence; sequence += 1) {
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
   * Writes the block's directory, which lists the offsets, timestamp and length of each batch. Call it after the batches were copied from
   * the WAL's memory buffer. If a batch is no longer in that buffer, it may have been overwritten before or during the copy. So it is added
   * to the batches that `readRest` reads from the device.
   */
  writeDirectory(view: DataView, wal: Wal): void {
    const { batchCount, start } = this;
    const { index, id } = this.run.log;
    let position = start + rawBlockBytes(batchCount, 0);
    const sampleStep = this.planned.payloadBytes / SAMPLES;
    let sampleAt = position + sampleStep / 2;
    let newestMs = Number.NEGATIVE_INFINITY;
    writeBatchCount(view, start, batchCount);
    for (let at = 0; at < batchCount; at += 1) {
      const sequence = this.planned.firstSequence + at;
      const location = index.location(sequence);
      const baseOffset = index.baseOffset(sequence);
      const timestampMs = index.maxTimestampMs(sequence);
      writeBatchEntry(view, start, batchCount, at, baseOffset, index.lastOffset(sequence), timestampMs, location.length);
      if (!wal.isInRing(location)) {
        this.#unread ??= { places: [], starts: [] };
        this.#unread.places.push({ location, stream: id, leaderEpoch: index.leaderEpoch(sequence), baseOffset });
        this.#unread.starts.push(position);
      }
      for (; sampleAt < position + location.length; sampleAt += sampleStep) this.#samples.push(position);
      position += location.length;
      if (timestampMs <= newestMs) continue;
      newestMs = timestampMs;
      this.#newestSequence = sequence;
    }
    assert(position === start + this.rawBytes, "the batches fill their block");
  }

  /**
   * Reads the remaining batches from the WAL's device into `object`. These are the batches that were no longer in the WAL's memory buffer.
   * Rejects if the read fails.
   */
  async readRest(object: Uint8Array, wal: Wal): Promise<void> {
    if (this.#unread === undefined) return;
    const { places, starts } = this.#unread;
    await wal.readAll(places, (at, bytes) => object.set(bytes, starts[at]), "upload");
    this.#unread = undefined;
  }

  /** Adds the block to the index of the new object. The block's bytes must already have been moved to `writer.position`. */
  addTo(writer: SegmentWriter, checksum: number): void {
    const { run, planned, rawBytes, storedBytes } = this;
    const { index, id } = run.log;
    if (planned === run.blocks[0]) writer.beginStream(id, run.checkpoint && { bytes: run.checkpoint, endOffset: run.endOffset });
    writer.takeBlock(storedBytes, checksum, {
      codec: storedBytes < rawBytes ? CODEC_ZSTD : CODEC_NONE,
      rawBytes,
      leaderEpoch: planned.leaderEpoch,
      baseOffset: index.baseOffset(planned.firstSequence),
      endOffset: index.lastOffset(planned.endSequence - 1) + 1,
      maxTimestampMs: index.maxTimestampMs(this.#newestSequence),
      maxTimestampBaseOffset: index.baseOffset(this.#newestSequence),
      batchCount: this.batchCount,
    });
  }
}
