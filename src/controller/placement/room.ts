/** Splits the load of leaving brokers among those that stay, so that these end with an equal utilization as far as possible. */

/** Both in bytes a second. */
export interface Load {
  readonly work: number;
  readonly capacity: number;
}

/** Up to this use, a broker takes and keeps partitions so that they stay in its zone. */
export const FULL_USE = 0.8;

/** Less work than this is not worth placing or balancing by use. */
export function getLittleWork(capacity: number): number {
  return Math.min(1_000_000, capacity / 10);
}

/**
 * By node id, the work that each taker should receive. A taker without a load has just started, and counts as empty. Undefined: the
 * givers have little work, or nothing is known of them.
 */
export function findRoom(
  loads: ReadonlyMap<number, Load>,
  giverIds: readonly number[],
  takerIds: readonly number[],
): ReadonlyMap<number, number> | undefined {
  const given = sumWork(loads, giverIds);
  return given === 0 || given < getLittleWork(getUsualCapacity(loads)) ? undefined : fillEvenly(listTakers(loads, takerIds), given);
}

/** The work that these brokers can take before they are full. */
export function sumHeadroom(loads: ReadonlyMap<number, Load>, nodeIds: readonly number[]): number {
  return listTakers(loads, nodeIds).reduce((sum, { work, capacity }) => sum + Math.max(0, FULL_USE * capacity - work), 0);
}

/**
 * As `findRoom`, but the takers of the givers' zone are filled first, until they are full. Those of other zones get the rest. If that
 * would fill them too, all end with an equal use.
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
