/** Reads the samples that a group's coordinator has of its lag, and says whether the lag grows. */
import { showElapsed } from "../../../base/text/elapsed.ts";
import { HISTORY_STEPS, type HistorySpan, STATS_CALL, STEP_MS } from "../../../protocol/stats-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";

/** The trend is that of this much time. It holds at least two commits of a group with the default settings of a consumer or a connector. */
const WINDOW_MS = 150_000;
/** A trend needs this many samples. They are at least 10 s apart. */
const LEAST_SAMPLES = 3;

export interface LagSample {
  readonly atMs: number;
  readonly lag: bigint;
}

export type LagTrend =
  | { readonly direction: "steady" | "unknown" }
  | { readonly direction: "growing" | "shrinking"; readonly from: bigint; readonly to: bigint; readonly forMs: number };

/** Returns the range of the last `steps` steps of 10 s. It includes the current step, because the lag is sampled at the start of each. */
export function getLagSpan({ options }: KafkaClient, steps: number): HistorySpan {
  return { endStep: Math.floor(options.clock.wallMs() / STEP_MS) + 1, steps };
}

/**
 * Returns a group's lag samples of the last hour, oldest first. Samples that lack the lag of some topic are left out. Only the group's
 * current coordinator is asked, so that no other broker can delay the result.
 */
export async function readLagSamples(kafka: KafkaClient, group: string): Promise<LagSample[]> {
  const report = await askBroker(await kafka.coordinator(group), STATS_CALL, { group, span: getLagSpan(kafka, HISTORY_STEPS) });
  const cells = report?.lagHistory?.cells.filter(({ isPartial }) => !isPartial) ?? [];
  return cells.map((cell) => ({ atMs: (cell.endStep - 1) * STEP_MS, lag: BigInt(cell.lag) }));
}

/**
 * Judges the recent `samples` and the present `lag`. A lag rises between two commits, so it grows only if each value of the last third is
 * above all of the first third. For example, 10, 90, 20, 80, 30, 70 is steady. A lag that has only just left its range is unknown.
 */
export function judgeLagTrend(samples: readonly LagSample[], lag: bigint | null, nowMs: number): LagTrend {
  const recent = samples.filter(({ atMs }) => nowMs - atMs <= WINDOW_MS);
  if (lag === null || recent.length < LEAST_SAMPLES) return { direction: "unknown" };
  const lags = [...recent.map((sample) => sample.lag), lag];
  const third = Math.ceil(lags.length / 3);
  const [early, late] = [lags.slice(0, third), lags.slice(-third)];
  const change = { from: lags[0]!, to: lag, forMs: nowMs - recent[0]!.atMs };
  if (isAbove(late, early)) return { direction: "growing", ...change };
  if (isAbove(early, late)) return { direction: "shrinking", ...change };
  const before = lags.slice(0, -third);
  return { direction: isAbove([lag], before) || isAbove(before, [lag]) ? "unknown" : "steady" };
}

function isAbove(high: readonly bigint[], low: readonly bigint[]): boolean {
  return high.every((each) => low.every((other) => each > other));
}

export function describeLagTrend(trend: LagTrend): string {
  return "from" in trend ? `${trend.direction}, from ${trend.from} to ${trend.to} in ${showElapsed(trend.forMs)}` : trend.direction;
}
