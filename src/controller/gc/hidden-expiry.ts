/**
 * A deleted topic is kept as a hidden copy, so that `weir topic undelete` can restore it. This class removes such copies when they expire,
 * or when there are too many. Their objects can then be garbage-collected, unless other topics share them. A wrong clock changes only how
 * long a deletion can be undone.
 *
 * A broker whose clock is ahead records a deletion time in the future. So a copy also expires once this process has seen it in the metadata
 * for the whole time that deleted topics are kept.
 */

import { PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import { MEMORY_UNDELETE_LIMITS, MEMORY_UNDELETE_RULE } from "../../config/memory-mode.ts";
import type { HiddenTopic } from "../../metadata/cluster-metadata.ts";
import { getKeptMs } from "../../metadata/undelete/deleted-topics.ts";
import { listKeepingTables } from "../../metadata/undelete/kept-tables.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import { listOldestSurplus } from "./memory-surplus.ts";
import type { SweepDependencies } from "./sweep-times.ts";

export interface HiddenExpiryDependencies extends Pick<SweepDependencies, "log" | "channel" | "clock" | "logger" | "onBug"> {
  readonly metrics: Metrics;
  readonly isActiveController: () => boolean;
  /** The pause between two checks for expired deleted topics. */
  readonly graceMs: number;
  /**
   * How long a deleted topic is kept so that its deletion can be undone. It is undefined if this process does not know the cluster's
   * setting. This process then leaves all deleted topics in place.
   */
  readonly undeleteMs: number | undefined;
  /** True if the broker runs with `--memory`. Fewer deleted topics are then kept for undeletion (`memory-surplus.ts`). */
  readonly isInMemory?: boolean;
}

/**
 * Deleted topics are kept for a while, so that a deletion can be undone. These limits cap how many are kept, because every broker holds
 * their metadata in memory, and test suites delete thousands of topics.
 */
export const MAX_HIDDEN_TOPICS = 10_000;
export const MAX_HIDDEN_PARTITIONS = 200_000;
const REMOVALS_PER_CHANGE = 100;

/**
 * Chooses the deleted topics to remove early when too many are kept. The smallest go first, so that many short-lived topics do not displace
 * a large one. Among equal sizes the oldest goes first. The most recently deleted topic always stays.
 * Topics with an Iceberg table (`withTable`) go last, because an empty topic can have a large table.
 */
export function listSurplus(topics: readonly HiddenTopic[], withTable: ReadonlySet<string>): readonly HiddenTopic[] {
  let partitionCount = topics.reduce((sum, topic) => sum + topic.partitionCount, 0);
  const surplus: HiddenTopic[] = [];
  const fits = (): boolean => topics.length - surplus.length <= MAX_HIDDEN_TOPICS && partitionCount <= MAX_HIDDEN_PARTITIONS;
  if (fits()) return surplus;
  const older = topics.toSorted((left, right) => left.hidden.slot - right.hidden.slot).slice(0, -1);
  const rank = ({ topicId }: HiddenTopic): number => Number(withTable.has(topicId));
  for (const topic of older.sort((left, right) => rank(left) - rank(right) || left.hidden.sizeBytes - right.hidden.sizeBytes)) {
    if (fits()) break;
    surplus.push(topic);
    partitionCount -= topic.partitionCount;
  }
  return surplus;
}

export class HiddenExpiry {
  readonly #deps: HiddenExpiryDependencies;
  readonly #tasks: PeriodicTasks;
  /**
   * Deleted topics are kept for a while, so that a deletion can be undone. This maps the id of each such topic to the monotonic time at
   * which this process first saw it as deleted.
   */
  #firstSeenMs = new Map<string, number>();

  constructor(dependencies: HiddenExpiryDependencies) {
    this.#deps = dependencies;
    this.#tasks = new PeriodicTasks(dependencies, "garbage collection of objects");
    const { log, metrics, graceMs, undeleteMs } = dependencies;
    metrics.observedGauge(
      "weir_deleted_topics",
      "Deleted topics and snapshots of topics from before a shorter retention that the whole cluster keeps for weir topic undelete.",
      () => log.image.parts.hiddenById.size,
    );
    metrics.observedGauge(
      "weir_deleted_topic_bytes",
      "Batches of the whole cluster that are kept for weir topic undelete, before Weir's compression. Live topics may share them.",
      () => [...log.image.hiddenTopics()].reduce((sum, { hidden }) => sum + hidden.sizeBytes, 0),
    );
    if (undeleteMs === undefined) return;
    const passes = this.#tasks.every(
      () => (log.image.parts.hiddenById.size > 0 ? graceMs : undefined),
      () => this.#pass(undeleteMs),
    );
    log.onImage(() => passes.wake());
  }

  close(): void {
    this.#tasks.close();
  }

  async #pass(undeleteMs: number): Promise<void> {
    const { log, clock, logger, isActiveController, isInMemory } = this.#deps;
    const nowMs = clock.monotonicMs();
    this.#firstSeenMs = new Map(Array.from(log.image.hiddenTopics(), ({ topicId }) => [topicId, this.#firstSeenMs.get(topicId) ?? nowMs]));
    if (!isActiveController()) return;
    const { image } = log;
    const { expired = [], kept = [] } = Object.groupBy(image.hiddenTopics(), (topic) => {
      const ageMs = Math.max(clock.earliestWallMs() - topic.hidden.hiddenAtMs, nowMs - this.#firstSeenMs.get(topic.topicId)!);
      return ageMs < getKeptMs(image, topic, undeleteMs) ? "kept" : "expired";
    });
    // A topic that is kept beyond the usual time has data that nobody has asked to delete, so it does not make room for others.
    const usual = kept.filter((topic) => getKeptMs(image, topic, 0) === 0);
    const surplus = isInMemory ? listOldestSurplus(kept, MEMORY_UNDELETE_LIMITS) : listSurplus(usual, listKeepingTables(image));
    if (await this.#remove(expired)) {
      logger.info("topic.undelete-expired", "deleted topics have expired, and can no longer be undeleted", describe(expired));
    }
    if (!(await this.#remove(surplus))) return;
    if (isInMemory) {
      logger.info("topic.undelete-memory-limit", `deleted topics can no longer be undeleted. ${MEMORY_UNDELETE_RULE}`, describe(surplus));
    } else {
      const limits = `${MAX_HIDDEN_TOPICS} deleted topics with ${MAX_HIDDEN_PARTITIONS} partitions`;
      logger.warn("topic.undelete-limit", `at most ${limits} are kept; the smallest can no longer be undeleted`, describe(surplus));
    }
  }

  /**
   * Permanently removes deleted topics that were kept so that their deletion could be undone. Returns true if the list was not empty and
   * all of its topics were removed.
   */
  async #remove(topics: readonly HiddenTopic[]): Promise<boolean> {
    const { channel, isActiveController } = this.#deps;
    const topicIds = topics.map(({ topicId }) => topicId);
    try {
      while (topicIds.length > 0 && isActiveController() && !this.#tasks.isClosed) {
        await channel.submit({ kind: "remove-hidden", topicIds: topicIds.splice(0, REMOVALS_PER_CHANGE) });
      }
      return topics.length > 0 && topicIds.length === 0;
    } catch (error) {
      // The request to remove deleted topics for good has failed, because the queue to the controller is full or closed. The next periodic
      // check, on this broker or another, finds the same topics and tries again.
      if (!(error instanceof Trouble)) throw error;
      return false;
    }
  }
}

function describe(topics: readonly HiddenTopic[]): { readonly count: number; readonly firstTopic: string } {
  return { count: topics.length, firstTopic: topics[0]!.name };
}
