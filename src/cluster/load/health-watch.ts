/**
 * Finds out that this broker can do less than `broker.capacity` says. It is saturated if, in 20 of 30 s, its event loop was busy, or producers
 * waited for the network, the volume or room in the WAL. Its capacity is then the work that it did in that time (`lowered-capacity.ts`).
 */
import type { Clock } from "../../base/clock.ts";
import type { Admission } from "../../flow/admission.ts";
import { RESOURCES, type Resource } from "../../flow/bottleneck.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import type { Processor } from "../../machine/processor.ts";
import type { SidePlace } from "../../storage/wal/sides/wal-side.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { type Health, IDLE_WORK } from "./load-report.ts";
import { LoweredCapacity, STRAINS, type Strain } from "./lowered-capacity.ts";
import type { VolumeWatch } from "./volume-watch.ts";
import { P99_OF_FIVE_PERIODS, WriteTimes } from "./write-times.ts";

export interface HealthWatchOptions {
  /** `broker.capacity` */
  readonly statedCapacity: number;
  readonly wal: Pick<Wal, "state" | "onStateChange" | "onCommitTime">;
  readonly admission: Pick<Admission, "waitedMs">;
  readonly bandwidth: Pick<Bandwidth, "isCongested">;
  readonly volume: Pick<VolumeWatch, "isSlow" | "onDelay"> | undefined;
  readonly walKind: string;
  /** Undefined: the WAL has no remote replica. */
  readonly getSideKind: () => SidePlace["kind"] | undefined;
  readonly isUploadFailing: () => boolean;
  /** As in `ClusterStats`. */
  readonly isStoreTroubled: () => boolean;
  readonly processor: Pick<Processor, "readBusyMs">;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
}

/** Code that is not compiled yet looks saturated and slow. */
const COLD_MS = 60_000;
const BUSY_SHARE = 0.9;
const WINDOW_SAMPLES = 15;
const STRAINED_SAMPLES = 10;
/** A busy event loop or a full WAL may have a cause other than the work. */
const LOWEST_SHARE = 0.25;
const WAITING_SHARE = 0.5;

interface Sample {
  readonly strain: Strain | undefined;
  readonly work: number;
}

export class HealthWatch {
  readonly #options: HealthWatchOptions;
  readonly #commitTimes = new WriteTimes(P99_OF_FIVE_PERIODS);
  readonly #warmFromMs: number;
  #samples: Sample[] = [];
  #last: { readonly atMs: number; readonly busyMs: number } & Readonly<Record<Resource, number>>;
  readonly #lowered: LoweredCapacity;
  #hasBeenFull = false;
  #waitsForRoom = false;
  #commitP99Ms: number | undefined;

  constructor(options: HealthWatchOptions) {
    const { wal, volume, getSideKind, clock, processor } = options;
    this.#options = options;
    this.#lowered = new LoweredCapacity(options.statedCapacity, options.logger);
    this.#last = { atMs: clock.monotonicMs(), busyMs: processor.readBusyMs(), ...options.admission.waitedMs };
    this.#warmFromMs = this.#last.atMs + COLD_MS;
    // A commit also waits for the holder, whose trouble is not this broker's. So only the device counts then.
    wal.onCommitTime((tookMs) => {
      if (getSideKind() !== "peer") this.#commitTimes.note(tookMs);
    });
    volume?.onDelay((delayMs) => {
      if (getSideKind() === "peer") this.#commitTimes.note(delayMs);
    });
    wal.onStateChange(({ kind }) => {
      this.#hasBeenFull ||= kind === "full";
    });
  }

  get health(): Health {
    const { clock, volume, walKind, getSideKind, isUploadFailing } = this.#options;
    const sideKind = getSideKind() ?? "alone";
    return {
      ...this.#lowered.getHealth(clock.monotonicMs()),
      // Earlier releases say "peer", and their times include the holder.
      walKind: `${walKind} ${sideKind === "peer" ? "device" : sideKind}`,
      ...(volume?.isSlow === true ? { isVolumeSlow: true } : {}),
      commitP99Ms: this.#commitP99Ms,
      waitsForRoom: this.#waitsForRoom,
      isUploadFailing: isUploadFailing(),
    };
  }

  /** For /readyz and `weir cluster`. */
  get warning(): string | undefined {
    const { limit } = this.#lowered;
    if (limit === undefined) return undefined;
    return `this broker has been saturated (${STRAINS[limit.cause]}), so its capacity counts as ${(limit.capacity / 1e6).toFixed(1)} MB/s`;
  }

  /** Call it every 2 s with the short average of the broker's work. */
  sample(work: number): void {
    const { wal, admission, bandwidth, clock, processor, isUploadFailing, isStoreTroubled } = this.#options;
    const now = { atMs: clock.monotonicMs(), busyMs: processor.readBusyMs(), ...admission.waitedMs };
    const awaited = RESOURCES.find((each) => now[each] - this.#last[each] > WAITING_SHARE * (now.atMs - this.#last.atMs));
    const isBusy = now.busyMs - this.#last.busyMs >= BUSY_SHARE * (now.atMs - this.#last.atMs);
    this.#last = now;
    this.#waitsForRoom = this.#hasBeenFull || wal.state.kind === "full";
    this.#hasBeenFull = false;
    const commitP99Ms = this.#commitTimes.endPeriod();
    const isWarm = now.atMs >= this.#warmFromMs;
    // A broker with a busy network is not slower than the others. It has more to do.
    this.#commitP99Ms = isWarm && !bandwidth.isCongested ? commitP99Ms : undefined;
    const strain = isBusy ? "event-loop" : (awaited ?? (this.#waitsForRoom ? "wal-room" : undefined));
    if (!isWarm && strain !== undefined && strain !== awaited) return;
    if (isUploadFailing() || isStoreTroubled()) this.#samples = [];
    else this.#samples = [...this.#samples.slice(1 - WINDOW_SAMPLES), { strain, work }];
    const strained = this.#samples.filter((sample) => sample.strain !== undefined);
    if (strained.length >= STRAINED_SAMPLES) this.#lower(strained, now.atMs);
    else if (strain === undefined) this.#lowered.noteCalm(work, now.atMs);
    else this.#lowered.noteStrain(now.atMs);
  }

  #lower(strained: readonly Sample[], nowMs: number): void {
    const { statedCapacity } = this.#options;
    const cause = strained.at(-1)!.strain!;
    const isMeasured = cause === "network" || cause === "volume";
    // The average of the work lags behind a limit that has just shrunk.
    const counted = isMeasured ? strained.slice(-2) : strained;
    const work = counted.reduce((sum, sample) => sum + sample.work, 0) / counted.length;
    const lowest = isMeasured ? 10 * IDLE_WORK : Math.min(statedCapacity * LOWEST_SHARE, this.#lowered.limit?.capacity ?? statedCapacity);
    const capacity = Math.round(Math.min(statedCapacity, Math.max(work, lowest)));
    this.#lowered.lower({ cause, work, capacity, isMeasured }, nowMs);
    this.#samples = [];
  }
}
