/**
 * Chooses which other brokers this one pings at each tick of its ping timer. If every broker pinged all others each time, the cost for an
 * idle broker would grow with the cluster.
 *
 * At every tick, each broker pings the next two brokers by node id. So every broker is watched closely by two others. The remaining brokers
 * are pinged round-robin. A broker that misses a response raises an alert, and then all brokers ping all others (`network-peers.ts`). The
 * functions here are pure.
 */

/** Up to this number of peers, all of them are pinged at every tick. */
const FEW_PEERS = 6;
const WATCHED_COUNT = 2;
const OTHERS_PER_TICK = 2;
const MAX_ROUND_TICKS = 16;

/** The node ids above `ownId` in rising order, and then those below it. */
export function orderPeers(ownId: number, peerIds: Iterable<number>): readonly number[] {
  return [...peerIds].sort((left, right) => Number(left < ownId) - Number(right < ownId) || left - right);
}

/**
 * Returns whether the peer at index `place` is pinged in this tick. The index is among the connected peers, in the order of `orderPeers`.
 */
export function isPingDue(place: number, peerCount: number, tick: number): boolean {
  if (peerCount <= FEW_PEERS || place < WATCHED_COUNT) return true;
  const roundTicks = Math.min(MAX_ROUND_TICKS, Math.ceil((peerCount - WATCHED_COUNT) / OTHERS_PER_TICK));
  return (place + tick) % roundTicks === 0;
}
