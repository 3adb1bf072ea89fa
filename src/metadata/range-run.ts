/**
 * `RangeRun` is the immutable list of one partition's uploaded offset ranges, in offset order. Each range names the object with its
 * records.
 *
 * A list is a window [from, to) over arrays that later versions of the list share. For example, a list covers the indexes 0 to 4. An append
 * writes index 5 and returns a new list that covers 0 to 5, so a reader of the old list sees no change. The arrays are copied when the
 * dropped ranges outnumber the remaining ones, which frees the memory of the dropped ranges.
 */
import { AssertionFailure, assert } from "../base/assert.ts";
import { findFirstIndex } from "../base/collections/lists.ts";

/** What the cluster's in-memory metadata stores about a segment object, which is an object in the bucket that holds records. */
export interface SegmentObject {
  /**
   * A number that identifies this object of the bucket within the cluster's metadata. Metadata snapshots and checksums use it because it is
   * shorter than the object's key.
   */
  readonly number: number;
  readonly key: string;
  readonly sizeBytes: number;
  readonly nodeId: number;
  readonly walId: string;
  /**
   * Set only if this object in the bucket is a metadata page, which holds a list of other objects instead of records. It summarizes the
   * listed objects, for example their count and total size. Metadata snapshots store it apart from the object's other fields.
   */
  readonly page?: PageNote | undefined;
}

/**
 * A metadata page is an object in the bucket that holds a list of other objects (`pages/README.md`). This is the summary of a page that
 * brokers keep in memory. A page may list further pages, and the counts and sizes here include what those list.
 */
export interface PageNote {
  /**
   * How deeply lists of objects (metadata pages) are nested. It is 1 if this page lists only segment objects, 2 if it lists a page of depth
   * 1, and so on.
   */
  readonly depth: number;
  /** The hash of the list of objects that this metadata page holds. Readers verify the page against it. */
  readonly hash: string;
  readonly objectCount: number;
  readonly storedBytes: number;
  /**
   * True if at least one segment object that this metadata page lists was uploaded uncompressed for lack of CPU time, and has not been
   * compressed since.
   */
  readonly hasYielded: boolean;
}

export interface RangeEntry {
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  readonly sizeBytes: number;
  readonly object: SegmentObject;
}

/** Returns the part of `range` below `offset`, with a size that is estimated in proportion. The range must begin below `offset`. */
export function cutRange(range: RangeEntry, offset: number): RangeEntry {
  if (range.endOffset <= offset) return range;
  const share = (offset - range.baseOffset) / (range.endOffset - range.baseOffset);
  return { ...range, endOffset: offset, sizeBytes: Math.ceil(range.sizeBytes * share) };
}

/** How many array elements one offset range takes. They are its base offset, end offset, greatest timestamp and size in bytes. */
const NUMBERS_PER_RANGE = 4;

/**
 * Stores offset ranges in two flat arrays. A cluster has millions of ranges, so a JavaScript object for each would take too much memory.
 */
class Columns {
  readonly numbers: number[];
  readonly objects: SegmentObject[];

  constructor(numbers: number[] = [], objects: SegmentObject[] = []) {
    this.numbers = numbers;
    this.objects = objects;
  }

  get length(): number {
    return this.objects.length;
  }

  push(entry: RangeEntry): void {
    this.numbers.push(entry.baseOffset, entry.endOffset, entry.maxTimestampMs, entry.sizeBytes);
    this.objects.push(entry.object);
  }

  endAt(index: number): number {
    return this.numbers[index * NUMBERS_PER_RANGE + 1]!;
  }

  at(index: number): RangeEntry {
    const { numbers } = this;
    const at = index * NUMBERS_PER_RANGE;
    return {
      baseOffset: numbers[at]!,
      endOffset: numbers[at + 1]!,
      maxTimestampMs: numbers[at + 2]!,
      sizeBytes: numbers[at + 3]!,
      object: this.objects[index]!,
    };
  }

  /** Returns a copy of the offset ranges at the indexes [from, to). The copy's arrays have no unused capacity. */
  slice(from: number, to: number): Columns {
    return new Columns(this.numbers.slice(from * NUMBERS_PER_RANGE, to * NUMBERS_PER_RANGE), this.objects.slice(from, to));
  }

  concat(second: Columns, third: Columns): Columns {
    return new Columns(this.numbers.concat(second.numbers, third.numbers), this.objects.concat(second.objects, third.objects));
  }
}

export class RangeRun {
  static readonly EMPTY = new RangeRun(new Columns(), 0, 0);

  readonly #columns: Columns;
  readonly #from: number;
  readonly #to: number;

  private constructor(columns: Columns, from: number, to: number) {
    this.#columns = columns;
    this.#from = from;
    this.#to = to;
  }

  get count(): number {
    return this.#to - this.#from;
  }

  /** The number of offset ranges that this list keeps in memory, including removed ones whose memory was not freed yet. */
  get heldCount(): number {
    return this.#columns.length;
  }

