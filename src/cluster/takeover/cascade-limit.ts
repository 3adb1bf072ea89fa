/**
 * Slows down a cascade of broker failovers (takeovers), in which an overloaded broker stalls, and its partitions then overload the next
 * one.
 *
 * A cascade is assumed if a third of the brokers were failed over within a minute and are not replaced yet. An unresponsive broker then
 * gets more time before its own failover. The loss of one zone is no cascade, so this applies only to a broker in another zone.
 *
 * For example, two of six brokers fail in zone a. An unresponsive broker in zone b then has 10 s to respond, even if `takeover.wait.ms` is
 * shorter.
 */
import type { Clock } from "../../base/clock.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";

interface Loss {
  readonly zone: string;
  /**
   * The number of the newest metadata log entry at the time when the failed broker last responded to a ping. A broker that registers after
   * that entry counts as its replacement.
   */
  readonly heardSlot: number;
  readonly atMs: number;
}

const WINDOW_MS = 60_000;

/** Returns the broker's zone. Without `broker.rack`, each machine counts as a zone. */
export function getZone(image: ClusterImage, { nodeId, rack }: BrokerState): string {
  return rack ?? image.getMember(nodeId)?.machineId ?? "";
}

export class CascadeLimit {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /**
   * The brokers that failed and had their partitions taken over in the last minute, oldest first. A broker leaves this list when a newly
   * registered broker replaces it.
   */
  #losses: Loss[] = [];
  /**
   * The broker epoch of the newest broker that was counted as the replacement of a failed one. Only brokers with a higher epoch can count
   * next, so one new broker never counts as the replacement of two failed ones.
   */
  #usedEpoch = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  noteTakeover(zone: string, heardSlot: number): void {
    this.#losses.push({ zone, heardSlot, atMs: this.#clock.monotonicMs() });
  }

  /** Forgets the failovers that are more than a minute old, or whose brokers have been replaced. */
  update(image: ClusterImage): void {
    if (this.#losses.length === 0) return;
    const running = image.brokers().filter(isRunning);
    const epochs = running.map(({ brokerEpoch }) => brokerEpoch).sort((left, right) => left - right);
    this.#losses = this.#losses.filter(({ heardSlot, atMs }) => {
      const replacement = epochs.find((epoch) => epoch > Math.max(heardSlot, this.#usedEpoch));
      this.#usedEpoch = replacement ?? this.#usedEpoch;
      return replacement === undefined && this.#clock.monotonicMs() - atMs < WINDOW_MS;
    });
  }

  protects(image: ClusterImage, zone: string): boolean {
    const brokerCount = image.brokers().filter(isRunning).length + this.#losses.length;
    return this.#losses.length >= Math.ceil(brokerCount / 3) && this.#losses.every((loss) => loss.zone !== zone);
  }
}
