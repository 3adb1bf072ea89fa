/**
 * Builds one segment object of a WAL upload, a group of blocks at a time. The event loop only writes the directories and the index. Three
 * jobs move the bytes: one copies the batches from the ring to the end of the object, one compresses the blocks in place, and one moves
 * them together and sums them. Batches that have left the ring are read from the device.
 */

import { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { type BlockJobs, SPAN_FIELDS } from "../../base/jobs.ts";
import { LastingCondition } from "../../base/waits/lasting-condition.ts";
import { noteWork } from "../../base/work/loop-work.ts";
import { LARGE_BATCH_BYTES } from "../../config/limits.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { CompressionBudget } from "../segment/compression-budget.ts";
import { type IsBatchCompressed, rawBlockBytes } from "../segment/data-block.ts";
import { compareStreams, SegmentWriter, segmentBytes } from "../segment/segment-writer.ts";
import type { StreamLog } from "../stream/stream-log.ts";
import type { Wal } from "../wal/wal.ts";
import { WAL_BLOCK_BYTES } from "../wal/wal-device.ts";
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
  /** Memory for about two objects of this payload is kept for the next ones. */
  readonly uploadSizeBytes: number;
  /** For tests: memory that is used again is filled with poison first. */
  readonly poisonReleased?: boolean;
}

/** An object ready to be written. */
export interface BuiltObject {
  readonly bytes: Uint8Array;
  /** Some blocks were left uncompressed for lack of processor time. */
  readonly hasYielded: boolean;
  /** The memory may be used for another object: nobody reads `bytes` any more. Without it the garbage collector takes it. */
  reuse(): void;
}

/** How much of an upload is done at once. */
interface Effort {
  /** A group is closed when it reaches this size. Its jobs are then short enough not to delay a cold read. */
  readonly groupBytes: number;
  /** The same for the batches, which the event loop lists in one iteration. */
  readonly groupBatches: number;
  /** Blocks that are read from the device side by side. */
  readonly reads: number;
  readonly jobs: number;
}

const USUAL: Effort = { groupBytes: 2 * 1024 * 1024, groupBatches: 512, reads: 2, jobs: 1 };
/** While somebody waits for the upload. */
const URGENT: Effort = { groupBytes: 4 * 1024 * 1024, groupBatches: 8192, reads: 128, jobs: 4 };
const MAX_GROUP_BYTES = 16 * 1024 * 1024;
const MAX_GROUP_BATCHES = 32 * 1024;
/** Hardly any batch takes less room in the WAL. */
const SMALL_BATCH_BYTES = 256;
/** Index, directories, checkpoints. */
const OVERHEAD_BYTES = 64 * 1024;
/** A compressed block larger than this part of the raw one is not worth its decompressions. */
const WORTHWHILE_RATIO = 0.95;
/** Blocks of a stream stored without trying after one that was not worthwhile. */
const BLOCKS_NOT_TRIED = 15;
/** Longer than the default interval of uploads. Otherwise each of them would have the page faults of new memory. */
const MEMORY_IDLE_MS = 12_000;
/** The pool rounds lengths up by a quarter at most. */
const RETAINED_OBJECTS = 2.5;
/** Blocks that were left uncompressed count until the next upload, at the default interval. Those of one upload alone are not logged. */
const YIELDING = { countsMs: 12_000, loggedAfterMs: 15_000 };

export class PartBuilder {
  readonly #options: PartBuilderOptions;
  readonly #buffers: BufferPool;
  /** How many of a stream's next blocks are stored without trying to compress them. */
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
   * Private memory that a build needs at most: the object with all blocks stored as they are, and as much again for reads and for the
   * store's copy. `largestBlockBytes`: a large batch is a block by itself, and lies there compressed too.
   */
  static memoryBytes(payloadBytes: number, largestBlockBytes = 0): number {
    return 2 * payloadBytes + OVERHEAD_BYTES + (largestBlockBytes > LARGE_BATCH_BYTES ? largestBlockBytes : 0);
  }

  /** `isUrgent`: somebody waits for the upload now. After a rejection jobs may still use the memory, so it is not used again. */
  async build(part: PlannedPart, isUrgent: () => boolean = () => false): Promise<BuiltObject> {
    const { wal, crc32c, compression } = this.#options;
    const object = this.#buffers.take(objectBytesAtMost(part));
    const view = new DataView(object.buffer, object.byteOffset, object.length);
    const writer = new SegmentWriter(object, crc32c);
    const blocks = listBlocks(part);
    let hasYielded = false;
    let seenLsn = wal.headLsn;
    for (let next = 0; next < blocks.length; ) {
      const effort = isUrgent() ? URGENT : USUAL;
      // A busy event loop has few iterations. Uploads stay ahead if each group has more than producers have added during the last one.
      const wantedBytes = 2 * (wal.headLsn - seenLsn) * WAL_BLOCK_BYTES;
      seenLsn = wal.headLsn;
      const groupBytes = Math.min(Math.max(effort.groupBytes, wantedBytes), MAX_GROUP_BYTES);
      const groupBatches = Math.min(Math.max(effort.groupBatches, wantedBytes / SMALL_BATCH_BYTES), MAX_GROUP_BATCHES);
      const group = takeGroup(blocks, next, groupBytes, groupBatches);
      next += group.length;
      await this.#copyFromRing(object, writer.position, group);
      noteWork("an upload");
      for (const block of group) block.writeDirectory(view, wal);
      const unread = group.filter((block) => !block.isWhole);
      for (const some of divide(unread, effort.reads)) await Promise.all(some.map((block) => block.readRest(object, wal)));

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
    return { bytes: writer.finish(), hasYielded, reuse: () => this.#buffers.give(object) };
  }

  /** Places the blocks one behind the other, from `start` on. */
  async #copyFromRing(object: Uint8Array, start: number, group: readonly GatheredBlock[]): Promise<void> {
    const { wal, jobs } = this.#options;
    const spans = new Uint32Array(SPAN_FIELDS * group.reduce((sum, { batchCount }) => sum + batchCount, 0));
    let [position, filled] = [start, 0];
    for (const block of group) {
      block.start = position;
      position += block.rawBytes;
      filled = block.listSpans(wal, spans, filled);
    }
    if (filled > 0) await jobs.copySpans(wal.ringMemory, object, spans.subarray(0, filled), false);
  }

  /** Closes the gaps that compression has left, and gives the blocks to `writer`. */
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

  /** Not what producers have mostly compressed. After a block that zstd could not make much smaller, only one now and then. */
  #shouldTry(block: GatheredBlock, object: Uint8Array): boolean {
    if (block.isCompressedByProducer(object, this.#options.isBatchCompressed)) return false;
    const { run } = block;
    const untried = this.#untriedBlocks.get(run.log) ?? 0;
    if (untried > 0) this.#untriedBlocks.set(run.log, untried - 1);
    return untried === 0;
  }

  /** `blocks` ascend in `object`. The job gets only their part of it. */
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

/** In the order in which the object holds them. */
function listBlocks(part: PlannedPart): readonly GatheredBlock[] {
  const blocks: GatheredBlock[] = [];
  for (const run of part.runs.toSorted((a, b) => compareStreams(a.log.id, b.log.id))) {
    for (const planned of run.blocks) blocks.push(new GatheredBlock(run, planned));
  }
  return blocks;
}

/** Blocks from `first` on, until they reach one of the limits. A large one is alone, for the memory of its read and its frame. */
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

/** With every block stored as it is. */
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
