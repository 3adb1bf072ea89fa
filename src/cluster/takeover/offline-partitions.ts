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
import type { WalWait } from "../../protocol/waits/wal-wait.ts";
import { tryWordWait } from "../../protocol/waits/wal-wait-texts.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { isHeard, type PeerReport } from "./failure-detector.ts";
import type { Suspicions } from "./suspicions.ts";
import { findWalWait, type KnownWait } from "./wal-waits.ts";

export interface OfflinePartitionsOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly nodeId: number;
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
  /**
   * Says when to log that a failed broker's partitions are offline, by the id of that broker's WAL. `firstMs` is the earliest time for the
   * first message. `nextMs` has the earliest time for the next message, separately for each reason why the failover is delayed.
   */
  #logTimes = new Map<string, { readonly firstMs: number; readonly nextMs: Map<WalWait["cause"], number> }>();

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
  update(reports: readonly PeerReport[], suspicions: Pick<Suspicions, "findOpen">, listWaits: () => readonly KnownWait[]): void {
    const { metadata, clock } = this.#options;
    const downSlots = new Map<number, number>();
    for (const report of reports) {
      const { nodeId } = report.broker;
      const open = isHeard(report) ? undefined : suspicions.findOpen(report);
      if (open !== undefined && (open.leftMs <= 0 || open.isInherited || this.isDown(nodeId))) downSlots.set(nodeId, open.slot);
    }
    this.#downSlots = downSlots;
    const before = this.#logTimes;
    this.#logTimes = new Map();
    const nowMs = clock.monotonicMs();
    let known: readonly KnownWait[] | undefined;
    for (const { broker } of reports) {
      if (this.#isUp(broker) || !metadata.image.hasPartitionsOf(broker.walId)) continue;
      const times = before.get(broker.walId) ?? { firstMs: nowMs + FIRST_LOG_MS, nextMs: new Map() };
      this.#logTimes.set(broker.walId, times);
      if (nowMs < times.firstMs) continue;
      known ??= listWaits();
      const wait = this.#findWait(broker, reports, known);
      if (nowMs < (times.nextMs.get(wait.cause) ?? nowMs)) continue;
      times.nextMs.set(wait.cause, nowMs + LOG_EVERY_MS);
      this.#log(broker, wait);
    }
  }

  #isServed({ nodeId, walId }: WalState): boolean {
    const broker = this.#options.metadata.image.getBroker(nodeId);
    return broker?.walId === walId && this.#isUp(broker);
  }

  #isUp(broker: BrokerState): boolean {
    return isRunning(broker) && !this.isDown(broker.nodeId);
  }

  /**
   * Returns why the broker's partitions have no leader, for the log message. It uses only what this broker knows, whereas `weir cluster`
   * asks all brokers.
   */
  #findWait({ nodeId, walId }: BrokerState, reports: readonly PeerReport[], known: readonly KnownWait[]): WalWait {
    const { metadata, nodeId: ownId } = this.#options;
    const upNodeIds = [ownId, ...reports.filter(({ broker }) => this.#isUp(broker)).map(({ broker }) => broker.nodeId)];
    return findWalWait({ image: metadata.image, known, upNodeIds, reportingNodeIds: [ownId] }, nodeId, walId);
  }

  #log(broker: BrokerState, wait: WalWait): void {
    const { metadata, logger } = this.#options;
    const { nodeId, walId } = broker;
    const partitions = metadata.image.countPartitionsOf(walId);
    const { reason, outlook } = tryWordWait(wait, broker)!;
    const state = isRunning(broker) ? "does not respond" : "has stopped";
    const message = `${partitions} partitions of broker ${nodeId} have no leader, because it ${state}. ${reason}`;
    const remedy = `${outlook} \`weir cluster\` shows what all brokers know now.`;
    const device = metadata.image.getMember(nodeId)?.walPlace ?? "";
    logger.error("partitions.offline", message, { peer: nodeId, walId, partitions, cause: wait.cause, device, remedy });
  }
}
