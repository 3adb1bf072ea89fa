/**
 * Finds the brokers that do not serve now, and that the cluster expects back. Replica lists keep them (decision 0062).
 * They are derived from the cluster's events, so all brokers find the same ones. A wrong clock changes only how long one is listed.
 */
import { isRunning } from "../../metadata/broker-status.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { checkFailure, EVENTS, FAILURES, listEventKeys, RECENT_MS, type StoredEvent } from "../../metadata/maps/event-maps.ts";

/** The time within which a cleanly stopped broker is expected back. A broker that is down for longer counts as removed on purpose. */
const RESTART_WITHIN_MS = 3_600_000;

interface Departure {
  readonly atMs: number;
  /**
   * How long after its departure the broker is expected back. It is 0 if another broker has replaced it, or if it was removed from the list
   * of brokers.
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
      // A starting broker that is not itself expected back replaces the expected broker that left last. For example, broker 3 stops, and
      // its machine starts again without a `node.id`, as broker 4. Broker 3 is then no longer expected.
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
    // A running broker that is not serving is about to leave. It counts as absent, although no event says so yet.
    if (departure === undefined) return broker !== undefined && isRunning(broker);
    const status = checkFailure(FAILURES.get(image, nodeId), broker)?.status;
    // The registration of a failed broker that has not returned ("lost") can be removed automatically. It is still expected back after
    // that, until `weir cluster forget` removes the record of its failure.
    return isExpected(departure, nowMs) && status !== "replaced" && (broker !== undefined || status === "lost");
  };
  const known = new Set([...brokers.keys(), ...departures.keys()]);
  return [...known].filter((nodeId) => !serving.has(nodeId) && isAbsent(nodeId)).sort((left, right) => left - right);
}
