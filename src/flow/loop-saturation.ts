/**
 * Warns that the event loop is saturated, on a broker with `cluster.brokers=one`. Other brokers get this warning from `saturation.ts`,
 * which also lowers their capacity for the balancer. A full network, volume or WAL has a warning of its own.
 */
import type { Clock } from "../base/clock.ts";
import { HoldDown } from "../base/hold-down.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { IdleCores } from "./idle-cores.ts";
import { CAUSES, COLD_MS, DISPROOF, type LoopTime, RELAPSE, SampleWindow, wasLoopBusy } from "./saturation.ts";

export interface LoopSaturationOptions {
  readonly processor: { readBusyMs(): number };
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly idleCores: Pick<IdleCores, "sample" | "advice">;
}

const CAUSE = "event-loop";

export class LoopSaturation {
  readonly #options: LoopSaturationOptions;
  readonly #warmFromMs: number;
  readonly #holdDown = new HoldDown({ firstHoldMs: DISPROOF.calmMs, relapse: { ...RELAPSE, withinMs: DISPROOF.relapseMs } });
  readonly #window = new SampleWindow<true>();
  #last: LoopTime;
  /** When the saturation began, or undefined if the loop is not saturated. */
  #beganMs: number | undefined;
  #lastBusyMs = 0;

  constructor(options: LoopSaturationOptions) {
    this.#options = options;
    this.#last = this.#readTime();
    this.#warmFromMs = this.#last.atMs + COLD_MS;
  }

  /** The warning that /readyz and `weir cluster` show. There is none unless more brokers on this machine would help. */
  get warning(): string | undefined {
    const { advice } = this.#options.idleCores;
    return this.#beganMs === undefined || advice === undefined ? undefined : `this broker has been saturated (${CAUSES[CAUSE]}); ${advice}`;
  }

  /** Samples whether the event loop is busy, and begins or ends the warning. Call it every 2 s. */
  sample(): void {
    const now = this.#readTime();
    const isBusy = wasLoopBusy(this.#last, now);
    this.#last = now;
    this.#options.idleCores.sample(isBusy);
    if (now.atMs < this.#warmFromMs) return;
    if (isBusy) this.#lastBusyMs = now.atMs;
    if (this.#beganMs === undefined) {
      if (this.#window.add(isBusy || undefined) !== undefined) this.#begin(now.atMs);
    } else if (now.atMs - this.#lastBusyMs >= this.#holdDown.holdMs) this.#end(this.#beganMs, now.atMs);
  }

  #readTime(): LoopTime {
    return { atMs: this.#options.clock.monotonicMs(), busyMs: this.#options.processor.readBusyMs() };
  }

  #begin(nowMs: number): void {
    const { idleCores, logger } = this.#options;
    this.#holdDown.expire(nowMs);
    this.#holdDown.begin();
    this.#beganMs = nowMs;
    const advice = idleCores.advice === undefined ? "" : `; ${idleCores.advice}`;
    logger.warn("broker.saturated", `this broker is saturated: ${CAUSES[CAUSE]}${advice}`, { cause: CAUSE });
  }

  #end(beganMs: number, nowMs: number): void {
    this.#holdDown.end(nowMs);
    this.#beganMs = undefined;
    this.#options.logger.info("broker.unsaturated", "this broker keeps up again", {
      cause: CAUSE,
      saturatedMs: Math.round(nowMs - beganMs),
    });
  }
}
