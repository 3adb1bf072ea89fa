/**
 * The history of broker events, such as failures, in the metadata log (decision 0036). Nothing but reports reads these maps, so they need
 * no cluster format. They share one resource type, and their values are JSON. A reader passes over fields that it does not know.
 *
 * | Resource                        | Name         | Value                          |
 * |---------------------------------|--------------|--------------------------------|
 * | `incident/NODE`, `routine/NODE` | `SLOT.INDEX` | a `StoredEvent` of that broker |
 * | `incident/`, `routine/`         | `SLOT.INDEX` | one of the whole cluster       |
 * | `failure/NODE`                  | `last`       | a `Failure`                    |
 */
import { tryParseJson } from "../../base/text/json.ts";
import type { Mark } from "../balance/marks.ts";
import { isRunning } from "../broker-status.ts";
import type { BrokerView } from "../cluster-metadata.ts";
import { type Codec, MetadataMap, type ResourceSource } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

/** For so long a failure needs attention. */
export const RECENT_MS = 86_400_000;
export const EVENT_AGE_MAX_MS = 30 * RECENT_MS;

export interface TakeoverFacts {
  /** The broker that has run it. Absent: a command, or a broker of an earlier release. */
  readonly by?: number | undefined;
  readonly partitions: number;
  /** From the failure to the end of the takeover. */
  readonly tookMs: number;
  /** No broker could take the partitions. Their records are in the object store. */
  readonly isUnassigned?: true | undefined;
}

export type EventFacts =
  | { readonly kind: "joined"; readonly replaces?: number | undefined }
  | { readonly kind: "started" | "returned" | "restarted" | "left" | "forgotten" }
  | { readonly kind: "stopped"; readonly isWalEmpty: boolean }
  | { readonly kind: "suspected"; readonly by?: number | undefined }
  | { readonly kind: "answered" | "failed" | "takeover-failed" }
  | ({ readonly kind: "taken-over" } & TakeoverFacts)
  | { readonly kind: "adopted"; readonly partitions: number }
  | { readonly kind: "wal-abandoned"; readonly walId: string; readonly partitions: number }
  | { readonly kind: "wal-degraded" | "wal-restored" | "drained" }
  | { readonly kind: "marked" | "unmarked"; readonly mark: Mark }
  | { readonly kind: "format-raised"; readonly level: number };
export type StoredEvent = EventFacts & { readonly atMs: number };

/** Each shelf has a limit of its own, so that a rolling restart of many brokers pushes out no incident. */
export const SHELVES = ["incident", "routine"] as const;
export type Shelf = (typeof SHELVES)[number];

export interface EventKey {
  readonly shelf: Shelf;
  readonly nodeId: number | undefined;
  /** Slot and index give the order of events, whatever the clocks say. */
  readonly slot: number;
  readonly index: number;
}

/** The last failure of a broker. */
export interface Failure {
  readonly atMs: number;
  /** The failures that have followed each other within `RECENT_MS`, and the time of the first. */
  readonly count: number;
  readonly firstAtMs: number;
  /** The registration that this describes. A controller of an earlier release replaces it without a word here. */
  readonly brokerEpoch: number;
  readonly rack?: string | undefined;
  readonly status: "lost" | "replaced" | "back";
  readonly replacedBy?: number | undefined;
  /** Absent: the broker has started again by itself. `tookMs` is absent until the takeover has ended. */
  readonly takeover?: (Omit<TakeoverFacts, "tookMs"> & { readonly tookMs?: number | undefined }) | undefined;
}

const FAILURE_PREFIX = "failure/";

function stampedJson<Value extends { readonly atMs: number }>(): Codec<Value> {
  return {
    format: (value) => JSON.stringify(value),
    parse(text) {
      const value = tryParseJson(text) as Value | null | undefined;
      return Number.isFinite(value?.atMs) ? value! : undefined;
    },
  };
}

export const EVENTS = new MetadataMap<EventKey, StoredEvent>({
  type: OwnResourceType.EVENT,
  resource: ({ shelf, nodeId }) => `${shelf}/${nodeId ?? ""}`,
  name: ({ slot, index }) => `${slot}.${index}`,
  codec: stampedJson(),
  keepsParsed: true,
});

/** By node id. */
export const FAILURES = new MetadataMap<number, Failure>({
  type: OwnResourceType.EVENT,
  resource: (nodeId) => FAILURE_PREFIX + nodeId,
  name: () => "last",
  codec: stampedJson(),
  keepsParsed: true,
});

/** The newest first. */
export function listEventKeys(source: ResourceSource): EventKey[] {
  const keys: EventKey[] = [];
  for (const resource of EVENTS.resources(source)) {
    const [prefix, node] = resource.split("/");
    const shelf = SHELVES.find((each) => each === prefix);
    if (shelf === undefined) continue;
    for (const name of EVENTS.getTexts(source, resource).keys()) {
      const [slot = 0, index = 0] = name.split(".").map(Number);
      keys.push({ shelf, nodeId: node ? Number(node) : undefined, slot, index });
    }
  }
  return keys.sort((left, right) => right.slot - left.slot || right.index - left.index);
}

/** As they are stored, by node id. */
export function listFailures(source: ResourceSource): (readonly [nodeId: number, failure: Failure])[] {
  const nodeIds = [...FAILURES.resources(source).filter((resource) => resource.startsWith(FAILURE_PREFIX))]
    .map((resource) => Number(resource.slice(FAILURE_PREFIX.length)))
    .sort((left, right) => left - right);
  return nodeIds.flatMap((nodeId) => {
    const failure = FAILURES.get(source, nodeId);
    return failure === undefined ? [] : [[nodeId, failure] as const];
  });
}

/** Corrects a failure for what a controller of an earlier release has not noted. Undefined: nothing is known any more. */
export function checkFailure(failure: Failure | undefined, broker: BrokerView | undefined): Failure | undefined {
  if (failure === undefined || failure.status === "back" || broker === undefined || broker.brokerEpoch === failure.brokerEpoch)
    return failure;
  return isRunning(broker) ? { ...failure, status: "back" } : undefined;
}
