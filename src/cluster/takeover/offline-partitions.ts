/**
 * Knows which partitions have no leader because their broker is down, and tells the operator why.
 *
 * A broker is down when this broker cannot reach it, and it has not responded to a request for a sign of life in the metadata log (a
 * *suspicion*). Clients are then told that its partitions have no leader. A broker that responds through the log is never down.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState, WalState } from "../../metadata/entities.ts";
import { isInUse } from "../../metadata/takeovers/remote-wals.ts";
import { describeSide } from "../../storage/wal/sides/wal-side.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { isHeard, type PeerReport } from "./failure-detector.ts";
import type { Suspicions } from "./suspicions.ts";

export interface OfflinePartitionsOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** An error is logged once a broker's partitions have had no leader for this long. A normal failover ends sooner, and so logs none. */
const FIRST_LOG_MS = 5_000;
const LOG_EVERY_MS = 300_000;

export class OfflinePartitions {
  readonly #options: OfflinePartitionsOptions;
  /**
   * The brokers that are considered down, by node id. Each of them was asked through the metadata log to prove that it is alive, and has
   * not responded. The value is the number of the log entry with that request.
   */
  #downSlots = new Map<number, number>();
  /** Maps a WAL id to the time of the next log message which reports that the WAL's partitions are offline. */
  #nextLogMs = new Map<string, number>();

  constructor(options: OfflinePartitionsOptions) {
    const { metadata, metrics } = options;
    this.#options = options;
    metrics.observedGauge("weir_offline_partitions", "Partitions of the cluster that have no leader, as this broker sees it.", () =>
      [...metadata.image.wals()].reduce((sum, wal) => sum + (this.#isServed(wal) ? 0 : metadata.image.countPartitionsOf(wal.walId)), 0),
    );
  }

  /**
   * Returns whether the broker `nodeId` has failed to prove in time that it is alive, although the metadata log still lists it as running.
   */
  isDown(nodeId: number): boolean {
    const slot = this.#downSlots.get(nodeId);
    return slot !== undefined && slot === this.#options.metadata.image.getSuspicion(nodeId)?.slot;
  }

  /** Decides which brokers are down, and logs their offline partitions. It is called at each check of the other brokers. */
  update(reports: readonly PeerReport[], suspicions: Pick<Suspicions, "findOpen">): void {
    const { metadata, clock } = this.#options;
    const downSlots = new Map<number, number>();
    for (const report of reports) {
      const { nodeId } = report.broker;
      const open = isHeard(report) ? undefined : suspicions.findOpen(report);
      if (open !== undefined && (open.leftMs <= 0 || open.isInherited || this.isDown(nodeId))) downSlots.set(nodeId, open.slot);
    }
    this.#downSlots = downSlots;
    const before = this.#nextLogMs;
    this.#nextLogMs = new Map();
    for (const { broker } of reports) {
      if (this.#isUp(broker) || !metadata.image.hasPartitionsOf(broker.walId)) continue;
      const dueMs = before.get(broker.walId) ?? clock.monotonicMs() + FIRST_LOG_MS;
      const isDue = clock.monotonicMs() >= dueMs;
      if (isDue) this.#log(broker);
      this.#nextLogMs.set(broker.walId, isDue ? dueMs + LOG_EVERY_MS : dueMs);
    }
  }

  #isServed({ nodeId, walId }: WalState): boolean {
    const broker = this.#options.metadata.image.getBroker(nodeId);
    return broker?.walId === walId && this.#isUp(broker);
  }

  #isUp(broker: BrokerState): boolean {
    return isRunning(broker) && !this.isDown(broker.nodeId);
  }

  #log(broker: BrokerState): void {
    const { metadata, logger } = this.#options;
    const { nodeId, walId } = broker;
    const partitions = metadata.image.countPartitionsOf(walId);
    const { reason, remedy } = this.#explain(broker);
    const message = `${partitions} partitions of broker ${nodeId} have no leader: ${reason}`;
    logger.error("partitions.offline", message, { peer: nodeId, walId, partitions, remedy });
  }

  #explain(broker: BrokerState): { readonly reason: string; readonly remedy: string } {
    const { image } = this.#options.metadata;
    const { nodeId, walId } = broker;
    const remoteWal = image.getRemoteWal(walId);
    const state = isRunning(broker) ? "it does not respond" : "it has stopped";
    const byDevice = "attach its volume to another machine and run `weir wal evacuate --device PATH` there";
    const abandon = `\`weir wal abandon ${walId}\` gives up the records that were not uploaded`;
    if (remoteWal === undefined) {
      const place = image.getMember(nodeId)?.walPlace || "place unknown";
      return {
        reason: `${state}, and only its device (${place}) has their newest records`,
        remedy: `start that broker again, or ${byDevice}; if the volume is lost, ${abandon}`,
      };
    }
    const holder = remoteWal.side.place.kind === "peer" ? image.getBroker(remoteWal.side.place.nodeId) : undefined;
    if (isInUse(remoteWal) && remoteWal.side.place.kind === "peer" && (holder === undefined || !this.#isUp(holder))) {
      return {
        reason: `${state}, and broker ${remoteWal.side.place.nodeId}, which stores its WAL replica, is down too`,
        remedy: `start either broker again with its volume, or ${byDevice}; if both volumes are lost, ${abandon}`,
      };
    }
    return {
      reason: `${state}, and its takeover from ${describeSide(remoteWal.side)} has not ended after ${remoteWal.attempt?.count ?? 0} attempts`,
      remedy: "look for takeover.failed in the logs of all brokers; the takeover is repeated until it succeeds",
    };
  }
}
