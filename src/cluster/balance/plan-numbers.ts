/**
 * Plans the three kinds of balancer moves that do not depend on load. The code does no I/O.
 * - A partition returns to the broker to which a client has explicitly assigned it.
 * - The partitions of internal topics, whose leaders are the group and transaction coordinators, are spread evenly by count.
 * - Partitions leave a broker that an operator has cordoned.
 */
import { FULL_USE } from "../../controller/placement/room.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { BATCH_PARTITIONS } from "../../partition/hand-over.ts";
import type { Held, Holdings } from "./holdings.ts";
import type { Batch } from "./round.ts";
import { isKeptEmpty, isNewcomer, mayTake, type Usage, useOf } from "./usage.ts";

/**
 * The tolerated difference between two brokers in the number of coordinator partitions (those of internal topics). It is smaller if the
 * receiving broker is new, so that a new broker gets its full share.
 */
const EVEN_WITHIN = { newcomer: 1, other: 2 };
/**
 * The maximum number of non-empty coordinator partitions that the balancer moves to one broker in a round. Their groups and transactions
 * must wait until the new coordinator has loaded them.
 */
const MAX_LOADED = 8;
const EMPTYING_TAKERS = 4;

/** Plans the moves that return partitions to a broker that has rejoined, if a client had assigned them to that broker. */
export function planReturns(holdings: Holdings, usages: readonly Usage[], newcomers: readonly Usage[]): readonly Batch[] {
  if (newcomers.length === 0) return [];
  return usages.flatMap(({ nodeId: fromNodeId }) => {
    const strayed = holdings.listStrayed(fromNodeId);
    const toNodeId = newcomers.find(({ nodeId }) => strayed.has(nodeId))?.nodeId;
    if (toNodeId === undefined) return [];
    const why = `a client has assigned them to broker ${toNodeId}, which is back`;
    return [{ fromNodeId, toNodeId, reason: "assigned", why, partitions: strayed.get(toNodeId)!.slice(0, BATCH_PARTITIONS) } as const];
  });
}

/**
 * Plans to move all partitions off the brokers that an operator has cordoned. A cordoned broker can still have partitions if no other
 * broker could lead them at the time. Later rounds of the balancer even out the load of the receiving brokers.
 */
export function planEmptying(holdings: Holdings, usages: readonly Usage[]): readonly Batch[] {
  const byUse = usages.filter(mayTake).sort((left, right) => useOf(left) - useOf(right));
  return usages.filter(isKeptEmpty).flatMap((giver) => {
    const { nodeId: fromNodeId, zone } = giver;
    const movable = [false, true].flatMap((isInternal) => holdings.listMovable(fromNodeId, isInternal));
    const free = movable.filter(({ topicId }) => holdings.mayCross(topicId, zone, undefined));
    // The partitions that may leave the zone (`free`) move first. Those that the topic setting `weir.zone` ties to this zone move in a
    // later round.
    const held = (free.length > 0 ? free : movable).slice(0, BATCH_PARTITIONS);
    const near = byUse.filter((taker) => taker.zone === zone);
    const takers = (free.length === 0 || (zone !== undefined && canCarry(near, giver)) ? near : byUse).slice(0, EMPTYING_TAKERS);
    const why = `broker ${fromNodeId} is kept empty`;
    return takers.flatMap(({ nodeId: toNodeId }, turn): Batch[] => {
      const partitions = held.filter((_, index) => index % takers.length === turn);
      return partitions.length === 0 ? [] : [{ fromNodeId, toNodeId, reason: "kept-empty", why, partitions }];
    });
  });
}

/**
 * Returns whether the least busy brokers can take over another broker's load without exceeding the utilization `FULL_USE`. The load is
 * split equally among the first `EMPTYING_TAKERS` brokers of `byUse`.
 */
function canCarry(byUse: readonly Usage[], { work }: Usage): boolean {
  const takers = byUse.slice(0, EMPTYING_TAKERS);
  return takers.length > 0 && takers.every((taker) => useOf(taker) + work.short / takers.length / taker.capacity <= FULL_USE);
}

interface Coordinator {
  readonly nodeId: number;
  readonly evenWithin: number;
  count: number;
  /** The broker's movable partitions of internal topics. Those in `used` have records, and those in `empty` have none. */
  readonly used: Held[];
  readonly empty: Held[];
  usedCount: number;
}

/** Plans moves of the coordinators' internal partitions to the brokers in `takers`, so that brokers lead about equally many. */
export function planCoordinators(
  image: ClusterImage,
  holdings: Holdings,
  usages: readonly Usage[],
  takers: readonly Usage[],
): readonly Batch[] {
  if (takers.length === 0) return [];
  const all = usages.map((usage): Coordinator => {
    const { nodeId } = usage;
    const evenWithin = EVEN_WITHIN[isNewcomer(usage) ? "newcomer" : "other"];
    const movable = holdings.listMovable(nodeId, true);
    const isUsed = ({ topicId, partition }: Held): boolean => image.getPartitionState(topicId, partition)!.committedEndOffset > 0;
    const { used = [], empty = [] } = Object.groupBy(movable, (held) => (isUsed(held) ? "used" : "empty"));
    return { nodeId, evenWithin, count: holdings.count(nodeId, true), used, empty, usedCount: used.length };
  });
  const share = Math.floor(all.reduce((sum, { count }) => sum + count, 0) / usages.filter(mayTake).length);
  const usedShare = Math.ceil(all.reduce((sum, { usedCount }) => sum + usedCount, 0) / usages.filter(mayTake).length);
  return takers.flatMap(({ nodeId }) => fill(all.find((each) => each.nodeId === nodeId)!, all, share, usedShare));
}

function fill(taker: Coordinator, all: readonly Coordinator[], share: number, usedShare: number): readonly Batch[] {
  const before = taker.count;
  const taken = new Map<number, Held[]>();
  for (let loaded = 0; taker.count < share && loaded < MAX_LOADED;) {
    const giver = all.filter(({ used, empty }) => used.length + empty.length > 0).sort((left, right) => right.count - left.count)[0];
    if (giver === undefined || giver.count - taker.count <= taker.evenWithin) break;
    const wantsUsed = giver.used.length > 0 && taker.usedCount < usedShare && giver.usedCount - taker.usedCount > 1;
    const isUsed = wantsUsed || giver.empty.length === 0;
    taken.set(giver.nodeId, [...(taken.get(giver.nodeId) ?? []), (isUsed ? giver.used : giver.empty).pop()!]);
    giver.count--;
    taker.count++;
    if (!isUsed) continue;
    giver.usedCount--;
    taker.usedCount++;
    loaded++;
  }
  const why = `broker ${taker.nodeId} has ${before} partitions of coordinators, and its share is ${share}`;
  return Array.from(taken, ([fromNodeId, partitions]) => ({ fromNodeId, toNodeId: taker.nodeId, reason: "coordinators", why, partitions }));
}
