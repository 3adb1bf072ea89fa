/** The metrics of copying, for each cluster link that has had partitions at this broker. */
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { LinkCopier } from "./link-copier.ts";
import { isDeletedAtSource } from "./stops.ts";

export function observeCopies(metrics: Metrics, copiers: ReadonlyMap<string, LinkCopier>): void {
  const listLive = ({ copies }: LinkCopier) => copies.values().filter(({ entry }) => !isDeletedAtSource(entry));
  const declare = (name: string, help: string, read: (copier: LinkCopier) => number): void =>
    metrics.observedSeries(name, help, ["link"], () => [...copiers].map(([link, copier]) => ({ labels: { link }, value: read(copier) })));
  declare(
    "weir_link_lag_seconds",
    "Seconds of records that a failover could lose, for this broker's worst partition. It is +Inf until a first backfill has ended.",
    (copier) => listLive(copier).reduce((worst, { lagMs = Number.POSITIVE_INFINITY }) => Math.max(worst, lagMs), 0) / 1000,
  );
  declare(
    "weir_link_lag_records",
    "Offsets by which this broker's linked partitions lag behind the end offsets that the source reported last.",
    (copier) => listLive(copier).reduce((sum, { lagRecords }) => sum + lagRecords, 0),
  );
  declare(
    "weir_link_copied_bytes_total",
    "Bytes of the batches that this broker has copied from a link's source.",
    ({ counts }) => counts.copiedBytes,
  );
  declare(
    "weir_link_skipped_offsets_total",
    "Offsets that a link's source deleted before they were copied.",
    ({ counts }) => counts.skippedOffsets,
  );
  declare(
    "weir_link_fetch_errors_total",
    "Failed attempts to fetch a partition from a link's source. A change of leader at the source also counts.",
    ({ counts }) => counts.fetchErrors,
  );
}
