/**
 * Lets slow partitions share the GETs for their parts of a segment object. A *part* is one partition's blocks, or its checkpoint. With 1,000
 * slow partitions, an upload has 1,000 parts of 400 bytes, and whoever needs one of them usually needs its neighbours soon.
 *
 * A *span* is a run of small parts that lie side by side. It is read whole when a second partition asks for it, so a consumer of one
 * partition never downloads the others. The large parts of fast partitions are in no span. Checksums are not verified here.
 *
 * A span that was read whole has a debt of its size, and each read of a part pays some of it off. It is not read whole again before that
 * debt is paid. So if the spans in use do not fit into the cache, a read of a part wastes at most GET_WORTH_BYTES on average.
 */
import { findFirstIndex } from "../../base/collections/lists.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import { GET_WORTH_BYTES, type ObjectStore } from "../../objectstore/object-store.ts";
import type { SegmentIndex } from "../segment/segment-index.ts";
import { type StreamId, type StreamKey, streamKey } from "../types.ts";
import type { MemoryBudget } from "./memory-budget.ts";

/** The bytes [start, end) of a segment object. */
export interface BytePlace {
  readonly start: number;
  readonly end: number;
}

/** Receives the size of each GET that a call causes. */
export type CountRead = (bytes: number) => void;

/** A larger part is in no span. */
export const PART_MAX_BYTES = 32 * 1024;
const SPAN_MAX_BYTES = 128 * 1024;
/** The memory of a cached span, apart from its bytes. */
const ENTRY_BYTES = 512;
const REMEMBERED_SPANS = 4_096;

interface SpanUse {
  /** The partition that has asked for the span last. */
  stream: StreamKey;
  debtBytes: number;
}

export class SharedSpans {
  readonly #store: ObjectStore;
  readonly #fetchBudget: MemoryBudget;
  readonly #spans = new WeakMap<SegmentIndex, readonly BytePlace[]>();
  /** A promise resolves with undefined if its object no longer exists. */
  readonly #cached: LruCache<Promise<Uint8Array | undefined>>;
  readonly #uses = new LruCache<SpanUse>(REMEMBERED_SPANS);

  constructor(store: ObjectStore, fetchBudget: MemoryBudget, capacityBytes: number) {
    this.#store = store;
    this.#fetchBudget = fetchBudget;
    this.#cached = new LruCache(capacityBytes);
  }

  get usedBytes(): number {
    return this.#cached.usedBytes;
  }

  /** Keeps the spans that the GET for an object's index has returned too. `tail` is the end of the object. */
  adopt(index: SegmentIndex, tail: Uint8Array): void {
    const tailStart = index.objectSizeBytes - tail.length;
    for (const span of this.#listSpans(index)) {
      if (span.start < tailStart) continue;
      const bytes = new Uint8Array(tail.subarray(span.start - tailStart, span.end - tailStart));
      this.#cached.set(spanKey(index, span), Promise.resolve(bytes), bytes.length + ENTRY_BYTES);
    }
  }

  /**
   * Returns the bytes at `place` as a view of a shared span, which must not be changed. Returns undefined if the caller must fetch them
   * itself. The promise resolves with undefined if the object no longer exists.
   */
  tryRead(index: SegmentIndex, stream: StreamId, place: BytePlace, countRead?: CountRead): Promise<Uint8Array | undefined> | undefined {
    const span = this.#findSpan(index, place);
    if (span === undefined) return undefined;
    const key = spanKey(index, span);
    const use = this.#uses.get(key) ?? { stream: streamKey(stream), debtBytes: 0 };
    const isWorthReading = use.stream !== streamKey(stream) && use.debtBytes === 0;
    const bytes = this.#cached.get(key) ?? (isWorthReading ? this.#tryFetch(index, span, use, countRead) : undefined);
    use.stream = streamKey(stream);
    use.debtBytes = Math.max(use.debtBytes - GET_WORTH_BYTES - (place.end - place.start), 0);
    if (!this.#uses.has(key)) this.#uses.set(key, use, 1);
    return bytes?.then((whole) => whole?.subarray(place.start - span.start, place.end - span.start));
  }

  /** Drops the span with these bytes, because they are damaged. That may have happened in transit. */
  forget(index: SegmentIndex, place: BytePlace): void {
    const span = this.#findSpan(index, place);
    if (span !== undefined) this.#cached.delete(spanKey(index, span));
  }

  #tryFetch(index: SegmentIndex, span: BytePlace, use: SpanUse, countRead?: CountRead): Promise<Uint8Array | undefined> | undefined {
    const [key, sizeBytes] = [spanKey(index, span), span.end - span.start];
    if (sizeBytes + ENTRY_BYTES > this.#cached.capacityBytes) return undefined;
    countRead?.(sizeBytes);
    const bytes = this.#fetch(index.objectKey, span);
    this.#cached.set(key, bytes, sizeBytes + ENTRY_BYTES);
    use.debtBytes = sizeBytes;
    const drop = (): void => {
      if (this.#cached.peek(key) === bytes) this.#cached.delete(key);
      use.debtBytes = 0;
    };
    bytes.then((found) => found === undefined && drop(), drop);
    return bytes;
  }

  async #fetch(objectKey: string, span: BytePlace): Promise<Uint8Array | undefined> {
    const lease = await this.#fetchBudget.acquire(span.end - span.start);
    try {
      return await this.#store.get(objectKey, span, { priority: "reads" });
    } finally {
      lease.release();
    }
  }

  #findSpan(index: SegmentIndex, { start, end }: BytePlace): BytePlace | undefined {
    const spans = this.#listSpans(index);
    const span = spans[findFirstIndex(0, spans.length, (at) => spans[at]!.end >= end)];
    return span !== undefined && span.start <= start ? span : undefined;
  }

  #listSpans(index: SegmentIndex): readonly BytePlace[] {
    return this.#spans.getOrInsertComputed(index, planSpans);
  }
}

/** Returns the spans of an object, in the order of their positions. Blocks and checkpoints share no span, because few readers need both. */
function planSpans(index: SegmentIndex): readonly BytePlace[] {
  const spans: { readonly start: number; end: number }[] = [];
  const { checkpointsPosition } = index;
  index.forEachPart((start, end) => {
    const last = spans.at(-1);
    if (end - start > PART_MAX_BYTES || start < (last?.end ?? 0)) return;
    if (last?.end === start && start !== checkpointsPosition && end - last.start <= SPAN_MAX_BYTES) last.end = end;
    else spans.push({ start, end });
  });
  return spans;
}

function spanKey({ objectKey }: SegmentIndex, { start }: BytePlace): string {
  return `${objectKey}@${start}`;
}
