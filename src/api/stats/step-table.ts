/**
 * A time series store for the console's charts, with a fixed amount of memory for each row.
 *
 * - A step is the unit of time.
 * - A cell covers one or more steps. It is one array with the values of all rows, at 16 bits a value.
 * - A tier is one resolution: a ring of cells that all cover the same number of steps.
 *
 * A cell is allocated when it first has a value, so an idle broker keeps none. Each cell knows its first step, so nothing has to be cleared
 * while the broker is idle, and the wall clock may jump.
 */
import type { HistorySpan } from "../../protocol/stats-report.ts";

/**
 * One resolution of a time series. Each stored value (cell) covers `cellSteps` time steps, and the last `keptSteps` time steps are kept.
 *
 * A table lists its tiers from fine to coarse, and they must follow two rules:
 * - A tier's `cellSteps` is a multiple of the `cellSteps` of all finer tiers.
 * - Take three consecutive tiers: fine, medium and coarse. The medium tier reaches further back than the fine one, by at least one coarse
 *   cell. So it always has a cell border at which the coarse tier can continue.
 */
export interface Tier {
  readonly cellSteps: number;
  readonly keptSteps: number;
}

export interface Cell {
  readonly firstStep: number;
  readonly endStep: number;
  /**
   * Returns the value that a row and column have in this time interval. The function is undefined if no row has a value in the interval.
   */
  readonly get: ((row: number, column: number) => number) | undefined;
}

/**
 * Each resolution (tier) stores this many more time intervals than it must keep. One is needed when a requested time span begins in the
 * middle of an interval. The other is needed when a client's clock is behind.
 */
const SPARE_CELLS = 2;

// Scratch space for `pack` and `unpack`. A packed value is a 32-bit float cut down to 16 bits, with no sign, 6 bits of exponent and 10 of
// mantissa.
const float = new Float32Array(1);
const bits = new Uint32Array(float.buffer);
const BITS_OF_HALF = 126 << 23;
const DROPPED_BITS = 13;

/** Packs a number into 16 bits. Whole numbers up to 2,048 stay exact. Larger ones, up to 2^62, are off by at most 0.05 %. */
function pack(value: number): number {
  if (value < 1) return 0;
  float[0] = value;
  return Math.min(0xffff, (bits[0]! - BITS_OF_HALF + (1 << (DROPPED_BITS - 1))) >>> DROPPED_BITS);
}

function unpack(packed: number): number {
  if (packed === 0) return 0;
  bits[0] = (packed << DROPPED_BITS) + BITS_OF_HALF;
  return float[0]!;
}

class Ring {
  readonly tier: Tier;
  readonly #cells: ({ firstStep: number; readonly values: Uint16Array } | undefined)[];
  /** The values of the current time interval. They are kept as 32-bit floats and not packed into 16 bits, because they still change. */
  open = new Float32Array(0);
  #openStep: number | undefined;

  constructor(tier: Tier) {
    this.tier = tier;
    this.#cells = new Array(tier.keptSteps / tier.cellSteps + SPARE_CELLS).fill(undefined);
  }

  /**
   * Moves on to the time interval that contains `step`. The array `open` collects the values of the current interval. When the interval
   * changes, those values are packed into the ring of past intervals, and `open` is cleared. `length` is the number of values in use.
   */
  advanceTo(step: number, length: number): void {
    const firstStep = step - (step % this.tier.cellSteps);
    if (firstStep === this.#openStep) return;
    if (this.#openStep !== undefined) {
      const at = this.#indexOf(this.#openStep);
      const values = this.#cells[at]?.values.length === length ? this.#cells[at].values : new Uint16Array(length);
      const { open } = this;
      for (let index = 0; index < length; index++) values[index] = pack(open[index]!);
      this.#cells[at] = { firstStep: this.#openStep, values };
      open.fill(0);
    }
    this.#openStep = firstStep;
  }

  grow(length: number): void {
    if (length <= this.open.length) return;
    const open = new Float32Array(Math.ceil(length * 1.25));
    open.set(this.open);
    this.open = open;
  }

  clear(start: number, end: number): void {
    this.open.fill(0, start, end);
    for (const cell of this.#cells) cell?.values.fill(0, start, end);
  }

  /**
   * Returns a function that reads the values of the time interval that begins at `firstStep`, or undefined if that interval is not stored.
   * Values of the current interval are rounded to 16 bits like stored ones, so that they do not change when the interval ends.
   */
  getReader(firstStep: number, width: number): Cell["get"] {
    if (firstStep === this.#openStep) return (row, column) => unpack(pack(this.open[row * width + column]!));
    const cell = this.#cells[this.#indexOf(firstStep)];
    return cell?.firstStep === firstStep ? (row, column) => unpack(cell.values[row * width + column] ?? 0) : undefined;
  }

  #indexOf(firstStep: number): number {
    return (firstStep / this.tier.cellSteps) % this.#cells.length;
  }
}

export class StepTable {
  readonly #rings: readonly Ring[];
  readonly #width: number;
  readonly #freeRows: number[] = [];
  #rowCount = 0;
  #step: number | undefined;

  /** A row has `width` values, which are whole numbers and not negative. */
  constructor(tiers: readonly Tier[], width: number) {
    this.#rings = tiers.map((tier) => new Ring(tier));
    this.#width = width;
  }

  /** Adds a row whose whole history is 0, and returns its number. */
  addRow(): number {
    const row = this.#freeRows.pop() ?? this.#rowCount++;
    for (const ring of this.#rings) ring.grow(this.#rowCount * this.#width);
    return row;
  }

  removeRow(row: number): void {
    for (const ring of this.#rings) ring.clear(row * this.#width, (row + 1) * this.#width);
    this.#freeRows.push(row);
  }

  /** Adds counts to a row, so that each cell has the sum over its time steps. The row's values begin at `values[start]`. */
  add(step: number, row: number, values: ArrayLike<number>, start = 0): void {
    const width = this.#width;
    this.#advanceTo(step);
    for (const { open } of this.#rings) {
      for (let column = 0; column < width; column++) open[row * width + column]! += values[start + column]!;
    }
  }

  /** Records a gauge value, so that each cell has the maximum over its time steps. */
  raise(step: number, row: number, column: number, value: number): void {
    const at = row * this.#width + column;
    this.#advanceTo(step);
    for (const { open } of this.#rings) if (value > open[at]!) open[at] = value;
  }

  /**
   * Lists the time intervals (cells) that cover a span without overlap, oldest first, each at the finest resolution that is still kept.
   * Their borders depend only on the span and the table's resolutions.
   */
  listCells({ endStep, steps }: HistorySpan): Cell[] {
    const cells: Cell[] = [];
    let end = endStep;
    for (const [at, ring] of this.#rings.entries()) {
      const { cellSteps, keptSteps } = ring.tier;
      const coarser = keptSteps < steps ? this.#rings[at + 1]?.tier.cellSteps : undefined;
      const start = coarser === undefined ? endStep - Math.min(steps, keptSteps) : Math.ceil((endStep - keptSteps) / coarser) * coarser;
      for (; end > start; end -= cellSteps) {
        cells.push({ firstStep: end - cellSteps, endStep: end, get: ring.getReader(end - cellSteps, this.#width) });
      }
      if (coarser === undefined) break;
    }
    return cells.reverse();
  }

  #advanceTo(step: number): void {
    if (step === this.#step) return;
    this.#step = step;
    for (const ring of this.#rings) ring.advanceTo(step, this.#rowCount * this.#width);
  }
}
