/**
 * Finds the brokers that do not serve now, but that the cluster expects back. They stay in the partitions' replica lists (decision 0062).
 * The result is derived from the cluster's event history, so every broker gets the same one. A wrong clock changes only how long an absent
 * broker is listed.
 */
import { isRunning } from "../../metadata/broker-status.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { checkFailure, EVENTS, FAILURES, listEventKeys, RECENT_MS, type StoredEvent } from "../../metadata/maps/event-maps.ts";

/** The time within which a cleanly stopped broker is expected back. A broker that is down for longer counts as removed on purpose. */
const RESTART_WITHIN_MS = 3_600_000;

interface Departure {
  readonly atMs: number;
  /**
   * For how long after it left the broker is expected to return. It is 0 if another broker has replaced it, or if it was removed from the
   * list of brokers.
   */
  readonly expectedMs: number;
}

const isExpected = ({ atMs, expectedMs }: Departure, nowMs: number): boolean => Math.abs(nowMs - atMs) < expectedMs;

/** The latest departure of each broker by node id, in the order in which they happened. A broker that has come back has no entry. */
const getDepartures = EVENTS.derive((source): ReadonlyMap<number, Departure> => {
  const departures = new Map<number, Departure>();
  for (const key of listEventKeys(source).reverse()) {
    const event = EVENTS.get(source, key);
    if (key.nodeId !== undefined && event !== undefined) applyEvent(departures, key.nodeId, event);
  }
  return departures;
});

function applyEvent(departures: Map<number, Departure>, nodeId: number, event: StoredEvent): void {
  const { atMs } = event;
  const depart = (id: number, expectedMs: number): void => {
    departures.delete(id);
    departures.set(id, { atMs, expectedMs });
  };
  switch (event.kind) {
    case "left":
      depart(nodeId, RESTART_WITHIN_MS);
      break;
    case "stopped":
      depart(nodeId, event.isWalEmpty ? RESTART_WITHIN_MS : RECENT_MS);
      break;
    case "suspected":
    case "failed":
      depart(nodeId, RECENT_MS);
      break;
    case "forgotten":
      depart(nodeId, 0);
      break;
    case "answered":
    case "restarted":
      departures.delete(nodeId);
      break;
    case "joined":
    case "started":
    case "returned": {
      // If the starting broker is not one of those that are expected back, it is taken to replace the one of them that left last. For
      // example, broker 3 stops, and its machine starts again without a `node.id`, as broker 4. Broker 3 is then no longer expected.
      const free = [...departures].flatMap(([id, departure]) => (isExpected(departure, atMs) ? [id] : []));
      const replaced = event.replaces ?? (free.includes(nodeId) ? undefined : free.at(-1));
      if (replaced !== undefined) depart(replaced, 0);
      departures.delete(nodeId);
    }
  }
}

/**
 * Lists the brokers that do not serve now but are expected back, by ascending node id. `serving` has the brokers that Metadata lists to
 * clients. `nowMs` is the wall-clock time.
 */
export function listAbsentBrokers(image: ImageView, serving: ReadonlySet<number>, nowMs: number): number[] {
  const departures = getDepartures(image);
  const brokers = new Map(image.brokers().map((broker) => [broker.nodeId, broker]));
  const isAbsent = (nodeId: number): boolean => {
    const [broker, departure] = [brokers.get(nodeId), departures.get(nodeId)];
    // A broker that is registered as running, but is not listed to clients, is about to leave. It counts as absent, although the cluster's
    // event history has no departure for it yet.
    if (departure === undefined) return broker !== undefined && isRunning(broker);
    const status = checkFailure(FAILURES.get(image, nodeId), broker)?.status;
    // A failed broker that has not returned has the status "lost". Its registration may be removed automatically. The broker is still
    // expected back after that, until `weir cluster forget` removes the record of its failure.
    return isExpected(departure, nowMs) && status !== "replaced" && (broker !== undefined || status === "lost");
  };
  const known = new Set([...brokers.keys(), ...departures.keys()]);
  return [...known].filter((nodeId) => !serving.has(nodeId) && isAbsent(nodeId)).sort((left, right) => left - right);
}
