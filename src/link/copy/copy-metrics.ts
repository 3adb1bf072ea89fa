/** The metrics of copying, for each cluster link that has had partitions at this broker. */
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { LinkCopier } from "./link-copier.ts";
import { isDeletedAtSource } from "./stops.ts";

export function observeCopies(metrics: Metrics, copiers: ReadonlyMap<string, LinkCopier>): void {
  const listLive = ({ copies }: LinkCopier) => copies.values().filter(({ entry }) => !isDeletedAtSource(entry));
  const each = (read: (copier: LinkCopier) => number) => () =>
    [...copiers].map(([link, copier]) => ({ labels: { link }, value: read(copier) }));
  metrics.observedSeries(
    "weir_link_lag_seconds",
    "Seconds of records that a failover could lose, for this broker's worst partition. It is +Inf until a first backfill has ended.",
    ["link"],
    each((copier) => listLive(copier).reduce((worst, { lagMs = Number.POSITIVE_INFINITY }) => Math.max(worst, lagMs), 0) / 1000),
  );
  metrics.observedSeries(
    "weir_link_lag_records",
    "Offsets by which this broker's linked partitions lag behind the end offsets that the source reported last.",
    ["link"],
    each((copier) => listLive(copier).reduce((sum, { lagRecords }) => sum + lagRecords, 0)),
  );
  metrics.observedSeries(
    "weir_link_copied_bytes_total",
    "Bytes of the batches that this broker has copied from a link's source.",
    ["link"],
    each(({ counts }) => counts.copiedBytes),
  );
  metrics.observedSeries(
    "weir_link_skipped_offsets_total",
    "Offsets that a link's source deleted before they were copied.",
    ["link"],
    each(({ counts }) => counts.skippedOffsets),
  );
  metrics.observedSeries(
    "weir_link_fetch_errors_total",
    "Failed attempts to fetch a partition from a link's source. A change of leader at the source also counts.",
    ["link"],
    each(({ counts }) => counts.fetchErrors),
  );
}
