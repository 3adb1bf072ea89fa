/**
 * Remembers at which offsets records were acknowledged, and when, in bounded memory. It keeps sums for ranges of offsets (spans), and
 * doubles their width when there are too many.
 *
 * Each span has the sum of the hashes of its records' writer, sequence number and offset. When the topic is read again after the load, the
 * hash of each record that is found is subtracted. So a sum of 0 shows that the span's records are at their acknowledged offsets.
 */
import { mix } from "./record-values.ts";

const ALL_SPANS = 131_072;
const SPANS_OF_PARTITION = { least: 16, most: 1_024 };

export interface AcknowledgedBatch {
  readonly partition: number;
  readonly firstSequence: number;
  readonly count: number;
  /** The offset of the batch's first record, from the Produce response. It is -1 if the leader has not reported it. */
  readonly baseOffset: number;
  /** The records' timestamp. */
  readonly timestampMs: number;
  /** An upper bound for the batch's size in the log. */
  readonly bytes: number;
}

export interface Span {
  /** The first and the last acknowledged offset in this range of offsets. */
  first: number;
  last: number;
  count: number;
  bytes: number;
  oldestMs: number;
  newestMs: number;
  hash: number;
  foundCount: number;
  /** True if retention deleted some records in this range of offsets before the final read of the topic reached them. */
  isCut: boolean;
}

class PartitionSpans {
  /**
   * The partition's summaries of acknowledged records. Each covers `width` offsets, and its key is the offset divided by `width`, rounded
   * down.
   */
  spans = new Map<number, Span>();
  width = 1;
  end = 0;
  hasUnknownOffsets = false;
}

const hashOf = (writer: number, sequence: number, offset: number): number =>
  mix(mix(mix(mix(1, writer), sequence | 0), offset | 0), (offset / 2 ** 32) | 0);

function addSpan(spans: Map<number, Span>, key: number, span: Span): void {
  const known = spans.getOrInsert(key, span);
  if (known === span) return;
  known.first = Math.min(known.first, span.first);
  known.last = Math.max(known.last, span.last);
  known.count += span.count;
  known.bytes += span.bytes;
  known.oldestMs = Math.min(known.oldestMs, span.oldestMs);
  known.newestMs = Math.max(known.newestMs, span.newestMs);
  known.hash = (known.hash + span.hash) | 0;
}

export class OffsetLedger {
  readonly #partitions: readonly PartitionSpans[];
  readonly #maxSpans: number;

  constructor(partitions: number) {
    this.#partitions = Array.from({ length: partitions }, () => new PartitionSpans());
    this.#maxSpans = Math.max(SPANS_OF_PARTITION.least, Math.min(SPANS_OF_PARTITION.most, Math.floor(ALL_SPANS / partitions)));
  }

  /** Records an acknowledged batch. It must not be called once the topic is being read again after the load. */
  add(writer: number, { partition, firstSequence, count, baseOffset, timestampMs, bytes }: AcknowledgedBatch): void {
    const own = this.#partitions[partition]!;
    if (baseOffset < 0) {
      own.hasUnknownOffsets = true;
      return;
    }
    const end = baseOffset + count;
    own.end = Math.max(own.end, end);
    for (let first = baseOffset; first < end;) {
      const key = Math.floor(first / own.width);
      const next = Math.min(end, (key + 1) * own.width);
      let hash = 0;
      for (let offset = first; offset < next; offset++) hash = (hash + hashOf(writer, firstSequence + offset - baseOffset, offset)) | 0;
      addSpan(own.spans, key, {
        first,
        last: next - 1,
        count: next - first,
        bytes: (bytes * (next - first)) / count,
        oldestMs: timestampMs,
        newestMs: timestampMs,
        hash,
        foundCount: 0,
        isCut: false,
      });
      while (own.spans.size > this.#maxSpans) this.#widen(own);
      first = next;
    }
  }

  /** Returns the offset after the last acknowledged record. */
  getEnd(partition: number): number {
    return this.#partitions[partition]!.end;
  }

  /** Returns the partition's summaries of acknowledged records, one for each range of offsets, in offset order. */
  listSpans(partition: number): Span[] {
    return [...this.#partitions[partition]!.spans.values()].sort((left, right) => left.first - right.first);
  }

  /**
   * Looks for acknowledged records in the offsets [from, to), and returns the first one's offset and their count. The count can be too high
   * if transaction markers lie between the records.
   */
  findBetween(partition: number, from: number, to: number): { readonly offset: number; readonly count: number } | undefined {
    const spans = from < to ? this.listSpans(partition).filter(({ first, last }) => last >= from && first < to) : [];
    if (spans.length === 0) return undefined;
    const count = spans.reduce((sum, span) => sum + Math.min(span.count, Math.min(to, span.last + 1) - Math.max(from, span.first)), 0);
    return { offset: Math.max(from, spans[0]!.first), count };
  }

  /** Estimates when the record at the offset was written. Returns undefined if no acknowledged record is near it. */
  findTimestamp(partition: number, offset: number): number | undefined {
    const { spans, width } = this.#partitions[partition]!;
    const span = spans.get(Math.floor(offset / width));
    if (span === undefined) return undefined;
    const share = Math.max(0, Math.min(1, (offset - span.first) / Math.max(1, span.last - span.first)));
    return span.oldestMs + share * (span.newestMs - span.oldestMs);
  }

  /**
   * Forgets the records below the log start offset `start`. The ledger keeps a limited number of summaries, each for one range of offsets.
   * Dropping old ones lets the remaining ranges stay narrow and precise.
   */
  forgetBelow(partition: number, start: number): void {
    const { spans } = this.#partitions[partition]!;
    for (const [key, { last }] of spans) if (last < start) spans.delete(key);
  }

  /**
   * Notes that the final read of the topic, after the load, has found an acknowledged record at `offset`. Its hash is subtracted from the
   * sum for that range of offsets.
   */
  noteFound(partition: number, writer: number, sequence: number, offset: number): void {
    const { spans, width } = this.#partitions[partition]!;
    const span = spans.get(Math.floor(offset / width));
    if (span === undefined) return;
    span.foundCount++;
    span.hash = (span.hash - hashOf(writer, sequence, offset)) | 0;
  }

  /**
   * Notes that the final read of the topic, after the load, has skipped the offsets [from, to) because they were deleted. The ranges that
   * overlap them are left out of the comparison.
   */
  noteSkipped(partition: number, from: number, to: number): void {
    for (const span of this.#partitions[partition]!.spans.values()) span.isCut ||= span.last >= from && span.first < to;
  }

  /**
   * Compares a partition's acknowledged records with those that the final read of the topic has found. Returns the number of records that
   * are at their acknowledged offsets, and the ranges of offsets that differ.
   */
  compare(partition: number): { readonly matchingCount: number; readonly differing: Span[] } {
    const { hasUnknownOffsets } = this.#partitions[partition]!;
    const spans = this.listSpans(partition).filter(({ isCut, count, foundCount }) => !isCut && !(hasUnknownOffsets && foundCount > count));
    const matches = ({ hash, count, foundCount }: Span): boolean => hash === 0 && foundCount === count;
    return {
      matchingCount: spans.filter(matches).reduce((sum, { count }) => sum + count, 0),
      differing: spans.filter((span) => !matches(span)),
    };
  }

  #widen(own: PartitionSpans): void {
    const wider = new Map<number, Span>();
    for (const [key, span] of own.spans) addSpan(wider, Math.floor(key / 2), span);
    own.spans = wider;
    own.width *= 2;
  }
}
