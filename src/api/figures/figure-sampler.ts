/**
 * Turns the counts of partitions into rates and into the history of the last hour. It runs only while there is traffic.
 *
 * The totals always have a history. A topic has one only while somebody asks for it, and only a bounded number of topics do.
 */
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import type { FlowCounts, Flows } from "../../partition/flows.ts";
import { addTo, type HistoryFields, STEP_MS } from "../../protocol/figure-report.ts";
import { StepRing } from "./step-ring.ts";

const TICK_MS = 2_000;
const TICKS_IN_STEP = STEP_MS / TICK_MS;
/** A topic's history takes 9 kB. */
export const WATCHED_TOPICS_MAX = 200;
export const WATCHED_FOR_MS = 600_000;

export interface FigureSamplerOptions extends PeriodicOptions {
  readonly flows: Pick<Flows, "isIdle" | "onActive" | "take">;
  readonly isInternal: (topicId: string) => boolean;
  /** Produce requests since the start, in each latency bucket. */
  readonly countLatencies: () => ArrayLike<number>;
}

interface Sample {
  readonly tick: number;
  readonly topics: ReadonlyMap<string, FlowCounts>;
  readonly latencies: readonly number[];
}

const stepOf = (tick: number): number => Math.floor(tick / TICKS_IN_STEP);

export class FigureSampler {
  readonly #options: FigureSamplerOptions;
  readonly #tasks: PeriodicTasks;
  readonly #task: PeriodicTask;
  readonly #totals: StepRing;
  /** By topic id. The one that was asked for last is last. */
  readonly #watched = new Map<string, { readonly ring: StepRing; readonly untilMs: number }>();
  #recent: Sample[] = [];
  #latencies: readonly number[] = [];
  /** The tick that is being counted. Undefined while idle. */
  #openTick: number | undefined;

  constructor(options: FigureSamplerOptions) {
    this.#options = options;
    this.#totals = new StepRing(stepOf(this.#tick));
    this.#tasks = new PeriodicTasks(options);
    this.#task = this.#tasks.every(
      () => this.#openNextTick(),
      () => this.#sample(),
    );
    options.flows.onActive(() => this.#task.wake());
  }

  /** Of the last step's length of time: rates by topic id, and the Produce requests in each latency bucket. */
  readRecent(): { readonly rates: ReadonlyMap<string, readonly number[]>; readonly latencies: readonly number[] } {
    const rates = new Map<string, number[]>();
    const latencies: number[] = [];
    for (const sample of this.#catchUp()) {
      addTo(latencies, sample.latencies);
      for (const [topicId, counts] of sample.topics) rates.set(topicId, addTo(rates.get(topicId) ?? [], counts));
    }
    for (const counts of rates.values()) for (const at of counts.keys()) counts[at]! /= STEP_MS / 1000;
    return { rates, latencies };
  }

  readTotals(): HistoryFields {
    this.#catchUp();
    return { firstStep: this.#totals.firstStep, rows: this.#totals.list(stepOf(this.#tick)) };
  }

  /** Begins or prolongs the history of a topic. */
  watch(topicId: string): HistoryFields {
    const recent = this.#catchUp();
    const step = stepOf(this.#tick);
    let ring = this.#watched.get(topicId)?.ring;
    if (ring === undefined) {
      ring = new StepRing(step);
      for (const { tick, topics } of recent) if (stepOf(tick) === step && topics.has(topicId)) ring.add(step, topics.get(topicId)!);
    }
    this.#watched.delete(topicId);
    this.#watched.set(topicId, { ring, untilMs: this.#options.clock.monotonicMs() + WATCHED_FOR_MS });
    this.#forgetUnwatched();
    return { firstStep: ring.firstStep, rows: ring.list(step) };
  }

  close(): void {
    this.#tasks.close();
  }

  get #tick(): number {
    return Math.floor(this.#options.clock.wallMs() / TICK_MS);
  }

  /** It goes on until the recent samples are gone, so that an idle broker keeps none. */
  #openNextTick(): number | undefined {
    if (this.#options.flows.isIdle && this.#recent.length === 0) return undefined;
    this.#openTick = this.#tick;
    return TICK_MS - (this.#options.clock.wallMs() % TICK_MS);
  }

  /** A reader may come between the end of a tick and its timer. */
  #catchUp(): readonly Sample[] {
    const now = this.#tick;
    if (this.#openTick !== undefined && this.#openTick < now) {
      this.#sample();
      this.#task.reschedule();
    }
    this.#forgetUnwatched();
    return this.#recent.filter(({ tick }) => tick < now && tick >= now - TICKS_IN_STEP);
  }

  #sample(): void {
    const { flows, isInternal, countLatencies } = this.#options;
    const now = this.#tick;
    const tick = Math.min(now, Math.max(this.#openTick ?? now, now - 1));
    this.#openTick = undefined;
    this.#recent = this.#recent.filter((sample) => sample.tick <= tick && sample.tick >= now - TICKS_IN_STEP);
    this.#forgetUnwatched();
    const topics = flows.take();
    const counted = Array.from(countLatencies());
    const latencies = counted.map((count, bucket) => count - (this.#latencies[bucket] ?? 0));
    this.#latencies = counted;
    if (topics.size === 0 && latencies.every((count) => count === 0)) return;
    this.#recent.push({ tick, topics, latencies });
    const totals = [0, 0, 0, 0];
    for (const [topicId, counts] of topics) {
      if (!isInternal(topicId)) addTo(totals, counts);
      this.#watched.get(topicId)?.ring.add(stepOf(tick), counts);
    }
    this.#totals.add(stepOf(tick), [...totals, ...latencies]);
  }

  #forgetUnwatched(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [topicId, { untilMs }] of this.#watched) {
      if (untilMs > nowMs && this.#watched.size <= WATCHED_TOPICS_MAX) break;
      this.#watched.delete(topicId);
    }
  }
}
