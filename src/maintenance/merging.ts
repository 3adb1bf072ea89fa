/**
 * Decides when segment objects are merged, and which ones (`storage/merge/merger.ts` does it). Every `merge.interval.ms` a broker does five
 * things:
 *
 * 1. It merges the small objects of its uploads. That happens earlier when many have gathered, when slow partitions have many tiny
 * ranges in them, or when the cluster's metadata is very large.
 * 2. It merges offset ranges again where a partition has many (`storage/merge/tier-plan.ts`).
 * 3. It rewrites objects that are mostly unused or hold deleted records (`reclaiming/`).
 * 4. While CPU is spare, it compresses the objects that uploads left uncompressed for lack of CPU.
 * 5. It copies large ranges, and the small ones between them, out of shared objects into objects of their own. Only the metadata of such
 * ranges can move to pages in the bucket.
 *
 * Each broker works on its own partitions. So no work is assigned, and a failover needs no special handling, because the next leader finds
 * the ranges as they are. Retention keeps or deletes a merged range as a whole, so a range spans at most an eighth of what retention keeps.
 */
import { PeriodicTasks } from "../base/periodic.ts";
import { TimeSlices } from "../base/time-slices.ts";
import { Trouble } from "../base/trouble.ts";
import { getReplacedObjectRetentionMs } from "../config/memory-mode.ts";
import { CROWDED, isCrowded } from "../metadata/crowding.ts";
import type { Ownership } from "../partition/ownership.ts";
import type { TopicRules } from "../partition/topic-rules.ts";
import { findRuns, type RangeLimits, sizeOf } from "../storage/merge/merge-plan.ts";
import type { MergeStream } from "../storage/merge/merger.ts";
import { planTiers, SPARE_RANGES, TIER_RANGES } from "../storage/merge/tier-plan.ts";
import type { CommittedRange, ObjectReplacementPort } from "../storage/ports.ts";
import type { StreamId } from "../storage/types.ts";
import type { MergeLimit } from "./merge-limit.ts";
import { Reclaimer, type ReclaimerOptions } from "./reclaiming/reclaimer.ts";

export interface MergingOptions extends ReclaimerOptions {
  readonly metadata: ReclaimerOptions["metadata"] & Pick<ObjectReplacementPort, "getCompactedEnd">;
  readonly ownership: Ownership;
  readonly limit: MergeLimit;
  readonly onBug: (error: unknown) => void;
}

type Run = readonly CommittedRange[];

/**
 * Once this many small uploaded objects are waiting, they are merged without waiting for `merge.interval.ms`. The number equals about an
 * hour of uploads.
 */
const MANY_INPUTS = 360;
/** How many times in each `merge.interval.ms` a broker checks whether there is merging work that cannot wait. */
const CHECKS_PER_INTERVAL = 60;
const RETENTION_SHARE = 1 / 8;
/**
 * The approximate time limit for each long maintenance step, such as merging already merged objects again, or rewriting objects to free
 * deleted records. The step then pauses, so that new uploads are merged in between.
 */
const STEP_SECONDS = 120;

/**
 * Objects that were uploaded uncompressed for lack of CPU time are compressed later, this many at a time. Between two such groups, the
 * broker checks again that CPU time is spare.
 */
const YIELDED_INPUTS = 8;

/**
 * Returns the largest time span and size that a merged or compacted offset range of a topic may have. Retention deletes a range only as a
 * whole, so each is limited to an eighth of `retention.ms` or `retention.bytes`.
 */
export function findRangeLimits({ isDeleted, retentionMs, retentionBytes }: TopicRules): RangeLimits {
  const shareOf = (limit: number): number => (isDeleted && limit >= 0 ? limit * RETENTION_SHARE : Number.POSITIVE_INFINITY);
  return { maxSpanMs: shareOf(retentionMs), maxBytes: shareOf(retentionBytes) };
}

/**
 * Returns the limits on time span and size for merging offset ranges that were already merged before. The limits of `findRangeLimits`
 * apply. In addition, the resulting range spans at most `segment.ms`, like a Kafka segment. In a compacted topic, it spans at most an
 * eighth of `max.compaction.lag.ms`.
 */
function findTierLimits(rules: TopicRules): RangeLimits {
  const { maxSpanMs, maxBytes } = findRangeLimits(rules);
  const { segmentMs, maxLagMs } = rules.compaction;
  return { maxBytes, maxSpanMs: Math.min(maxSpanMs, segmentMs, rules.isCompacted ? maxLagMs * RETENTION_SHARE : segmentMs) };
}

