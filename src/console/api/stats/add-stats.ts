/** Sums the throughput, size and latency stats that the brokers report. It does no IO. */

import { forEachInSlices, groupInSlices } from "../../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../../base/time-slices.ts";
import { addTo, type RateFields, type StatsReport } from "../../../protocol/stats-report.ts";
import type { Latency, Rates, TopicStats } from "./stats-schemas.ts";

export const round = (value: number): number => Math.round(value * 100) / 100;

export function nameRates(rates: RateFields): Rates {
  const [producedBytes = 0, producedRecords = 0, fetchedBytes = 0, fetchedRecords = 0] = rates.map(round);
  return { producedBytes, producedRecords, fetchedBytes, fetchedRecords };
}

/**
 * Sums the brokers' rates and stored bytes for each topic. Every broker reports the same uploaded bytes, so those are counted once. The
 * bytes that are not uploaded yet are known only to each leader, so those are summed.
 */
export async function addTopics(slices: TimeSlices, reports: Iterable<StatsReport>): Promise<Map<string, TopicStats>> {
  const rows = Iterator.from(reports).flatMap(({ topics }) => topics);
  const topics = new Map<string, TopicStats>();
  await forEachInSlices(slices, await groupInSlices(slices, rows, (row) => row.name), ([name, shares]) => {
    const rates = shares.reduce<number[]>((sum, share) => addTo(sum, share.rates), []);
    const storedBytes = shares.reduce((sum, { tailBytes }) => sum + tailBytes, shares[0]!.uploadedBytes);
    topics.set(name, { ...nameRates(rates), storedBytes });
  });
  return topics;
}

/**
 * Estimates p50 and p99 from a histogram. It interpolates within a histogram bucket, as Prometheus does. Returns null if the histogram is
 * empty.
 */
export function estimateLatency(boundsMs: readonly number[], counts: readonly number[]): Latency | null {
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total === 0 || boundsMs.length === 0) return null;
  const quantile = (share: number): number => {
    let left = total * share;
    for (const [bucket, upperMs] of boundsMs.entries()) {
      const [count, lowerMs] = [counts[bucket] ?? 0, boundsMs[bucket - 1] ?? 0];
      if (count >= left) return round(lowerMs + ((upperMs - lowerMs) * left) / count);
      left -= count;
    }
    return boundsMs.at(-1)!;
  };
  return { p50Ms: quantile(0.5), p99Ms: quantile(0.99) };
}
