/**
 * Holds a partition's producer state in memory. Each producer has a row of 120 bytes in a buffer (a page), and a hash index finds the row
 * by producer id. Rows are not JavaScript objects, so the garbage collector does not visit them. This layout is never persisted.
 * `../producer-state.ts` has the rules.
 *
 *    at  size  field
 *     0     8  producer id
 *     8     8  last used, wall ms
 *    16     8  max timestamp of the newest batch or marker
 *    24     8  first offset of the open transaction, or -1
 *    32    24  the newest batch: last offset (8), max timestamp (8), first sequence (4), last sequence (4)
 *    56     4  coordinator epoch
 *    60     4  the next row with the same hash, or -1
 *    64     2  producer epoch
 *    66     2  the application that has created the entry
 *    68     2  the `minute` of the last use
 *    70     1  number of batches
 *    71     1  the slot of the newest older batch, or IRREGULAR if the older batches are in `#irregular`
 *    72  4x12  a ring of older batches: first sequence (4), and the distances to the next batch's last offset (4) and timestamp (4)
 *
 * An older batch's last sequence is implied, because it directly precedes the next batch's first. If it does not, or if a distance needs
 * more than 32 bits, the producer's older batches are kept as JavaScript objects instead. That happens if timestamps jump by a month.
 *
 * Rows have no gaps, and are in order of creation. A row number is valid until the next call of `retain`.
 */

import type { StateBudget } from "../../flow/state/state-budget.ts";
import { type StateOwner, UNKNOWN_OWNER } from "../../flow/state/state-owners.ts";

/** The number of batches that are remembered for each producer. It equals the most that an idempotent client keeps in flight. */
export const DUPLICATE_WINDOW = 5;
export const NO_ROW = -1;
/**
 * The bytes that one producer counts against the memory budget, including its part of the hash index and of unused rows. Some producers
 * have older batches that do not fit into their fixed-size row and need JavaScript objects. They count IRREGULAR_BYTES more.
 */
export const PRODUCER_ENTRY_BYTES = 136;
const IRREGULAR_BYTES = 320;

const PRODUCER_ID = 0;
const LAST_USED = 8;
const LAST_TIMESTAMP = 16;
const TRANSACTION_FIRST_OFFSET = 24;
const LAST_OFFSET = 32;
const MAX_TIMESTAMP = 40;
const FIRST_SEQUENCE = 48;
const LAST_SEQUENCE = 52;
const COORDINATOR_EPOCH = 56;
const NEXT_ROW = 60;
const EPOCH = 64;
const OWNER = 66;
const MINUTE = 68;
const COUNT = 70;
const SLOT = 71;
const OLDER = 72;
const OLDER_BYTES = 12;
const SLOT_COUNT = DUPLICATE_WINDOW - 1;
const IRREGULAR = 255;
const ROW_BYTES = OLDER + SLOT_COUNT * OLDER_BYTES;
const PAGE_SHIFT = 7;
const PAGE_ROWS = 1 << PAGE_SHIFT;
/** A table with at most this many producers is searched linearly, and has no hash index. Most partitions have few producers. */
const SCANNED_ROWS = 2;
const PER_WORD = 2 ** -32;
const SEQUENCE_MASK = 0x7fffffff;

export interface RememberedBatch {
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly lastOffset: number;
  readonly maxTimestampMs: number;
}

/** State that all of a broker's producer tables share: the memory budget, and a counter of minutes (`idle-producers.ts`). */
export interface ProducerMemory {
  readonly budget: Pick<StateBudget, "add">;
  /**
   * A counter of minutes, for measuring how long producers are idle. At least a minute passes between two increments, even if the wall
   * clock jumps.
   */
  readonly minute: number;
}

const UNCOUNTED: ProducerMemory = { budget: { add() {} }, minute: 0 };

const startOf = (row: number): number => (row & (PAGE_ROWS - 1)) * ROW_BYTES;
const toBytes = (page: DataView): Uint8Array => new Uint8Array(page.buffer);

function hash(producerId: number, buckets: Int32Array): number {
  return Math.imul(producerId ^ (producerId * PER_WORD), 0x9e3779b1) >>> (Math.clz32(buckets.length) + 1);
}

export class ProducerTable {
  #pages: DataView[] = [];
  /**
   * The hash index. For each hash of a producer id, it has the first row of the chain. Its length is a power of two, and at least the
   * number of rows.
   */
  #buckets: Int32Array | undefined;
  /**
   * Older batches that do not fit into their producer's fixed-size row. The key is the producer id, and each list has the oldest batch
   * first.
   */
  #irregular: Map<number, readonly RememberedBatch[]> | undefined;
  #memory = UNCOUNTED;
  #size = 0;
  #batchCount = 0;
  /** The producer id and the row of the last `find`. They are cached, because an append looks up the same producer several times. */
  #foundId = -1;
  #foundRow = NO_ROW;

