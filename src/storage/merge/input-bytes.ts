/**
 * Downloads the blocks that are merged into one segment object, with few GETs. All objects store partitions in the same order, so the
 * blocks for one output are adjacent in each input. After a move or a takeover, they alternate with the blocks of other brokers.
 *
 * Pieces that are at most `GET_WORTH_BYTES` apart share a GET of up to `SHARED_DOWNLOAD_BYTES`. The gaps between them are not kept.
 */
import { assert } from "../../base/assert.ts";
import type { BufferPool } from "../../base/buffer-pool.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { GET_WORTH_BYTES, type ObjectStore } from "../../objectstore/object-store.ts";
import { POOLED_FROM_BYTES } from "../segment/repack-block.ts";
import type { JoinSource } from "./block-joiner.ts";
import type { PlannedRun, SourceBlock } from "./merge-plan.ts";

/** Needed blocks that lie side by side in an object. */
interface Piece {
  readonly start: number;
  end: number;
  bytes: Uint8Array | undefined;
  /** The pooled buffer that contains `bytes`. A piece that is small or has shared its GET has none. */
  memory?: Uint8Array | undefined;
}

/** One GET. */
interface Download {
  readonly key: string;
  readonly pieces: Piece[];
}

/** This limits the memory that gaps take while a GET is in flight. A single piece may be larger. */
const SHARED_DOWNLOAD_BYTES = 512 * 1024;
/**
 * A merge gets one parallel GET request for each 16 MiB/s of its rate limit, so 10 at 160 MiB/s. It needs parallel requests because it
 * reads small pieces of hundreds of objects, so the store's latency limits its speed. More parallel reads take no more memory.
 * MAX_PARALLEL_READS leaves half of the connections to the store for uploads and consumers.
 */
const BYTES_PER_SECOND_PER_READ = 16 * 1024 * 1024;
const MIN_PARALLEL_READS = 4;
const MAX_PARALLEL_READS = 96;

/** Returns how many GET requests a merge may have in flight. `bytesPerSecond` is the rate limit of merging. */
export function countParallelReads(bytesPerSecond: number): number {
  return Math.min(Math.max(Math.floor(bytesPerSecond / BYTES_PER_SECOND_PER_READ), MIN_PARALLEL_READS), MAX_PARALLEL_READS);
}

function planDownloads(key: string, pieces: readonly Piece[]): Download[] {
  const downloads: Download[] = [];
  for (const piece of pieces) {
    const shared = downloads.at(-1)?.pieces ?? [];
    const last = shared.at(-1);
    const isNear = last !== undefined && piece.start >= last.end && piece.start - last.end <= GET_WORTH_BYTES;
    if (isNear && piece.end - shared[0]!.start <= SHARED_DOWNLOAD_BYTES) shared.push(piece);
    else downloads.push({ key, pieces: [piece] });
  }
  return downloads;
}

export class InputBytes {
  readonly #pieces: ReadonlyMap<string, readonly Piece[]>;
  /** The keys of the merge's input objects that were not found in the bucket. */
  readonly missing: ReadonlySet<string>;
  /** The bytes between pieces that were downloaded with them. */
  readonly gapBytes: number;

  private constructor(pieces: ReadonlyMap<string, readonly Piece[]>, missing: ReadonlySet<string>, gapBytes: number) {
    this.#pieces = pieces;
    this.missing = missing;
    this.gapBytes = gapBytes;
  }

  /**
   * Downloads all input blocks that `runs` need. `bytesPerSecond` is the rate limit of merging, which decides how many requests run in
   * parallel. Rejects if the object store fails.
   */
  static async read(
    { store, buffers }: { readonly store: ObjectStore; readonly buffers: BufferPool },
    runs: readonly PlannedRun[],
    bytesPerSecond: number,
    signal: AbortSignal,
  ): Promise<InputBytes> {
    const pieces = new Map<string, Piece[]>();
    for (const { index, entry } of runs.flatMap((run) => run.joins.flat())) {
      const ofObject = pieces.getOrInsert(index.objectKey, []);
      const last = ofObject.at(-1);
      const end = entry.position + entry.storedBytes;
      if (last !== undefined && entry.position >= last.start && entry.position <= last.end) last.end = Math.max(last.end, end);
      else ofObject.push({ start: entry.position, end, bytes: undefined });
    }
    const waiting = [...pieces].flatMap(([key, ofObject]) => planDownloads(key, ofObject));
    const missing = new Set<string>();
    let gapBytes = 0;
    await forEachAtOnce(waiting.reverse(), countParallelReads(bytesPerSecond), async ({ key, pieces: wanted }) => {
      const first = wanted[0]!;
      const [start, end] = [first.start, wanted.at(-1)!.end];
      const memory = end - start >= POOLED_FROM_BYTES ? buffers.take(end - start) : undefined;
      const into = memory?.subarray(0, end - start);
      const bytes = await store.get(key, { start, end }, { signal, priority: "background", ...(into === undefined ? {} : { into }) });
      if (bytes === undefined) missing.add(key);
      else if (wanted.length === 1) [first.bytes, first.memory] = [bytes, memory];
      else {
        for (const piece of wanted) piece.bytes = new Uint8Array(bytes.subarray(piece.start - start, piece.end - start));
        gapBytes += wanted.reduce((left, piece) => left - (piece.end - piece.start), end - start);
      }
      if (memory !== undefined && first.memory === undefined) buffers.give(memory);
    });
    return new InputBytes(pieces, missing, gapBytes);
  }

  /** Returns the memory of the downloaded blocks to the pool. No block may be read afterwards. */
  giveBack(buffers: BufferPool): void {
    for (const { memory } of [...this.#pieces.values()].flat()) if (memory !== undefined) buffers.give(memory);
  }

  get({ index, entry, fromOffset, endOffset }: SourceBlock): JoinSource {
    const end = entry.position + entry.storedBytes;
    const piece = this.#pieces.get(index.objectKey)?.find((candidate) => candidate.start <= entry.position && candidate.end >= end);
    assert(piece?.bytes !== undefined, "every block of the plan was read");
    const stored = piece.bytes.subarray(entry.position - piece.start, end - piece.start);
    return { objectKey: index.objectKey, entry, stored, fromOffset, endOffset };
  }
}
