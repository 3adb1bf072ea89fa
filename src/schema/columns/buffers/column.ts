/**
 * A column buffer: the values of one field while the rows of an Iceberg table are built.
 *
 * A *position* is a place for a value: the number of a row, or within a list the number of an element. A column notes only the positions
 * that have a value, in rising order. So a null costs nothing, the fields of a struct may arrive in any order, and a value is undone by its
 * position. `levels.ts` derives Parquet's levels from the positions.
 */

/** This is thrown if a record cannot become a row. It does not extend Error, because stack traces cost time. */
export class BadRecord {
  readonly problem: string;
  /** The names of the fields that lead to the value. */
  readonly path: string[] = [];

  constructor(problem: string) {
    this.problem = problem;
  }
}

/**
 * The bytes that one record may add to the column buffers regardless of its size. Each byte of the record allows `GROWTH_PER_INPUT_BYTE`
 * more. A limit is needed because some values take no bytes in a record, and one byte can stand for a whole struct.
 */
const FREE_GROWTH_BYTES = 1024 ** 2;
const GROWTH_PER_INPUT_BYTE = 4096;
const MAX_GROWTH_BYTES = 64 * 1024 ** 2;

/** The state that all columns of a table share. */
export class RowState {
  /** The approximate memory of all rows, including their Parquet definition and repetition levels. */
  sizeBytes = 0;
  /** Whether the columns lack some part of the key or the value that is being read. */
  isPartial = false;
  /** How many values in the current key or value were stored as null, because their columns cannot hold them. */
  nulledCount = 0;
  /** The number of keys and values that were read so far. It identifies the one that is being read. */
  serial = 0;
  #startBytes = 0;
  #growthBytes = 0;
  #limitBytes = Infinity;
  readonly #maps: { dropRepeatedKeys(): void }[] = [];

  /** Resets the state, and sets the growth limit. Call it before a record's key or value of `inputBytes` bytes is read. */
  begin(inputBytes: number): void {
    this.isPartial = false;
    this.nulledCount = 0;
    this.serial++;
    this.#startBytes = this.sizeBytes;
    this.#growthBytes = Math.min(FREE_GROWTH_BYTES + GROWTH_PER_INPUT_BYTE * inputBytes, MAX_GROWTH_BYTES + inputBytes);
    this.#limitBytes = this.sizeBytes + this.#growthBytes;
    if (this.#maps.length > 0) this.#maps.length = 0;
  }

  /** Notes that a column cannot hold a value, and has a null in its place. */
  countNulled(): void {
    this.isPartial = true;
    this.nulledCount++;
  }

  /** Resets `sizeBytes` to its value at `begin`. Call it after the columns have dropped what was added since then. */
  restoreSize(): void {
    this.sizeBytes = this.#startBytes;
  }

  /** Charges the row's limit for work that leaves nothing in the columns. */
  spend(bytes: number): void {
    this.#limitBytes -= bytes;
    this.checkGrowth();
  }

  checkGrowth(): void {
    if (this.sizeBytes <= this.#limitBytes) return;
    throw new BadRecord(`The row would take more than ${this.#growthBytes} bytes, which is the limit for a record of this size.`);
  }

  noteMap(map: { dropRepeatedKeys(): void }): void {
    this.#maps.push(map);
  }

  /** Removes repeated keys from the maps that were just read. Call it after a record's key or value was read. */
  finish(): void {
    while (this.#maps.length > 0) this.#maps.pop()!.dropRepeatedKeys();
  }
}

export const FIRST_CAPACITY = 16;
const POSITION_BYTES = 4;
/** Arrays up to this capacity are never shrunk. */
const KEPT_CAPACITY = 4096;

export function isOversized(capacity: number, used: number): boolean {
  return capacity > KEPT_CAPACITY && capacity > 4 * used;
}

/** Returns a new array with the first `used` items of the old one. */
export function resized<Items extends Uint8Array | Int32Array | Uint32Array>(items: Items, used: number, capacity: number): Items {
  const copy = new (items.constructor as new (length: number) => Items)(capacity);
  copy.set(items.subarray(0, used));
  return copy;
}

export abstract class Column {
  readonly state: RowState;
  positions = new Int32Array(FIRST_CAPACITY);
  count = 0;
  readonly #valueBytes: number;

  constructor(state: RowState, valueBytes: number) {
    this.state = state;
    this.#valueBytes = POSITION_BYTES + valueBytes;
  }

  /**
   * Whether the column has a value at this position (a row or list element). It checks only the last value, so pass the newest position.
   */
  has(position: number): boolean {
    return this.count > 0 && this.positions[this.count - 1] === position;
  }

  /** Removes the values from this position on. */
  truncate(position: number): void {
    const count = this.countBelow(position);
    if (count === this.count) return;
    this.count = count;
    this.truncateContent(position);
    this.trim();
  }

  /**
   * Renumbers the values from `firstPosition` on. The value at `firstPosition + i` moves to the position `targets[i]`, or is removed if
   * that is -1. The other targets must be ascending.
   */
  move(firstPosition: number, targets: Int32Array): void {
    const first = this.countBelow(firstPosition);
    const kept: number[] = [];
    for (let index = first; index < this.count; index++) {
      const target = targets[this.positions[index]! - firstPosition]!;
      if (target < 0) continue;
      this.positions[first + kept.length] = target;
      kept.push(index);
    }
    this.moveContent(first, kept, firstPosition, targets);
    this.count = first + kept.length;
  }

  /** Removes all values. Views of them stay valid until the next one is added. */
  clear(): void {
    this.trim();
    this.count = 0;
  }

  /** Allocates a slot for a value at `position`, and returns the slot's index. */
  protected claim(position: number): number {
    if (this.count === this.positions.length) this.resize(2 * this.count);
    this.state.sizeBytes += this.#valueBytes;
    this.positions[this.count] = position;
    return this.count++;
  }

  protected resize(capacity: number): void {
    this.positions = resized(this.positions, this.count, capacity);
  }

  /** Shrinks oversized arrays. Otherwise each column would keep the most memory that it has ever needed. */
  protected trim(): void {
    if (isOversized(this.positions.length, this.count)) this.resize(2 * this.count + FIRST_CAPACITY);
  }

  /** Removes the subclass's data for the values from `position` on. `truncate` has already lowered `count` when it calls this. */
  protected abstract truncateContent(position: number): void;

  /**
   * Moves the subclass's data for `move`. The values with the indexes `kept` go to the index `first` and the following ones. `count` has
   * not been updated yet.
   */
  protected abstract moveContent(first: number, kept: readonly number[], firstPosition: number, targets: Int32Array): void;

  private countBelow(position: number): number {
    let count = this.count;
    while (count > 0 && this.positions[count - 1]! >= position) count--;
    return count;
  }
}
