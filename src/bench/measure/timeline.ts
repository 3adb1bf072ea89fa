/** Latencies and rates over time, in constant memory. At the maximum number of points, adjacent pairs are merged. */
import type { TimelinePoint } from "../bench-result.ts";
import { Histogram } from "./histogram.ts";

export const MAX_POINTS = 360;

export class Span {
  readonly acknowledgements = new Histogram();
  readonly deliveries = new Histogram();
  busyMs = 0;
  lengthMs = 0;

  addAll(other: Span): this {
    this.acknowledgements.addAll(other.acknowledgements);
    this.deliveries.addAll(other.deliveries);
    this.busyMs += other.busyMs;
    this.lengthMs += other.lengthMs;
    return this;
  }

  toPoint(startMs: number): TimelinePoint {
    const { acknowledgements, deliveries, busyMs, lengthMs } = this;
    return {
      startMs: Math.round(startMs),
      lengthMs: Math.round(lengthMs),
      acknowledged: acknowledgements.count,
      delivered: deliveries.count,
      acknowledgementMs: acknowledgements.getPercentiles(),
      deliveryMs: deliveries.getPercentiles(),
      busyShare: Math.round(100 * Math.min(1, busyMs / Math.max(1, lengthMs))) / 100,
    };
  }
}

export class Timeline {
  readonly total = new Span();
  #spans: Span[] = [];
  #secondsPerPoint = 1;
  #seconds = 0;

  addSecond(second: Span): void {
    this.total.addAll(second);
    if (this.#seconds++ % this.#secondsPerPoint === 0) {
      if (this.#spans.length === MAX_POINTS) this.#halve();
      this.#spans.push(new Span());
    }
    this.#spans.at(-1)!.addAll(second);
  }

  listPoints(): TimelinePoint[] {
    let startMs = 0;
    return this.#spans.map((span) => {
      startMs += span.lengthMs;
      return span.toPoint(startMs - span.lengthMs);
    });
  }

  #halve(): void {
    this.#spans = this.#spans.flatMap((span, at, all) => (at % 2 === 0 ? span.addAll(all[at + 1]!) : []));
    this.#secondsPerPoint *= 2;
  }
}