  get size(): number {
    return this.#size;
  }

  /** The number of batches in all rows. */
  get batchCount(): number {
    return this.#batchCount;
  }

  /**
   * Charges all producers to the budget `memory` instead of the previous one. Without an argument, they are charged to no budget. Each
   * producer's idle time starts again at 0, because its stored time of last use may be wrong.
   */
  chargeTo(memory: ProducerMemory = UNCOUNTED): void {
    for (let row = 0; row < this.#size; row++) this.#charge(row, -1);
    this.#memory = memory;
    for (let row = 0; row < this.#size; row++) {
      this.#charge(row, 1);
      this.#page(row).setUint16(startOf(row) + MINUTE, memory.minute, true);
    }
  }

  #charge(row: number, sign: number): void {
    const bytes = PRODUCER_ENTRY_BYTES + (this.#isIrregular(row) ? IRREGULAR_BYTES : 0);
    this.#memory.budget.add(this.getOwner(row), sign, sign * bytes);
  }

  #page(row: number): DataView {
    return this.#pages[row >> PAGE_SHIFT]!;
  }

  // --- rows ---

  /** Returns the producer's row, or NO_ROW. */
  find(producerId: number): number {
    return producerId === this.#foundId ? this.#foundRow : this.#search(producerId);
  }

  #search(producerId: number): number {
    const buckets = this.#buckets;
    let row = buckets === undefined ? this.#size - 1 : buckets[hash(producerId, buckets)]!;
    while (row !== NO_ROW && this.getProducerId(row) !== producerId)
      row = buckets === undefined ? row - 1 : this.#page(row).getInt32(startOf(row) + NEXT_ROW, true);
    this.#foundId = producerId;
    this.#foundRow = row;
    return row;
  }

  /** Adds a row for a producer that has none yet, and returns its number. The row has no batches and no transaction. */
  add(producerId: number, epoch: number, owner: StateOwner = UNKNOWN_OWNER): number {
    const row = this.#size++;
    const at = startOf(row);
    if (at === 0 || at === this.#page(row).byteLength) this.#resizeLastPage(row >> 3);
    const page = this.#page(row);
    page.setFloat64(at + PRODUCER_ID, producerId, true);
    page.setFloat64(at + TRANSACTION_FIRST_OFFSET, -1, true);
    page.setInt32(at + COORDINATOR_EPOCH, -1, true);
    page.setInt16(at + EPOCH, epoch, true);
    page.setUint16(at + OWNER, owner, true);
    if (this.#size > (this.#buckets?.length ?? SCANNED_ROWS)) this.#rebuildIndex();
    else this.#link(row);
    this.#foundId = producerId;
    this.#foundRow = row;
    this.#charge(row, 1);
    return row;
  }

  /**
   * The rows are stored in a list of buffers. This resizes the last buffer, so that it holds its current rows and up to `spareRows` more.
   * The new rows are filled with zeros.
   */
  #resizeLastPage(spareRows: number): void {
    const last = this.#size - 1;
    const usedBytes = startOf(last) + ROW_BYTES;
    const bytes = new Uint8Array(Math.min(usedBytes + spareRows * ROW_BYTES, PAGE_ROWS * ROW_BYTES));
    const former = this.#pages[last >> PAGE_SHIFT];
    if (former !== undefined) bytes.set(toBytes(former).subarray(0, usedBytes));
    this.#pages[last >> PAGE_SHIFT] = new DataView(bytes.buffer);
  }

  #link(row: number): void {
    const buckets = this.#buckets;
    if (buckets === undefined) return;
    const bucket = hash(this.getProducerId(row), buckets);
    this.#page(row).setInt32(startOf(row) + NEXT_ROW, buckets[bucket]!, true);
    buckets[bucket] = row;
  }

  #rebuildIndex(): void {
    const size = this.#size;
    this.#buckets = size > SCANNED_ROWS ? new Int32Array(2 ** (32 - Math.clz32(size - 1))).fill(NO_ROW) : undefined;
    for (let row = 0; row < size; row++) this.#link(row);
  }

  /** Removes the rows that `isKept` rejects, frees their memory, and returns their number. `isKept` may read only the row that it gets. */
  retain(isKept: (row: number) => boolean): number {
    const size = this.#size;
    let kept = 0;
    for (let row = 0; row < size; row++) {
      if (isKept(row)) {
        if (kept < row) this.#move(row, kept);
        kept++;
      } else {
        this.clearBatches(row);
        this.#charge(row, -1);
      }
    }
    if (kept === size) return 0;
    this.#size = kept;
    this.#foundId = -1;
    this.#foundRow = NO_ROW;
    this.#pages = this.#pages.slice(0, Math.ceil(kept / PAGE_ROWS));
    if (kept > 0) this.#resizeLastPage(0);
    this.#rebuildIndex();
    return size - kept;
  }

  #move(fromRow: number, toRow: number): void {
    const source = this.#page(fromRow);
    const target = this.#page(toRow);
    const from = startOf(fromRow);
    const to = startOf(toRow);
    for (let at = 0; at < ROW_BYTES; at += 4) target.setInt32(to + at, source.getInt32(from + at, true), true);
  }

  /** Returns a copy of the table that can be read only by row number. It has no hash index, and is charged to no memory budget. */
  copy(): ProducerTable {
    const copy = new ProducerTable();
    copy.#pages = this.#pages.map((page) => new DataView(page.buffer.slice(0)));
    copy.#irregular = this.#irregular && new Map(this.#irregular);
    copy.#size = this.#size;
    copy.#batchCount = this.#batchCount;
    return copy;
  }

  // --- fields ---

  getProducerId(row: number): number {
    return this.#page(row).getFloat64(startOf(row) + PRODUCER_ID, true);
  }

  getOwner(row: number): StateOwner {
    return this.#page(row).getUint16(startOf(row) + OWNER, true);
  }

  getEpoch(row: number): number {
    return this.#page(row).getInt16(startOf(row) + EPOCH, true);
  }

  getLastUsedMs(row: number): number {
    return this.#page(row).getFloat64(startOf(row) + LAST_USED, true);
  }

  getLastTimestampMs(row: number): number {
    return this.#page(row).getFloat64(startOf(row) + LAST_TIMESTAMP, true);
  }

  /** Returns a lower bound for the minutes since the producer's last write. The 16-bit counter wraps to 0 after 45 days. */
  getIdleMinutes(row: number): number {
    return Math.max(0, ((this.#memory.minute - this.#page(row).getUint16(startOf(row) + MINUTE, true)) & 0xffff) - 1);
  }

  /** Records the time of a producer's write. If the producer epoch has changed, its remembered batches are cleared. */
  noteUse(row: number, epoch: number, timestampMs: number, nowMs: number): void {
    const page = this.#page(row);
    const at = startOf(row);
    if (page.getInt16(at + EPOCH, true) !== epoch) {
      page.setInt16(at + EPOCH, epoch, true);
      this.clearBatches(row);
    }
    page.setFloat64(at + LAST_USED, nowMs, true);
    page.setFloat64(at + LAST_TIMESTAMP, timestampMs, true);
    page.setUint16(at + MINUTE, this.#memory.minute, true);
  }

  getTransactionFirstOffset(row: number): number {
    return this.#page(row).getFloat64(startOf(row) + TRANSACTION_FIRST_OFFSET, true);
  }

  setTransactionFirstOffset(row: number, offset: number): void {
    this.#page(row).setFloat64(startOf(row) + TRANSACTION_FIRST_OFFSET, offset, true);
  }

  getCoordinatorEpoch(row: number): number {
    return this.#page(row).getInt32(startOf(row) + COORDINATOR_EPOCH, true);
  }

  setCoordinatorEpoch(row: number, epoch: number): void {
    this.#page(row).setInt32(startOf(row) + COORDINATOR_EPOCH, epoch, true);
  }

  // --- batches ---

  countBatches(row: number): number {
    return this.#page(row).getUint8(startOf(row) + COUNT);
  }

  /** Returns the last sequence of the producer's newest batch. The row must have a batch. */
  getLastSequence(row: number): number {
    return this.#page(row).getInt32(startOf(row) + LAST_SEQUENCE, true);
  }

  /** Returns the last offset of the producer's newest batch. The row must have a batch. */
  getLastOffset(row: number): number {
    return this.#page(row).getFloat64(startOf(row) + LAST_OFFSET, true);
  }

  #isIrregular(row: number): boolean {
    return this.#page(row).getUint8(startOf(row) + SLOT) === IRREGULAR;
  }

  /** Returns false only if no batch of the row begins at that sequence. Unlike `listBatches`, it allocates nothing. */
  mayHaveBatch(row: number, firstSequence: number): boolean {
    const page = this.#page(row);
    const at = startOf(row);
    if (page.getInt32(at + FIRST_SEQUENCE, true) === firstSequence || page.getUint8(at + SLOT) === IRREGULAR) return true;
    for (let slot = 0; slot < SLOT_COUNT; slot++) if (page.getInt32(at + OLDER + slot * OLDER_BYTES, true) === firstSequence) return true;
    return false;
  }

  /** Lists the row's batches, oldest first. */
  listBatches(row: number): RememberedBatch[] {
    const page = this.#page(row);
    const at = startOf(row);
    const count = page.getUint8(at + COUNT);
    if (count === 0) return [];
    let batch: RememberedBatch = {
      firstSequence: page.getInt32(at + FIRST_SEQUENCE, true),
      lastSequence: page.getInt32(at + LAST_SEQUENCE, true),
      lastOffset: page.getFloat64(at + LAST_OFFSET, true),
      maxTimestampMs: page.getFloat64(at + MAX_TIMESTAMP, true),
    };
    if (this.#isIrregular(row)) return [...this.#irregular!.get(this.getProducerId(row))!, batch];
    const batches = [batch];
    for (let slot = page.getUint8(at + SLOT) + SLOT_COUNT; batches.length < count; slot--) {
      const older = at + OLDER + (slot % SLOT_COUNT) * OLDER_BYTES;
      batch = {
        firstSequence: page.getInt32(older, true),
        lastSequence: (batch.firstSequence - 1) & SEQUENCE_MASK,
        lastOffset: batch.lastOffset - page.getInt32(older + 4, true),
        maxTimestampMs: batch.maxTimestampMs - page.getInt32(older + 8, true),
      };
      batches.push(batch);
    }
    return batches.reverse();
  }

  /** Stores the batch as the newest one in the producer's row. A row keeps five batches, so a sixth replaces the oldest. */
  addBatch(row: number, batch: RememberedBatch): void {
    if (this.#isIrregular(row) || !this.#tryPack(row, batch)) this.#repack(row, [...this.listBatches(row), batch].slice(-DUPLICATE_WINDOW));
  }

  /**
   * Stores a batch as the newest one in a producer's row. The previous batch's offset and timestamp are kept as 32-bit differences from the
   * new ones. Returns false, and changes nothing, if a difference does not fit or the sequence numbers are not consecutive.
   */
  #tryPack(row: number, { firstSequence, lastSequence, lastOffset, maxTimestampMs }: RememberedBatch): boolean {
    const page = this.#page(row);
    const at = startOf(row);
    const count = page.getUint8(at + COUNT);
    if (count > 0) {
      const offsets = lastOffset - page.getFloat64(at + LAST_OFFSET, true);
      const timeMs = maxTimestampMs - page.getFloat64(at + MAX_TIMESTAMP, true);
      const isNext = ((firstSequence - 1) & SEQUENCE_MASK) === page.getInt32(at + LAST_SEQUENCE, true);
      if (!isNext || (offsets | 0) !== offsets || (timeMs | 0) !== timeMs) return false;
      const slot = (page.getUint8(at + SLOT) + 1) % SLOT_COUNT;
      const older = at + OLDER + slot * OLDER_BYTES;
      page.setUint8(at + SLOT, slot);
      // The `| 0` below makes the values int32. Without it, the JIT compiler does not inline the store of a number that may be a double.
      page.setInt32(older, page.getInt32(at + FIRST_SEQUENCE, true), true);
      page.setInt32(older + 4, offsets | 0, true);
      page.setInt32(older + 8, timeMs | 0, true);
    }
    page.setInt32(at + FIRST_SEQUENCE, firstSequence | 0, true);
    page.setInt32(at + LAST_SEQUENCE, lastSequence | 0, true);
    page.setFloat64(at + LAST_OFFSET, lastOffset, true);
    page.setFloat64(at + MAX_TIMESTAMP, maxTimestampMs, true);
    if (count < DUPLICATE_WINDOW) this.#setCount(row, count + 1);
    return true;
  }

  #repack(row: number, batches: readonly RememberedBatch[]): void {
    this.clearBatches(row);
    if (batches.every((batch) => this.#tryPack(row, batch))) return;
    this.clearBatches(row);
    this.#tryPack(row, batches.at(-1)!);
    this.#setCount(row, batches.length);
    this.#irregular ??= new Map();
    this.#irregular.set(this.getProducerId(row), batches.slice(0, -1));
    this.#setIrregular(row, true);
  }

  clearBatches(row: number): void {
    this.#setCount(row, 0);
    if (!this.#isIrregular(row)) return;
    this.#irregular!.delete(this.getProducerId(row));
    this.#setIrregular(row, false);
  }

  #setCount(row: number, count: number): void {
    this.#batchCount += count - this.countBatches(row);
    this.#page(row).setUint8(startOf(row) + COUNT, count);
  }

  #setIrregular(row: number, isIrregular: boolean): void {
    this.#page(row).setUint8(startOf(row) + SLOT, isIrregular ? IRREGULAR : 0);
    this.#memory.budget.add(this.getOwner(row), 0, isIrregular ? IRREGULAR_BYTES : -IRREGULAR_BYTES);
  }
}
