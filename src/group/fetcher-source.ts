/**
 * How a broker reports the offsets at which the members of groups fetch. `api/applications/fetch-positions.ts` implements the interface.
 */

/** A partition, and the group member that it is assigned to. The client id is truncated, and the host has a leading "/", as in Kafka. */
export type ConsumedPartition = readonly [topicId: string, topic: string, partition: number, clientId: string, host: string];

/** A wildcard host. A query with this host matches a member's fetches from any host. */
export const ANY_HOST = "";

export const cutClientId = (clientId: string): string => clientId.slice(0, 255);

/** How one client connection has been fetching one partition. */
export interface Fetcher {
  /** The offset in the connection's last fetch. The client has received all records below it. */
  readonly offset: number;
  /** The time since the connection last fetched the partition. */
  readonly idleMs: number;
  readonly firstOffset: number;
  /** The time since the connection first fetched the partition. */
  readonly ageMs: number;
  /** True if the connection asked for the partition's end offset before its first fetch, as `auto.offset.reset=latest` does. */
  readonly hasAskedForEnd: boolean;
  /**
   * Set if the consumer on this connection has rewound to an earlier offset. `count` is how many times in a row it has gone back to
   * `offset`, and `idleMs` is the time since it last did.
   */
  readonly rewind?: { readonly offset: number; readonly count: number; readonly idleMs: number };
}

export interface FetcherSource {
  /**
   * Returns, for each partition, the connections on this broker through which the assigned group member fetches it. The results are in the
   * order of `partitions`. A result is null if this broker cannot tell. `nowMs` is monotonic.
   */
  findFetchers(partitions: readonly ConsumedPartition[], nowMs: number): (readonly Fetcher[] | null)[];
}
