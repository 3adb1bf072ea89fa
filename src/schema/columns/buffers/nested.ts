/**
 * Buffers for the Parquet columns of structs, lists and maps. A struct, list or map must be opened before values are added to its children.
 */
import type { ColumnType, StructType } from "../table-schema.ts";
import { Column, FIRST_CAPACITY, type RowState, resized } from "./column.ts";
import { BytesColumn, FixedColumn } from "./leaves.ts";

const LEVEL_BYTES = 2;
/**
 * The bytes that one list element needs while Parquet's levels are computed (`levels.ts`): 2 for its definition level, 2 for its repetition
 * level, and 4 for its index.
 */
const ELEMENT_BYTES = 8;
/** The number of entries up to which repeated keys of a map are found by comparing each pair. Larger maps use a hash set. */
const SMALL_MAP = 12;
const WIDTHS = { boolean: 1, int: 4, date: 4, float: 4, long: 8, double: 8, timestamp: 8, timestamptz: 8 } as const;
const DECIMAL_WIDTH = 16;

export function createColumn(state: RowState, type: ColumnType): Column {
  if (type === "string" || type === "binary") return new BytesColumn(state);
  if (typeof type === "string") return new FixedColumn(state, WIDTHS[type as keyof typeof WIDTHS] ?? DECIMAL_WIDTH);
  if (type.type === "struct") return createStruct(state, type);
  if (type.type === "list") return new ListColumn(state, [createColumn(state, type.element)]);
  return new MapColumn(state, [createColumn(state, type.key), createColumn(state, type.value)]);
}

export function createStruct(state: RowState, { fields }: StructType): StructColumn {
  const children = fields.map((field) => createColumn(state, field.type));
  return new StructColumn(state, children);
}

export abstract class NestedColumn extends Column {
  readonly children: readonly Column[];
  /**
   * The memory, in bytes for each row or list element, for the Parquet definition and repetition levels of all columns nested in this one.
   * It is needed even if the value is null.
   */
  readonly levelBytes: number;

  constructor(state: RowState, valueBytes: number, children: readonly Column[]) {
    super(state, valueBytes);
    this.children = children;
    this.levelBytes = children.reduce((sum, child) => sum + LEVEL_BYTES + (child instanceof NestedColumn ? child.levelBytes : 0), 0);
  }

  override clear(): void {
    super.clear();
    for (const child of this.children) child.clear();
  }
}

/** The buffer of a struct column. The values of its fields have the same positions (row or element numbers) as the struct itself. */
export class StructColumn extends NestedColumn {
  constructor(state: RowState, children: readonly Column[]) {
    super(state, 0, children);
  }

  open(position: number): void {
    this.claim(position);
  }

  protected truncateContent(position: number): void {
    for (const child of this.children) child.truncate(position);
  }

  protected moveContent(_first: number, _kept: readonly number[], firstPosition: number, targets: Int32Array): void {
    for (const child of this.children) child.move(firstPosition, targets);
  }
}

/**
 * The buffer of a list column. The elements of all its lists are numbered consecutively. Those numbers are the positions in its child
 * columns.
 */
export class ListColumn extends NestedColumn {
  #ends = new Int32Array(FIRST_CAPACITY);

  constructor(state: RowState, children: readonly Column[]) {
    super(state, Int32Array.BYTES_PER_ELEMENT + ELEMENT_BYTES, children);
  }

  /** Returns the position of the first element of the list with this index. With `index === count`, that is the number of all elements. */
  getStart(index: number): number {
    return index === 0 ? 0 : this.#ends[index - 1]!;
  }

  /** Adds an empty list. */
  open(position: number): void {
    const index = this.claim(position);
    this.#ends[index] = this.getStart(index);
  }

  /**
   * Appends an element to the last list, and returns the element's position in the child columns. The element is null until a value is
   * added there.
   */
  addElement(): number {
    this.state.sizeBytes += ELEMENT_BYTES + this.levelBytes;
    return this.#ends[this.count - 1]!++;
  }

