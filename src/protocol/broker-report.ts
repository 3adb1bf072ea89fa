/** What `weir cluster brokers` shows and Kafka's DescribeCluster has no field for. */
import { EMPTY, json, ownCall } from "./own-tags.ts";
import type { WalWait } from "./waits/wal-wait.ts";

export type SideReport =
  | { readonly kind: "device"; readonly place: string }
  | { readonly kind: "bucket"; readonly number: number; readonly place: string; readonly isClusterBucket: boolean }
  | { readonly kind: "peer"; readonly number: number; readonly holder: number; readonly holderRack: string | null };

/** The largest failure that every acknowledged record survives. */
export type Survival = "nothing" | "process" | "machine" | "zone" | "all-machines";

export interface TakeoverReport {
  readonly phase: "suspected" | "evacuating";
  /** The broker that suspects or evacuates. Null: a starting broker or a command. */
  readonly by: number | null;
  /** The number of the evacuation attempt. It is 0 if none has begun. */
  readonly attempt: number;
}

/** Partitions that nobody serves, and whose newest records are in this WAL. */
export interface WaitingWal {
  readonly walId: string;
  readonly partitions: number;
  /** Missing before version 0.4.0. */
  readonly wait?: WalWait;
}

/** "fallback": the replica is in the cluster's bucket instead of its configured place. */
export type Degradation = "holder-down" | "owner-down" | "same-machine" | "same-zone" | "fallback";

export interface WalReport {
  readonly sides: readonly SideReport[];
  /** Null: the WAL holds no records any more. */
  readonly survives: Survival | null;
  /** A limit of `survives` that follows from the configuration. */
  readonly caveat: string | null;
  /** Acknowledged records depend on a file or a device in memory, such as on tmpfs. `caveat` names it. Missing before version 0.5.0. */
  readonly needsMemory?: true;
  /** The reason why the WAL differs from its broker's configuration. */
  readonly degraded: string | null;
  /** The kind of `degraded`. Missing before version 0.4.0. */
  readonly degradation?: Degradation | undefined;
  /** With `auto:`, why the remote replica is where it is. */
  readonly reason?: string;
  /** Why the remote replica stays on a drained or slow broker. Absent: it is on no such broker, or it is about to move. */
  readonly obstacle?: string;
  readonly takeover: TakeoverReport | null;
  readonly waiting: readonly WaitingWal[];
}

/** The version that is shown for a release before 0.2.0 whose exact version cannot be determined. */
export const SOME_EARLY_VERSION = "0.1.x";

/** Null: the broker does not answer, or its release does not know its commit. */
export interface BuildReport {
  readonly version: string | null;
  readonly commit: string | null;
}

/** Earlier releases send none of the fields of `WalReport` and `BuildReport`. */
export interface BrokerReportFields extends Partial<WalReport>, Partial<BuildReport> {
  readonly id: number;
  readonly rack: string | null;
  readonly state: string;
  readonly wal: string;
  readonly walId: string;
  /** Wall time in ms; null when the broker does not answer. */
  readonly sinceMs: number | null;
  /**
   * The number of partitions that the broker leads, including those of topics that the client may not describe. Earlier releases do not
   * send it.
   */
  readonly partitions?: number;
  /** As in `metadata/balance/marks.ts`. Earlier releases have none. */
  readonly marks?: readonly string[];
  /** The busy share of its event loop, from 0 to 1, or null if that is unknown. Earlier releases do not say it. */
  readonly busyShare?: number | null;
  /** The host by which people know the broker's machine, or null if that is unknown. Missing before version 0.5.0. */
  readonly machine?: string | null;
  /** It is the same for the brokers of one machine, and changes at a reboot. Null if it is unknown. Missing before version 0.5.0. */
  readonly machineId?: string | null;
}

export const BROKERS_CALL = ownCall(10_100, EMPTY, json<readonly BrokerReportFields[]>());

/** The feature `weir.format`. Kafka's tools must not see it, because they raise all features at once. */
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
  /** Only the events of this broker. */
  readonly broker?: number | undefined;
}

export interface EventReport {
  /** The event's id, which is the same at every broker. */
  readonly id: string;
  readonly atMs: number;
  /** As in `metadata/maps/event-maps.ts`. */
  readonly kind: string;
  readonly severity: "error" | "warning" | "info";
  readonly broker: number | null;
  readonly message: string;
  readonly details: Readonly<Record<string, unknown>>;
}

/** The last failure of a broker. */
export interface FailureReport {
  readonly broker: number;
  readonly rack: string | null;
  readonly atMs: number;
  /** Whether the failure happened within the last day. */
  readonly isRecent: boolean;
  readonly status: "lost" | "replaced" | "back";
  readonly replacedBy: number | null;
  /** The number of failures that have followed each other within a day. */
  readonly count: number;
  /** Null if there was no takeover, or if it has not ended. */
  readonly takeover: { readonly by: number | null; readonly partitions: number; readonly tookMs: number } | null;
  readonly message: string;
}

export interface EventsReport {
  /** The newest first. */
  readonly events: readonly EventReport[];
  /** The number of matching events before the limit was applied. */
  readonly total: number;
  /** By node id. */
  readonly failures: readonly FailureReport[];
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
