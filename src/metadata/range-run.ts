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
  /** Of its list. */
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

class Columns {
  readonly bases: number[] = [];
  readonly ends: number[] = [];
  readonly timestamps: number[] = [];
  readonly sizes: number[] = [];
  readonly objects: SegmentObject[] = [];

  push(entry: RangeEntry): void {
    this.bases.push(entry.baseOffset);
    this.ends.push(entry.endOffset);
    this.timestamps.push(entry.maxTimestampMs);
    this.sizes.push(entry.sizeBytes);
    this.objects.push(entry.object);
  }

  at(index: number): RangeEntry {
    return {
      baseOffset: this.bases[index]!,
      endOffset: this.ends[index]!,
      maxTimestampMs: this.timestamps[index]!,
      sizeBytes: this.sizes[index]!,
      object: this.objects[index]!,
    };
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
    return this.#columns.bases.length;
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
    if (this.count > 0 && this.#columns.ends[last]! > entry.baseOffset)
      throw new AssertionFailure(`range at ${entry.baseOffset} overlaps the one before`);
    // EMPTY is shared by all; a longer column means that another successor of this run exists.
    const isShared = this.#columns.bases.length !== this.#to || this === RangeRun.EMPTY;
    const run: RangeRun = isShared ? this.#copy() : this;
    run.#columns.push(entry);
    return new RangeRun(run.#columns, run.#from, run.#to + 1);
  }

  #copy(): RangeRun {
    const columns = new Columns();
    for (const entry of this) columns.push(entry);
    return new RangeRun(columns, 0, this.count);
  }

  /** The ranges that make up exactly [baseOffset, endOffset); undefined when the borders of none lie there. */
  findExactly(baseOffset: number, endOffset: number): readonly RangeEntry[] | undefined {
    const from = this.#firstEndingAbove(baseOffset);
    const to = this.#firstEndingAbove(endOffset);
    if (from === to || this.get(from).baseOffset !== baseOffset || this.get(to - 1).endOffset !== endOffset) return undefined;
    return Array.from({ length: to - from }, (_, index) => this.get(from + index));
  }

  /** With `entry` in the place of the ranges that make up exactly its offsets. */
  replace(entry: RangeEntry): RangeRun {
    return this.splice(entry.baseOffset, entry.endOffset, [entry]);
  }

  /** With `entries` in the place of the ranges that make up exactly [baseOffset, endOffset). */
  splice(baseOffset: number, endOffset: number, entries: readonly RangeEntry[]): RangeRun {
    const replaced = this.findExactly(baseOffset, endOffset);
    assert(replaced !== undefined, `no ranges make up [${baseOffset}, ${endOffset})`);
    const first = this.#firstEndingAbove(baseOffset);
    const columns = new Columns();
    for (let index = 0; index < this.count; index++) {
      if (index === first) for (const entry of entries) columns.push(entry);
      if (index < first || index >= first + replaced.length) columns.push(this.get(index));
    }
    return new RangeRun(columns, 0, columns.bases.length);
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
    return findFirstIndex(this.#from, this.#to, (index) => this.#columns.ends[index]! > offset) - this.#from;
  }
}
