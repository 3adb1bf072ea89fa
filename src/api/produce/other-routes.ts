/**
 * Detects when a producer's earlier batch for a partition may have gone to another broker. That is possible if the partition has just moved
 * here, if its zone proxy (relay) has just changed, or if the proxy says so. The other broker may have rejected that batch, or may still
 * hold it.
 *
 * For example, Java's producer sends batch 2 to the new leader while batch 1 is still in flight at the old leader. This sequence gap is not
 * the client's fault, so batch 2 gets the retriable NOT_LEADER_OR_FOLLOWER. The client then retries batch 1 before batch 2. If batch 2 is
 * still out of order when it arrives again, the client has given up batch 1, and is told of the gap.
 */

import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { PendingAppend } from "./produce-answers.ts";

export type OtherRouteServices = Pick<ApiServices, "clock" | "config" | "relay">;

/**
 * The maximum number of out-of-order batches for which the broker remembers that it has already asked for a retry. A batch that is
 * forgotten too early only causes one more retry.
 */
const MAX_EARLY_BATCHES = 10_000;

export class OtherRoutes {
  readonly #services: OtherRouteServices;
  readonly #earlyBatches = new BoundedMap<string, true>(MAX_EARLY_BATCHES);

  constructor(services: OtherRouteServices) {
    this.#services = services;
  }

  mayHaveEarlierBatch(topic: TopicView, log: PartitionLog, { relayed }: RequestContext): boolean {
    const { clock, relay, config } = this.#services;
    if (log.expectsFirstBatches(clock.monotonicMs()) || relayed?.mayOvertake === true) return true;
    return relay?.routes.hasChangedLately(topic, config.nodeId) === true;
  }

  /**
   * Returns true if an out-of-order batch may merely have overtaken its predecessor, so that the client should retry it. That happens only
   * once for each batch.
   */
  isEarly({ topic, batch }: PendingAppend, log: PartitionLog, context: RequestContext): boolean {
    if (log.hasSequenceOf(batch) || !this.mayHaveEarlierBatch(topic, log, context)) return false;
    const key = `${log.topicId}/${log.partition}/${batch.producerId}/${batch.producerEpoch}/${batch.baseSequence}`;
    if (this.#earlyBatches.has(key)) return false;
    this.#earlyBatches.set(key, true);
    return true;
  }
}
