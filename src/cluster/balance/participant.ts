/**
 * The part of the partition balancer that runs on every broker. It carries out the moves that the planning broker orders. It also tracks
 * whether this broker, after joining the cluster, has received its fair share of the partitions.
 */
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { isFaulty } from "../../metadata/balance/marks.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { AnyBroker } from "../load/any-broker.ts";
import type { LoadReport } from "../load/load-report.ts";
import type { MoveQueue } from "../moves/move-queue.ts";
import { findPlanner } from "./election.ts";
import { type Batch, GIVE, MOVE_REASONS, type MoveReason, SHARE } from "./round.ts";

export interface ParticipantOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch">;
  readonly peers: Pick<PeerNetwork, "getState">;
  readonly brokers: Pick<AnyBroker, "handle">;
  readonly moves: Pick<MoveQueue, "give" | "isBusy" | "onRequested">;
  /** The setting `auto.leader.rebalance.enable`. If it is false, the balancer moves no partitions to this broker. */
  readonly isBalanced: boolean;
  readonly nodeId: number;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

const NAMED_PARTITIONS = 10;

export class Participant {
  readonly #options: ParticipantOptions;
  readonly #given: ReadonlyMap<MoveReason, Counter>;
  readonly #received: Counter;
  #share: LoadReport["share"] = "wanted";
  #askedCount = 0;

  constructor(options: ParticipantOptions) {
    const { brokers, moves, metrics } = options;
    this.#options = options;
    const help = "Partitions that this broker has moved to other brokers for the balancer.";
    this.#given = new Map(MOVE_REASONS.map((reason) => [reason, metrics.counter("weir_balance_moves_total", help, { reason })]));
    this.#received = metrics.counter("weir_balance_partitions_total", "Partitions that were to move to this broker because it had joined.");
    brokers.handle(GIVE, (from, batches) => this.#giveAll(from, batches));
    brokers.handle(SHARE, async (_from, { asked }) => this.#noteShare(asked));
    // The balancer fills a new broker with partitions. It must stop doing so once an operator has moved partitions away from that broker.
    moves.onRequested(() => {
      this.#share = "taken";
    });
  }

  describe(): Pick<LoadReport, "isBalanced" | "share" | "isMoving"> {
    const { metadata, moves, nodeId } = this.#options;
    // A broker that is cordoned for a fault reports that balancing is off. It then gives no partitions by load, and is not marked slow.
    const isBalanced = this.#options.isBalanced && !isFaulty(metadata.image, { nodeId, brokerEpoch: metadata.brokerEpoch });
    return { isBalanced, share: this.#share, isMoving: moves.isBusy };
  }

  /** Asks the balancer to move a fair share of the partitions to this broker, as for a broker that has just joined. */
  wantShare(): void {
    this.#share = "wanted";
    this.#askedCount = 0;
  }

  #noteShare(asked: number): void {
    const { logger } = this.#options;
    if (this.#share === "taken") return;
    if (asked > 0 && this.#share === "wanted")
      logger.info("balance.wanted", "this broker has joined and takes its share of the partitions from the others");
    if (asked === 0 && this.#share === "begun")
      logger.info("balance.taken", "this broker has its share of the partitions", { asked: this.#askedCount });
    this.#share = asked > 0 ? "begun" : "taken";
    this.#askedCount += asked;
    this.#received.add(asked);
  }

  async #giveAll(from: number, batches: readonly Batch[]): Promise<readonly number[]> {
    const { metadata, peers, nodeId } = this.#options;
    if (findPlanner(metadata.image, peers, nodeId) !== from) return [];
    return Promise.all(batches.map((batch) => this.#give(batch)));
  }

  async #give({ toNodeId, reason, why, partitions }: Batch): Promise<number> {
    const { metadata, moves, logger } = this.#options;
    const moved = await moves.give(partitions, toNodeId, why, reason === "coordinators");
    this.#given.get(reason)?.add(moved.length);
    const names = moved
      .slice(0, NAMED_PARTITIONS)
      .map(({ topicId, partition }) => `${metadata.image.getTopicById(topicId)?.name}:${partition}`);
    const fields = { reason, to: toNodeId, moved: moved.length, dropped: partitions.length - moved.length };
    const listed = `${names.join(",")}${moved.length > names.length ? ",..." : ""}`;
    if (moved.length > 0)
      logger.info("balance.move", `partitions have moved to broker ${toNodeId}: ${why}`, { ...fields, partitions: listed });
    else logger.info("balance.move-dropped", `a planned partition move to broker ${toNodeId} was late, rejected or replaced`, fields);
    return moved.length;
  }
}
