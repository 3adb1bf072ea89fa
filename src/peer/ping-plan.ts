/**
 * Which peers are pinged at a tick. If everybody pinged everybody, an idle broker's cost would grow with the cluster.
 *
 * Each broker watches the next three by node id at every tick, so every broker has three watchers. The other peers take turns. A watcher
 * that misses an answer raises an alert, and then everybody pings everybody (`network-peers.ts`). Pure.
 */

const WATCHED_COUNT = 3;
/** So in a cluster of up to nine brokers, all are pinged at every tick. */
const OTHERS_PER_TICK = 5;
const MAX_ROUND_TICKS = 8;

/** The node ids above `ownId` in rising order, and then those below it. */
export function orderPeers(ownId: number, peerIds: Iterable<number>): readonly number[] {
  return [...peerIds].sort((left, right) => Number(left < ownId) - Number(right < ownId) || left - right);
}

/** `place` counts the connected peers in the order of `orderPeers`, from 0. */
export function isPingDue(place: number, peerCount: number, tick: number): boolean {
  const roundTicks = Math.min(MAX_ROUND_TICKS, Math.ceil((peerCount - WATCHED_COUNT) / OTHERS_PER_TICK));
  return place < WATCHED_COUNT || (place + tick) % roundTicks === 0;
}
