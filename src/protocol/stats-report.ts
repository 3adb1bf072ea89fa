/** The request and response with which the web console collects each broker's live stats. */

import type { NamedPartition } from "./balance-report.ts";
import type { Conditions } from "./causes/conditions.ts";
import { json, ownCall } from "./own-tags.ts";

const REQUEST_BYTES_MAX = 256 * 1024;

/**
 * The length of one step (time interval) of the stats history. Step N begins at the wall time N * STEP_MS, so the steps of all brokers can
 * be added.
 */
export const STEP_MS = 10_000;
/** The number of 10 s steps of the stats history in an hour. */
export const HISTORY_STEPS = 360;
export const DAY_STEPS = 24 * HISTORY_STEPS;

/**
 * The time range of a stats history, counted in steps of 10 s. It covers the `steps` steps before the step with the number `endStep`. The
 * client chooses it, so that all brokers divide their history into the same intervals.
 */
export interface HistorySpan {
  readonly endStep: number;
  readonly steps: number;
}

export interface StatsRequest {
  /** The topics whose rates and sizes are requested: all, the busiest, or those with the listed names. */
  readonly topics?: "all" | "busiest" | readonly string[] | undefined;
  /** Also requests the cluster-wide totals (`survey`). Every broker knows them from the metadata log, so only one broker is asked. */
  readonly isSurveyed?: boolean | undefined;
  readonly hasMoves?: boolean | undefined;
  /** Also requests a summary of each topic in `topics`, with its number of records and its cleanup policy. */
  readonly hasSummaries?: boolean | undefined;
  /** Requests the history of a topic, or with null that of all topics that the client may describe. It needs `span`. */
  readonly history?: string | null | undefined;
  /** Requests only the lag history of this consumer group. It needs `span`. */
  readonly group?: string | undefined;
  readonly span?: HistorySpan | undefined;
}

/** Four rates per second: produced bytes, produced records, fetched bytes and fetched records. */
export type RateFields = readonly number[];

export interface TopicRowFields {
  readonly name: string;
  readonly rates: RateFields;
  /** The bytes of all the topic's partitions in the object store. */
  readonly uploadedBytes: number;
  /** The topic's bytes that are in this broker's WAL, and are not uploaded yet. */
  readonly tailBytes: number;
}

/** A summary of those partitions of a topic that one broker leads. */
export interface TopicSummaryFields {
  readonly name: string;
  readonly partitions: number;
  /**
   * The number of records in these partitions, as decimal text. It is computed from their start and end offsets, without skipped ranges of
   * offsets (gaps).
   */
  readonly records: string;
  /** The topic's `cleanup.policy`, or null if the user lacks DESCRIBE_CONFIGS on the topic. */
  readonly cleanupPolicy: string | null;
}

/** Cluster-wide totals over the topics that the client may describe. Internal topics are left out. */
export interface SurveyFields {
  readonly clusterId: string;
  readonly topics: number;
  readonly partitions: number;
  readonly offlinePartitions: number;
  /** The names of the topics whose restore is not finished. */
  readonly restoring: readonly string[];
  readonly uploadedBytes: number;
}

export interface MoveFields {
  readonly state: "waiting" | "running" | "done";
  /** The wall time at which the partition move ended, or null if it has not ended. */
  readonly atMs: number | null;
  /** The node id of the destination. It is null if the controller chooses a broker for each partition. */
  readonly to: number | null;
  readonly why: string;
  readonly count: number;
  /** The first few partitions of the move. */
  readonly partitions: readonly NamedPartition[];
  readonly pauseMs: number | null;
}

export interface FailingFields extends NamedPartition {
  readonly count: number;
  /** The offset that cannot be read, or null if the partition cannot be opened at all. */
  readonly offset: number | null;
  /** The code of the error (a Trouble) that keeps the partition from being opened or read. */
  readonly code: string;
  readonly reason: string;
  readonly remedy: string | null;
}

/**
 * The usage of one kind of state that a broker keeps for its clients. Each kind is limited either by count (`limitItems`) or by size
 * (`limitBytes`). A later release may send other kinds.
 */
export interface ClientStateFields {
  readonly kind: string;
  readonly items: number;
  readonly bytes?: number | undefined;
  readonly limitItems?: number | undefined;
  readonly limitBytes?: number | undefined;
  /**
   * The application whose requests are rejected at the limit, or else the one that has the most of this state. In its name, `*` stands for
   * a part that varies.
   */
  readonly application?:
    | { readonly principal: string; readonly clientId: string; readonly host: string; readonly items: number; readonly isRejected: boolean }
    | undefined;
  /** The topic that has the most, if the state belongs to partitions. */
  readonly topic?: { readonly name: string; readonly items: number } | undefined;
}

