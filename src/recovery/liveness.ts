/**
 * The checks that a CLI command makes before it declares a WAL lost: that its broker is not running, and that the WAL is not on this
 * machine. A running broker would be fenced, and would lose the records that it has acknowledged but not uploaded.
 *
 * - The command fails if the broker's process exists, its WAL is locked, or one of its addresses responds as that broker.
 * - Without `--force`, it fails if an address accepts connections and does not identify itself, or if the WAL's location cannot be read.
 * - If no address can be reached, a firewall or a changed address may be the cause. The command then watches the metadata log, and fails if
 *   the broker writes to it.
 *
 * The command also writes a metadata log entry that asks an unreachable broker for a sign of life (a suspicion). Even an idle broker must
 * respond to that. These checks precede a migration, which would silence a broker of an old release. A cluster below format 6 cannot store
 * a suspicion.
 */

import { mistake } from "../base/trouble.ts";
import { WalSearch } from "../broker/search/wal-search.ts";
import { acceptsConnections, askListeners } from "../broker/start/peer-check.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { findPeerListener, isRunning } from "../metadata/broker-status.ts";
import { allows } from "../metadata/cluster-format.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { MEMBER_NOTES } from "../metadata/maps/broker-notes.ts";
import { getStartRetry } from "./existing-cluster.ts";
import { STRANGER_WAIT_MS } from "./takeover-plan.ts";

export interface LivenessOptions {
  readonly config: Config;
  readonly world: World;
  readonly cluster: OpenedCluster;
  /**
   * True if the operator has passed `--force`. A check that cannot tell whether a broker is dead or its WAL is lost then passes. A check
   * that proves that the broker is running still fails.
   */
  readonly isForced: boolean;
  /** The advice for the operator in the error that says that a supposedly dead broker is still running. */
  readonly remedy: string;
}

const ANSWER_WITHIN_MS = 3_000;
/**
 * The time allowed for one upload. After a broker has acknowledged records, it records their upload in the metadata log within
 * `upload.interval.ms` plus this time.
 */
const UPLOAD_MS = 2_000;
const LONGEST_WATCH_MS = 30_000;
const WATCH_STEP_MS = 500;

/**
 * Checks that a broker is dead and that its WAL is lost, before a CLI command declares that WAL lost. A failed check throws an error that
 * ends the command with exit code 2.
 */
export class Liveness {
  readonly #options: LivenessOptions;
  readonly #image: ClusterImage;
  readonly #wals: WalSearch;
  /** The brokers that did not respond, but are not proven to be dead. */
  readonly #silent: BrokerState[] = [];

  constructor(options: LivenessOptions) {
    this.#options = options;
    this.#image = options.cluster.image;
    this.#wals = new WalSearch(options.config, options.world, this.#image);
  }

  async refuseRunning(broker: BrokerState): Promise<void> {
    const { world } = this.#options;
    const { nodeId, listeners } = broker;
    const image = this.#image;
    const isActive = isRunning(broker);
    const member = image.getMember(nodeId) ?? MEMBER_NOTES.get(image, nodeId)?.member;
    const condition = member !== undefined && isActive ? world.neighbours.readCondition(member) : "unknown";
    if (condition === "running") throw this.#alive(nodeId, `it is process ${member?.processId} on this machine`);
    if (condition === "stopped")
      throw this.#alive(nodeId, `its process ${member?.processId} on this machine is suspended, and may continue`);
    const wal = await this.#wals.find(broker.walId);
    if (wal.kind === "locked") throw this.#alive(nodeId, `a process has locked its WAL at ${wal.place}`);
    const hasEnded = condition === "gone" || wal.kind === "free";
    const peerPlace = isActive && !hasEnded ? findPeerListener(member) : undefined;
    const [addresses, hasPeerPort] = await Promise.all([
      askListeners({ clusterId: image.clusterId, nodeId, listeners }, world, ANSWER_WITHIN_MS),
      peerPlace !== undefined && acceptsConnections(peerPlace, world, ANSWER_WITHIN_MS),
    ]);
    const answering = addresses.find(({ state }) => state === "same-node");
    if (answering !== undefined) throw this.#alive(nodeId, `it responds at ${answering.host}:${answering.port}`);
    if (!isActive) return;
    const unknown = addresses.find(({ state }) => state === "tls-rejected" || state === "unidentified") ?? (hasPeerPort && peerPlace);
    if (unknown && !this.#options.isForced) {
      throw mistake(
        "broker-alive",
        `broker ${nodeId} may be running: its address ${unknown.host}:${unknown.port} accepts connections, but does not identify itself`,
        "stop that broker; if it is certainly gone and the address belongs to a proxy or another program, repeat the command with --force",
      );
    }
    if (!hasEnded) this.#silent.push(broker);
  }

  /** Whether the WAL is on this machine and can be read. */
  async isPresent(walId: string): Promise<boolean> {
    const { kind } = await this.#wals.find(walId);
    return kind === "free" || kind === "locked";
  }

  /** Rejects if a WAL that the operator wants to declare lost is on this machine. Its records can then still be recovered. */
  async refusePresent(walId: string, nodeId: number): Promise<void> {
    const wal = await this.#wals.find(walId);
    if (wal.kind === "free" || wal.kind === "locked") {
      const remedy = `start broker ${nodeId} with it, or move it away if it cannot be used`;
      throw mistake("wal-present", `WAL ${walId} is not lost: it is at ${wal.place}`, remedy);
    }
    if (wal.kind === "uncertain" && !this.#options.isForced) {
      const remedy = "repeat the command when it can be read; if the WAL is certainly lost, repeat the command with --force";
      throw mistake("wal-present", `WAL ${walId} may be on this machine: ${wal.reason}`, remedy);
    }
  }

  /**
   * Checks whether a broker that does not respond over the network still writes to the metadata log, and rejects if so. That reveals a
   * broker that runs behind a firewall, because it still reaches the bucket. The check takes a whole upload interval, so run it after all
   * other checks, just before a WAL is declared lost.
   */
  async refuseWriting(): Promise<void> {
    const { config, world, cluster } = this.#options;
    if (this.#silent.length === 0) return;
    const suspects = allows(this.#image, "sides") ? this.#silent : [];
    for (const { nodeId, brokerEpoch } of suspects) await cluster.suspect({ nodeId, brokerEpoch, senderNodeId: nodeId, reachedCount: 0 });
    const watchMs = Math.max(config.uploadIntervalMs + UPLOAD_MS, suspects.length > 0 ? STRANGER_WAIT_MS : 0);
    const steps = Math.ceil(Math.min(watchMs, LONGEST_WATCH_MS) / WATCH_STEP_MS);
    for (let step = 0; step < steps; step++) {
      await world.clock.sleep(WATCH_STEP_MS);
      let attempts = 0;
      await getStartRetry(world).run("reading the metadata log", () => {
        attempts++;
        return cluster.reach(cluster.image.slot + 1);
      });
      // This loop watches whether a supposedly dead broker still writes to the metadata log. If reading the log needed a retry, the object
      // store had an outage, in which a live broker could not have written either. So the watch starts over.
      if (attempts > 1) step = -1;
      for (const { nodeId, brokerEpoch, lastSequence } of this.#silent) {
        const now = cluster.image.getBroker(nodeId);
        if (now?.brokerEpoch !== brokerEpoch || now.lastSequence !== lastSequence)
          throw this.#alive(nodeId, "it cannot be reached from here, but it has just written to the object store");
      }
    }
  }

  #alive(nodeId: number, proof: string): Error {
    return mistake("broker-alive", `broker ${nodeId} is running: ${proof}`, this.#options.remedy);
  }
}
