/**
 * Measures the latencies, rates, stalls and errors of a bench run. Times are milliseconds since the start of the run. A record's latency
 * counts from its planned send time, not from when it was really sent.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { BenchError, BenchResult, TimelinePoint } from "../bench-result.ts";
import { Stalls, type WaitKind } from "./stalls.ts";
import { Span, Timeline } from "./timeline.ts";

/** The interval between two calls of `tick`. */
export const TICK_MS = 100;
const OWN_PAUSE_MS = 250;
const MAX_ERRORS = 50;
/** The bench counts as the bottleneck if its event loop is busier than LIMIT_BUSY_SHARE for LIMIT_TIME_SHARE of the time. */
const LIMIT_BUSY_SHARE = 0.85;
const LIMIT_TIME_SHARE = 0.25;

export interface MeasurementsOptions {
  readonly clock: Clock;
  readonly stallMs: number;
  readBusyMs(): number;
  /** The node id of the partition's leader at that time, or -1. */
  findLeader(partition: number, atMs: number): number;
}

export class Measurements {
  readonly #options: MeasurementsOptions;
  readonly #timeline = new Timeline();
  readonly #stalls = new Stalls();
  readonly #errors = new BoundedMap<string, BenchError>(MAX_ERRORS);
  #startMs: number;
  #second = new Span();
  /** The measurements for the next progress report. They cover each second that has been completed since the last call of `takeRecent`. */
  #recent = new Span();
  #tickMs = 0;
  #busyMs = 0;
  #limitedMs = 0;

  constructor(options: MeasurementsOptions) {
    this.#options = options;
    this.#startMs = options.clock.monotonicMs();
  }

  /** Starts the measurement when the load begins. Errors from the preparation of the run are forgotten. */
  start(): void {
    this.#startMs = this.#options.clock.monotonicMs();
    this.#busyMs = this.#options.readBusyMs();
    this.#errors.clear();
  }

  get lastError(): BenchError | undefined {
    return [...this.#errors.values()].at(-1);
  }

  get nowMs(): number {
    return this.#options.clock.monotonicMs() - this.#startMs;
  }

  /** Records the acknowledgement latency of one batch. `plannedMs` has the planned send time of each of its records, the earliest first. */
  noteAcknowledged(partition: number, plannedMs: readonly number[]): void {
    const { nowMs } = this;
    for (const each of plannedMs) this.#second.acknowledgements.add(nowMs - each);
    this.noteWait("acknowledgementMs", partition, plannedMs[0] ?? nowMs, nowMs);
  }

  noteDelivered(partition: number, plannedMs: number, nowMs: number): void {
    this.#second.deliveries.add(nowMs - plannedMs);
    this.noteWait("deliveryMs", partition, plannedMs, nowMs);
  }

  /**
   * Records a stall if a record has waited at least `stallMs` for its acknowledgement or delivery. It is also called for a record that is
   * still waiting when the run ends.
   */
  noteWait(kind: WaitKind, partition: number, plannedMs: number, nowMs: number): void {
    const { stallMs, findLeader } = this.#options;
    if (nowMs - plannedMs >= stallMs)
      this.#stalls.noteWait(kind, plannedMs, nowMs, partition, findLeader(partition, this.#startMs + plannedMs));
  }

  noteError({ code, message }: { readonly code: string; readonly message: string }): void {
    const [known, lastMs] = [this.#errors.get(code), Math.round(this.nowMs)];
    this.#errors.set(code, { code, count: (known?.count ?? 0) + 1, firstMs: known?.firstMs ?? lastMs, lastMs, message });
  }

  tick(): void {
    const { nowMs } = this;
    if (nowMs - this.#tickMs >= TICK_MS + OWN_PAUSE_MS) this.#stalls.noteOwnPause(this.#tickMs, nowMs);
    this.#tickMs = nowMs;
    if (Math.floor(nowMs / 1000) > Math.floor(this.#timeline.total.lengthMs / 1000)) this.#endSecond(nowMs);
  }

  /**
   * Returns the measurements since the previous call, for a progress report. Returns undefined if no whole second has been completed since
   * then.
   */
  takeRecent(): TimelinePoint | undefined {
    const recent = this.#recent;
    if (recent.lengthMs === 0) return undefined;
    this.#recent = new Span();
    return recent.toPoint(this.#timeline.total.lengthMs - recent.lengthMs);
  }

  get stallCount(): number {
    return this.#stalls.count;
  }

  listErrors(): BenchError[] {
    return [...this.#errors.values()].sort((left, right) => left.firstMs - right.firstMs);
  }

  finish(): Pick<BenchResult, "acknowledgementMs" | "deliveryMs" | "stalls" | "stallCount" | "errors" | "cpu" | "timeline"> {
    this.#endSecond(this.nowMs);
    const { acknowledgementMs, deliveryMs, busyShare, lengthMs } = this.#timeline.total.toPoint(0);
    return {
      acknowledgementMs,
      deliveryMs,
      stalls: this.#stalls.list(),
      stallCount: this.#stalls.count,
      errors: this.listErrors(),
      cpu: { busyShare, isLimit: this.#limitedMs >= LIMIT_TIME_SHARE * lengthMs && this.#limitedMs > 0 },
      timeline: this.#timeline.listPoints(),
    };
  }

  #endSecond(nowMs: number): void {
    const [second, busyMs] = [this.#second, this.#options.readBusyMs()];
    second.lengthMs = nowMs - this.#timeline.total.lengthMs;
    second.busyMs = busyMs - this.#busyMs;
    if (second.busyMs >= LIMIT_BUSY_SHARE * second.lengthMs) this.#limitedMs += second.lengthMs;
    this.#timeline.addSecond(second);
    this.#recent.addAll(second);
    this.#busyMs = busyMs;
    this.#second = new Span();
  }
}
