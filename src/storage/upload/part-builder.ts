/**
 * Builds one segment object of a WAL upload, a group of blocks at a time. The event loop only writes the blocks' directories and the index.
 * Three jobs on other threads move the bytes:
 * 1. One copies the batches from the WAL's memory buffer to the end of the object.
 * 2. One compresses the blocks in place.
 * 3. One moves the blocks together and computes their checksums.
 *
 * Batches that were already overwritten in the memory buffer are read from the device, for all remaining blocks together
 * (`device-gather.ts`).
 */

import { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { type BlockJobs, SPAN_FIELDS } from "../../base/jobs.ts";
import { LastingCondition } from "../../base/waits/lasting-condition.ts";
import { noteWork } from "../../base/work/loop-work.ts";
import { runSteps } from "../../base/work/steps.ts";
import { LARGE_BATCH_BYTES } from "../../config/limits.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { CompressionBudget } from "../segment/compression-budget.ts";
import { type IsBatchCompressed, rawBlockBytes } from "../segment/data-block.ts";
import { compareStreams, SegmentWriter, segmentBytes } from "../segment/segment-writer.ts";
import type { StreamLog } from "../stream/stream-log.ts";
import type { Wal } from "../wal/wal.ts";
import { WAL_BLOCK_BYTES } from "../wal/wal-device.ts";
import { gatherFromDevice } from "./device-gather.ts";
import { GatheredBlock } from "./gathered-block.ts";
import type { PlannedPart } from "./upload-plan.ts";

export interface PartBuilderOptions {
  readonly wal: Wal;
  readonly jobs: BlockJobs;
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly compression: CompressionBudget;
  readonly isBatchCompressed: IsBatchCompressed;
  /** The target size of an upload. The builder keeps the memory of about two such objects for reuse. */
  readonly uploadSizeBytes: number;
  /** If true, pooled memory is overwritten with a marker pattern before it is reused. Tests set this to detect a use after release. */
  readonly poisonReleased?: boolean;
}

/** A finished segment object in memory, which is ready to be uploaded. */
export interface BuiltObject {
  readonly bytes: Uint8Array;
  /** True if some blocks of the object were left uncompressed for lack of CPU time. */
  readonly hasYielded: boolean;
  /**
   * Returns the object's memory to the pool. `bytes` must not be read afterwards. If this is never called, the memory is garbage-collected
   * instead.
   */
  reuse(): void;
}

/**
 * An upload builds a segment object in steps, one group of blocks at a time. These are the limits on the size and the parallelism of each
 * step.
 */
interface Effort {
  /**
   * An upload copies and compresses blocks in groups, and a group is complete at this many bytes. The limit keeps each background job
   * short, so that it does not delay the decompression for a consumer.
   */
  readonly groupBytes: number;
  /**
   * An upload copies and compresses blocks in groups, and a group is complete at this many batches. The limit keeps the event loop from
   * being blocked for long, because it lists all batches of a group in one iteration.
   */
  readonly groupBatches: number;
  readonly jobs: number;
}

const USUAL: Effort = { groupBytes: 2 * 1024 * 1024, groupBatches: 512, jobs: 1 };
/**
 * The limits for building an object while a caller waits for the upload, as during a leader change. They allow larger steps and more
 * parallel work than USUAL.
 */
const URGENT: Effort = { groupBytes: 4 * 1024 * 1024, groupBatches: 8192, jobs: 4 };
/** For an object that is read from the device. Each group takes three jobs, so groups of 512 small batches would leave the volume idle. */
const BEHIND: Effort = { ...USUAL, groupBatches: URGENT.groupBatches };
const MAX_GROUP_BYTES = 16 * 1024 * 1024;
const MAX_GROUP_BATCHES = 32 * 1024;
/** A low estimate of the space that one batch takes in the WAL. Hardly any batch is smaller. */
const SMALL_BATCH_BYTES = 256;
/** The memory allowance for an object's index, block directories and producer state checkpoints. */
const OVERHEAD_BYTES = 64 * 1024;
/**
 * A block is stored compressed only if that shrinks it to at most this fraction. A smaller gain is not worth decompressing it for every
 * read.
 */
const WORTHWHILE_RATIO = 0.95;
/** After a block of a partition has compressed poorly, this many of its following blocks are stored without an attempt to compress them. */
const BLOCKS_NOT_TRIED = 15;
/**
 * How long the pool keeps the unused memory of uploads. It is longer than the default interval between uploads. Otherwise each upload would
 * allocate new memory and pay for its page faults.
 */
const MEMORY_IDLE_MS = 12_000;
/**
 * How much memory the pool keeps, in multiples of the upload size. It is enough for two objects, because the pool rounds a buffer's size up
 * by at most a quarter.
 */
const RETAINED_OBJECTS = 2.5;
/**
 * Controls the log message that uploads are skipping compression for lack of CPU time. Each skip counts for `countsMs`, which is just over
 * the default upload interval. The message is logged once skips have counted without a break for `loggedAfterMs`. So a single upload
 * without compression is not logged.
 */
const YIELDING = { countsMs: 12_000, loggedAfterMs: 15_000 };

export class PartBuilder {
  readonly #options: PartBuilderOptions;
  readonly #buffers: BufferPool;
  /**
   * For each partition whose records have compressed poorly, how many more blocks to store uncompressed before compression is tried again.
   */
  readonly #untriedBlocks = new WeakMap<StreamLog, number>();
  readonly #yieldedBytes: Counter;
  readonly #yielding: LastingCondition;
  #lastYieldMs = Number.NEGATIVE_INFINITY;

  constructor(options: PartBuilderOptions) {
    this.#options = options;
    this.#buffers = new BufferPool({
      clock: options.clock,
      retainedBytes: RETAINED_OBJECTS * options.uploadSizeBytes,
      idleMs: MEMORY_IDLE_MS,
      poisonReleased: options.poisonReleased ?? false,
    });
    this.#yieldedBytes = options.metrics.counter(
      "weir_upload_yielded_bytes_total",
      "Bytes of record batches that uploads left uncompressed because processors were scarce. Merging compresses them later.",
    );
    const { clock, logger } = options;
    const message = "uploads leave records uncompressed, because processors are scarce; if this lasts, add cores or let producers compress";
    this.#yielding = new LastingCondition({
      clock,
      isPresent: () => clock.monotonicMs() - this.#lastYieldMs < YIELDING.countsMs,
      afterMs: YIELDING.loggedAfterMs,
      onBegun: () => logger.info("upload.compression-skipped", message),
      onEnded: () => logger.info("upload.compression-resumed", "uploads no longer leave records uncompressed"),
    });
  }

  /**
   * Returns the most memory that building one object needs. That is the size of the uncompressed object, and as much again for reads from
   * the device and for the object store client's copy. A very large batch is a block by itself, and needs extra space for its compressed
   * form. `largestBlockBytes` is the size of the largest block.
   */
  static memoryBytes(payloadBytes: number, largestBlockBytes = 0): number {
    return 2 * payloadBytes + OVERHEAD_BYTES + (largestBlockBytes > LARGE_BATCH_BYTES ? largestBlockBytes : 0);
  }

  /**
   * Builds the segment object for one part of an upload. `isUrgent` returns whether somebody is waiting for the upload now. If the call
   * rejects, jobs may still be using the object's memory, so that memory is not returned to the pool.
   */
  async build(part: PlannedPart, isUrgent: () => boolean = () => false): Promise<BuiltObject> {
    const { wal, crc32c, compression } = this.#options;
    const object = this.#buffers.take(objectBytesAtMost(part));
    const view = new DataView(object.buffer, object.byteOffset, object.length);
    const writer = new SegmentWriter(object, crc32c);
    const blocks = listBlocks(part);
    let [hasYielded, isPlaced] = [false, false];
    let seenLsn = wal.headLsn;
    for (let next = 0; next < blocks.length;) {
      const effort = isUrgent() ? URGENT : isPlaced ? BEHIND : USUAL;
      // Make each group of blocks twice as large as what producers appended to the WAL during the previous group. That keeps the upload
      // ahead of the producers, although each group takes several event-loop iterations, which are slow on a busy broker.
      const wantedBytes = 2 * (wal.headLsn - seenLsn) * WAL_BLOCK_BYTES;
      seenLsn = wal.headLsn;
      const groupBytes = Math.min(Math.max(effort.groupBytes, wantedBytes), MAX_GROUP_BYTES);
      const groupBatches = Math.min(Math.max(effort.groupBatches, wantedBytes / SMALL_BATCH_BYTES), MAX_GROUP_BATCHES);
      const group = takeGroup(blocks, next, groupBytes, groupBatches);
      if (!isPlaced) place(group, writer.position);
      await this.#copyFromRing(object, group);
      noteWork("an upload");
      const missingLsn = group.reduce((newest, block) => Math.max(newest, block.findMissingLsn(wal)), -1);
      if (missingLsn >= 0) {
        // The later blocks get their batches from the same reads, so their places must be fixed now.
        const rest = blocks.slice(next);
        if (!isPlaced) place(rest, writer.position);
        isPlaced = true;
        await gatherFromDevice(wal, object, rest, missingLsn + 1);
      }
      next += group.length;
      for (const block of group) block.writeDirectory(view);

      const wanted = compression.level === 0 ? [] : group.filter((block) => this.#shouldTry(block, object));
      const level = wanted.length === 0 ? 0 : compression.chooseLevel();
      if (level > 0)
        await Promise.all(divide(wanted, Math.ceil(wanted.length / effort.jobs)).map((some) => this.#compress(object, some, level)));
      else if (wanted.length > 0) {
        hasYielded = true;
        this.#lastYieldMs = this.#options.clock.monotonicMs();
        this.#yielding.watch();
        this.#yieldedBytes.add(wanted.reduce((sum, { planned }) => sum + planned.payloadBytes, 0));
      }
      await this.#moveTogether(object, writer, group);
    }
    const bytes = await runSteps(this.#options.clock, "an upload", writer.finishInSteps());
    return { bytes, hasYielded, reuse: () => this.#buffers.give(object) };
  }

  /** Copies the batches of a group of blocks from the WAL's memory buffer into `object`. */
  async #copyFromRing(object: Uint8Array, group: readonly GatheredBlock[]): Promise<void> {
    const { wal, jobs } = this.#options;
    const spans = new Uint32Array(SPAN_FIELDS * group.reduce((sum, { batchCount }) => sum + batchCount, 0));
    let filled = 0;
    for (const block of group) filled = block.listSpans(wal, spans, filled);
    if (filled > 0) await jobs.copySpans(wal.ringMemory, object, spans.subarray(0, filled), false);
  }

  /** Moves the blocks together to close the gaps that compression has left between them, and adds them to the object's index. */
  async #moveTogether(object: Uint8Array, writer: SegmentWriter, group: readonly GatheredBlock[]): Promise<void> {
    const spans = new Uint32Array(SPAN_FIELDS * group.length);
    let { position } = writer;
    group.forEach(({ start, storedBytes }, at) => {
      spans[SPAN_FIELDS * at] = start;
      spans[SPAN_FIELDS * at + 1] = position;
      spans[SPAN_FIELDS * at + 2] = storedBytes;
      position += storedBytes;
    });
    await this.#options.jobs.copySpans(object, object, spans, true);
    for (const [at, block] of group.entries()) block.addTo(writer, spans[SPAN_FIELDS * at + 3]!);
  }

  /**
   * Returns whether to try compressing a block. A block is skipped if its producers have compressed most of it. After a block that zstd
   * could not shrink much, only every 16th block of that partition is tried.
   */
  #shouldTry(block: GatheredBlock, object: Uint8Array): boolean {
    if (block.isCompressedByProducer(object, this.#options.isBatchCompressed)) return false;
    const { run } = block;
    const untried = this.#untriedBlocks.get(run.log) ?? 0;
    if (untried > 0) this.#untriedBlocks.set(run.log, untried - 1);
    return untried === 0;
  }

  /**
   * Compresses blocks in place. `blocks` must be in the order of their positions in `object`. The compression job receives only the part of
   * `object` that they cover.
   */
  async #compress(object: Uint8Array, blocks: readonly GatheredBlock[], level: number): Promise<void> {
    const { jobs, compression } = this.#options;
    const { start } = blocks[0]!;
    const last = blocks.at(-1)!;
    const spans = new Uint32Array(2 * blocks.length);
    blocks.forEach((block, at) => {
      spans[2 * at] = block.start - start;
      spans[2 * at + 1] = block.rawBytes;
    });
    compression.spend(await jobs.zstdCompressBlocks(object.subarray(start, last.start + last.rawBytes), spans, level, WORTHWHILE_RATIO));
    blocks.forEach((block, at) => {
      block.storedBytes = spans[2 * at + 1]!;
      if (block.storedBytes === block.rawBytes) this.#untriedBlocks.set(block.run.log, BLOCKS_NOT_TRIED);
    });
  }
}

/** Lists the blocks of a planned object, in the order in which the object stores them. */
function listBlocks(part: PlannedPart): readonly GatheredBlock[] {
  const blocks: GatheredBlock[] = [];
  for (const run of part.runs.toSorted((a, b) => compareStreams(a.log.id, b.log.id))) {
    for (const planned of run.blocks) blocks.push(new GatheredBlock(run, planned));
  }
  return blocks;
}

/** Places the uncompressed blocks one after another in the object's buffer, from `start` on. */
function place(blocks: readonly GatheredBlock[], start: number): void {
  let position = start;
  for (const block of blocks) {
    block.start = position;
    position += block.rawBytes;
  }
}

/**
 * Returns the blocks from the index `first` on, until they reach the limit of bytes or of batches. A very large block forms a group by
 * itself, to limit the memory for reading and compressing it.
 */
function takeGroup(blocks: readonly GatheredBlock[], first: number, groupBytes: number, groupBatches: number): readonly GatheredBlock[] {
  let end = first;
  for (let bytes = 0, batches = 0; end < blocks.length && bytes < groupBytes && batches < groupBatches; end += 1) {
    const { rawBytes, batchCount } = blocks[end]!;
    if (rawBytes > LARGE_BATCH_BYTES) return blocks.slice(first, Math.max(end, first + 1));
    bytes += rawBytes;
    batches += batchCount;
  }
  return blocks.slice(first, end);
}

function divide<Item>(items: readonly Item[], length: number): readonly (readonly Item[])[] {
  return Array.from({ length: Math.ceil(items.length / length) }, (_, at) => items.slice(at * length, (at + 1) * length));
}

/** Returns an upper bound for the size of a planned object, which is its size if no block is compressed. */
function objectBytesAtMost(part: PlannedPart): number {
  let blockCount = 0;
  let storedBytes = 0;
  let checkpointBytes = 0;
  for (const { blocks, checkpoint } of part.runs) {
    blockCount += blocks.length;
    checkpointBytes += checkpoint?.length ?? 0;
    for (const block of blocks) storedBytes += rawBlockBytes(block.endSequence - block.firstSequence, block.payloadBytes);
  }
  return segmentBytes(part.runs.length, blockCount, storedBytes, checkpointBytes);
}
