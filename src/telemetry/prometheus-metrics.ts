/**
 * Implements Metrics with prom-client: one registry per broker, read by the /metrics endpoint. Declaring the same series again gives the
 * same one.
 *
 * A scrape is rendered in short time slices, so its metrics are not all of the same moment. The series of one metric are read together.
 */
import type * as client from "prom-client";
import { assert } from "../base/assert.ts";
import type { TimeSlices } from "../base/time-slices.ts";
import { HistogramFamily } from "./histogram-family.ts";
import type { Counter, FamilyReader, Gauge, Histogram, Metrics, ObservedFamily, Series } from "./telemetry.ts";

/**
 * The classes of prom-client are loaded one by one. Its index module would also load its push gateway, and with it the runtime's modules
 * for HTTP, TLS and zlib.
 */
const library: Pick<typeof client, "Counter" | "Gauge" | "Registry"> = {
  Counter: require("prom-client/lib/counter"),
  Gauge: require("prom-client/lib/gauge"),
  Registry: require("prom-client/lib/registry"),
};

type Labels = Readonly<Record<string, string>>;
type Family = client.Counter | client.Gauge | HistogramFamily | (() => ObservedFamily);

/** One metric with all its samples, in the form that prom-client takes to render it as text. */
interface Samples {
  readonly name: string;
  readonly help: string;
  readonly type: unknown;
  readonly values: readonly unknown[];
}

/** prom-client's registry, with a method that its type declarations lack. */
type Registry = client.Registry & { getMetricsAsString(metric: { get(): Samples }): Promise<string> };

const SAMPLES_AT_ONCE = 64;

/**
 * An empty object that is set as `sharedLabels` on every sample. For a sample without that field, prom-client adds an entry to a WeakMap,
 * which slows the garbage collector.
 */
const NO_LABELS: Labels = {};

/**
 * The maximum number of series of a metric that is declared with fixed label values. Those values come from small fixed sets, so exceeding
 * this number is a bug, and fails an assertion.
 */
const SERIES_MAX = 2000;

/**
 * A counter that adds to a plain number, and passes the sum to prom-client only at a scrape. prom-client looks up the labels at each
 * increment, which is too slow for counters that rise with every record batch.
 */
class GatheringCounter implements Counter {
  readonly #series: client.Counter.Internal;
  #gathered = 0;

  constructor(series: client.Counter.Internal) {
    this.#series = series;
  }

  add(value: number): void {
    assert(value >= 0, "a counter only rises");
    this.#gathered += value;
  }

  flush(): void {
    this.#series.inc(this.#gathered);
    this.#gathered = 0;
  }
}

export class PrometheusMetrics implements Metrics {
  readonly #registry = new library.Registry() as Registry;
  readonly #families = new Map<string, { readonly family: Family; readonly labelNames: string; readonly series: Set<string> }>();
  readonly #readers = new Map<string, { readonly labels: Labels; readonly read: () => number }[]>();
  readonly #counters = new Map<string, GatheringCounter>();
  readonly #familyReaders: FamilyReader[] = [];

  readonly contentType = this.#registry.contentType;

  /** Renders all metrics in Prometheus's text format 0.0.4. With `slices`, it yields to the event loop from time to time. */
  async render(slices?: TimeSlices): Promise<string> {
    return (await this.renderParts(slices)).join("");
  }

  /** Like `render`, but returns one string for each metric. The whole text can reach 20 MB, and joining that much takes a long time. */
  async renderParts(slices?: TimeSlices): Promise<string[]> {
    for (const counter of this.#counters.values()) counter.flush();
    const texts = new Map<string, string>();
    for (const [name, { family }] of this.#families) {
      const samples = typeof family === "function" ? await listSamples(family(), slices) : await family.get();
      texts.set(name, await this.#format(samples, slices));
    }
    for (const read of this.#familyReaders) {
      for (const family of [...(await read(slices))]) {
        // Clients choose the names of the metrics that they push (KIP-714). Such a metric is skipped if its name is already taken, so that
        // it cannot replace one of the broker's.
        if (!texts.has(family.name)) texts.set(family.name, await this.#format(await listSamples(family, slices), slices));
      }
    }
    return Array.from(texts.values(), (text, at) => `${at === 0 ? "" : "\n"}${text}\n`);
  }

  async #format(samples: Samples, slices: TimeSlices | undefined): Promise<string> {
    let text = "";
    for (let at = 0; at === 0 || at < samples.values.length; at += SAMPLES_AT_ONCE) {
      const lines = await this.#registry.getMetricsAsString({
        get: () => ({ ...samples, values: samples.values.slice(at, at + SAMPLES_AT_ONCE) }),
      });
      // A metric is formatted in chunks of samples, and prom-client begins each chunk with the HELP and TYPE lines. Those two lines are
      // kept only for the first chunk.
      text += at === 0 ? lines : lines.slice(lines.indexOf("\n", lines.indexOf("\n") + 1));
      if (slices?.isOver === true) await slices.next();
    }
    return text;
  }

