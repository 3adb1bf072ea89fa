/** The interfaces through which all modules write structured logs and metrics. A metric is declared beside the code that it measures. */

import type { TimeSlices } from "../base/time-slices.ts";
import type { EventName } from "./events.ts";

export type LogLevel = "debug" | "info" | "warn" | "error";

export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

export interface Logger {
  /** Logs one line. `event` is a name from `events.ts`. The message and the fields must not contain record contents or secrets. */
  info(event: EventName, message: string, fields?: LogFields): void;
  warn(event: EventName, message: string, fields?: LogFields): void;
  error(event: EventName, message: string, fields?: LogFields): void;
  debug(event: EventName, message: string, fields?: LogFields): void;
  /** The lowest level that is written. `level` and `setLevel` are both absent in a logger that does not filter by level. */
  readonly level?: LogLevel;
  setLevel?(level: LogLevel): void;
}

export interface Counter {
  add(value: number): void;
}
export interface Gauge {
  set(value: number): void;
}
export interface Histogram {
  /** Records one value, in the unit that the metric's name ends with, such as seconds or bytes. */
  observe(value: number): void;
  /**
   * The number of observations in each bucket, not cumulative. The last bucket is for values above all bounds. The field is absent if the
   * implementation keeps no counts.
   */
  readonly counts?: ArrayLike<number>;
}

/** One sample of a metric whose labels are known only when it is scraped. */
export interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** A metric with all its series, which is built only when it is scraped. */
export interface ObservedFamily {
  readonly name: string;
  readonly type: "counter" | "gauge";
  readonly help: string;
  readonly labelNames: readonly string[];
  /** The metric's series. A scrape may yield to the event loop between two series, so other code can run during the iteration. */
  readonly series: Iterable<Series>;
}

/** Returns metrics for a scrape. If `slices` is given, a reader that takes long uses it to yield to the event loop. */
export type FamilyReader = (slices: TimeSlices | undefined) => Iterable<ObservedFamily> | Promise<Iterable<ObservedFamily>>;

/** Names follow Prometheus conventions ("weir_wal_write_seconds"). Labels come from fixed sets, except those of `observedSeries`. */
export interface Metrics {
  counter(name: string, help: string, labels?: Readonly<Record<string, string>>): Counter;
  gauge(name: string, help: string, labels?: Readonly<Record<string, string>>): Gauge;
  /** Declares a gauge whose value `read` returns at each scrape. */
  observedGauge(name: string, help: string, read: () => number, labels?: Readonly<Record<string, string>>): void;
  /**
   * Declares a metric whose series come and go with the things that they measure. `read` is called at each scrape, and must limit the
   * number of series. The metric is a counter if its name ends with `_total`, and otherwise a gauge.
   */
  observedSeries(name: string, help: string, labelNames: readonly string[], read: () => Iterable<Series>): void;
  /**
   * Declares metrics whose names are not known in advance, or that are collected together. They are read at each scrape. `read` must limit
   * their number.
   */
  observedFamilies(read: FamilyReader): void;
  histogram(name: string, help: string, buckets: readonly number[], labels?: Readonly<Record<string, string>>): Histogram;
}
