/**
 * Records in the metadata log which brokers of other zones this broker cannot reach. Another broker of this zone then becomes their relay,
 * which relays the requests of this zone's clients to them.
 *
 * The list has a second use. If clients cannot reach a broker, it is cordoned with the reason `unproven`, and must not be a relay. So it
 * lists all brokers of other zones as unreachable. All brokers choose the relays by this list.
 */
import type { Clock } from "../base/clock.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import type { Config } from "../config/config.ts";
import { hasMark } from "../metadata/balance/marks.ts";
import { changeUnreached, readUnreached } from "../metadata/balance/unreached.ts";
import { isServing } from "../metadata/broker-status.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { isAnswering, type PeerNetwork } from "../peer/peer-network.ts";
import type { Logger } from "../telemetry/telemetry.ts";

export interface ReachWatchOptions {
  readonly config: Pick<Config, "nodeId" | "rack">;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly peers: Pick<PeerNetwork, "getState">;
  readonly isDown: (nodeId: number) => boolean;
}

/** The time for which a broker must be silent before it is listed as unreachable, and must respond before it is removed from the list. */
const STEADY_MS = 5_000;
const WRITE_DEADLINE_MS = 5_000;

export class ReachWatch {
  readonly #options: ReachWatchOptions;
  /** By node id, the time since which a broker is reachable although the metadata log lists it as unreachable, or the reverse. */
  #differsSinceMs = new Map<number, number>();
  /**
   * True while the metadata log says that this broker reaches no broker of another zone, regardless of whether it does. A broker claims
   * that while it is cordoned as `unproven`, so that it is not chosen as a relay. The flag stays set until the claim has been removed
   * from the log.
   */
  #isListForMark = false;

  constructor(options: ReachWatchOptions) {
    this.#options = options;
  }

  /** Updates the stored list of brokers that this one cannot reach. Call it several times a second while topics are relayed. */
  async check(): Promise<void> {
    const { config, clock, metadata, peers, isDown } = this.#options;
    const { image } = metadata;
    const own = image.brokers().find(({ nodeId }) => nodeId === config.nodeId);
    if (own === undefined) return;
    const noted = readUnreached(image, own);
    const isUnproven = hasMark(image, own, "unproven");
    const nowMs = clock.monotonicMs();
    const differsSinceMs = new Map<number, number>();
    const unreached: number[] = [];
    for (const broker of image.brokers()) {
      const { nodeId, rack } = broker;
      if (rack === undefined || rack === config.rack) continue;
      if (isUnproven) unreached.push(nodeId);
      if (isUnproven || this.#isListForMark || !isServing(broker) || isDown(nodeId)) continue;
      const isNoted = noted.includes(nodeId);
      if (isAnswering(peers.getState(nodeId)) === isNoted) differsSinceMs.set(nodeId, this.#differsSinceMs.get(nodeId) ?? nowMs);
      const isDue = nowMs - (differsSinceMs.get(nodeId) ?? nowMs) >= STEADY_MS;
      if (isNoted !== isDue) unreached.push(nodeId);
    }
    this.#differsSinceMs = differsSinceMs;
    const isStored = unreached.length === noted.length && unreached.every((nodeId) => noted.includes(nodeId));
    this.#isListForMark = isUnproven || (this.#isListForMark && !isStored);
    if (isStored) return;
    // If this write to the metadata log fails, the next call of `check` repeats it.
    const outcomes = await metadata.alterConfigs([changeUnreached(image, own, unreached)], WRITE_DEADLINE_MS).catch(ignoreTrouble);
    if (outcomes?.[0] === "done" && !this.#isListForMark) this.#log(unreached);
  }

  #log(unreached: readonly number[]): void {
    const { logger } = this.#options;
    if (unreached.length === 0)
      logger.info("relay.reaches", "this broker reaches all running brokers of other zones again, and can be a zone proxy for them");
    else {
      const remedy = "Check the network between the brokers' peer listeners.";
      const message =
        "this broker cannot reach some brokers of other zones, so it is not their zone proxy; another broker of its zone is, if there is one";
      logger.warn("relay.unreached", message, { peers: unreached.join(","), remedy });
    }
  }
}
