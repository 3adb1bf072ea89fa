/**
 * Tracks the partitions that this broker leads but cannot serve, because their log does not open, stays frozen for a move, or cannot be
 * read.
 *
 * When opening or reading a log fails, it is retried in the background, just as a client's request would do it. The partition is reported
 * only if the retry fails too. So a single failure is not reported, but every lasting one is. The retries also end the report, without
 * needing another client request. A fault is not detected until somebody tries to use the partition.
 */
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../base/periodic.ts";
import { keepTrouble, Trouble } from "../base/trouble.ts";
import { type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import type { Metrics } from "../telemetry/telemetry.ts";
import type { PartitionRegistry } from "./partition-registry.ts";

export interface PartitionFault extends StreamId {
  /**
   * The offset at which reading the partition fails. It is undefined if the whole partition is unavailable, because its log does not open
   * or stays frozen for a move.
   */
  readonly offset: number | undefined;
  readonly trouble: Trouble;
}

export interface PartitionFaultsOptions extends PeriodicOptions {
  readonly partitions: Pick<PartitionRegistry, "onFailure" | "onOpened" | "openForClient" | "find" | "isFrozen">;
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
      // Keep the partition's first recorded failure, because a second failed read adds nothing. The exception is that a failure to reach
      // the log at all (`offset` is undefined) replaces a failed read. The read dates from when the log was still open.
      if (known === undefined || (offset === undefined && known.offset !== undefined))
        this.#suspects.set(key, { ...known, topicId, partition, offset });
      this.#retries.wake();
    });
    partitions.onOpened((log) => this.#suspects.delete(streamKey(log)));
    metrics.observedGauge(
      "weir_failing_partitions",
      "Partitions that this broker leads, and that it cannot open or cannot read, or whose move does not end. A partition counts once an attempt and a retry have failed.",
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
        // "catch-up-busy" means that the memory for reads was full. That says nothing about this partition, so it is not recorded as its
        // fault.
        if (trouble.code !== "catch-up-busy") suspect.trouble = trouble;
      }
    }
  }

  async #retry({ topicId, partition, offset }: Suspect): Promise<void> {
    const log = await this.#partitions.openForClient(topicId, partition);
    if (log === "not-owner" && this.#partitions.isFrozen({ topicId, partition })) throw frozenTrouble();
    if (typeof log === "string" || !log.isServing) return;
    if (log.loadTrouble !== undefined) throw log.loadTrouble;
    if (offset === undefined || offset < log.logStartOffset) return;
    (await log.stream.read(offset, { endOffset: log.highWatermark, maxBytes: READ_BYTES, atLeastOneBatch: true })).release();
  }
}

function frozenTrouble(): Trouble {
  return new Trouble({
    code: "partition-frozen",
    message: "its move to another broker waits for an upload or for the controller",
    retryable: true,
    remedy: "Check the object store, and the connections between the brokers. The partition is served again when the move has ended.",
  });
}