/**
 * Returns whether a topic's uncompressed objects are worth rewriting with compression. The replaced object stays in the bucket for a while.
 * If retention deletes the records within about that time, a compressed copy only adds bytes.
 */
export function isWorthCompressing({ isDeleted, retentionMs }: TopicRules, config: MergingOptions["config"]): boolean {
  return !isDeleted || retentionMs < 0 || retentionMs > 2 * getReplacedObjectRetentionMs(config);
}

export class Merging {
  readonly #options: MergingOptions;
  readonly #tasks: PeriodicTasks;
  readonly #reclaimer: Reclaimer;
  /**
   * Lets the frequent merge checks skip unchanged partitions. It holds each partition's list of offset ranges, once that list was searched
   * for merged ranges to merge again. A list that changes is replaced by a new object, which is not in this set.
   */
  readonly #tiered = new WeakSet<object>();
  /**
   * True if a step of the last round of merging stopped at its byte limit. The next check then continues, without waiting for
   * `merge.interval.ms`.
   */
  #isBehind = false;
  /**
   * A monotonic time up to which merging has kept up with uploads. The small objects from before it are merged, or are too few to need an
   * early merge.
   */
  #caughtUpMs: number;
  #checks = 0;

  constructor(options: MergingOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#reclaimer = new Reclaimer(options);
    this.#caughtUpMs = options.clock.monotonicMs();
    options.metrics.observedGauge(
      "weir_merge_lag_seconds",
      "How far the merging of small segment objects is behind this broker's uploads. 0 while merging is off.",
      () => this.#getLagMs() / 1000,
    );
    this.#tasks.every(
      () => this.#getPauseMs(),
      () => this.#check(),
    );
  }

  close(): void {
    this.#tasks.close();
  }

  /**
   * Returns whether an offset range is in a small uploaded object that the next merge will join with others. It is false if merging is
   * turned off.
   */
  isMergedSoon(range: CommittedRange): boolean {
    const { config, merger } = this.#options;
    return config.getNumber("merge.interval.ms") >= 0 && merger.isPending(range);
  }

  /** Returns the pause between checks, or undefined if merging is turned off. */
  #getPauseMs(): number | undefined {
    const intervalMs = this.#options.config.getNumber("merge.interval.ms");
    return intervalMs < 0 ? undefined : Math.max(intervalMs / CHECKS_PER_INTERVAL, 1);
  }

  /**
   * Returns how far merging is behind this broker's uploads, in milliseconds. The lag also grows while a merge fails or hangs, and while
   * other maintenance steps delay the next merge. The normal pause between checks does not count.
   */
  #getLagMs(): number {
    const pauseMs = this.#getPauseMs();
    return pauseMs === undefined ? 0 : Math.max(0, this.#options.clock.monotonicMs() - this.#caughtUpMs - pauseMs);
  }

  #check(): Promise<void> {
    this.#checks = (this.#checks + 1) % CHECKS_PER_INTERVAL;
    return this.#run(this.#checks === 0);
  }

  /**
   * Runs the steps of merging once. `isDue` is true if `merge.interval.ms` has passed. Otherwise only the work that cannot wait is done. A
   * step that fails is retried in a later call.
   */
  async #run(isDue: boolean): Promise<void> {
    const { signal } = this.#tasks;
    const isThorough = isDue || this.#isBehind;
    const stepBytes = (this.#options.limit.getBytesPerSecond() * STEP_SECONDS) / 2;
    const listStreams = (): Promise<readonly MergeStream[]> => this.#listStreams(findTierLimits);
    const isEarlyDue = this.#checks % (CHECKS_PER_INTERVAL / CROWDED.mergesPerInterval) === 0 && isCrowded(this.#options.metadata.image);
    await this.#attempt(() => this.#mergeUploads(isDue || isEarlyDue));
    const hasMoreTiers = await this.#attempt(() => this.#mergeTiers(isThorough, stepBytes));
    const hasMoreDead = isThorough && (await this.#attempt(() => this.#reclaimer.run(listStreams, stepBytes, signal)));
    const hasMoreYielded = isThorough && (await this.#attempt(() => this.#compressYielded(stepBytes)));
    const hasMoreShared = isThorough && (await this.#attempt(() => this.#separate(stepBytes)));
    this.#isBehind = [hasMoreTiers, hasMoreDead, hasMoreYielded, hasMoreShared].includes(true);
    if (isDue) this.#options.merger.forgetUnused();
  }

  async #attempt<Result>(step: () => Promise<Result>): Promise<Result | undefined> {
    const { signal } = this.#tasks;
    try {
      return signal.aborted ? undefined : await step();
    } catch (error) {
      if (signal.aborted) return undefined;
      if (!(error instanceof Trouble)) throw error;
      const message = `segment objects could not be merged, and the merge is retried: ${error.message}`;
      this.#options.logger.warn("merge.failed", message, { code: error.code });
      return undefined;
    }
  }

  /** Merges the small objects that uploads have written into larger ones, if that is due or cannot wait. */
  async #mergeUploads(isDue: boolean): Promise<void> {
    const { merger, clock, logger } = this.#options;
    for (;;) {
      const startMs = clock.monotonicMs();
      const streams = await this.#listStreams(findRangeLimits);
      const inputs = await merger.findInputs(streams);
      const isUrgent = inputs.size >= MANY_INPUTS || (inputs.size >= 2 && (await merger.hasManyTinyRanges(streams)));
      if (!isUrgent) this.#caughtUpMs = startMs;
      if (!isUrgent && !(isDue && inputs.size >= 2)) return;
      const result = await merger.merge(streams, inputs, this.#tasks.signal);
      logger.info("merge.done", "small segment objects were merged into larger ones", { ...result });
      if (result.inputCount === inputs.size) this.#caughtUpMs = startMs;
      if (result.inputCount === inputs.size || result.outputCount === 0) return;
    }
  }

  /**
   * Merges already merged ranges into larger ones, in partitions that have many. It copies about `maxBytes` at most, and returns true if
   * work is left.
   */
  async #mergeTiers(isThorough: boolean, maxBytes: number): Promise<boolean> {
    const { metadata, logger } = this.#options;
    const spareCount = isCrowded(metadata.image) ? TIER_RANGES : SPARE_RANGES;
    // The frequent checks skip partitions that have few offset ranges, or whose ranges have not changed. A full check (`isThorough`) looks
    // at all partitions, because a topic's settings may have changed.
    const isWorthChecking = ({ topicId, partition }: StreamId): boolean => {
      const { ranges } = metadata.image.getPartitionState(topicId, partition)!;
      if (!isThorough && (ranges.count <= spareCount || this.#tiered.has(ranges))) return false;
      this.#tiered.add(ranges);
      return true;
    };
    const streams = await this.#listStreams(findTierLimits, isWorthChecking);
    const { result, hasMore } = await this.#mergeRuns(streams, (each) => this.#planTiers(each), maxBytes);
    if (result !== undefined) logger.info("merge.tiered", "segment objects from earlier merges were merged into still larger ones", result);
    return hasMore;
  }

  /**
   * Copies large offset ranges out of objects that they share with other partitions, into objects of their own. It copies about `maxBytes`
   * at most, and returns true if work is left. An object's index shows whether it is shared. Those indexes were just read by an earlier
   * step of merging, which frees the space of deleted records.
   */
  async #separate(maxBytes: number): Promise<boolean> {
    const { logger } = this.#options;
    const streams = await this.#listStreams(findTierLimits);
    const { result, hasMore } = await this.#mergeRuns(streams, (each) => this.#planSeparation(each), maxBytes);
    if (result !== undefined)
      logger.info("merge.separated", "large offset ranges were copied out of shared segment objects into objects of their own", result);
    return hasMore;
  }

  /**
   * Merges the groups of adjacent offset ranges that `plan` chooses for each partition, up to about `maxBytes` in total. `result` is
   * undefined if nothing was written. `hasMore` says whether work is left.
   */
  async #mergeRuns(streams: readonly MergeStream[], plan: (stream: MergeStream) => readonly Run[], maxBytes: number) {
    const { merger, clock } = this.#options;
    const slices = new TimeSlices(clock, "merging");
    const chosen: MergeStream[] = [];
    const inputs = new Set<string>();
    let bytes = 0;
    for (const each of streams) {
      if (bytes >= maxBytes) break;
      if (slices.isOver) await slices.next();
      const runs: Run[] = [];
      for (const run of plan(each)) {
        if (bytes >= maxBytes) break;
        runs.push(run);
        bytes += sizeOf(run);
        for (const { objectKey } of run) inputs.add(objectKey);
      }
      if (runs.length > 0) chosen.push({ ...each, runs });
    }
    const result = chosen.length === 0 ? undefined : await merger.merge(chosen, inputs, this.#tasks.signal);
    if (result === undefined || result.outputCount === 0) return { result: undefined, hasMore: false };
    return { result: { ...result, partitions: chosen.length }, hasMore: bytes >= maxBytes || result.inputCount < inputs.size };
  }

  /**
   * Compresses the objects that were uploaded uncompressed for lack of CPU. It writes about `maxBytes` at most, and returns true if work is
   * left.
   */
  async #compressYielded(maxBytes: number): Promise<boolean> {
    const { merger, metadata, topicRules, config, logger } = this.#options;
    if (!merger.hasSpareProcessors()) return false;
    const isKeptLong = ({ topicId }: StreamId): boolean =>
      isWorthCompressing(topicRules.get(metadata.image.getTopicById(topicId)!), config);
    const keys = await merger.findYielded(await this.#listStreams(findTierLimits, isKeptLong));
    let bytes = 0;
    for (let at = 0; at < keys.length; at += YIELDED_INPUTS) {
      if (bytes >= maxBytes || !merger.hasSpareProcessors()) return bytes > 0;
      const inputs = new Set(keys.slice(at, at + YIELDED_INPUTS));
      const result = await merger.merge(await this.#listStreams(findTierLimits), inputs, this.#tasks.signal, true);
      if (result.outputCount > 0)
        logger.info("merge.compressed", "segment objects that had been uploaded without compression were compressed", { ...result });
      bytes += result.outputBytes;
    }
    return false;
  }

  #planSeparation({ stream, keepFrom = 0, ...limits }: MergeStream): readonly Run[] {
    const { merger, ranges, metadata, topicRules, config, clock } = this.#options;
    const topic = metadata.image.getTopicById(stream.topicId);
    if (topic === undefined) return [];
    const { isDeleted, retentionMs } = topicRules.get(topic);
    // A range is not copied if retention will delete its records soon. The old object stays in the bucket for
    // `replaced.object.retention.ms` after the copy, so the copy would only add bytes.
    const soonMs = clock.earliestWallMs() + 2 * getReplacedObjectRetentionMs(config);
    const isKeptLong = ({ maxTimestampMs }: CommittedRange): boolean =>
      !isDeleted || retentionMs < 0 || maxTimestampMs + retentionMs > soonMs;
    const isInput = (range: CommittedRange): boolean =>
      merger.isMisplaced(stream, range) && range.endOffset > keepFrom && isKeptLong(range) && merger.canCopy(stream, range.objectKey);
    return findRuns(ranges.getRanges(stream), isInput, limits);
  }

  #planTiers({ stream, keepFrom = 0, ...limits }: MergeStream): readonly Run[] {
    const { merger, ranges, metadata } = this.#options;
    return planTiers(ranges.getRanges(stream), {
      limits,
      isCrowded: isCrowded(metadata.image),
      objectBytes: merger.objectBytes,
      isLarge: (range) => merger.isLarge(range),
      isPending: (range) => merger.isPending(range),
      canCopy: ({ objectKey, endOffset }) => endOffset > keepFrom && merger.canCopy(stream, objectKey),
    });
  }

  async #listStreams(findLimits: (rules: TopicRules) => RangeLimits, isWanted = (_: StreamId) => true): Promise<readonly MergeStream[]> {
    const { ownership, metadata, topicRules, ranges, clock } = this.#options;
    const slices = new TimeSlices(clock, "merging");
    const streams: MergeStream[] = [];
    for (const stream of ownership.list()) {
      if (isWanted(stream)) {
        const { image } = metadata;
        const { maxSpanMs, maxBytes } = findLimits(topicRules.get(image.getTopicById(stream.topicId)!));
        // A merge drops the batches below the log start offset, but only as far as the partition's newest checkpoint of producer state. The
        // later ones are kept, because their headers hold producer state that is stored nowhere else.
        const keepFrom = Math.min(image.getPartition(stream.topicId, stream.partition)!.logStartOffset, ranges.getStateEnd(stream));
        streams.push({ stream, maxSpanMs, maxBytes, keepFrom, border: metadata.getCompactedEnd(stream) });
      }
      // The loop yields to the event loop after each partition, not before it. Otherwise a partition could move to another broker between
      // being returned by `ownership.list()` and being looked up.
      if (slices.isOver) await slices.next();
    }
    return streams;
  }
}
