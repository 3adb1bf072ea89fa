/** Metrics of a WAL's remote replica (*side*). */
import type { Counter, Histogram, Metrics } from "../../../telemetry/telemetry.ts";
import { CLUSTER_STORE, type SidePlace } from "./wal-side.ts";

const WRITE_SECONDS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5];
const KINDS = ["peer", "cluster-bucket", "other-bucket"] as const;

/** Declares the metrics of the WAL's remote replica, and returns the histogram for its write latency. */
export function declareSideMetrics(metrics: Metrics, getPlace: () => SidePlace, getStallMs: () => number): Histogram {
  for (const kind of KINDS) {
    const read = (): number => Number(kindOf(getPlace()) === kind);
    metrics.observedGauge("weir_wal_side", "1 for the kind of remote replica (side) that the WAL has now, and 0 for the others", read, {
      kind,
    });
  }
  metrics.observedGauge(
    "weir_wal_side_stall_seconds",
    "How long a write to the WAL's remote replica has made no progress; 0 when none is pending",
    () => getStallMs() / 1000,
  );
  return metrics.histogram(
    "weir_wal_side_write_seconds",
    "Time from sending a WAL commit to the remote replica until it is durable",
    WRITE_SECONDS,
  );
}

export type ChangeCounters = Readonly<Record<"succeeded" | "failed", Counter>>;

export function declareMirrorMetrics(metrics: Metrics, isDegraded: () => boolean): ChangeCounters {
  const read = (): number => Number(isDegraded());
  metrics.observedGauge(
    "weir_wal_mirror_degraded",
    "1 while a mirrored WAL has no working remote replica of the kind that `wal` names",
    read,
  );
  const count = (result: string): Counter =>
    metrics.counter("weir_wal_side_changes_total", "Switches of a mirrored WAL to another remote replica", { result });
  return { succeeded: count("succeeded"), failed: count("failed") };
}

export function declareExpressMetrics(metrics: Metrics, isFast: () => boolean): void {
  const help = "With `express:`: 1 while the WAL's remote replica is in a bucket of `zone.buckets`, 0 while it uses the cluster's bucket";
  metrics.observedGauge("weir_wal_side_fast", help, () => Number(isFast()));
}

function kindOf(place: SidePlace): (typeof KINDS)[number] {
  if (place.kind === "peer") return "peer";
  return place.store === CLUSTER_STORE ? "cluster-bucket" : "other-bucket";
}
