/**
 * A broker that joins or comes back takes its share of the partitions from the others (`balance-plan.ts`), one batch at a time in the cluster.
 *
 * It waits until the same brokers have served for a while. So a rolling restart moves each partition about twice however many brokers there are, and a broker that
 * is about to leave gives its partitions away once. It happens once in the life of a process: what operators move after that stays where they want it.
 */

import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { listServing } from "../../metadata/broker-status.ts";
import { isAnswering, type PeerNetwork } from "../../peer/peer-network.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { PeerClusterAdmin } from "../peer-cluster-admin.ts";
import { planBalance } from "./balance-plan.ts";
import type { MoveQueue } from "./move-queue.ts";

export interface BalancerOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly admin: Pick<PeerClusterAdmin, "claimMoves" | "releaseMoves" | "move">;
  readonly peers: Pick<PeerNetwork, "getState">;
  readonly moves: Pick<MoveQueue, "hasGiven">;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

const TICK_MS = 250;
/** Brokers that are restarted one after another come back within it, mostly. */
const STEADY_MS = 5_000;
const ASK_WITHIN_MS = 5_000;

export class Balancer {
  readonly #options: BalancerOptions;
  readonly #received: { add(value: number): void };
  readonly #tasks: PeriodicTasks;
  #serving = "";
  #steadySinceMs = 0;
  #asked = 0;

  constructor(options: BalancerOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#received = options.metrics.counter(
      "weir_balance_partitions_total",
      "Partitions that this broker has asked other brokers for, to have its share after it joined.",
    );
  }

  start(): void {
    this.#tasks.every(TICK_MS, async () => {
      if (await this.#look()) this.close();
    });
  }

  close(): void {
    this.#tasks.close();
    this.#options.admin.releaseMoves();
  }

  /** True: this broker has its share, or somebody else has decided what it has. */
  async #look(): Promise<boolean> {
    const { metadata, admin, peers, moves, clock, nodeId, logger } = this.#options;
    if (!this.#isSteady()) {
      admin.releaseMoves();
      return false;
    }
    if (moves.hasGiven) return true;
    if (!(await admin.claimMoves())) return false;
    const silent = listServing(metadata.image)
      .map((broker) => broker.nodeId)
      .filter((other) => other !== nodeId && !isAnswering(peers.getState(other)));
    const batch = this.#tasks.isClosed ? [] : planBalance(metadata.image, nodeId, this.#asked > 0, silent);
    if (
      batch.length === 0 &&
      silent.length > 0 &&
      !this.#tasks.isClosed &&
      planBalance(metadata.image, nodeId, this.#asked > 0).length > 0
    ) {
      // The rest of the share has to come from a broker that does not answer now.
      this.#steadySinceMs = clock.monotonicMs();
      return false;
    }
    if (batch.length === 0) {
      if (this.#asked > 0) logger.info("balance.taken", "this broker has its share of the partitions", { asked: this.#asked });
      return true;
    }
    if (this.#asked === 0) logger.info("balance.wanted", "this broker has joined and takes its share of the partitions from the others");
    const outcomes = await admin.move(
      batch.map((id) => ({ ...id, toNodeId: nodeId })),
      ASK_WITHIN_MS,
    );
    const accepted = outcomes.filter((outcome) => outcome === "accepted").length;
    this.#asked += accepted;
    this.#received.add(accepted);
    // Their owner does not answer: it may be dead, and its partitions are given to others then.
    if (accepted === 0) this.#steadySinceMs = clock.monotonicMs();
    return false;
  }

  #isSteady(): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const serving = listServing(this.#options.metadata.image)
      .map(({ nodeId, brokerEpoch }) => `${nodeId}:${brokerEpoch}`)
      .join();
    if (serving !== this.#serving) {
      this.#serving = serving;
      this.#steadySinceMs = nowMs;
    }
    return nowMs - this.#steadySinceMs >= STEADY_MS;
  }
}
