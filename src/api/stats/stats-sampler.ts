/**
 * Samples the traffic counters of partitions into rates and a history, for each topic and in total. It runs only while there is traffic.
 */
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { FLOW_COUNTS, type FlowSample, type Flows } from "../../partition/flows.ts";
import { addTo, DAY_STEPS, HISTORY_STEPS, type HistorySpan, STEP_MS } from "../../protocol/stats-report.ts";
import { type Cell, StepTable, type Tier } from "./step-table.ts";

const TICK_MS = 2_000;
const TICKS_IN_STEP = STEP_MS / TICK_MS;
/** The number of 10 s time steps for which a topic's traffic history is kept at full resolution. That is five minutes. */
export const FINE_STEPS = 30;
const MINUTES: Tier = { cellSteps: 6, keptSteps: HISTORY_STEPS + FINE_STEPS };
const HOURS: Tier = { cellSteps: HISTORY_STEPS, keptSteps: DAY_STEPS };
/** The resolutions in which a topic's history is kept, from fine to coarse. Together they take 1.1 kB for each topic. */
export const TOPIC_TIERS = [{ cellSteps: 1, keptSteps: FINE_STEPS }, MINUTES, HOURS];
const TOTAL_TIERS = [
  { cellSteps: 1, keptSteps: HISTORY_STEPS },
  { cellSteps: 30, keptSteps: DAY_STEPS },
];
/** How often the traffic history of deleted topics is freed, in steps of 10 s. */
export const SWEEP_STEPS = 60;

export interface StatsSamplerOptions extends PeriodicOptions {
  readonly flows: Pick<Flows, "isIdle" | "onActive" | "take">;
  readonly getTopic: (topicId: string) => { readonly isInternal: boolean } | undefined;
  readonly latencyBuckets: number;
  /** Returns the number of Produce requests in each latency bucket since the broker started. */
  readonly countLatencies: () => ArrayLike<number>;
}

interface Sample extends FlowSample {
  readonly tick: number;
  readonly latencies: readonly number[];
}

/**
 * Traffic counts by time interval. `borders` has the time steps at which the intervals begin and end. Each row has an interval's first step
 * and then its counts. See `HistoryFields`.
 */
export interface CountedCells {
  readonly borders: readonly number[];
  readonly rows: readonly (readonly number[])[];
}

const stepOf = (tick: number): number => Math.floor(tick / TICKS_IN_STEP);

export class StatsSampler {
  readonly #options: StatsSamplerOptions;
  readonly #tasks: PeriodicTasks;
  readonly #task: PeriodicTask;
  /**
   * The history of the broker's total traffic, as a table with one row. Its columns are the traffic counters, which exclude internal
   * topics, and the buckets of the latency histogram.
   */
  readonly #totals: StepTable;
  readonly #totalsWidth: number;
  readonly #topics = new StepTable(TOPIC_TIERS, FLOW_COUNTS);
  /** Each topic's row in `#topics`. The key is the topic id, so a recreated topic starts with an empty history. */
  readonly #rows = new Map<string, number>();
  readonly #internalRows = new Set<number>();
  /**
   * Incremented whenever a topic's row in `#topics` is freed. Each partition's traffic counter caches its topic's row number, and looks it
   * up again when this has changed.
   */
  #rowEpoch = 0;
  #sweptStep = 0;
  #recent: Sample[] = [];
  #latencies: readonly number[] = [];
  /** The number of the TICK_MS interval whose traffic is being counted. It is undefined while the broker is idle. */
  #openTick: number | undefined;

  constructor(options: StatsSamplerOptions) {
    this.#options = options;
    this.#totalsWidth = FLOW_COUNTS + options.latencyBuckets;
    this.#totals = new StepTable(TOTAL_TIERS, this.#totalsWidth);
    this.#totals.addRow();
    this.#tasks = new PeriodicTasks(options, "sampling traffic");
    this.#task = this.#tasks.every(
      () => this.#openNextTick(),
      () => this.#sample(),
    );
    options.flows.onActive(() => this.#task.wake());
  }

  /**
   * Returns the traffic of the last 10 s. `rates` has each topic's rates per second, by topic id. `latencies` has the number of Produce
   * requests in each latency bucket.
   */
  readRecent(): { readonly rates: ReadonlyMap<string, readonly number[]>; readonly latencies: readonly number[] } {
    const rates = new Map<string, number[]>();
    const latencies: number[] = [];
    for (const sample of this.#catchUp()) {
      addTo(latencies, sample.latencies);
      for (const [at, { topicId }] of sample.flows.entries()) {
        const sum = rates.getOrInsertComputed(topicId, () => [0, 0, 0, 0]);
        for (let column = 0; column < FLOW_COUNTS; column++) sum[column]! += sample.counts[at * FLOW_COUNTS + column]!;
      }
    }
    for (const counts of rates.values()) for (const at of counts.keys()) counts[at]! /= STEP_MS / 1000;
    return { rates, latencies };
  }

