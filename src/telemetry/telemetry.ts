/** Structured log and metrics as the modules see them. A metric is declared beside the code it measures. */

import type { TimeSlices } from "../base/time-slices.ts";
import type { EventName } from "./events.ts";

export type LogLevel = "debug" | "info" | "warn" | "error";

export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

export interface Logger {
  /** `event` is a name from `events.ts`. No payloads, no secrets. */
  info(event: EventName, message: string, fields?: LogFields): void;
  warn(event: EventName, message: string, fields?: LogFields): void;
  error(event: EventName, message: string, fields?: LogFields): void;
  debug(event: EventName, message: string, fields?: LogFields): void;
  /** The lowest level that is written. Both members are absent in a logger without a level. */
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
  /** In the unit that the metric's name ends with (seconds, bytes). */
  observe(value: number): void;
  /** The observations in each bucket, not cumulative. The last is for values above all bounds. The field is absent if they are not kept. */
  readonly counts?: ArrayLike<number>;
}

/** One sample of a metric whose labels are known only when it is scraped. */
export interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** A whole metric that is known only when it is scraped. */
export interface ObservedFamily {
  readonly name: string;
  readonly type: "counter" | "gauge";
  readonly help: string;
  readonly labelNames: readonly string[];
  /** A scrape may pause between two of them. */
  readonly series: Iterable<Series>;
}

/** With `slices`, long work yields to the event loop. */
export type FamilyReader = (slices: TimeSlices | undefined) => Iterable<ObservedFamily> | Promise<Iterable<ObservedFamily>>;

/** Names follow Prometheus conventions ("weir_wal_write_seconds"). Labels come from fixed sets, except those of `observedSeries`. */
export interface Metrics {
  counter(name: string, help: string, labels?: Readonly<Record<string, string>>): Counter;
  gauge(name: string, help: string, labels?: Readonly<Record<string, string>>): Gauge;
  /** Read when scraped. */
  observedGauge(name: string, help: string, read: () => number, labels?: Readonly<Record<string, string>>): void;
  /**
   * Declares series that appear and disappear with their subjects, and are read at each scrape. `read` must limit their number. They are
   * gauges, or counters if the name ends with `_total`.
   */
  observedSeries(name: string, help: string, labelNames: readonly string[], read: () => Iterable<Series>): void;
  /**
   * Declares metrics whose names are not known in advance, or that are collected together. They are read at each scrape. `read` must limit
   * their number.
   */
  observedFamilies(read: FamilyReader): void;
  histogram(name: string, help: string, buckets: readonly number[], labels?: Readonly<Record<string, string>>): Histogram;
}
