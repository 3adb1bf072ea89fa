/**
 * A partition's aborted transactions in memory, in order of their markers. A partition can have millions, so they are packed into pages of
 * bytes, and are not JavaScript objects. This layout is never persisted. `../checkpoint-format.ts` has the stored form.
 *
 * An entry is four integers of variable length, and typically takes 5 to 8 bytes:
 *
 *   the offset of the marker, less that of the page's previous entry
 *   the offset of the marker, less the first offset
 *   the offset after the marker, less the last stable offset
 *   the producer id
 *
 * The first byte of an integer has its sign in bit 0, and its lowest six bits above that. Each further byte has seven more bits. Bit 7 says
 * that another byte follows.
 *
 * Invariant: a page never changes, and has no spare room. Adding an entry replaces the last page. So a copy of the list shares its pages.
 */
import { findFirstIndex } from "../../base/collections/lists.ts";

export interface AbortedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  /** The offset of the transaction's abort marker. */
  readonly lastOffset: number;
  /**
   * The partition's last stable offset after this transaction's abort marker has become durable. A fetch that ends at or below this offset
   * contains no records of transactions that were aborted later.
   */
  readonly lastStableOffset: number;
}

/** Entries without an object for each. An entry is a row of four numbers, in the order of the fields of `AbortedTransaction`. */
export type AbortedRows = Float64Array;
export const ROW_FIELDS = 4;
const [PRODUCER_ID, FIRST_OFFSET, LAST_OFFSET, LAST_STABLE_OFFSET] = [0, 1, 2, 3];

export const PAGE_ENTRIES = 128;
/** The memory that an array of bytes takes beside its content, and that a `Page` and its place in the list take. */
const ARRAY_BYTES = 64;
const PAGE_BYTES = 96;
const LONGEST_INTEGER_BYTES = 10;

interface Page {
  readonly bytes: Uint8Array;
  readonly count: number;
  /** The lowest first offset of its entries. It lets a search skip the page. */
  readonly firstOffset: number;
  /** These two are of its last entry. */
  readonly lastOffset: number;
  readonly lastStableOffset: number;
}

const NO_BYTES = new Uint8Array();
const NO_PAGES: readonly Page[] = [];
// All lists share these arrays. Their content is valid until the next call of any list.
const packed = new Uint8Array(PAGE_ENTRIES * ROW_FIELDS * LONGEST_INTEGER_BYTES);
const unpacked: AbortedRows = new Float64Array(PAGE_ENTRIES * ROW_FIELDS);
const oneRow: AbortedRows = new Float64Array(ROW_FIELDS);

export type ReadonlyAborted = Omit<AbortedTransactions, "add" | "addRows" | "trimTo">;

export class AbortedTransactions {
  /** The pages that take no more entries. Most partitions have none. */
  #pages: Page[] | undefined;
  /** The newest entries, which are fewer than PAGE_ENTRIES. */
  #tail: Uint8Array = NO_BYTES;
  #tailCount = 0;
  /** The marker of the newest entry in `#tail`, or 0 if that is empty. */
  #tailOffset = 0;
  #pagedCount = 0;
  #pagedBytes = 0;

  get size(): number {
    return this.#pagedCount + this.#tailCount;
  }

  /** The estimated memory of the entries. */
  get memoryBytes(): number {
    return this.#pagedBytes + (this.#tailCount === 0 ? 0 : ARRAY_BYTES + this.#tail.length);
  }

