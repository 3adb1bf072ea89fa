/**
 * Opens, in the background, the partitions for which WAL recovery has found data. It opens a few at a time, internal topics first. A
 * request for such a partition waits until it is open. Failures are retried with backoff. The WAL keeps a partition's data until the
 * partition is open or its topic is deleted.
 *
 * `partition-registry.ts` opens each partition. The broker's readiness shows how many are left.
 */

import { type Backoff, drawPauseMs } from "../../base/backoff.ts";
import type { TimerHandle } from "../../base/clock.ts";
import { type PeriodicOptions, PeriodicTasks } from "../../base/periodic.ts";
import type { Random } from "../../base/random.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { Lookup } from "../partition-registry.ts";

export interface RecoveredOpeningOptions extends PeriodicOptions {
  readonly open: (topicId: string, partition: number) => Promise<Lookup>;
  /**
   * Called for a partition that has records in the WAL, but that this broker no longer leads. Its records can be dropped if the metadata
   * log confirms that the partition is no longer this broker's.
   */
  readonly drop: (id: StreamId) => void;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly random: Random;
  readonly logger: Logger;
}

interface Item {
  readonly id: StreamId;
  failures: number;
}

const MAX_PARALLEL = 8;
const BACKOFF: Backoff = { firstPauseMs: 100, maxPauseMs: 15_000, shares: [0.5, 1] };
/** The time after which a slow opening is logged, and the interval of further log lines. */
const PROGRESS_EVERY_MS = 2_000;

export class RecoveredOpening {
  private readonly options: RecoveredOpeningOptions;
  private readonly ended = Promise.withResolvers<void>();
  private readonly retries = new Set<TimerHandle>();
  private queue: Item[] = [];
  private totalCount = 0;
  private leftCount = 0;
  private runningCount = 0;
  /** The latest failure of each partition that could not be opened yet. */
  private readonly troubles = new Map<Item, Trouble>();
  readonly #progress: PeriodicTasks;
  private startedMs = 0;
  private isSlow = false;
  private isClosed = false;

  constructor(options: RecoveredOpeningOptions) {
    this.options = options;
    this.#progress = new PeriodicTasks(options);
  }

  /**
   * Opens the given partitions. It may be called only once. Resolves when all are open or dropped, and never resolves if `close` is called
   * first. Rejects on a bug.
   */
  run(streams: readonly StreamId[]): Promise<void> {
    const { clock, metadata } = this.options;
    const isInternal = (id: StreamId): boolean => metadata.image.getTopicById(id.topicId)?.isInternal === true;
    const items = streams.map((id) => ({ id, failures: 0 }));
    this.queue = [...items.filter(({ id }) => isInternal(id)), ...items.filter(({ id }) => !isInternal(id))];
    this.totalCount = items.length;
    this.leftCount = items.length;
    this.startedMs = clock.monotonicMs();
    if (this.leftCount === 0) this.ended.resolve();
    else this.#progress.every(PROGRESS_EVERY_MS, () => this.#reportSlow());
    this.startNext();
    return this.ended.promise;
  }

  /**
   * The number of partitions with records from WAL recovery that are not open yet. If any failed to open, `trouble` is one of the errors.
   */
  get left(): { readonly count: number; readonly trouble: Trouble | undefined } {
    return { count: this.leftCount, trouble: this.troubles.values().next().value };
  }

  close(): void {
    this.isClosed = true;
    this.queue = [];
    this.#progress.close();
    for (const timer of this.retries) timer.cancel();
    this.retries.clear();
  }

  private startNext(): void {
    while (this.runningCount < MAX_PARALLEL) {
      const item = this.queue.shift();
      if (item === undefined) return;
      this.runningCount += 1;
      void this.openItem(item);
    }
  }

  private async openItem(item: Item): Promise<void> {
    try {
      const found = await this.options.open(item.id.topicId, item.id.partition);
      if (typeof found === "string") this.options.drop(item.id);
      this.settled(item);
    } catch (error) {
      if (this.isClosed) return;
      if (error instanceof Trouble) this.failed(item, error);
      else this.ended.reject(error);
    } finally {
      this.runningCount -= 1;
      this.startNext();
    }
  }

  private settled(item: Item): void {
    this.troubles.delete(item);
    this.leftCount -= 1;
    if (this.leftCount > 0 || this.isClosed) return;
    this.#progress.close();
    if (this.isSlow) this.logProgress("all partitions recovered from the WAL are open");
    this.ended.resolve();
  }

  private failed(item: Item, trouble: Trouble): void {
    const { clock, random, logger } = this.options;
    const { topicId, partition } = item.id;
    if (this.troubles.get(item)?.code !== trouble.code) {
      logger.warn("partition.open-failed", `a partition log could not be opened: ${trouble.message}`, {
        topicId,
        partition,
        code: trouble.code,
        remedy: trouble.remedy ?? "",
      });
    }
    this.troubles.set(item, trouble);
    item.failures += 1;
    const timer = clock.schedule(drawPauseMs(BACKOFF, item.failures, random), () => {
      this.retries.delete(timer);
      this.queue.push(item);
      this.startNext();
    });
    this.retries.add(timer);
  }

  #reportSlow(): void {
    this.isSlow = true;
    this.logProgress("partitions recovered from the WAL are still being opened; all others are available");
  }

  private logProgress(message: string): void {
    const { clock, logger } = this.options;
    logger.info("partition.opening-recovered", message, {
      open: this.totalCount - this.leftCount,
      total: this.totalCount,
      failing: this.troubles.size,
      elapsedMs: Math.round(clock.monotonicMs() - this.startedMs),
    });
  }
}