export interface VitalFields {
  readonly version: string;
  /** The git commit of the broker's build. */
  readonly commit: string;
  /** The problems that /readyz?strict reports. Each makes the cluster unhealthy. */
  readonly problems: readonly string[];
  readonly isReady: boolean;
  readonly warnings: readonly string[];
  /** The entries of `problems` and `warnings`, with their causes. */
  readonly conditions: Conditions;
  /**
   * Counts the partitions that cannot yet serve the records which they had before the broker started. `unopened` counts those that are not
   * open yet, and `held` those that are blocked because their data is damaged.
   */
  readonly recovered: { readonly unopened: number; readonly held: number };
  readonly connections: number;
  /** How much state the broker keeps for its clients, by kind, with the limits. */
  readonly clientState: readonly ClientStateFields[];
  readonly walUsedBytes: number;
  readonly walCapacityBytes: number;
  /** The upper bounds of the latency buckets. There is one more bucket, for latencies above the last bound. */
  readonly latencyBoundsMs: readonly number[];
  /** The number of recent Produce requests in each latency bucket. */
  readonly latencies: readonly number[];
  readonly moves: readonly MoveFields[];
  /**
   * The number of partitions that the broker leads but cannot open or read, with the details of one of them. It is absent if there are
   * none.
   */
  readonly failing?: FailingFields | undefined;
  /**
   * The number of partitions that this broker leads and that keep rejecting writes although their logs work. One of them is named as an
   * example, with the reason.
   */
  readonly rejecting?: (NamedPartition & { readonly count: number; readonly reason: string | null }) | undefined;
}

/**
 * The change in a broker's partitions within one 10 s step of the stats history. `step` is the step's number. `gained` is the net change in
 * the number of partitions that the broker leads. `created` counts the gained partitions that were newly created.
 */
export type OwnershipStep = readonly [step: number, gained: number, created: number];

export interface HistoryFields {
  /** The number of the first 10 s step that this broker's history covers. */
  readonly firstStep: number;
  /**
   * One row for each time interval that had traffic. A row has the number of the interval's first 10 s step, the produced bytes, the
   * produced records, the fetched bytes and the fetched records. The number of Produce requests in each latency bucket may follow.
   */
  readonly rows: readonly (readonly number[])[];
  /**
   * The boundaries of the history's time intervals, as numbers of 10 s steps: the start of each interval, and then the end of the last one.
   */
  readonly borders: readonly number[];
  /**
   * `partitions` is the current number of partitions of the requested topics, and `owned` is how many of them this broker leads. `changes`
   * lists how `owned` has changed over time.
   */
  readonly ownership: { readonly partitions: number; readonly owned: number; readonly changes: readonly OwnershipStep[] };
}

/**
 * A consumer group's lag in one interval of its history. `lag` adds up the highest sample of each of the group's topics. `lagMs` is the
 * longest lag in time among them.
 */
export interface LagCell {
  readonly firstStep: number;
  readonly endStep: number;
  readonly lag: number;
  readonly lagMs: number | null;
  /** Whether one of the group's topics has no sample in this interval, so that `lag` may be too low. */
  readonly isPartial: boolean;
}

export interface LagHistoryFields {
  readonly cells: readonly LagCell[];
  /**
   * The number of the 10 s step in which this broker last deleted a consumer group with the requested id. Earlier lag samples belong to
   * that deleted group.
   */
  readonly deletionStep?: number | undefined;
}

/** One broker's live statistics. Topics that the client may not describe are removed before anything is added up. */
export interface StatsReport {
  /** The broker's total produce and fetch rates, without internal topics. */
  readonly rates: RateFields;
  readonly tailBytes: number;
  readonly topics: readonly TopicRowFields[];
  /** The summaries of the requested topics. */
  readonly summaries?: readonly TopicSummaryFields[] | undefined;
  readonly survey?: SurveyFields | undefined;
  /** The broker's health. It is sent only if the client has DESCRIBE on the cluster. */
  readonly vitals?: VitalFields | undefined;
  readonly history?: HistoryFields | undefined;
  /** The requested group's lag history. It is sent only if the client has DESCRIBE on the group. */
  readonly lagHistory?: LagHistoryFields | undefined;
}

export const STATS_CALL = ownCall<StatsRequest, StatsReport>(10_110, { ...json(), decode: decodeRequest }, json());

function decodeRequest(data: Uint8Array): StatsRequest | undefined {
  if (data.length > REQUEST_BYTES_MAX) return undefined;
  try {
    const { topics, isSurveyed, hasMoves, hasSummaries, history, group, span } = json<Record<string, unknown> | null>().decode(data) ?? {};
    const names = Array.isArray(topics) ? topics.filter((name) => typeof name === "string") : undefined;
    return {
      topics: topics === "all" || topics === "busiest" ? topics : names,
      isSurveyed: isSurveyed === true,
      hasMoves: hasMoves === true,
      hasSummaries: hasSummaries === true || undefined,
      history: history === null || typeof history === "string" ? history : undefined,
      group: typeof group === "string" ? group : undefined,
      span: decodeSpan(span),
    };
  } catch {
    return undefined;
  }
}

function decodeSpan(span: unknown): HistorySpan | undefined {
  const { endStep, steps } = (span ?? {}) as Partial<HistorySpan>;
  const isValid = Number.isInteger(endStep) && Math.abs(endStep!) < 2 ** 40 && (steps === HISTORY_STEPS || steps === DAY_STEPS);
  return isValid ? { endStep: endStep!, steps } : undefined;
}

/** Adds `values` to `sum`, which grows as needed. */
export function addTo(sum: number[], values: ArrayLike<number>): number[] {
  for (let at = 0; at < values.length; at++) sum[at] = (sum[at] ?? 0) + values[at]!;
  return sum;
}