  /** The offset of the oldest marker, or Infinity if the list is empty. */
  get firstMarkerOffset(): number {
    return unpack(this.#pages?.[0]?.bytes ?? this.#tail) === 0 ? Number.POSITIVE_INFINITY : unpacked[LAST_OFFSET]!;
  }

  /** Adds a transaction whose marker lies above all others. */
  add({ producerId, firstOffset, lastOffset, lastStableOffset }: AbortedTransaction): void {
    oneRow[PRODUCER_ID] = producerId;
    oneRow[FIRST_OFFSET] = firstOffset;
    oneRow[LAST_OFFSET] = lastOffset;
    oneRow[LAST_STABLE_OFFSET] = lastStableOffset;
    this.addRows(oneRow);
  }

  /** Adds transactions whose markers lie above all others, in order of their markers. */
  addRows(rows: AbortedRows): void {
    packed.set(this.#tail);
    let length = this.#tail.length;
    for (let row = 0; row < rows.length; row += ROW_FIELDS) {
      length = packRow(rows, row, this.#tailOffset, length);
      this.#tailOffset = rows[row + LAST_OFFSET]!;
      if (++this.#tailCount < PAGE_ENTRIES) continue;
      this.#addPage(toPage(packed.slice(0, length)));
      this.#tailCount = 0;
      this.#tailOffset = 0;
      length = 0;
    }
    this.#tail = length === 0 ? NO_BYTES : packed.slice(0, length);
  }

  #addPage(page: Page): void {
    this.#pages ??= [];
    this.#pages.push(page);
    this.#countPage(page, 1);
  }

  #countPage({ count, bytes }: Page, sign: number): void {
    this.#pagedCount += sign * count;
    this.#pagedBytes += sign * (PAGE_BYTES + ARRAY_BYTES + bytes.length);
  }

  /** Yields all entries, at most PAGE_ENTRIES at a time. The rows are valid until the next call of any list. This list must not change. */
  *readRows(): Generator<AbortedRows, void> {
    for (const { bytes } of this.#pages ?? NO_PAGES) yield unpacked.subarray(0, unpack(bytes));
    if (this.#tailCount > 0) yield unpacked.subarray(0, unpack(this.#tail));
  }

  /** Lists the transactions that may have records in [fromOffset, endOffset), in order of their markers. */
  list(fromOffset: number, endOffset: number): AbortedTransaction[] {
    const found: AbortedTransaction[] = [];
    const pages = this.#pages ?? NO_PAGES;
    for (let at = this.#findPage(fromOffset); at <= pages.length; at++) {
      const page = pages[at];
      // One long transaction keeps the last stable offset low in all entries up to its marker. The search must pass these quickly.
      if (page !== undefined && page.firstOffset >= endOffset) {
        if (page.lastStableOffset >= endOffset) break;
        continue;
      }
      if (page === undefined && this.#tailOffset < fromOffset) break;
      for (let row = 0, length = unpack(page?.bytes ?? this.#tail); row < length; row += ROW_FIELDS) {
        if (unpacked[row + LAST_OFFSET]! < fromOffset) continue;
        if (unpacked[row + FIRST_OFFSET]! < endOffset) found.push(toTransaction(row));
        if (unpacked[row + LAST_STABLE_OFFSET]! >= endOffset) return found;
      }
    }
    return found;
  }

  /** Returns the index of the first page with a marker at or above `offset`, or the number of pages. */
  #findPage(offset: number): number {
    const pages = this.#pages;
    return pages === undefined ? 0 : findFirstIndex(0, pages.length, (at) => pages[at]!.lastOffset >= offset);
  }

  /**
   * Returns a test for whether a batch belongs to an aborted transaction. It is fast for batches in offset order, and has objects for only
   * about a page of entries. This list must not change after the first use of the test.
   */
  makeSearch(): AbortedSearch {
    let [fromOffset, endOffset] = [0, 0];
    let search = makeAbortedSearch([]);
    return (batch) => {
      if (batch.baseOffset < fromOffset || batch.baseOffset >= endOffset) {
        fromOffset = batch.baseOffset;
        endOffset = (this.#pages?.[this.#findPage(fromOffset)]?.lastOffset ?? Number.POSITIVE_INFINITY) + 1;
        search = makeAbortedSearch(this.list(fromOffset, endOffset));
      }
      return search(batch);
    };
  }

  /** Drops the transactions whose markers are below `offset`. */
  trimTo(offset: number): void {
    for (const page of this.#pages?.splice(0, this.#findPage(offset)) ?? NO_PAGES) this.#countPage(page, -1);
    if (this.#pages?.length === 0) this.#pages = undefined;
    const first = this.#pages?.[0];
    const length = unpack(first?.bytes ?? this.#tail);
    const gone = findRow(length, offset);
    if (gone === 0) return;
    let packedLength = 0;
    for (let row = gone; row < length; row += ROW_FIELDS)
      packedLength = packRow(unpacked, row, row === gone ? 0 : unpacked[row - ROW_FIELDS + LAST_OFFSET]!, packedLength);
    const bytes = packedLength === 0 ? NO_BYTES : packed.slice(0, packedLength);
    if (first === undefined) {
      this.#tail = bytes;
      this.#tailCount -= gone / ROW_FIELDS;
      if (this.#tailCount === 0) this.#tailOffset = 0;
    } else {
      const page = toPage(bytes);
      this.#pages![0] = page;
      this.#countPage(first, -1);
      this.#countPage(page, 1);
    }
  }

  /** Returns a list of its own with the transactions whose markers are below `endOffset`. It copies no full page. */
  copy(endOffset = Number.POSITIVE_INFINITY): AbortedTransactions {
    const copy = new AbortedTransactions();
    const pages = this.#pages ?? NO_PAGES;
    const wholeCount = this.#findPage(endOffset);
    copy.#pages = wholeCount === 0 ? undefined : pages.slice(0, wholeCount);
    copy.#pagedCount = this.#pagedCount;
    copy.#pagedBytes = this.#pagedBytes;
    for (const page of pages.slice(wholeCount)) copy.#countPage(page, -1);
    if (wholeCount === pages.length && this.#tailOffset < endOffset) {
      copy.#tail = this.#tail;
      copy.#tailCount = this.#tailCount;
      copy.#tailOffset = this.#tailOffset;
    } else copy.addRows(unpacked.slice(0, findRow(unpack(pages[wholeCount]?.bytes ?? this.#tail), endOffset)));
    return copy;
  }
}

export type AbortedSearch = (batch: { readonly producerId: number; readonly baseOffset: number }) => boolean;

/**
 * Returns a test for whether a batch belongs to one of these transactions, which are in order of their markers. A producer's transactions
 * do not overlap, so at most one of them covers an offset.
 */
export function makeAbortedSearch(aborted: readonly AbortedTransaction[]): AbortedSearch {
  const byProducer = Map.groupBy(aborted, ({ producerId }) => producerId);
  return ({ producerId, baseOffset }) => {
    const own = byProducer.get(producerId);
    const next = own?.[findFirstIndex(0, own.length, (at) => own[at]!.lastOffset >= baseOffset)];
    return next !== undefined && next.firstOffset <= baseOffset;
  };
}

function toTransaction(row: number): AbortedTransaction {
  return {
    producerId: unpacked[row + PRODUCER_ID]!,
    firstOffset: unpacked[row + FIRST_OFFSET]!,
    lastOffset: unpacked[row + LAST_OFFSET]!,
    lastStableOffset: unpacked[row + LAST_STABLE_OFFSET]!,
  };
}

function toPage(bytes: Uint8Array): Page {
  const length = unpack(bytes);
  let firstOffset = Number.POSITIVE_INFINITY;
  for (let row = 0; row < length; row += ROW_FIELDS) firstOffset = Math.min(firstOffset, unpacked[row + FIRST_OFFSET]!);
  const { lastOffset, lastStableOffset } = toTransaction(length - ROW_FIELDS);
  return { bytes, count: length / ROW_FIELDS, firstOffset, lastOffset, lastStableOffset };
}

/** Returns the first row in `unpacked` whose marker is at or above `offset`, or `length`. */
function findRow(length: number, offset: number): number {
  let row = 0;
  while (row < length && unpacked[row + LAST_OFFSET]! < offset) row += ROW_FIELDS;
  return row;
}

/** Writes an entry at the position `start` of `packed`, and returns its end. */
function packRow(rows: AbortedRows, row: number, previousOffset: number, start: number): number {
  const lastOffset = rows[row + LAST_OFFSET]!;
  let at = packInteger(lastOffset - previousOffset, start);
  at = packInteger(lastOffset - rows[row + FIRST_OFFSET]!, at);
  at = packInteger(lastOffset + 1 - rows[row + LAST_STABLE_OFFSET]!, at);
  return packInteger(rows[row + PRODUCER_ID]!, at);
}

function packInteger(value: number, start: number): number {
  const size = Math.abs(value);
  let at = start;
  let byte = ((size & 0x3f) << 1) | (value < 0 ? 1 : 0);
  // Division takes the place of a shift, which would keep only 32 bits.
  for (let rest = Math.floor(size / 64); rest > 0; rest = Math.floor(rest / 128)) {
    packed[at++] = byte | 0x80;
    byte = rest & 0x7f;
  }
  packed[at] = byte;
  return at + 1;
}

/** Writes the entries of a page into `unpacked`, and returns how many numbers they take there. */
function unpack(bytes: Uint8Array): number {
  let length = 0;
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at++]!;
    let size = (first & 0x7f) >> 1;
    for (let byte = first, scale = 64; byte >= 0x80; scale *= 128) {
      byte = bytes[at++]!;
      size += (byte & 0x7f) * scale;
    }
    unpacked[length++] = (first & 1) === 0 ? size : -size;
  }
  for (let row = 0, lastOffset = 0; row < length; row += ROW_FIELDS) {
    const span = unpacked[row + 1]!;
    const unstable = unpacked[row + 2]!;
    lastOffset += unpacked[row]!;
    unpacked[row + PRODUCER_ID] = unpacked[row + 3]!;
    unpacked[row + FIRST_OFFSET] = lastOffset - span;
    unpacked[row + LAST_OFFSET] = lastOffset;
    unpacked[row + LAST_STABLE_OFFSET] = lastOffset + 1 - unstable;
  }
  return length;
}
