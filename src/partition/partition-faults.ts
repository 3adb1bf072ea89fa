/**
 * Knows the partitions that have a leader here and still fail, because their log cannot be opened or their records cannot be read.
 *
 * What has failed is tried again in the background. So one failed request is no fault, and a fault ends without a client. A partition that
 * nobody has tried to open is not known to fail.
 */
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../base/periodic.ts";
import { keepTrouble, type Trouble } from "../base/trouble.ts";
import { type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import type { Metrics } from "../telemetry/telemetry.ts";
import type { PartitionRegistry } from "./partition-registry.ts";

export interface PartitionFault extends StreamId {
  /** Undefined: the log cannot be opened, so it takes neither reads nor writes. */
  readonly offset: number | undefined;
  readonly trouble: Trouble;
}

export interface PartitionFaultsOptions extends PeriodicOptions {
  readonly partitions: Pick<PartitionRegistry, "onFailure" | "onOpened" | "open" | "find">;
  readonly metrics: Metrics;
}

type Suspect = Omit<PartitionFault, "trouble"> & { trouble?: Trouble };

export const FAULT_RETRY_MS = 5_000;
const READ_BYTES = 1024 * 1024;

export class PartitionFaults {
  readonly #partitions: PartitionFaultsOptions["partitions"];
  readonly #suspects = new Map<StreamKey, Suspect>();
  readonly #tasks: PeriodicTasks;
  readonly #retries: PeriodicTask;

  constructor(options: PartitionFaultsOptions) {
    const { partitions, metrics } = options;
    this.#partitions = partitions;
    this.#tasks = new PeriodicTasks(options);
    this.#retries = this.#tasks.every(
      () => (this.#suspects.size === 0 ? undefined : FAULT_RETRY_MS),
      (signal) => this.#retryAll(signal),
    );
    partitions.onFailure(({ topicId, partition }, offset) => {
      const key = streamKey({ topicId, partition });
      const known = this.#suspects.get(key);
      // A read can only fail in a log that was open before, and a second failed read adds nothing.
      if (known === undefined || (offset === undefined && known.offset !== undefined))
        this.#suspects.set(key, { ...known, topicId, partition, offset });
      this.#retries.wake();
    });
    partitions.onOpened((log) => this.#suspects.delete(streamKey(log)));
    metrics.observedGauge(
      "weir_failing_partitions",
      "Partitions that this broker leads, and that it cannot open or cannot read. A partition counts once an attempt and a retry have failed.",
      () => this.list().length,
    );
  }

  list(): readonly PartitionFault[] {
    return [...this.#suspects.values()].filter(
      (each): each is PartitionFault =>
        each.trouble !== undefined && typeof this.#partitions.find(each.topicId, each.partition) !== "string",
    );
  }

  close(): void {
    this.#tasks.close();
  }

  async #retryAll(signal: AbortSignal): Promise<void> {
    for (const [key, suspect] of [...this.#suspects]) {
      if (signal.aborted) return;
      try {
        await this.#retry(suspect);
        if (this.#suspects.get(key) === suspect) this.#suspects.delete(key);
      } catch (error) {
        const trouble = keepTrouble(error);
        // A wait for memory says nothing about the partition.
        if (trouble.code !== "catch-up-busy") suspect.trouble = trouble;
      }
    }
  }

  async #retry({ topicId, partition, offset }: Suspect): Promise<void> {
    const log = await this.#partitions.open(topicId, partition);
    if (typeof log === "string" || !log.isServing || offset === undefined || offset < log.logStartOffset) return;
    (await log.stream.read(offset, { endOffset: log.highWatermark, maxBytes: READ_BYTES, atLeastOneBatch: true })).release();
  }
}
