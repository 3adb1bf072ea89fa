/**
 * The committed ranges of one partition, in offset order, as columns. Immutable: a run is a window [from, to) over columns that it shares with
 * its successors; appending writes behind every older window, so older readers never see it. Dropped ranges leave the columns once they outnumber
 * those that are left: memory follows what is retained.
 */
import { AssertionFailure, assert } from "../base/assert.ts";
import { findFirstIndex } from "../base/collections/lists.ts";

/** Identity of a segment object in the image. */
export interface SegmentObject {
  /** Short name within the image: snapshots and hashes refer to objects by it. */
  readonly number: number;
  readonly key: string;
  readonly sizeBytes: number;
  readonly nodeId: number;
  readonly walId: string;
  /** Only of a page. An entity of its own. */
  readonly page?: PageNote | undefined;
}

/** What the image knows of a page without reading it (`pages/README.md`). The sums include the members of its members. */
export interface PageNote {
  /** 1 if no member is a page. */
  readonly depth: number;
  /** The hash of its list. */
  readonly hash: string;
  readonly objectCount: number;
  readonly storedBytes: number;
  /** One of the objects has blocks that were left uncompressed. */
  readonly hasYielded: boolean;
}

export interface RangeEntry {
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  readonly sizeBytes: number;
  readonly object: SegmentObject;
}

/** What lies below `offset` of a range that begins below it. */
export function cutRange(range: RangeEntry, offset: number): RangeEntry {
  if (range.endOffset <= offset) return range;
  const share = (offset - range.baseOffset) / (range.endOffset - range.baseOffset);
  return { ...range, endOffset: offset, sizeBytes: Math.ceil(range.sizeBytes * share) };
}

/** Base offset, end offset, greatest timestamp and size. */
const NUMBERS_PER_RANGE = 4;

/** A cluster has millions of ranges, so none of them is an object. */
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

  /** A copy without unused room. */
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

  /** Ranges in memory, with the dropped ones. */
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

  /** Cheaper than the iterator, for walks over all ranges. */
  forEach(visit: (entry: RangeEntry) => void): void {
    for (let index = this.#from; index < this.#to; index++) visit(this.#columns.at(index));
  }

  append(entry: RangeEntry): RangeRun {
    if (!(entry.baseOffset < entry.endOffset)) throw new AssertionFailure(`empty range at ${entry.baseOffset}`);
    const last = this.#to - 1;
    if (this.count > 0 && this.#columns.endAt(last) > entry.baseOffset)
      throw new AssertionFailure(`range at ${entry.baseOffset} overlaps the one before`);
    // EMPTY is shared by all; a longer column means that another successor of this run exists.
    const isShared = this.#columns.length !== this.#to || this === RangeRun.EMPTY;
    const run: RangeRun = isShared ? this.#copy() : this;
    run.#columns.push(entry);
    return new RangeRun(run.#columns, run.#from, run.#to + 1);
  }

  #copy(): RangeRun {
    return new RangeRun(this.#columns.slice(this.#from, this.#to), 0, this.count);
  }

  /** The same ranges in as little memory as they need. */
  compact(): RangeRun {
    return this.count === 0 ? RangeRun.EMPTY : this.#copy();
  }

  /** The ranges that make up exactly [baseOffset, endOffset); undefined when the borders of none lie there. */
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

  /** With `entry` in the place of the ranges that make up exactly its offsets. */
  replace(entry: RangeEntry): RangeRun {
    return this.splice(entry.baseOffset, entry.endOffset, [entry]);
  }

  /** With `entries` in the place of the ranges that make up exactly [baseOffset, endOffset). */
  splice(baseOffset: number, endOffset: number, entries: readonly RangeEntry[]): RangeRun {
    const from = this.#firstEndingAbove(baseOffset);
    const to = this.#firstEndingAbove(endOffset);
    assert(this.#isExactly(from, to, baseOffset, endOffset), "no ranges make up these offsets", baseOffset, endOffset);
    const added = new Columns();
    for (const entry of entries) added.push(entry);
    const columns = this.#columns.slice(this.#from, this.#from + from).concat(added, this.#columns.slice(this.#from + to, this.#to));
    return new RangeRun(columns, 0, columns.length);
  }

  /** Without the ranges that lie wholly below `offset`. */
  dropBelow(offset: number): RangeRun {
    const from = this.#from + this.#firstEndingAbove(offset);
    if (from === this.#to) return RangeRun.EMPTY;
    if (from === this.#from) return this;
    const run = new RangeRun(this.#columns, from, this.#to);
    return from > run.count ? run.#copy() : run;
  }

  /** What lies below `offset`: a range that contains it is cut there. */
  below(offset: number): RangeRun {
    const to = this.#from + this.#firstEndingAbove(offset);
    const whole = to === this.#from ? RangeRun.EMPTY : new RangeRun(this.#columns, this.#from, to);
    const next = to < this.#to ? this.#columns.at(to) : undefined;
    if (next === undefined || next.baseOffset >= offset) return whole;
    return whole.append(cutRange(next, offset));
  }

  /** The range that contains `offset`, else the first above it. */
  find(offset: number): RangeEntry | undefined {
    const index = this.#firstEndingAbove(offset);
    return index === this.count ? undefined : this.get(index);
  }

  /** Index of the first range with end > offset; `count` when none. */
  #firstEndingAbove(offset: number): number {
    return findFirstIndex(this.#from, this.#to, (index) => this.#columns.endAt(index) > offset) - this.#from;
  }
}
