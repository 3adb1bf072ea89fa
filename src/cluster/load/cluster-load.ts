/**
 * Keeps the cluster-wide load stats that this broker last received from the balancer, and exports them as metrics for autoscalers. If the
 * stats are out of date, the metrics are absent instead of 0.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { Loads } from "../../controller/placement/placement.ts";
import { isFaulty, isLeaving } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import { countBrokersPerMachine } from "../../metadata/machines.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import { type ClusterStats, FRESH_MS, type ScalingStats } from "./load-report.ts";

export interface ClusterLoadOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly metrics: Metrics;
}

/**
 * The time for which a broker's reported load is kept for choosing partition leaders. The load of a failed broker is needed until its
 * failover has ended.
 */
const PLACEMENT_MS = 30_000;

export class ClusterLoad {
  readonly #options: ClusterLoadOptions;
  #heard: { readonly stats: ClusterStats; readonly atMs: number } | undefined;
  readonly #loads = new Map<number, { readonly work: number; readonly capacity: number; readonly atMs: number }>();

  constructor(options: ClusterLoadOptions) {
    this.#options = options;
    const use =
      "Load, with relaying and the overhead of requests without records, divided by the capacity of the brokers that are not cordoned by a mark";
    const wanted = "How many average brokers would be 60 % utilized, as the highest number within `scaling.window.ms`";
    const machines = "How many machines the wanted brokers need, with the median number of brokers on each";
    this.#export("weir_cluster_use", "weir_zone_use", use, (stats) => stats.use);
    this.#export("weir_cluster_brokers_wanted", "weir_zone_brokers_wanted", wanted, (stats) => stats.brokersWanted);
    this.#export("weir_cluster_machines_wanted", "weir_zone_machines_wanted", machines, ({ brokersWanted }, zone) =>
      Math.ceil(brokersWanted / countBrokersPerMachine(options.metadata.image, ({ rack }) => zone === undefined || rack === zone)),
    );
  }

  /** The latest load stats of the cluster, or undefined if the broker that runs the balancer has sent none within `FRESH_MS`. */
  get stats(): ClusterStats | undefined {
    return this.#heard !== undefined && this.#ageOf(this.#heard) <= FRESH_MS ? this.#heard.stats : undefined;
  }

  note(stats: ClusterStats): void {
    const atMs = this.#options.clock.monotonicMs();
    // Ignore empty stats. They come from a broker that has just begun to run the balancer, and has not polled the brokers' load yet.
    if (stats.loads.length > 0) this.#heard = { stats, atMs };
    for (const { nodeId, work, capacity } of stats.loads) this.#loads.set(nodeId, { work, capacity, atMs });
    for (const [nodeId, load] of this.#loads) if (this.#ageOf(load) > PLACEMENT_MS) this.#loads.delete(nodeId);
  }

  /** Returns each broker's load, for choosing partition leaders. Brokers that have just failed are included. */
  getLoads(): Loads | undefined {
    return this.#heard === undefined || this.#ageOf(this.#heard) > PLACEMENT_MS ? undefined : this.#loads;
  }

  /**
   * Returns the utilization that the brokers would have if only the remaining ones carried the cluster's whole load. A broker remains if it
   * is serving, and is not leaving, faulty or suspected of having failed. A broker that has not reported its capacity yet is assumed to
   * have the mean capacity. Returns Infinity if no broker remains, and undefined if the load is unknown.
   */
  getUseOfStaying(): number | undefined {
    const { image } = this.#options.metadata;
    const loads = this.stats?.loads;
    if (loads === undefined) return undefined;
    const usualCapacity = loads.reduce((sum, { capacity }) => sum + capacity, 0) / loads.length;
    const staying = listServing(image).filter(
      (broker) => !isLeaving(image, broker) && !isFaulty(image, broker) && image.getSuspicion(broker.nodeId) === undefined,
    );
    const capacity = staying.reduce((sum, { nodeId }) => sum + (this.#loads.get(nodeId)?.capacity ?? usualCapacity), 0);
    return capacity === 0 ? Number.POSITIVE_INFINITY : loads.reduce((sum, { work }) => sum + work, 0) / capacity;
  }

  #ageOf({ atMs }: { readonly atMs: number }): number {
    return this.#options.clock.monotonicMs() - atMs;
  }

  #export(clusterName: string, zoneName: string, help: string, getValue: (stats: ScalingStats, zone?: string) => number): void {
    const { metrics } = this.#options;
    const absent = "Absent while reports of brokers are missing.";
    metrics.observedSeries(clusterName, `${help}. ${absent}`, [], () => {
      const cluster = this.stats?.scaling?.cluster;
      return cluster === undefined ? [] : [{ labels: {}, value: getValue(cluster) }];
    });
    metrics.observedSeries(zoneName, `${help}, for each broker.rack. ${absent}`, ["zone"], () =>
      Array.from(this.stats?.scaling?.zones ?? [], ([zone, stats]) => ({ labels: { zone }, value: getValue(stats, zone) })),
    );
  }
}
