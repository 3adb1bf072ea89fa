/**
 * A column buffer holds the values of one field in memory while Kafka records are converted to the rows of an Iceberg table.
 *
 * The *position* of a value is its row number, or inside a list its element number. A buffer stores only the non-null values, with their
 * positions in ascending order. So a null costs nothing, the fields of a struct may arrive in any order, and a value can be removed again
 * by its position. `levels.ts` derives Parquet's definition and repetition levels from the positions.
 */

/** This is thrown if a record cannot become a row. It does not extend Error, because stack traces cost time. */
export class BadRecord {
  readonly problem: string;
  /** The path of the invalid value inside the record, as field names from the outermost to the innermost. */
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
  /**
   * Whether the columns have lost some part of the record key or value that is being converted, such as an unknown field. The table row
   * then also stores the raw bytes.
   */
  isPartial = false;
  /** How many values in the current key or value were stored as null, because their columns cannot hold them. */
  nulledCount = 0;
  /** The number of record keys and values whose conversion has begun. It serves as a unique id of the one that is being converted. */
  serial = 0;
  #startBytes = 0;
  #growthBytes = 0;
  #limitBytes = Infinity;
  readonly #maps: { dropRepeatedKeys(): void }[] = [];

  /**
   * Call this before converting a record's key or value of `inputBytes` bytes. It resets the state, and sets the limit for how many bytes
   * that conversion may add to the column buffers.
   */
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

  /**
   * Counts `bytes` against the size limit of the current row, for work that adds nothing to the columns, such as skipping a field. Throws a
   * BadRecord if the limit is exceeded.
   */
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
/** The capacity, in items, up to which an array of a column buffer is never shrunk, even if it is mostly unused. */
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

  /** Removes the values whose position (row or list element number) is `position` or higher. */
  truncate(position: number): void {
    const count = this.countBelow(position);
    if (count === this.count) return;
    this.count = count;
    this.truncateContent(position);
    this.trim();
  }

  /**
   * Changes the positions (row or list element numbers) of the values from `firstPosition` on. The value at `firstPosition + i` moves to
   * the position `targets[i]`, or is removed if that is -1. Apart from the -1 entries, `targets` must be ascending.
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

  /** Removes all values. Typed arrays that callers have obtained from this buffer keep their content until the next value is added. */
  clear(): void {
    this.trim();
    this.count = 0;
  }

  /**
   * Appends an entry for a new value at `position` (a row or list element number). Returns the index at which the subclass must store the
   * value.
   */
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
