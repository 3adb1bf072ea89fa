/**
 * The history of consumer lag, for the groups that this broker coordinates or has coordinated. Each topic of a group has its own row in a
 * `StepTable`, so that a sum can leave out the topics that ACLs hide. Each time interval keeps its highest sample.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { TopicLag } from "../../group/lag/watched-group.ts";
import { DAY_STEPS, type HistorySpan, type LagCell, type LagHistoryFields, STEP_MS } from "../../protocol/stats-report.ts";
import { FINE_STEPS, SWEEP_STEPS, TOPIC_TIERS } from "./stats-sampler.ts";
import { StepTable } from "./step-table.ts";

/**
 * The column indexes of the lag in records and the lag in milliseconds. Both columns store their value plus 1, because 0 stands for no
 * sample.
 */
const [RECORDS, MS] = [0, 1];
const DELETIONS_MAX = 10_000;

export interface LagHistoryOptions {
  readonly clock: Clock;
  readonly hasTopic: (topicId: string) => boolean;
}

export class LagHistory {
  readonly #options: LagHistoryOptions;
  readonly #table = new StepTable(TOPIC_TIERS, 2);
  /** The row in `#table` for each group id and topic id. */
  readonly #rows = new Map<string, Map<string, number>>();
  /** The time of each row's last sample, as the wall-clock time divided by STEP_MS (10 s). */
  readonly #lastSteps: number[] = [];
  /**
   * The time at which each consumer group was deleted, as the wall-clock time divided by STEP_MS (10 s). An earlier coordinator may still
   * have lag history from before the deletion. Reporting this time lets the reader ignore that history.
   */
  readonly #deletionSteps = new BoundedMap<string, number>(DELETIONS_MAX);
  #sweptStep = 0;

  constructor(options: LagHistoryOptions) {
    this.#options = options;
  }

  record(lags: readonly TopicLag[], atMs: number): void {
    const step = Math.floor(atMs / STEP_MS);
    if (Math.abs(step - this.#sweptStep) >= SWEEP_STEPS) this.#sweep(step);
    for (const { groupId, topicId, lag, lagMs } of lags) {
      const rows = this.#rows.get(groupId) ?? this.#rows.getOrInsert(groupId, new Map());
      const row = rows.get(topicId) ?? rows.getOrInsert(topicId, this.#table.addRow());
      this.#lastSteps[row] = step;
      this.#table.raise(step, row, RECORDS, lag + 1);
      if (lagMs !== undefined) this.#table.raise(step, row, MS, Math.round(lagMs) + 1);
    }
  }

  /** Frees the group's history. */
  drop(groupId: string): void {
    for (const row of this.#rows.get(groupId)?.values() ?? []) this.#table.removeRow(row);
    this.#rows.delete(groupId);
  }

  /** Frees the history of a deleted group, and records when it was deleted. */
  forget(groupId: string): void {
    this.drop(groupId);
    this.#deletionSteps.set(groupId, Math.floor(this.#options.clock.wallMs() / STEP_MS));
  }

  read(groupId: string, isShown: (topicId: string) => boolean, span: HistorySpan): LagHistoryFields {
    const rows = [...(this.#rows.get(groupId) ?? [])].flatMap(([topicId, row]) => (isShown(topicId) ? [row] : []));
    const begun = new Set<number>();
    const cells = this.#table.listCells(span).flatMap(({ firstStep, endStep, get }): LagCell[] => {
      if (get === undefined) return [];
      let [lag, lagMs, isSampled, isPartial] = [0, -1, false, false];
      for (const row of rows) {
        if (get(row, RECORDS) === 0) {
          // The group's total lag is marked as partial if one of its topics has no sample, which happens while a partition is unavailable.
          // Five minutes (FINE_STEPS) after a topic's last sample, the group is assumed to have stopped reading that topic.
          isPartial ||= begun.has(row) && firstStep <= this.#lastSteps[row]! + FINE_STEPS;
          continue;
        }
        begun.add(row);
        isSampled = true;
        lag += get(row, RECORDS) - 1;
        lagMs = Math.max(lagMs, get(row, MS) - 1);
      }
      // `lagMs` is the highest time lag among the topics whose time lag is known. It can be 0 even though the group lags in records. That
      // means the lagging topics have no known time lag, so the group's time lag is unknown too.
      const isTimeKnown = lagMs > 0 || (lagMs === 0 && lag === 0);
      return isSampled ? [{ firstStep, endStep, lag, lagMs: isTimeKnown ? lagMs : null, isPartial }] : [];
    });
    return { cells, deletionStep: this.#deletionSteps.get(groupId) };
  }

  #sweep(step: number): void {
    this.#sweptStep = step;
    for (const [groupId, rows] of this.#rows) {
      for (const [topicId, row] of rows) {
        if (this.#lastSteps[row]! >= step - DAY_STEPS && this.#options.hasTopic(topicId)) continue;
        rows.delete(topicId);
        this.#table.removeRow(row);
      }
      if (rows.size === 0) this.#rows.delete(groupId);
    }
  }
}
