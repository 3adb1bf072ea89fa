/** Splits the load of leaving brokers among the remaining brokers, so that their utilizations end up as equal as possible. */

/** A broker's current load (`work`) and the load that it can carry (`capacity`), both in bytes a second. */
export interface Load {
  readonly work: number;
  readonly capacity: number;
}

/**
 * A broker counts as full when its load reaches this share of its capacity. Partitions are kept in their availability zone in preference to
 * evening out the load, as long as the zone's brokers are not full.
 */
export const FULL_USE = 0.8;

/** Returns the load, in bytes a second, below which placing or balancing partitions by load is not worthwhile. */
export function getLittleWork(capacity: number): number {
  return Math.min(1_000_000, capacity / 10);
}

/**
 * Returns the load that each remaining broker (taker) should receive from the leaving brokers (givers), by node id. A taker without a
 * reported load has just started, and counts as empty. Returns undefined if the givers' load is small or unknown.
 */
export function findRoom(
  loads: ReadonlyMap<number, Load>,
  giverIds: readonly number[],
  takerIds: readonly number[],
): ReadonlyMap<number, number> | undefined {
  const given = sumWork(loads, giverIds);
  return given === 0 || given < getLittleWork(getUsualCapacity(loads)) ? undefined : fillEvenly(listTakers(loads, takerIds), given);
}

/** Returns how many more bytes a second the brokers `nodeIds` can handle in total, if each is filled to 80 % of its capacity (FULL_USE). */
export function sumHeadroom(loads: ReadonlyMap<number, Load>, nodeIds: readonly number[]): number {
  return listTakers(loads, nodeIds).reduce((sum, { work, capacity }) => sum + Math.max(0, FULL_USE * capacity - work), 0);
}

/**
 * Returns how much of the load of leaving brokers each remaining broker should take, by node id. The brokers in the same availability zone
 * (`nearIds`) are filled first, up to 80 % of their capacity (FULL_USE). The brokers of other zones (`farIds`) get the rest. If that would
 * take them above 80 % too, the load is split so that the brokers of all zones end with an equal utilization.
 */
export function findRoomInZone(
  loads: ReadonlyMap<number, Load>,
  giverIds: readonly number[],
  nearIds: readonly number[],
  farIds: readonly number[],
): ReadonlyMap<number, number> | undefined {
  const headroom = sumHeadroom(loads, nearIds);
  const rest = sumWork(loads, giverIds) - headroom;
  if (rest <= 0) return findRoom(loads, giverIds, nearIds);
  if (rest > sumHeadroom(loads, farIds)) return findRoom(loads, giverIds, [...nearIds, ...farIds]);
  const near = nearIds.map((nodeId) => [nodeId, sumHeadroom(loads, [nodeId])] as const);
  return new Map([...near, ...fillEvenly(listTakers(loads, farIds), rest)]);
}

function sumWork(loads: ReadonlyMap<number, Load>, nodeIds: readonly number[]): number {
  return nodeIds.reduce((sum, nodeId) => sum + (loads.get(nodeId)?.work ?? 0), 0);
}

function getUsualCapacity(loads: ReadonlyMap<number, Load>): number {
  return [...loads.values()].reduce((sum, { capacity }) => sum + capacity, 0) / loads.size;
}

type Taker = Load & { readonly nodeId: number };

function listTakers(loads: ReadonlyMap<number, Load>, nodeIds: readonly number[]): readonly Taker[] {
  const capacity = getUsualCapacity(loads);
  return nodeIds.map((nodeId) => ({ nodeId, work: 0, capacity, ...loads.get(nodeId) }));
}

function fillEvenly(allTakers: readonly Taker[], given: number): ReadonlyMap<number, number> {
  let takers = allTakers;
  for (;;) {
    const level = takers.reduce((sum, { work }) => sum + work, given) / takers.reduce((sum, { capacity }) => sum + capacity, 0);
    const below = takers.filter(({ work, capacity }) => work < level * capacity);
    if (below.length === takers.length) return new Map(below.map(({ nodeId, work, capacity }) => [nodeId, level * capacity - work]));
    takers = below;
  }
}
