/**
 * Slows down a chain of broker failovers (takeovers). An overloaded broker stalls, and its partitions then stall the next one. So when a
 * third of the brokers were taken over within a minute and are not replaced yet, a suspect in another zone gets more time. The loss of one
 * zone is no chain.
 */
import type { Clock } from "../../base/clock.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";

interface Loss {
  readonly zone: string;
  /** A broker that has registered after this slot replaces it. */
  readonly heardSlot: number;
  readonly atMs: number;
}

const WINDOW_MS = 60_000;

/** Without `broker.rack`, each machine counts as a zone. */
export function getZone(image: ClusterImage, { nodeId, rack }: BrokerState): string {
  return rack ?? image.getMember(nodeId)?.machineId ?? "";
}

export class CascadeLimit {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** Oldest first. */
  #losses: Loss[] = [];
  /** The epoch of the newest broker that has replaced another one. */
  #usedEpoch = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  noteTakeover(zone: string, heardSlot: number): void {
    this.#losses.push({ zone, heardSlot, atMs: this.#clock.monotonicMs() });
  }

  /** Forgets the takeovers that are old, or whose brokers are replaced. */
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
