/**
 * Collects the health that this broker reports to the balancer: its capacity (`flow/saturation.ts`), the latency of its WAL commits, and
 * whether its WAL is full or its uploads fail.
 */
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import { Saturation, type SaturationOptions } from "../../flow/saturation.ts";
import type { SidePlace } from "../../storage/wal/sides/wal-side.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import { FRESH_MS, type Health, IDLE_WORK } from "./load-report.ts";
import type { VolumeWatch } from "./volume-watch.ts";
import { P99_OF_FIVE_PERIODS, WriteTimes } from "./write-times.ts";

export interface HealthWatchOptions extends Omit<SaturationOptions, "leastCapacity"> {
  readonly statedCapacity: number;
  readonly wal: Pick<Wal, "state" | "onStateChange" | "onCommitTime">;
  readonly bandwidth: Pick<Bandwidth, "isCongested">;
  readonly volume: Pick<VolumeWatch, "isSlow" | "onDelay"> | undefined;
  readonly walKind: string;
  /** Returns the kind of place that stores the WAL's remote replica, or undefined if the WAL has none. */
  readonly getSideKind: () => SidePlace["kind"] | undefined;
  readonly isUploadFailing: () => boolean;
  /** Returns true if the object store is slowing down the whole cluster. No single broker is to blame then. */
  readonly isStoreTroubled: () => boolean;
}

export class HealthWatch {
  readonly #options: HealthWatchOptions;
  readonly #commitTimes = new WriteTimes(P99_OF_FIVE_PERIODS);
  readonly #saturation: Saturation;
  #hasBeenFull = false;
  #waitsForRoom = false;
  #commitP99Ms: number | undefined;

  constructor(options: HealthWatchOptions) {
    const { wal, volume, getSideKind } = options;
    this.#options = options;
    this.#saturation = new Saturation({ ...options, leastCapacity: 10 * IDLE_WORK });
    // A WAL commit also waits for the broker that stores the replica, whose problems are not this broker's. So with such a replica, only
    // the latency of the local device is recorded.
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
    const { volume, walKind, getSideKind, isUploadFailing } = this.#options;
    const sideKind = getSideKind() ?? "alone";
    return {
      ...this.#describeCapacity(),
      // The balancer compares the WAL latency only of brokers with the same `walKind`. If the replica is on another broker, only the local
      // device is measured, so the kind is "device".
      walKind: `${walKind} ${sideKind === "peer" ? "device" : sideKind}`,
      ...(volume?.isSlow === true ? { isVolumeSlow: true } : {}),
      commitP99Ms: this.#commitP99Ms,
      waitsForRoom: this.#waitsForRoom,
      isUploadFailing: isUploadFailing(),
    };
  }

  /** A warning for /readyz and `weir cluster` while this broker cannot keep up with its load, and therefore reports a lower capacity. */
  get warning(): string | undefined {
    return this.#saturation.warning;
  }

  /** Updates the broker's capacity and WAL latency. Call it every 2 s with the broker's load in bytes a second, averaged over 10 s. */
  sample(work: number): void {
    const { wal, bandwidth, isUploadFailing, isStoreTroubled } = this.#options;
    this.#waitsForRoom = this.#hasBeenFull || wal.state.kind === "full";
    this.#hasBeenFull = false;
    this.#saturation.sample(work, { waitsForRoom: this.#waitsForRoom, isStoreFailing: isUploadFailing() || isStoreTroubled() });
    const commitP99Ms = this.#commitTimes.endPeriod();
    // Report no WAL latency while the network is congested. A high latency then comes from the broker's load, and must not make the
    // balancer treat its WAL as slow.
    this.#commitP99Ms = this.#saturation.isWarm && !bandwidth.isCongested ? commitP99Ms : undefined;
  }

  #describeCapacity(): Pick<Health, "capacity" | "isSaturated" | "measuredShare" | "wasStrainHiccup"> {
    const { statedCapacity } = this.#options;
    const { limit, sinceHiccupMs } = this.#saturation;
    if (limit === undefined)
      return { capacity: statedCapacity, isSaturated: false, ...(sinceHiccupMs <= FRESH_MS ? { wasStrainHiccup: true } : {}) };
    return { capacity: limit.capacity, isSaturated: true, measuredShare: limit.isMeasured ? limit.capacity / statedCapacity : undefined };
  }
}
