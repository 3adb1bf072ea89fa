/** The request and response with which the web console collects each broker's live stats. */

import type { NamedPartition } from "./balance-report.ts";
import type { Conditions } from "./causes/conditions.ts";
import { json, ownCall } from "./own-tags.ts";

const REQUEST_BYTES_MAX = 256 * 1024;

/** The length of one step of the history. Step N begins at wall time N times this, so the steps of all brokers can be added. */
export const STEP_MS = 10_000;
/** The number of steps in an hour. */
export const HISTORY_STEPS = 360;
export const DAY_STEPS = 24 * HISTORY_STEPS;

/** A range of steps that ends before `endStep`. The client chooses it, so that all brokers divide their history into the same cells. */
export interface HistorySpan {
  readonly endStep: number;
  readonly steps: number;
}

export interface StatsRequest {
  /** The topics whose rows are requested. */
  readonly topics?: "all" | "busiest" | readonly string[] | undefined;
  /** Also requests the survey, which every broker knows from the metadata log. Only one broker is asked for it. */
  readonly isSurveyed?: boolean | undefined;
  readonly hasMoves?: boolean | undefined;
  /** Also requests the summaries of `topics`. */
  readonly hasSummaries?: boolean | undefined;
  /** Requests the history of a topic, or with null that of all topics that the client may describe. */
  readonly history?: string | null | undefined;
  /** Asks only for the past lag of this group. It needs `span`. */
  readonly group?: string | undefined;
  readonly span?: HistorySpan | undefined;
}

/** Produced bytes, produced records, fetched bytes and fetched records, each a second. */
export type RateFields = readonly number[];

export interface TopicRowFields {
  readonly name: string;
  readonly rates: RateFields;
  /** The bytes of all the topic's partitions in the object store. */
  readonly uploadedBytes: number;
  /** The bytes that are only in this broker's WAL. */
  readonly tailBytes: number;
}

/** The partitions of a topic that one broker owns. */
export interface TopicSummaryFields {
  readonly name: string;
  readonly partitions: number;
  /** The number of offsets in these partitions, without gaps, as decimal text. */
  readonly records: string;
  /** Null without DESCRIBE_CONFIGS on the topic. */
  readonly cleanupPolicy: string | null;
}

/** Covers the topics that the client may describe. Internal topics are left out. */
export interface SurveyFields {
  readonly clusterId: string;
  readonly topics: number;
  readonly partitions: number;
  readonly offlinePartitions: number;
  /** The names of the topics whose restore is not finished. Missing before version 0.5.0. */
  readonly restoring?: readonly string[];
  readonly uploadedBytes: number;
}

export interface MoveFields {
  readonly state: "waiting" | "running" | "done";
  /** Wall time of its end. */
  readonly atMs: number | null;
  /** Null: the controller chooses a broker for each partition. */
  readonly to: number | null;
  readonly why: string;
  readonly count: number;
  /** The first few partitions of the move. */
  readonly partitions: readonly NamedPartition[];
  readonly pauseMs: number | null;
}

export interface FailingFields extends NamedPartition {
  readonly count: number;
  /** Null: the partition cannot be opened. */
  readonly offset: number | null;
  /** The code of the Trouble. Missing before version 0.5.0. */
  readonly code?: string;
  readonly reason: string;
  readonly remedy: string | null;
}

export interface VitalFields {
  readonly version: string;
  /** Missing before version 0.2.0. */
  readonly commit?: string;
  /** The reasons of /readyz?strict. Each makes the cluster unhealthy. */
  readonly problems: readonly string[];
  /** Missing before version 0.4.0, in which any problem makes a broker unready. */
  readonly isReady?: boolean;
  readonly warnings: readonly string[];
  /** `problems` and `warnings` with their causes. It is missing before version 0.4.0, so use `readConditions`. */
  readonly conditions?: Conditions;
  /** Partitions with records from before its start that are not open yet, or are held for damage. Missing before version 0.4.0. */
  readonly recovered?: { readonly unopened: number; readonly held: number };
  readonly connections: number;
  readonly walUsedBytes: number;
  readonly walCapacityBytes: number;
  /** Upper bounds of the latency buckets. One more bucket has no bound. */
  readonly latencyBoundsMs: readonly number[];
  /** Recent Produce requests in each bucket. */
  readonly latencies: readonly number[];
  readonly moves: readonly MoveFields[];
  /** Partitions that it leads and cannot open or read, and one of them. Absent: there are none. */
  readonly failing?: FailingFields | undefined;
  /** Partitions that it leads, and that keep rejecting writes although their logs work. Missing before version 0.5.0. */
  readonly rejecting?: (NamedPartition & { readonly count: number; readonly reason: string | null }) | undefined;
  /** Only with the survey, and only if this broker knows a newer format than the cluster has. */
  readonly oldFormat?: { readonly level: number; readonly upgradeCommand: string } | undefined;
}

/** A step, the change in the number of partitions that the broker leads, and how many of those were created in that step. */
export type OwnershipStep = readonly [step: number, gained: number, created: number];

export interface HistoryFields {
  /** The first step that the history covers. */
  readonly firstStep: number;
  /** The cells with traffic: the first step, the four counts, and perhaps the requests in each latency bucket. */
  readonly rows: readonly (readonly number[])[];
  /** The first step of each cell, and the end of the last. An earlier release sends neither this nor `ownership`. */
  readonly borders?: readonly number[] | undefined;
  /** The topics' current partition count, the number of those that this broker leads, and the changes that led to it. */
  readonly ownership?: { readonly partitions: number; readonly owned: number; readonly changes: readonly OwnershipStep[] } | undefined;
}

/** The sum of the highest samples of a group's topics, and the longest time among them. */
export interface LagCell {
  readonly firstStep: number;
  readonly endStep: number;
  readonly lag: number;
  readonly lagMs: number | null;
  /** One of the group's topics has no sample. */
  readonly isPartial: boolean;
}

export interface LagHistoryFields {
  readonly cells: readonly LagCell[];
  /** When this broker has last deleted a group of that name. */
  readonly deletionStep?: number | undefined;
}

/** Everything about topics is filtered by the client's permissions before it is added up. */
export interface StatsReport {
  /** Without internal topics. */
  readonly rates: RateFields;
  readonly tailBytes: number;
  readonly topics: readonly TopicRowFields[];
  /** Earlier releases leave it out. */
  readonly summaries?: readonly TopicSummaryFields[] | undefined;
  readonly survey?: SurveyFields | undefined;
  /** Only with DESCRIBE on the cluster. */
  readonly vitals?: VitalFields | undefined;
  readonly history?: HistoryFields | undefined;
  /** Only with DESCRIBE on the group. */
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
