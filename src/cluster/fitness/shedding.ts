/**
 * Moves away the partitions that this broker cannot serve. The controller chooses their new leaders. As in a drain, even partitions that
 * are pinned to this broker move.
 */

import { isLeaving, isProvenFaulty } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { BATCH_PARTITIONS, type HandOver } from "../../partition/hand-over.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { isAnswering, type PeerNetwork } from "../../peer/peer-network.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";

export interface Surroundings {
  readonly metadata: { readonly image: ClusterImage };
  readonly peers: Pick<PeerNetwork, "getState">;
  readonly nodeId: number;
}

/**
 * Returns whether another reachable, healthy broker could take this broker's partitions. If none could, this broker keeps them. So a fault
 * that moves along with the partitions cannot empty every broker.
 */
export function hasFitReceiver({ metadata: { image }, peers, nodeId }: Surroundings): boolean {
  return listServing<BrokerState>(image).some((broker) => {
    const state = peers.getState(broker.nodeId);
    const isThere = isAnswering(state) && state?.isDraining !== true && state?.isCutOff !== true;
    return broker.nodeId !== nodeId && isThere && !isProvenFaulty(image, broker) && !isLeaving(image, broker);
  });
}

export interface SheddingOptions extends Surroundings {
  readonly ownership: Pick<Ownership, "leaderEpochOf">;
  readonly handOver: Pick<HandOver, "handOver">;
  readonly getWork: (id: StreamId) => number;
  /**
   * Returns true while this broker's uploads to the object store are stalled. A partition can move only after its records are uploaded, so
   * an attempt to move it would only pause it.
   */
  readonly isUploadStalled: () => boolean;
}

export class Shedding {
  readonly #options: SheddingOptions;
  #underWay: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(options: SheddingOptions) {
    this.#options = options;
  }

  get isPossible(): boolean {
    return !this.#isClosed && hasFitReceiver(this.#options) && !this.#options.isUploadStalled();
  }

  /**
   * Transfers the leadership of `partitions` to other brokers, and returns the partitions that have moved. It skips those that this broker
   * no longer leads. Rejects with a Trouble (an expected error).
   */
  async shed(partitions: Iterable<StreamId>, why: string): Promise<readonly StreamId[]> {
    const { ownership, handOver, getWork } = this.#options;
    const unique = new Map(Array.from(partitions, ({ topicId, partition }) => [streamKey({ topicId, partition }), { topicId, partition }]));
    const own = [...unique.values()].filter((id) => ownership.leaderEpochOf(id.topicId, id.partition) !== undefined);
    const moved: StreamId[] = [];
    for (let first = 0; first < own.length && this.isPossible; first += BATCH_PARTITIONS) {
      const handing = handOver.handOver(own.slice(first, first + BATCH_PARTITIONS), { why, getWork });
      this.#underWay = handing.catch(() => {});
      moved.push(...(await handing).moved);
    }
    return moved;
  }

  /** Stops further hand-overs. Returns a promise that resolves when the current hand-over has ended, and never rejects. */
  close(): Promise<unknown> {
    this.#isClosed = true;
    return this.#underWay;
  }
}
