/**
 * The facts about brokers that `weir cluster brokers` shows, and that Kafka's DescribeCluster has no fields for. `SideReport` describes one
 * replica of a broker's WAL.
 */
import { EMPTY, json, ownCall } from "./own-tags.ts";
import type { BrokerFailure, ClusterEvent, Takeover } from "./report-schemas.ts";
import type { WalWait } from "./waits/wal-wait.ts";

export type SideReport =
  | { readonly kind: "device"; readonly place: string }
  | { readonly kind: "bucket"; readonly number: number; readonly place: string; readonly isClusterBucket: boolean }
  | { readonly kind: "peer"; readonly number: number; readonly holder: number; readonly holderRack: string | null };

/** The largest kind of failure that loses no acknowledged record. */
export type Survival = "nothing" | "process" | "machine" | "zone" | "all-machines";

/**
 * The WAL of an unavailable broker, for which partitions are waiting. They have no leader, because their newest records exist only in this
 * WAL. `partitions` is the number of those partitions.
 */
export interface WaitingWal {
  readonly walId: string;
  readonly partitions: number;
  /** Why the partitions have no leader. */
  readonly wait: WalWait;
}

/**
 * The ways in which a WAL's replication can be degraded. In the names, "holder" is the broker that stores the remote replica, and "owner"
 * is the WAL's own broker. "fallback" means that the replica is in the cluster's bucket instead of its configured place.
 */
export type Degradation = "holder-down" | "owner-down" | "same-machine" | "same-zone" | "fallback";

export interface WalReport {
  readonly sides: readonly SideReport[];
  /** The largest failure that the WAL's records survive. It is null if the WAL holds no records any more. */
  readonly survives: Survival | null;
  /** A sentence for people that qualifies `survives`, if the broker's configuration limits that guarantee. Otherwise it is null. */
  readonly caveat: string | null;
  /**
   * True if acknowledged records depend on a file or device that exists only in memory, such as on tmpfs. `caveat` names that file or
   * device.
   */
  readonly needsMemory?: true;
  /** Why the WAL is not replicated as its broker's configuration asks, as text for people. It is null if the WAL is not degraded. */
  readonly degraded: string | null;
  /** The machine-readable form of `degraded`. */
  readonly degradation?: Degradation | undefined;
  /**
   * If the setting `wal` has `auto:`, the broker chooses between another broker and a zone bucket for the WAL's remote replica. This text
   * explains the current choice.
   */
  readonly reason?: string;
  /**
   * Why the WAL's remote replica cannot leave a drained or slow broker. It is absent if the replica is on no such broker, or is about to
   * move.
   */
  readonly obstacle?: string;
  readonly takeover: Takeover | null;
  readonly waiting: readonly WaitingWal[];
}

/** The release and the git commit that a broker runs. They are null if the broker does not respond. */
export interface BuildReport {
  readonly version: string | null;
  readonly commit: string | null;
}

/** The relay at which the clients of one zone reach a broker. */
export interface RelayReport {
  readonly zone: string;
  /** The relay's node id. */
  readonly broker: number;
  /** The names of the listeners that have a port there. */
  readonly listeners: readonly string[];
  /** The address for the listener that has received the request. Both are null if that listener has no port there. */
  readonly host: string | null;
  readonly port: number | null;
}

/** The report about one broker. `weir cluster brokers` also makes one for each broker of Apache Kafka, which has no `WalReport`. */
export interface BrokerReportFields extends Partial<WalReport>, BuildReport {
  readonly id: number;
  readonly rack: string | null;
  readonly state: string;
  readonly wal: string;
  readonly walId: string;
  /** The wall time at which the broker started, or null if it does not respond. */
  readonly sinceMs: number | null;
  /** The number of partitions that the broker leads, including those of topics that the client may not describe. */
  readonly partitions: number;
  /** The reasons for which the broker is cordoned or avoided, such as "operator" (see `metadata/balance/marks.ts`). */
  readonly marks: readonly string[];
  /** The share of time for which the broker's event loop is busy, from 0 to 1, or null if that is unknown. */
  readonly busyShare: number | null;
  /** The host name or address of the broker's machine, for display, or null if that is unknown. */
  readonly machine: string | null;
  /** An id that is the same for all brokers of one machine, and changes at a reboot. Null if it is unknown. */
  readonly machineId: string | null;
  /** The relays for this broker, by the name of their zone. It is absent in the reports of 0.7.0. */
  readonly relays?: readonly RelayReport[];
}

/** The fields of a broker about which nothing is known, such as one that is no longer registered. */
export const UNKNOWN_BROKER = {
  wal: "",
  walId: "",
  sinceMs: null,
  partitions: 0,
  marks: [],
  version: null,
  commit: null,
  busyShare: null,
  machine: null,
  machineId: null,
} as const;

export const BROKERS_CALL = ownCall(10_100, EMPTY, json<readonly BrokerReportFields[]>());

/**
 * The level of the feature `weir.format`, the cluster's storage format. It is reported separately from Kafka's features, because Kafka's
 * tools raise all features at once.
 */
export interface FormatReport {
  readonly name: string;
  readonly level: number;
  readonly minVersion: number;
  /** The newest format that the responding broker can read. */
  readonly maxVersion: number;
}

export const FORMAT_CALL = ownCall(10_170, EMPTY, json<FormatReport>());

/** The maximum number of events that a cluster keeps. */
export const EVENTS_MAX = 1_000;

export interface EventRequest {
  readonly limit: number;
  /** If it is set, only the events of this broker are returned. */
  readonly broker?: number | undefined;
}

export interface EventsReport {
  /** The matching events, the newest first. */
  readonly events: readonly ClusterEvent[];
  /** The number of matching events before the limit was applied. */
  readonly total: number;
  /** The last failure of each broker that has failed, ordered by node id. */
  readonly failures: readonly BrokerFailure[];
}

export const EVENTS_CALL = ownCall<EventRequest, EventsReport>(10_150, { ...json(), decode: decodeEventRequest }, json());

function decodeEventRequest(data: Uint8Array): EventRequest | undefined {
  if (data.length > 1_024) return undefined;
  try {
    const { limit, broker } = json<Record<string, unknown>>().decode(data)!;
    return { limit: typeof limit === "number" ? Math.max(0, limit) : EVENTS_MAX, broker: typeof broker === "number" ? broker : undefined };
  } catch {
    return undefined;
  }
}
