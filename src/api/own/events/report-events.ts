/**
 * Reads the cluster's events and broker failures from the metadata. They mention no topic and no consumer group, so a user with DESCRIBE on
 * the cluster may see all of them.
 */
import type { ImageView } from "../../../metadata/cluster-metadata.ts";
import { checkFailure, EVENT_AGE_MAX_MS, EVENTS, listEventKeys, listFailures, RECENT_MS } from "../../../metadata/maps/event-maps.ts";
import type { EventRequest, EventsReport } from "../../../protocol/broker-report.ts";
import type { BrokerFailure, ClusterEvent } from "../../../protocol/report-schemas.ts";
import { wordEvent, wordFailure } from "./event-texts.ts";

/** Lists the stored events with their messages. The list is cached, because an open console polls every two seconds. */
const listEvents = EVENTS.derive((source) =>
  listEventKeys(source).flatMap((key): ClusterEvent[] => {
    const event = EVENTS.get(source, key);
    if (event === undefined) return [];
    const { atMs, kind, ...details } = event;
    const [severity, message] = wordEvent(key.nodeId, event);
    return [{ id: EVENTS.layout.name(key), atMs, kind, severity, broker: key.nodeId ?? null, message, details }];
  }),
);

/**
 * Reports the cluster's recent events, and its broker failures. `nowMs` is the earliest that the wall-clock time can be, given the clock's
 * uncertainty.
 */
export function reportEvents(image: ImageView, nowMs: number, { limit, broker }: EventRequest): EventsReport {
  const events = listEvents(image).filter((event) => nowMs - event.atMs <= EVENT_AGE_MAX_MS && (broker ?? event.broker) === event.broker);
  return { events: events.slice(0, limit), total: events.length, failures: reportFailures(image, nowMs) };
}

function reportFailures(image: ImageView, nowMs: number): BrokerFailure[] {
  const brokers = new Map(image.brokers().map((broker) => [broker.nodeId, broker]));
  return listFailures(image).flatMap(([nodeId, stored]) => {
    const failure = checkFailure(stored, brokers.get(nodeId));
    if (failure === undefined) return [];
    const { atMs, status, count, rack = null, replacedBy = null, takeover } = failure;
    const isRecent = nowMs - atMs < RECENT_MS;
    // Keep reporting an old failure for as long as the failed broker is registered and has not returned. Otherwise the broker would look as
    // if it had left the cluster cleanly.
    if (!isRecent && (status === "back" || !brokers.has(nodeId) || image.isGone(nodeId))) return [];
    const ended =
      takeover?.tookMs === undefined ? null : { by: takeover.by ?? null, partitions: takeover.partitions, tookMs: takeover.tookMs };
    return [{ broker: nodeId, rack, atMs, isRecent, status, replacedBy, count, takeover: ended, message: wordFailure(nodeId, failure) }];
  });
}
