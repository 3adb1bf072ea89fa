/** Merges the time series of a group's lag from its current and earlier coordinators. It does no IO. */
import { type HistorySpan, type LagCell, type LagHistoryFields, STEP_MS } from "../../../protocol/stats-report.ts";
import { planPoints } from "./add-histories.ts";
import type { LagHistory } from "./stats-schemas.ts";

/**
 * The number of 10 s steps for which a lag sample stays valid if no newer one follows. A coordinator with very many offsets samples only
 * every 50 s.
 */
const HELD_STEPS = 5;

export function joinLagHistories(histories: readonly LagHistoryFields[], span: HistorySpan): Omit<LagHistory, "missing"> {
  const deletionStep = Math.max(...histories.map((history) => history.deletionStep ?? Number.NEGATIVE_INFINITY));
  const cells = histories.flatMap((history) =>
    history.deletionStep === deletionStep ? history.cells : history.cells.filter(({ firstStep }) => firstStep > deletionStep),
  );
  const steps = new Map<number, LagCell[]>();
  for (const cell of cells) for (let step = cell.firstStep; step < cell.endStep; step++) steps.getOrInsert(step, []).push(cell);
  for (const cell of cells.toSorted((left, right) => right.endStep - left.endStep)) {
    for (let step = cell.endStep; step < cell.endStep + HELD_STEPS && !steps.has(step); step++) steps.set(step, [cell]);
  }
  const { pointSteps, ends } = planPoints(span);
  const points = ends.map((end) => Array.from({ length: pointSteps }, (_, at) => steps.get(end - 1 - at) ?? []).flat());
  const isPartial = points.map((point) => point.some((cell) => cell.isPartial));
  const highest = (field: "lag" | "lagMs") =>
    points.map((point, at) => {
      const value = Math.max(-1, ...point.map((cell) => cell[field] ?? -1));
      return value < 0 || (value === 0 && isPartial[at]) ? null : value;
    });
  return {
    stepMs: pointSteps * STEP_MS,
    timesMs: ends.map((end) => (end - 1) * STEP_MS),
    lag: highest("lag"),
    lagMs: highest("lagMs"),
    isPartial,
  };
}
