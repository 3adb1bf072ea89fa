/**
 * Chooses the relays. Each partition leader (owner) gets one relay in every other availability zone. The choice is a
 * pure function, so all brokers with the same input get the same result.
 *
 * It uses rendezvous hashing. The leader's node id is hashed with each candidate's, and the highest hash wins. Candidates that already
 * serve their fair share of leaders are skipped. So the relays of a zone serve about equal numbers of leaders, and few assignments change
 * when a broker joins or leaves.
 */

export interface ZonedBroker {
  readonly nodeId: number;
  readonly zone: string;
  readonly mayRelay: boolean;
  /** The leaders that this broker cannot reach. */
  readonly unreached: readonly number[];
}

/**
 * The node id of the relay, by the leader's node id and then by zone. A zone is missing if none of its brokers can be that leader's
 * relay.
 */
export type RelayMap = ReadonlyMap<number, ReadonlyMap<string, number>>;

export function mapRelays(brokers: readonly ZonedBroker[]): RelayMap {
  const sorted = brokers.toSorted((left, right) => left.nodeId - right.nodeId);
  const map = new Map(sorted.map(({ nodeId }) => [nodeId, new Map<string, number>()]));
  const candidates = sorted.filter(({ mayRelay }) => mayRelay);
  for (const [zone, ofZone] of Map.groupBy(candidates, (broker) => broker.zone)) {
    const owners = sorted.filter((broker) => broker.zone !== zone).map(({ nodeId }) => nodeId);
    for (const [owner, relay] of assign(owners, ofZone)) map.get(owner)?.set(zone, relay);
  }
  return map;
}

function assign(owners: readonly number[], candidates: readonly ZonedBroker[]): Map<number, number> {
  const relays = new Map<number, number>();
  const counts = new Map<number, number>();
  const share = owners.length / candidates.length;
  // Assign a relay to each leader in three rounds. Each round raises the number of leaders that one relay may serve. The last round
  // has no real limit. It handles the leaders that only full relays can reach.
  for (const limit of [Math.floor(share), Math.ceil(share), owners.length]) {
    for (const owner of owners) {
      if (relays.has(owner)) continue;
      const free = candidates.filter(({ nodeId, unreached }) => (counts.get(nodeId) ?? 0) < limit && !unreached.includes(owner));
      const [best] = free.map(({ nodeId }) => nodeId).sort((left, right) => hashPair(owner, right) - hashPair(owner, left));
      if (best === undefined) continue;
      relays.set(owner, best);
      counts.set(best, (counts.get(best) ?? 0) + 1);
    }
  }
  return relays;
}

/**
 * The rendezvous hash of a leader and a candidate for its relay. Brokers of different releases must choose the same relays, so this
 * function cannot change without a new cluster format.
 */
function hashPair(owner: number, relay: number): number {
  let hash = Math.imul(owner + 1, 0x9e3779b1) ^ Math.imul(relay + 1, 0x85ebca77);
  hash = Math.imul(hash ^ (hash >>> 16), 0x7feb352d);
  hash = Math.imul(hash ^ (hash >>> 15), 0x846ca68b);
  return (hash ^ (hash >>> 16)) >>> 0;
}
