/** The last hour of some counts. It takes no memory before the first count, and no more after it. */
import { HISTORY_STEPS } from "../../protocol/figure-report.ts";

/** One more for the step that has not ended. */
const CELLS = HISTORY_STEPS + 1;

export class StepRing {
  readonly firstStep: number;
  /** The step that each cell holds. So nothing is cleared while the broker is idle, and the wall clock may jump. */
  #steps: Float64Array | undefined;
  #counts: Float32Array | undefined;

  constructor(firstStep: number) {
    this.firstStep = firstStep;
  }

  /** `counts` has the same length in every call. */
  add(step: number, counts: readonly number[]): void {
    if (step < 0) return;
    this.#steps ??= new Float64Array(CELLS).fill(Number.NaN);
    this.#counts ??= new Float32Array(CELLS * counts.length);
    const cell = step % CELLS;
    const start = cell * counts.length;
    if (this.#steps[cell] !== step) this.#counts.fill(0, start, start + counts.length);
    this.#steps[cell] = step;
    for (const [at, count] of counts.entries()) this.#counts[start + at]! += count;
  }

  /** The step and its counts, for each step with counts in the hour before `endStep`. */
  list(endStep: number): number[][] {
    const [steps, counts] = [this.#steps, this.#counts];
    if (steps === undefined || counts === undefined) return [];
    const width = counts.length / CELLS;
    const rows: number[][] = [];
    for (let step = endStep - HISTORY_STEPS; step < endStep; step++) {
      const cell = step % CELLS;
      if (steps[cell] === step) rows.push([step, ...counts.subarray(cell * width, (cell + 1) * width)]);
    }
    return rows;
  }
}
