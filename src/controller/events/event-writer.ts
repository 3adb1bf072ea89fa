/**
 * Adds cluster events, such as a broker's failure, to the next metadata log entry, and removes old events to limit their number.
 * An entry without events gets no extra records.
 */
import type { Clock } from "../../base/clock.ts";
import {
  EVENT_AGE_MAX_MS,
  EVENTS,
  type EventFacts,
  FAILURES,
  listEventKeys,
  listFailures,
  RECENT_MS,
  type Shelf,
} from "../../metadata/maps/event-maps.ts";
import type { DraftEditor } from "../registration.ts";

export const SHELF_EVENTS_MAX = 500;
/**
 * The cluster's event history keeps at most this many incidents (such as failures) for one broker, and as many routine events. So a broker
 * that crashes again and again displaces only its own older events.
 */
export const BROKER_EVENTS_MAX = 30;
/** The metadata keeps a record of each broker's last failure. At most this many are kept for brokers that are no longer registered. */
export const ORPHANED_FAILURES_MAX = 500;

const INCIDENTS: ReadonlySet<EventFacts["kind"]> = new Set([
  "failed",
  "restarted",
  "returned",
  "taken-over",
  "takeover-failed",
  "wal-abandoned",
  "format-raised",
]);

export class EventWriter {
  readonly editor: Pick<DraftEditor, "draft" | "add">;
  readonly clock: Pick<Clock, "earliestWallMs" | "latestWallMs">;
  #count = 0;

  constructor(editor: EventWriter["editor"], clock: EventWriter["clock"]) {
    this.editor = editor;
    this.clock = clock;
  }

  add(nodeId: number | undefined, facts: EventFacts, atMs = this.clock.latestWallMs()): void {
    const shelf = INCIDENTS.has(facts.kind) ? "incident" : "routine";
    this.editor.add(EVENTS.record({ shelf, nodeId, slot: this.editor.draft.slot, index: this.#count++ }, { atMs, ...facts }));
  }

  isRecent(atMs: number): boolean {
    return this.clock.earliestWallMs() - atMs < RECENT_MS;
  }

  /**
   * Limits the cluster's event history in the metadata. Removes the oldest events and broker failure records if they are too old or too
   * many. Call it once for each metadata log entry, after all of that entry's events were added.
   */
  trim(): void {
    if (this.#count === 0) return;
    const { editor } = this;
    const oldestMs = this.clock.earliestWallMs() - EVENT_AGE_MAX_MS;
    const ofShelves: Record<Shelf, number> = { incident: 0, routine: 0 };
    const ofBrokers = new Map<string, number>();
    for (const key of listEventKeys(editor.draft)) {
      const resource = EVENTS.layout.resource(key);
      const ofBroker = ofBrokers.get(resource) ?? 0;
      const hasRoom = ofBroker < BROKER_EVENTS_MAX && ofShelves[key.shelf] < SHELF_EVENTS_MAX;
      if (hasRoom && (EVENTS.get(editor.draft, key)?.atMs ?? 0) >= oldestMs) {
        ofBrokers.set(resource, ofBroker + 1);
        ofShelves[key.shelf]++;
      } else EVENTS.remove(editor, key);
    }
    const orphaned = listFailures(editor.draft)
      .filter(([nodeId]) => editor.draft.getBroker(nodeId) === undefined)
      .sort(([, left], [, right]) => right.brokerEpoch - left.brokerEpoch);
    for (const [at, [nodeId, { atMs }]] of orphaned.entries()) {
      if (at >= ORPHANED_FAILURES_MAX || !this.isRecent(atMs)) FAILURES.remove(editor, nodeId);
    }
  }
}
