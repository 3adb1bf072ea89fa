/** Exposes the last sample of consumer lag as metrics, so a scrape waits for nothing. */
import type { Metrics, Series } from "../../telemetry/telemetry.ts";
import { LAG_SERIES_MAX } from "../group-metrics.ts";
import { byUrgency, type TopicLag } from "./watched-group.ts";

const LABELS = ["consumergroup", "topic"];

export function declareLagMetrics(metrics: Metrics, sampler: { readonly lags: readonly TopicLag[]; readonly skippedCount?: number }): void {
  function* list(read: (lag: TopicLag) => number | undefined): Generator<Series> {
    const { lags } = sampler;
    for (const lag of lags.length <= LAG_SERIES_MAX ? lags : lags.toSorted(byUrgency).slice(0, LAG_SERIES_MAX)) {
      const value = read(lag);
      if (value !== undefined) yield { labels: { consumergroup: lag.groupId, topic: lag.topic }, value };
    }
  }
  metrics.observedSeries(
    "weir_group_lag_records",
    "Records of a topic that a group of any type has not read yet. Its coordinator samples this every 10 s.",
    LABELS,
    () => list(({ lag }) => lag),
  );
  metrics.observedSeries(
    "weir_group_lag_seconds",
    "For how long the oldest of those records has waited. Markers and aborted records do not count.",
    LABELS,
    () => list(({ lagMs }) => (lagMs === undefined ? undefined : lagMs / 1000)),
  );
  metrics.observedGauge(
    "weir_group_topic_lags_omitted",
    "Pairs of group and topic whose lag is not exposed because there are too many. Groups with members come first, and then those that have committed last.",
    () => Math.max(0, sampler.lags.length - LAG_SERIES_MAX) + (sampler.skippedCount ?? 0),
  );
}