  readTotals(span: HistorySpan): CountedCells {
    this.#catchUp();
    return sumRows(this.#totals.listCells(span), [0], this.#totalsWidth);
  }

  readTopics(topicIds: readonly string[], span: HistorySpan): CountedCells {
    this.#catchUp();
    const rows = topicIds.flatMap((topicId) => this.#rows.get(topicId) ?? []);
    return sumRows(this.#topics.listCells(span), rows, FLOW_COUNTS);
  }

  close(): void {
    this.#tasks.close();
  }

  get #tick(): number {
    return Math.floor(this.#options.clock.wallMs() / TICK_MS);
  }

  /**
   * Begins the next sampling interval, and returns the time until it ends. Returns undefined, which stops the timer, if there is no traffic
   * and all recent samples have expired. So an idle broker keeps no samples.
   */
  #openNextTick(): number | undefined {
    if (this.#options.flows.isIdle && this.#recent.length === 0) return undefined;
    this.#openTick = this.#tick;
    return TICK_MS - (this.#options.clock.wallMs() % TICK_MS);
  }

  /**
   * Returns the samples of the last complete intervals. If an interval has ended but its timer has not fired yet, its sample is taken
   * first.
   */
  #catchUp(): readonly Sample[] {
    const now = this.#tick;
    if (this.#openTick !== undefined && this.#openTick < now) {
      this.#sample();
      this.#task.reschedule();
    }
    return this.#recent.filter(({ tick }) => tick < now && tick >= now - TICKS_IN_STEP);
  }

  #sample(): void {
    const { countLatencies } = this.#options;
    const now = this.#tick;
    const tick = Math.min(now, Math.max(this.#openTick ?? now, now - 1));
    this.#openTick = undefined;
    this.#recent = this.#recent.filter((sample) => sample.tick <= tick && sample.tick >= now - TICKS_IN_STEP);
    const { flows, counts } = this.#options.flows.take();
    const counted = Array.from(countLatencies());
    const latencies = counted.map((count, bucket) => count - (this.#latencies[bucket] ?? 0));
    this.#latencies = counted;
    if (flows.length === 0 && latencies.every((count) => count === 0)) return;
    this.#recent.push({ tick, flows, counts, latencies });
    const step = stepOf(tick);
    if (Math.abs(step - this.#sweptStep) >= SWEEP_STEPS) this.#sweep(step);
    const totals = new Float64Array(this.#totalsWidth);
    totals.set(latencies, FLOW_COUNTS);
    this.#addToTopics(step, { flows, counts }, totals);
    this.#totals.add(step, 0, totals);
  }

  /** Adds a sample's counts to each topic's history. The counts of topics that are not internal are also added to `totals`. */
  #addToTopics(step: number, { flows, counts }: FlowSample, totals: Float64Array): void {
    for (let at = 0; at < flows.length; at++) {
      const flow = flows[at]!;
      if (flow.rowEpoch !== this.#rowEpoch) {
        flow.row = this.#rows.get(flow.topicId) ?? this.#addRow(flow.topicId);
        flow.rowEpoch = this.#rowEpoch;
      }
      const { row } = flow;
      this.#topics.add(step, row, counts, at * FLOW_COUNTS);
      if (this.#internalRows.has(row)) continue;
      for (let column = 0; column < FLOW_COUNTS; column++) totals[column]! += counts[at * FLOW_COUNTS + column]!;
    }
  }

  #addRow(topicId: string): number {
    const row = this.#topics.addRow();
    this.#rows.set(topicId, row);
    if (this.#options.getTopic(topicId)?.isInternal) this.#internalRows.add(row);
    return row;
  }

  #sweep(step: number): void {
    this.#sweptStep = step;
    for (const [topicId, row] of this.#rows) {
      if (this.#options.getTopic(topicId) !== undefined) continue;
      this.#rows.delete(topicId);
      this.#internalRows.delete(row);
      this.#topics.removeRow(row);
      this.#rowEpoch++;
    }
  }
}

function sumRows(cells: readonly Cell[], rows: readonly number[], width: number): CountedCells {
  const sums = cells.flatMap(({ firstStep, get }) => {
    if (get === undefined) return [];
    const counts = Array.from({ length: width }, (_, column) => rows.reduce((sum, row) => sum + get(row, column), 0));
    return counts.some((count) => count > 0) ? [[firstStep, ...counts]] : [];
  });
  return { borders: [...cells.map(({ firstStep }) => firstStep), cells.at(-1)!.endStep], rows: sums };
}
