/** The metrics of the replicas of other brokers' WALs that this broker stores. */
import type { Clock } from "../../base/clock.ts";
import type { Region } from "../../storage/wal/regions/regions.ts";
import type { Counter, Histogram, Metrics } from "../../telemetry/telemetry.ts";
import type { HeldReplica } from "./held-replica.ts";

const WRITE_SECONDS = [0.0001, 0.00025, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.1, 0.5, 2];

export class ReplicaMetrics {
  readonly #clock: Clock;
  readonly #writtenBytes: Counter;
  readonly #writeSeconds: Histogram;

  constructor(metrics: Metrics, clock: Clock, getReplicas: () => readonly HeldReplica[]) {
    this.#clock = clock;
    metrics.observedGauge(
      "weir_wal_copies",
      "Replicas of other brokers' WALs on this broker's device, at most three",
      () => getReplicas().length,
    );
    metrics.observedGauge(
      "weir_wal_copies_open",
      "WAL replicas on this broker that receive writes; the others wait for a failover, or for their replacement",
      () => getReplicas().filter(({ isOpen }) => isOpen).length,
    );
    this.#writtenBytes = metrics.counter("weir_wal_copy_written_bytes_total", "Bytes written to the device for other brokers' WALs");
    this.#writeSeconds = metrics.histogram(
      "weir_wal_copy_write_seconds",
      "Time of a durable write for another broker's WAL",
      WRITE_SECONDS,
    );
  }

  /** Wraps the device region that holds a WAL replica, so that its writes are measured. `onWrite` is called as each write begins. */
  watch(region: Region, onWrite: (bytes: number) => void): Region {
    const write = async (bytes: Uint8Array, offset: number): Promise<void> => {
      const startedMs = this.#clock.monotonicMs();
      onWrite(bytes.length);
      await region.write(bytes, offset);
      this.#writtenBytes.add(bytes.length);
      this.#writeSeconds.observe((this.#clock.monotonicMs() - startedMs) / 1000);
    };
    return { ...region, write };
  }
}