  observedFamilies(read: FamilyReader): void {
    this.#familyReaders.push(read);
  }

  counter(name: string, help: string, labels: Labels = {}): Counter {
    const family = this.#family(name, labels, (labelNames) => new library.Counter({ name, help, labelNames, registers: [] }));
    const series = (family as client.Counter).labels(labels);
    series.inc(0);
    const key = `${name}${JSON.stringify(labels)}`;
    return this.#counters.getOrInsertComputed(key, () => new GatheringCounter(series));
  }

  gauge(name: string, help: string, labels: Labels = {}): Gauge {
    const family = this.#family(name, labels, (labelNames) => new library.Gauge({ name, help, labelNames, registers: [] }));
    const series = (family as client.Gauge).labels(labels);
    return { set: (value) => series.set(value) };
  }

  observedGauge(name: string, help: string, read: () => number, labels: Labels = {}): void {
    const readers = this.#readers.getOrInsert(name, []);
    readers.push({ labels, read });
    this.#family(
      name,
      labels,
      (labelNames) =>
        new library.Gauge({
          name,
          help,
          labelNames,
          registers: [],
          collect() {
            for (const reader of readers) this.labels(reader.labels).set(reader.read());
          },
        }),
    );
  }

  observedSeries(name: string, help: string, labelNames: readonly string[], read: () => Iterable<Series>): void {
    assert(!this.#families.has(name), `metric ${name} is declared twice`);
    const family = (): ObservedFamily => ({ name, type: name.endsWith("_total") ? "counter" : "gauge", help, labelNames, series: read() });
    this.#families.set(name, { family, labelNames: [...labelNames].sort().join(), series: new Set() });
  }

  histogram(name: string, help: string, buckets: readonly number[], labels: Labels = {}): Histogram {
    const family = this.#family(name, labels, () => new HistogramFamily(name, help, buckets));
    return (family as HistogramFamily).seriesOf(labels);
  }

  #family(name: string, labels: Labels, make: (labelNames: string[]) => Family): Family {
    const labelNames = Object.keys(labels).sort();
    const known = this.#families.getOrInsertComputed(name, () => ({
      family: make(labelNames),
      labelNames: labelNames.join(),
      series: new Set(),
    }));
    assert(known.labelNames === labelNames.join(), `metric ${name} is declared with labels ${known.labelNames} and ${labelNames.join()}`);
    known.series.add(JSON.stringify(labels));
    assert(known.series.size <= SERIES_MAX, `metric ${name} has more than ${SERIES_MAX} series`);
    return known.family;
  }
}

/**
 * Collects the series of a metric that is read at scrape time. If several series have the same labels, a gauge takes the last value, and a
 * counter their sum.
 */
async function listSamples({ name, type, help, labelNames, series }: ObservedFamily, slices: TimeSlices | undefined): Promise<Samples> {
  const values = new Map<string, Series & { readonly sharedLabels: Labels }>();
  let at = 0;
  for (const { labels, value } of series) {
    const key = JSON.stringify(labelNames.map((label) => labels[label]));
    values.set(key, { labels, sharedLabels: NO_LABELS, value: value + (type === "counter" ? (values.get(key)?.value ?? 0) : 0) });
    if (at++ % SAMPLES_AT_ONCE === 0 && slices?.isOver === true) await slices.next();
  }
  return { name, help, type, values: [...values.values()] };
}
