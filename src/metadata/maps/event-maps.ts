/**
 * The history of broker events, such as failures, in the metadata log (decision 0036). Only reports for operators read it, so it needs
 * no new cluster format. The maps below share one config resource type, and their values are JSON. A reader ignores fields that it does not
 * know.
 *
 * | Resource                        | Name         | Value                                |
 * |---------------------------------|--------------|--------------------------------------|
 * | `incident/NODE`, `routine/NODE` | `SLOT.INDEX` | a `StoredEvent` of that broker       |
 * | `incident/`, `routine/`         | `SLOT.INDEX` | a `StoredEvent` of the whole cluster |
 * | `failure/NODE`                  | `last`       | the broker's last `Failure`          |
 *
 * SLOT is the number of the log entry that recorded the event, and INDEX orders the events within that entry.
 */
import { tryParseJson } from "../../base/text/json.ts";
import type { Mark } from "../balance/marks.ts";
import { isRunning } from "../broker-status.ts";
import type { BrokerView } from "../cluster-metadata.ts";
import { OwnResourceType } from "../own-resources.ts";
import { type Codec, MetadataMap, type ResourceSource } from "./metadata-map.ts";

/** A broker failure counts as recent, and as needing an operator's attention, for this long (one day). */
export const RECENT_MS = 86_400_000;
export const EVENT_AGE_MAX_MS = 30 * RECENT_MS;

export interface TakeoverFacts {
  /** The node id of the broker that ran the failover. It is absent if a command ran it, and in entries that were stored without it. */
  readonly by?: number | undefined;
  readonly partitions: number;
  /** The time from the broker's failure to the end of the failover. */
  readonly tookMs: number;
  /**
   * Is set if no broker was available to lead the failed broker's partitions after the failover. Their records are safe in the object
   * store.
   */
  readonly isUnassigned?: true | undefined;
}

export type EventFacts =
  | { readonly kind: "joined" | "started" | "returned"; readonly replaces?: number | undefined }
  | { readonly kind: "restarted" | "left" | "forgotten" }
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

/**
 * The two categories of cluster events. Incidents and routine events are stored separately, and each category has its own limit. So the
 * many routine events of a rolling restart do not push incidents out of the history.
 */
export const SHELVES = ["incident", "routine"] as const;
export type Shelf = (typeof SHELVES)[number];

export interface EventKey {
  readonly shelf: Shelf;
  readonly nodeId: number | undefined;
  /**
   * The number of the metadata log entry that recorded this cluster event. Events are ordered by this number and then by `index`, so their
   * order does not depend on clocks.
   */
  readonly slot: number;
  readonly index: number;
}

/** The last failure of a broker. */
export interface Failure {
  readonly atMs: number;
  /**
   * How many times in a row the broker has failed, with less than a day (`RECENT_MS`) between one failure and the next. `firstAtMs` is the
   * time of the first failure in that series.
   */
  readonly count: number;
  readonly firstAtMs: number;
  /**
   * The epoch of the broker's registration when this failure record was last updated. If the broker's current epoch differs, the record is
   * outdated. That occurs in old logs, whose controller has registered the broker again without updating it.
   */
  readonly brokerEpoch: number;
  readonly rack?: string | undefined;
  readonly status: "lost" | "replaced" | "back";
  readonly replacedBy?: number | undefined;
  /**
   * Set if a running broker noticed this broker failure when it happened. Otherwise `atMs` is only the time at which the failure was
   * discovered, for example after the whole cluster was down.
   */
  readonly isWitnessed?: true | undefined;
  /**
   * Describes the failover that followed this broker failure. It is absent if the broker restarted without a failover. `tookMs` is absent
   * until the failover has ended.
   */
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

/** Maps a node id to that broker's last failure. */
export const FAILURES = new MetadataMap<number, Failure>({
  type: OwnResourceType.EVENT,
  resource: (nodeId) => FAILURE_PREFIX + nodeId,
  name: () => "last",
  codec: stampedJson(),
  keepsParsed: true,
});

/** Lists the keys of all stored events, newest first. */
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

/** Lists each broker's last failure, in order of node id. The status of a failure may be outdated (`checkFailure`). */
export function listFailures(source: ResourceSource): (readonly [nodeId: number, failure: Failure])[] {
  const nodeIds = [...FAILURES.resources(source).filter((resource) => resource.startsWith(FAILURE_PREFIX))]
    .map((resource) => Number(resource.slice(FAILURE_PREFIX.length)))
    .sort((left, right) => left - right);
  return nodeIds.flatMap((nodeId) => {
    const failure = FAILURES.get(source, nodeId);
    return failure === undefined ? [] : [[nodeId, failure] as const];
  });
}

/**
 * Returns the record of a broker's last failure, corrected if it is outdated. The record is outdated if the broker has another epoch by
 * now. For an outdated record, the result has the status "back" if the broker is running. If it is not running, the result is undefined,
 * because it is unknown how the failure ended.
 */
export function checkFailure(failure: Failure | undefined, broker: BrokerView | undefined): Failure | undefined {
  if (failure === undefined || failure.status === "back" || broker === undefined || broker.brokerEpoch === failure.brokerEpoch)
    return failure;
  return isRunning(broker) ? { ...failure, status: "back" } : undefined;
}
