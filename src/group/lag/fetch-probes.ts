/**
 * Asks the brokers at which offsets the members of groups fetch. A Fetch names no group, so a member is recognized by its client id and its
 * host. The partition's leader is asked first. If it has not seen the member, the other brokers are asked too, because the member may fetch
 * through a broker in its own zone that forwards its requests.
 */

import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { ConsumedPartition, Fetcher, FetcherSource } from "../fetcher-source.ts";

export const LAG_FETCHERS = peerCall<readonly ConsumedPartition[], readonly (readonly Fetcher[] | null)[]>("lag-fetchers");

export interface FetchProbesOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly peers: Pick<PeerNetwork, "request" | "handle">;
  readonly fetchers: FetcherSource;
}

/** The most partitions in one request for fetch positions to another broker, and so in one round of the lag sampler. */
export const FETCH_QUERIES_MAX = 2_000;
/** The deadline of a request to another broker. */
const PEER_DEADLINE_MS = 3_000;

export class FetchProbes {
  readonly #options: FetchProbesOptions;

  constructor(options: FetchProbesOptions) {
    this.#options = options;
    options.peers.handle(LAG_FETCHERS, async (_, partitions) => this.#findHere(partitions));
  }

  /**
   * Returns, for each partition, the connections on any broker through which the assigned group member fetches it. The results are in the
   * order of `partitions`. A result is null if no connection was found and some broker could not answer.
   */
  async findFetchers(partitions: readonly ConsumedPartition[]): Promise<(readonly Fetcher[] | null)[]> {
    if (partitions.length === 0) return [];
    const { nodeId, metadata } = this.#options;
    const { image } = metadata;
    const owners = partitions.map(([topicId, , partition]) => image.getPartition(topicId, partition)?.ownerNodeId ?? -1);
    const found = partitions.map((): Fetcher[] => []);
    const unknown = new Set<number>();
    const ask = async (broker: number, indexes: readonly number[]): Promise<void> => {
      const asked = indexes.map((at) => partitions[at]!);
      const replies = asked.length === 0 || broker < 0 ? undefined : await this.#askBroker(broker, asked);
      for (const [index, at] of indexes.entries()) {
        if (replies?.[index]) found[at]!.push(...replies[index]);
        else unknown.add(at);
      }
    };
    await Promise.all(
      Array.from(
        Map.groupBy(partitions.keys(), (at) => owners[at]!),
        ([owner, indexes]) => ask(owner, indexes),
      ),
    );
    const unseen = [...partitions.keys()].filter((at) => found[at]!.length === 0);
    const brokers = new Set([nodeId, ...image.brokers().flatMap((broker) => (broker.isFenced ? [] : broker.nodeId))]);
    await Promise.all(
      Array.from(brokers, (broker) =>
        ask(
          broker,
          unseen.filter((at) => owners[at] !== broker),
        ),
      ),
    );
    return found.map((fetchers, at) => (fetchers.length === 0 && unknown.has(at) ? null : fetchers));
  }

  /** Asks a broker at which offsets the members fetch `partitions`. Returns undefined if the broker does not respond. */
  async #askBroker(broker: number, partitions: readonly ConsumedPartition[]): Promise<readonly (readonly Fetcher[] | null)[] | undefined> {
    const { nodeId, peers } = this.#options;
    return broker === nodeId
      ? this.#findHere(partitions)
      : peers.request(broker, LAG_FETCHERS, partitions, PEER_DEADLINE_MS).catch(ignoreTrouble);
  }

  #findHere(partitions: readonly ConsumedPartition[]): (readonly Fetcher[] | null)[] {
    return this.#options.fetchers.findFetchers(partitions, this.#options.clock.monotonicMs());
  }
}
