/** Divides the brokers of other zones among the relays of one zone. Each relay computes the same plan, and claims its part. */

/**
 * A route stays with its relay, unless that has this many more than another one. So few addresses move when a broker is added,
 * and after a rolling restart one event loop does not keep all routes.
 */
const MOVED_FROM_LEAD = 3;

/** `held` has the present relay of each owner, or undefined. The result has the wanted relay of each owner. */
export function planRelays(held: ReadonlyMap<number, number | undefined>, relays: readonly number[]): ReadonlyMap<number, number> {
  if (relays.length === 0) return new Map();
  const loads = relays.toSorted((left, right) => left - right).map((relay) => ({ relay, owners: [] as number[] }));
  const findLeast = () => loads.reduce((least, load) => (load.owners.length < least.owners.length ? load : least));
  const vacant: number[] = [];
  for (const owner of [...held.keys()].sort((left, right) => left - right))
    (loads.find(({ relay }) => relay === held.get(owner))?.owners ?? vacant).push(owner);
  for (const owner of vacant) findLeast().owners.push(owner);
  for (const { owners } of loads)
    while (owners.length - findLeast().owners.length >= MOVED_FROM_LEAD) findLeast().owners.push(owners.pop()!);
  return new Map(loads.flatMap(({ relay, owners }) => owners.map((owner) => [owner, relay] as const)));
}
