/**
 * Implements a histogram metric with all its series, in the form that prom-client's registry reads. It replaces prom-client's own
 * histogram, which looks up its labels and buckets by name at each observation. That took 7 % of the CPU time of a small Produce request.
 */
import type { MetricObjectWithValues, MetricType, MetricValueWithName } from "prom-client";
import { assert } from "../base/assert.ts";
import type { Histogram } from "./telemetry.ts";

type Labels = Readonly<Record<string, string>>;
type Sample = MetricValueWithName<string>;

class HistogramSeries implements Histogram {
  readonly labels: Labels;
  readonly #bounds: readonly number[];
  /** The count of each bucket, not cumulative. The last one is for values above all bounds. */
  readonly counts: Float64Array;
  sum = 0;

  constructor(bounds: readonly number[], labels: Labels) {
    this.labels = labels;
    this.#bounds = bounds;
    this.counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    assert(Number.isFinite(value), "a histogram takes finite numbers");
    let bucket = 0;
    while (bucket < this.#bounds.length && value > this.#bounds[bucket]!) bucket++;
    this.counts[bucket]! += 1;
    this.sum += value;
  }
}

export class HistogramFamily {
  readonly name: string;
  readonly #help: string;
  readonly #bounds: readonly number[];
  readonly #series = new Map<string, HistogramSeries>();

  /** `bounds` are the upper bounds of the buckets, in ascending order. */
  constructor(name: string, help: string, bounds: readonly number[]) {
    this.name = name;
    this.#help = help;
    this.#bounds = [...bounds];
  }

  seriesOf(labels: Labels): Histogram {
    return this.#series.getOrInsertComputed(JSON.stringify(labels), () => new HistogramSeries(this.#bounds, labels));
  }

  async get(): Promise<MetricObjectWithValues<Sample>> {
    const values = [...this.#series.values()].flatMap((series) => this.#listSamples(series));
    return { name: this.name, help: this.#help, type: "histogram" as unknown as MetricType, aggregator: "sum", values, collect: () => {} };
  }

  /**
   * Returns the samples of one series. A series with labels is left out until its first observation. For example, most of the 80 Kafka APIs
   * are never used, and their series would be empty.
   */
  #listSamples({ labels, counts, sum }: HistogramSeries): Sample[] {
    let count = 0;
    const buckets = Array.from(counts, (inBucket, bucket) => {
      count += inBucket;
      return { metricName: `${this.name}_bucket`, labels: { le: this.#bounds[bucket] ?? "+Inf", ...labels }, value: count };
    });
    if (count === 0 && Object.keys(labels).length > 0) return [];
    return [...buckets, { metricName: `${this.name}_sum`, labels, value: sum }, { metricName: `${this.name}_count`, labels, value: count }];
  }
}
