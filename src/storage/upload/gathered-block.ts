/** Gathers one block of a partition's batches for an upload: copies them from the WAL's memory or device, and indexes the block. */
import { assert } from "../../base/assert.ts";
import { SPAN_FIELDS } from "../../base/jobs.ts";
import { type IsBatchCompressed, rawBlockBytes, writeBatchCount, writeBatchEntry } from "../segment/data-block.ts";
import { CODEC_NONE, CODEC_ZSTD } from "../segment/segment-format.ts";
import type { SegmentWriter } from "../segment/segment-writer.ts";
import type { PayloadPlace, Wal } from "../wal/wal.ts";
import type { PartRun, PlannedBlock } from "./upload-plan.ts";

/** Each access to a batch misses the processor's cache. */
const SAMPLES = 8;

export class GatheredBlock {
  readonly run: PartRun;
  readonly planned: PlannedBlock;
  readonly batchCount: number;
  readonly rawBytes: number;
  /** Less than `rawBytes`: a zstd frame has replaced the raw content. */
  storedBytes: number;
  /** In the object's memory, until the block is moved to its final place. */
  start = 0;
  /** Where the batches begin that hold `SAMPLES` evenly spaced bytes of the payload. */
  readonly #samples: number[] = [];
  #newestSequence: number;
  /** What the ring has no more, and where it belongs in the object's memory. */
  #unread: { readonly places: PayloadPlace[]; readonly starts: number[] } | undefined;

  constructor(run: PartRun, planned: PlannedBlock) {
    this.run = run;
    this.planned = planned;
    this.batchCount = planned.endSequence - planned.firstSequence;
    this.rawBytes = rawBlockBytes(this.batchCount, planned.payloadBytes);
    this.storedBytes = this.rawBytes;
    this.#newestSequence = planned.firstSequence;
  }

  /** False: `readRest` is needed. */
  get isWhole(): boolean {
    return this.#unread === undefined;
  }

  /** Whether that is true of most of its bytes, about. The block is whole. */
  isCompressedByProducer(object: Uint8Array, isBatchCompressed: IsBatchCompressed): boolean {
    return 2 * this.#samples.filter((start) => isBatchCompressed(object, start)).length > this.#samples.length;
  }

  /** Adds the batches that the ring has to the `spans` of `BlockJobs.copySpans`, from `spans[first]` on. Returns the next free index. */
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

  /** After the copy of the spans. A batch that has left the ring by now may have been overwritten before it was copied, so it is unread. */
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

  /** Rejects with a Trouble of the device. */
  async readRest(object: Uint8Array, wal: Wal): Promise<void> {
    if (this.#unread === undefined) return;
    const { places, starts } = this.#unread;
    await wal.readAll(places, (at, bytes) => object.set(bytes, starts[at]), "upload");
    this.#unread = undefined;
  }

  /** The block has been moved to the writer's position. */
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
