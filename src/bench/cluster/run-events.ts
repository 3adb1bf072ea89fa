/**
 * Collects the cluster's events during a run. An event belongs to the run if it was not listed before the load began. That works even if
 * the brokers' clocks are wrong.
 */
import { cutText } from "../../base/text/cut-text.ts";
import type { ClusterEvent } from "../../protocol/report-schemas.ts";
import type { BenchResult, Stall, Violation } from "../bench-result.ts";
import { MAX_VIOLATIONS } from "../check/violations.ts";

export const MAX_EVENTS = 300;
const MAX_CHARACTERS = 300;
/**
 * How far a broker's clock may be behind the bench's. An event whose timestamp lies more than this before the start of the run is ignored.
 */
const SKEW_MS = 600_000;
/** The maximum time between a cluster event and a stall (a period of high latency) for the report to show the event beside that stall. */
const NEAR_MS = 3_000;

/**
 * An event that the cluster has reported during the run, such as a failover. `atMs` is the time since the run's start, by the clock of the
 * broker that recorded it.
 */
export type RunEvent = Pick<ClusterEvent, "atMs" | "kind" | "severity" | "broker" | "message">;

const isLoss = ({ kind }: RunEvent): boolean => kind === "wal-abandoned";

/** Fails the benchmark run if the cluster has reported lost records, in any topic. */
export function addReportedLosses(result: BenchResult, events: readonly RunEvent[]): BenchResult {
  const losses = events.filter(isLoss).map(
    ({ message }): Violation => ({
      kind: "data-loss",
      group: "",
      partition: -1,
      offset: -1,
      records: 0,
      message: `the cluster has reported a loss: ${message}`,
    }),
  );
  if (losses.length === 0) return result;
  const violations = [...losses, ...result.violations].slice(0, MAX_VIOLATIONS);
  return { ...result, verdict: "violated", violations, violationCount: result.violationCount + losses.length };
}

export class RunEvents {
  count = 0;
  /** The events by id, with wall-clock times. */
  readonly #kept = new Map<string, RunEvent>();
  /**
   * The ids of the events that were listed recently. They are kept across responses, because a broker whose metadata lags lists fewer
   * events.
   */
  readonly #seen = new Set<string>();
  readonly #startMs: number;
  #hasEarlier = false;

  /** `startMs` is the wall time at which the bench began to watch the cluster's events. */
  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  /**
   * Adds the events from one response of the cluster, which lists the newest first. `isEarlier` is true if they were read before the load
   * began. They are then only remembered as seen, and do not count for the run.
   */
  add(events: readonly ClusterEvent[], isEarlier: boolean): void {
    this.#hasEarlier ||= isEarlier;
    for (const { id, atMs, kind, severity, broker, message } of events.toReversed()) {
      const isNew = !this.#seen.delete(id);
      this.#seen.add(id);
      if (this.#seen.size > 2 * MAX_EVENTS) this.#seen.delete(this.#seen.values().next().value!);
      if (!isNew || isEarlier || atMs < this.#startMs - (this.#hasEarlier ? SKEW_MS : 0)) continue;
      this.count++;
      this.#kept.set(id, { atMs, kind: cutText(kind, MAX_CHARACTERS), severity, broker, message: cutText(message, MAX_CHARACTERS) });
      if (this.#kept.size > MAX_EVENTS) this.#dropOne();
    }
  }

  /** Returns the events of the run, oldest first, with their times relative to the wall time `startedAtMs`. */
  list(startedAtMs: number): RunEvent[] {
    return [...this.#kept.values()].map((event) => ({ ...event, atMs: Math.round(event.atMs - startedAtMs) }));
  }

  /**
   * Drops one event to make room. It picks the oldest routine event, or else the oldest failure. A report of data loss is dropped only as a
   * last resort.
   */
  #dropOne(): void {
    const all = [...this.#kept];
    this.#kept.delete((all.find(([, { severity }]) => severity === "info") ?? all.find(([, event]) => !isLoss(event)) ?? all[0]!)[0]);
  }
}

/** The events of each stall. An event belongs only to the stall that it is nearest to. */
export function groupByStall(stalls: readonly Stall[], events: readonly RunEvent[]): RunEvent[][] {
  const groups = stalls.map((): RunEvent[] => []);
  for (const event of events) {
    const distances = stalls.map(({ startMs, lengthMs }) => Math.max(0, startMs - event.atMs, event.atMs - startMs - lengthMs));
    groups[distances.indexOf(Math.min(NEAR_MS, ...distances))]?.push(event);
  }
  return groups;
}
