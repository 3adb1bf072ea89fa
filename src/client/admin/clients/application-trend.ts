/**
 * Converts the counts that brokers keep about an application for each 30 s interval into time series, for the HTTP API and the CLI. It does
 * no IO.
 */
import { combineSteps, TREND_STEP_MS, TREND_STEPS } from "../../../base/rates/trend.ts";
import { type ClientTrendFields, TREND_NAMES } from "../../../protocol/clients/clients-report.ts";
import { type Application, type ApplicationError, listProblems } from "./add-applications.ts";

/** Named time series with common timestamps. Each series has one value for each entry of `timesMs`, which is null if it is unknown. */
export type Trends<Name extends string> = { readonly timesMs: number[] } & Readonly<Record<Name, (number | null)[]>>;

export type ApplicationTrend = Trends<keyof ClientTrendFields | "errors">;

/**
 * Returns the time of each 30 s step from `sinceMs` until now, for at most an hour. There are at least two, so that a chart can draw a
 * line.
 */
export function listStepTimes(sinceMs: number, nowMs: number): number[] {
  const length = Math.max(2, Math.min(TREND_STEPS, Math.ceil((nowMs - sinceMs) / TREND_STEP_MS) + 1));
  return Array.from({ length }, (_, at) => Math.round(nowMs) - (length - 1 - at) * TREND_STEP_MS);
}

/**
 * Adds up several lists of counts per 30 s interval into one time series, with a value for each of `timesMs`. If one of the lists is
 * undefined, the sum is unknown, and all values are null.
 */
export function toSeries(lists: readonly (readonly number[] | undefined)[], timesMs: readonly number[]): (number | null)[] {
  if (!lists.every((list) => list !== undefined)) return timesMs.map(() => null);
  return combineSteps(lists, timesMs.length).slice(-timesMs.length);
}

/**
 * Returns an application's time series of the last hour, such as its connections, throughput and errors. Returns null if the request did
 * not ask the brokers for them.
 */
export function toApplicationTrend(application: Application, nowMs: number): ApplicationTrend | null {
  const { steps, firstMs } = application;
  if (steps === undefined) return null;
  const timesMs = listStepTimes(firstMs, nowMs);
  // THROTTLED is left out of the error series, because the series `throttledShare` shows it.
  const errors = listProblems(application).filter(({ error }) => error !== "THROTTLED");
  const series = Object.fromEntries(TREND_NAMES.map((name) => [name, toSeries([steps[name]], timesMs)]));
  return {
    ...(series as Record<keyof ClientTrendFields, (number | null)[]>),
    timesMs,
    errors: toSeries(
      errors.map((error) => error.steps),
      timesMs,
    ),
  };
}

export const dropSteps = ({ steps: _, ...error }: ApplicationError): Omit<ApplicationError, "steps"> => error;

/** Returns the application with its time series in `trend`, and without the raw counts in `steps`. */
export function withTrend<Full extends Application>(application: Full, nowMs: number) {
  const { steps: _, errors, newProducers = null, ...rest } = application;
  return { ...rest, errors: errors.map(dropSteps), newProducers, trend: toApplicationTrend(application, nowMs) };
}
