/**
 * Sums the brokers' time series of throughput and latency. Time is divided into steps of 10 s. A broker may report several consecutive
 * steps as one sum, which is called a cell. A step that lacks the data of a restarted or failed broker is flagged as partial.
 */
import { addTo, HISTORY_STEPS, type HistoryFields, type HistorySpan, STEP_MS, type StatsReport } from "../../../protocol/stats-report.ts";
import { estimateLatency, round } from "./add-stats.ts";
import type { History } from "./stats-schemas.ts";

const RATE_COUNT = 4;
/** The number of 10 s steps in each point of a day's chart, which makes five minutes. */
const STEPS_IN_COARSE_POINT = 30;

interface Step {
  /** The counters of this step. A broker may report several steps as one sum (a cell), which is divided evenly among them. */
  readonly counts: readonly number[];
  readonly isPartial: boolean;
}

/**
 * The time series have one value for every 10 s (a step). Returns how many steps make one point of a chart, and the step at which each
 * point ends.
 */
export function planPoints({ endStep, steps }: HistorySpan): { readonly pointSteps: number; readonly ends: number[] } {
  const pointSteps = steps > HISTORY_STEPS ? STEPS_IN_COARSE_POINT : 1;
  const count = steps / pointSteps;
  return { pointSteps, ends: Array.from({ length: count }, (_, at) => endStep - (count - 1 - at) * pointSteps) };
}

/**
 * Sums the brokers' traffic histories. `isOfTopic` is true if they are for a single topic. That topic's values are unknown (null) for the
 * time before it was created. The totals for all topics, in contrast, are 0 while no topic exists.
 */
export function addHistories(reports: readonly StatsReport[], span: HistorySpan, isOfTopic: boolean): Omit<History, "missing"> {
  const known = spreadCells(
    reports.flatMap(({ history }) => history ?? []),
    span,
    isOfTopic,
  );
  const boundsMs = reports[0]?.vitals?.latencyBoundsMs ?? [];
  const { pointSteps, ends } = planPoints(span);
  const points = ends.map((end) => {
    const steps = Array.from({ length: pointSteps }, (_, at) => known.get(end - 1 - at)).filter((step) => step !== undefined);
    const counts = steps.reduce<number[]>((sum, step) => addTo(sum, step.counts), []);
    return { counts, seconds: (steps.length * STEP_MS) / 1000, isPartial: steps.some(({ isPartial }) => isPartial) };
  });
  // If a chart point shows no traffic but a broker's history is missing for it, report it as unknown (null) instead of 0. All the traffic
  // may have gone to that broker.
  const rateOf = (at: number) =>
    points.map(({ counts, seconds, isPartial }) =>
      seconds === 0 || (isPartial && !counts[at]) ? null : round((counts[at] ?? 0) / seconds),
    );
  const latencies = points.map(({ counts }) => estimateLatency(boundsMs, counts.slice(RATE_COUNT)));
  return {
    stepMs: pointSteps * STEP_MS,
    timesMs: ends.map((end) => end * STEP_MS),
    producedBytes: rateOf(0),
    producedRecords: rateOf(1),
    fetchedBytes: rateOf(2),
    fetchedRecords: rateOf(3),
    produceP50Ms: latencies.map((latency) => latency?.p50Ms ?? null),
    produceP99Ms: latencies.map((latency) => latency?.p99Ms ?? null),
    isPartial: points.map(({ isPartial }) => isPartial),
  };
}

/**
 * Returns the traffic counters for each 10 s step. Brokers may report one sum for several consecutive steps (a cell). That sum is divided
 * evenly among those steps. Steps that no broker's history covers are left out, both from the division and from the result.
 */
function spreadCells(histories: readonly HistoryFields[], span: HistorySpan, isOfTopic: boolean): Map<number, Step> {
  const borders = histories[0]?.borders ?? [];
  const shares = findShares(histories, borders[0] ?? span.endStep, span.endStep, isOfTopic);
  const rows = new Map<number, number[]>();
  for (const [step, ...counts] of histories.flatMap((history) => history.rows)) addTo(rows.getOrInsert(step!, []), counts);
  const known = new Map<number, Step>();
  for (let cell = 1; cell < borders.length; cell++) {
    const steps = Array.from({ length: borders[cell]! - borders[cell - 1]! }, (_, at) => borders[cell - 1]! + at);
    const counted = steps.filter((step) => shares.has(step));
    const sum = steps.reduce<number[]>((sum, step) => addTo(sum, rows.get(step) ?? []), []);
    const part = { counts: sum.map((count) => count / counted.length), isPartial: counted.some((step) => shares.get(step) === "some") };
    for (const step of counted) known.set(step, part);
  }
  return known;
}

/**
 * Determines how complete the traffic history is for each 10 s step. A broker loses its history when it restarts or fails, so only some
 * brokers may still have data for a step. The step is "all" if those brokers led all partitions at the time, and "some" if they led only
 * some. If they led none, the step is left out.
 */
function findShares(histories: readonly HistoryFields[], firstStep: number, endStep: number, isOfTopic: boolean) {
  const shares = new Map<number, "all" | "some">();
  // The loop below goes back in time from the present. For each 10 s step, it reconstructs how many partitions existed, and how many each
  // broker led. In the step in which a partition moved, both the old and the new leader count it.
  let partitions = histories[0]?.ownership.partitions ?? 0;
  const brokers = histories.map(({ firstStep, ownership }) => ({
    owned: ownership.owned,
    firstStep,
    changes: new Map(ownership.changes.map(([step, gained, created]) => [step, { gained, created }])),
  }));
  const lastStep = Math.max(endStep, ...brokers.flatMap(({ changes }) => [...changes.keys()]));
  for (let step = lastStep; step >= firstStep; step--) {
    let [owned, isRemembered] = [0, false];
    const existing = partitions;
    for (const broker of brokers) {
      const { gained = 0, created = 0 } = broker.changes.get(step) ?? {};
      if (step > broker.firstStep) owned += Math.max(broker.owned, broker.owned - gained);
      // A broker's history begins in the middle of a 10 s step. So for that step, its data is complete only for the partitions that were
      // created during the step.
      else if (step === broker.firstStep) owned += created;
      isRemembered ||= step >= broker.firstStep;
      broker.owned -= gained;
      partitions -= created;
    }
    if (owned > 0 || (isRemembered && !isOfTopic && existing <= 0)) shares.set(step, owned >= existing ? "all" : "some");
  }
  return shares;
}