  get(index: number): RangeEntry {
    if (!(index >= 0 && index < this.count)) throw new AssertionFailure(`range ${index} of ${this.count}`);
    return this.#columns.at(this.#from + index);
  }

  *[Symbol.iterator](): Generator<RangeEntry> {
    for (let index = this.#from; index < this.#to; index++) yield this.#columns.at(index);
  }

  /** Calls `visit` for each range. This is cheaper than the iterator. */
  forEach(visit: (entry: RangeEntry) => void): void {
    for (let index = this.#from; index < this.#to; index++) visit(this.#columns.at(index));
  }

  append(entry: RangeEntry): RangeRun {
    if (!(entry.baseOffset < entry.endOffset)) throw new AssertionFailure(`empty range at ${entry.baseOffset}`);
    const last = this.#to - 1;
    if (this.count > 0 && this.#columns.endAt(last) > entry.baseOffset)
      throw new AssertionFailure(`range at ${entry.baseOffset} overlaps the one before`);
    // Appending returns a new list of offset ranges, which normally shares its backing arrays with the old list. The arrays are copied
    // instead if another list has already appended to them, or if they belong to the constant `RangeRun.EMPTY`.
    const isShared = this.#columns.length !== this.#to || this === RangeRun.EMPTY;
    const run: RangeRun = isShared ? this.#copy() : this;
    run.#columns.push(entry);
    return new RangeRun(run.#columns, run.#from, run.#to + 1);
  }

  #copy(): RangeRun {
    return new RangeRun(this.#columns.slice(this.#from, this.#to), 0, this.count);
  }

  /** Returns a copy of this list of offset ranges that holds no unused memory. */
  compact(): RangeRun {
    return this.count === 0 ? RangeRun.EMPTY : this.#copy();
  }

  /** Returns the ranges that cover exactly [baseOffset, endOffset), or undefined if either offset is not a range boundary. */
  findExactly(baseOffset: number, endOffset: number): readonly RangeEntry[] | undefined {
    const from = this.#firstEndingAbove(baseOffset);
    const to = this.#firstEndingAbove(endOffset);
    if (!this.#isExactly(from, to, baseOffset, endOffset)) return undefined;
    const entries: RangeEntry[] = [];
    for (let index = from; index < to; index++) entries.push(this.get(index));
    return entries;
  }

  #isExactly(from: number, to: number, baseOffset: number, endOffset: number): boolean {
    return from < to && this.get(from).baseOffset === baseOffset && this.get(to - 1).endOffset === endOffset;
  }

  /** Returns a new list of offset ranges, in which the single range `entry` replaces those that together cover exactly the same offsets. */
  replace(entry: RangeEntry): RangeRun {
    return this.splice(entry.baseOffset, entry.endOffset, [entry]);
  }

  /** Returns a new list of offset ranges, in which `entries` replace the ranges that cover exactly [baseOffset, endOffset). */
  splice(baseOffset: number, endOffset: number, entries: readonly RangeEntry[]): RangeRun {
    const from = this.#firstEndingAbove(baseOffset);
    const to = this.#firstEndingAbove(endOffset);
    assert(this.#isExactly(from, to, baseOffset, endOffset), "no ranges make up these offsets", baseOffset, endOffset);
    const added = new Columns();
    for (const entry of entries) added.push(entry);
    const columns = this.#columns.slice(this.#from, this.#from + from).concat(added, this.#columns.slice(this.#from + to, this.#to));
    return new RangeRun(columns, 0, columns.length);
  }

  /** Returns this list of offset ranges without those that lie entirely below `offset`. */
  dropBelow(offset: number): RangeRun {
    const from = this.#from + this.#firstEndingAbove(offset);
    if (from === this.#to) return RangeRun.EMPTY;
    if (from === this.#from) return this;
    const run = new RangeRun(this.#columns, from, this.#to);
    return from > run.count ? run.#copy() : run;
  }

  /** Returns a new list of offset ranges with only the offsets below `offset`. A range that contains `offset` is truncated there. */
  below(offset: number): RangeRun {
    const to = this.#from + this.#firstEndingAbove(offset);
    const whole = to === this.#from ? RangeRun.EMPTY : new RangeRun(this.#columns, this.#from, to);
    const next = to < this.#to ? this.#columns.at(to) : undefined;
    if (next === undefined || next.baseOffset >= offset) return whole;
    return whole.append(cutRange(next, offset));
  }

  /** Returns the range that contains `offset`, or else the first range above that offset. */
  find(offset: number): RangeEntry | undefined {
    const index = this.#firstEndingAbove(offset);
    return index === this.count ? undefined : this.get(index);
  }

  /** Returns the index of the first range that ends above `offset`, or `count` if there is none. */
  #firstEndingAbove(offset: number): number {
    return findFirstIndex(this.#from, this.#to, (index) => this.#columns.endAt(index) > offset) - this.#from;
  }
}