  /**
   * Like `addElement`, but throws a BadRecord if the row has exceeded its size limit. Use it where a small record can declare any number of
   * elements.
   */
  addCheckedElement(): number {
    this.state.checkGrowth();
    return this.addElement();
  }

  protected override resize(capacity: number): void {
    super.resize(capacity);
    this.#ends = resized(this.#ends, this.count, capacity);
  }

  protected truncateContent(): void {
    for (const child of this.children) child.truncate(this.getStart(this.count));
  }

  protected moveContent(first: number, kept: readonly number[]): void {
    this.keepElements(first, kept, undefined);
  }

  /**
   * Removes lists and elements, from the list with the index `first` on. A list stays only if its index is in `kept`. Within the remaining
   * lists, the elements at the positions in `dropped` are removed.
   */
  protected keepElements(first: number, kept: readonly number[], dropped: ReadonlySet<number> | undefined): void {
    const firstPosition = this.getStart(first);
    const targets = new Int32Array(this.getStart(this.count) - firstPosition).fill(-1);
    let next = firstPosition;
    const ends = kept.map((index) => {
      for (let position = this.getStart(index); position < this.getStart(index + 1); position++) {
        if (!dropped?.has(position)) targets[position - firstPosition] = next++;
      }
      return next;
    });
    this.#ends.set(ends, first);
    for (const child of this.children) child.move(firstPosition, targets);
  }
}

/** The buffer of a map column. It is a list with two child columns, the keys and the values. Each element must get a key. */
export class MapColumn extends ListColumn {
  #serial = -1;
  /** The index of the first map that the current record has added to this column. */
  #first = 0;

  override open(position: number): void {
    if (this.#serial !== this.state.serial) {
      this.#serial = this.state.serial;
      this.#first = this.count;
      this.state.noteMap(this);
    }
    super.open(position);
  }

  /**
   * Removes all but the last entry of each repeated key from the current record's maps. Parquet readers reject a map that has a key twice.
   * In Avro, Protobuf and JSON the last entry counts.
   */
  dropRepeatedKeys(): void {
    const keys = this.children[0] as FixedColumn | BytesColumn;
    let dropped: Set<number> | undefined;
    for (let index = this.#first; index < this.count; index++) {
      const start = this.getStart(index);
      const end = this.getStart(index + 1);
      const later = end - start > SMALL_MAP ? new Set<string>() : undefined;
      for (let position = end - 1; position >= start; position--) {
        if (later === undefined ? !recursBefore(keys, position, end) : tryAddKey(later, keys, position)) continue;
        dropped ??= new Set();
        dropped.add(position);
      }
    }
    if (dropped === undefined) return;
    this.state.isPartial = true;
    const all = Array.from({ length: this.count - this.#first }, (_, place) => this.#first + place);
    this.keepElements(this.#first, all, dropped);
  }
}

/**
 * Returns whether the map key at `position` occurs again before `end`. Map keys are never null, so a key's position is also its index in
 * `keys`.
 */
function recursBefore(keys: FixedColumn | BytesColumn, position: number, end: number): boolean {
  const { bytes } = keys;
  const start = keys.getStart(position);
  const length = keys.getStart(position + 1) - start;
  for (let other = position + 1; other < end; other++) {
    const otherStart = keys.getStart(other);
    if (keys.getStart(other + 1) - otherStart !== length) continue;
    let same = 0;
    while (same < length && bytes[start + same] === bytes[otherStart + same]) same++;
    if (same === length) return true;
  }
  return false;
}

function tryAddKey(known: Set<string>, keys: FixedColumn | BytesColumn, position: number): boolean {
  const start = keys.getStart(position);
  const { size } = known;
  return known.add(Buffer.from(keys.bytes.buffer, start, keys.getStart(position + 1) - start).toString("latin1")).size > size;
}
