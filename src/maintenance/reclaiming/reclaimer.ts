/**
 * Removes deleted and replaced (dead) data from the bucket. An object is deleted only when nothing refers to it, so the live parts of an
 * object with dead parts are copied into a new one. Each broker copies the parts of its own partitions.
 *
 * Live parts of different objects are packed together, but never with new uploads. So data that has outlived the rest of its object once is
 * not mixed with short-lived data again.
 *
 * `object-survey.ts` measures the objects, `reclaim-plan.ts` chooses among them, and `restating.ts` rewrites producer state that keeps them
 * alive. `../merging.ts` calls this class.
 */
import { assert } from "../../base/assert.ts";
import type { Config } from "../../config/config.ts";
import type { ClusterMetadata, LogStart } from "../../metadata/cluster-metadata.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { getRemovalWaitMs } from "../../metadata/undelete/undelete-time.ts";
import type { Merger, MergeStream } from "../../storage/merge/merger.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { ObjectSurvey, type ObjectSurveyOptions, type SurveyedObject } from "./object-survey.ts";
import { planReclaim } from "./reclaim-plan.ts";
import { type RestatingOptions, restateCheckpoints } from "./restating.ts";

export interface ReclaimerOptions extends Omit<ObjectSurveyOptions & RestatingOptions, "merger"> {
  readonly metadata: Pick<ClusterMetadata, "advanceLogStarts"> & { readonly image: ClusterImage };
  readonly merger: Merger;
  readonly config: Config;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

const STARTS_PER_CHANGE = 1_000;
const CHANGE_DEADLINE_MS = 60_000;

export class Reclaimer {
  readonly #options: ReclaimerOptions;
  readonly #survey: ObjectSurvey;
  #liveBytes = 0;
  #deadBytes = 0;
  #overdueCount = 0;

  constructor(options: ReclaimerOptions) {
    this.#options = options;
    this.#survey = new ObjectSurvey(options);
    const { metrics } = options;
    metrics.observedGauge(
      "weir_segment_live_bytes",
      "Stored bytes that topics use, at the last merge. Each segment object is counted by one broker.",
      () => this.#liveBytes,
    );
    metrics.observedGauge(
      "weir_segment_dead_bytes",
      "Stored bytes that no topic uses, in segment objects that also hold live bytes, at the last merge. Each object is counted by one broker.",
      () => this.#deadBytes,
    );
    metrics.observedGauge(
      "weir_segment_overdue_objects",
      "Segment objects that the last merge had to rewrite for deleted.records.removal.ms and that this broker still uses.",
      () => this.#overdueCount,
    );
  }

  /**
   * Copies up to about `maxBytes`. `listStreams` gives this broker's partitions. Returns true if more is due. Rejects with a Trouble, or
   * with `signal.reason`.
   */
  async run(listStreams: () => Promise<readonly MergeStream[]>, maxBytes: number, signal: AbortSignal): Promise<boolean> {
    const { metadata, merger, config, clock, logger } = this.#options;
    const intervalMs = config.getNumber("merge.interval.ms");
    const waitMs = getRemovalWaitMs(config);
    const objects = await this.#measure(signal);
    const { overdue, wasteful } = planReclaim(objects, {
      waitMs,
      nowMs: clock.monotonicMs(),
      soonMs: clock.earliestWallMs() + 2 * intervalMs,
    });
    const due = [...overdue, ...wasteful];
    const chosen = takeBytes(due, maxBytes);
    this.#overdueCount = overdue.length;
    if (chosen.length === 0) return false;

    const streams = await this.#freeState(await listStreams(), chosen, overdue, signal);
    for (const { stream, keepFrom = 0 } of streams) {
      const logStartOffset = metadata.image.getPartition(stream.topicId, stream.partition)?.logStartOffset ?? keepFrom;
      assert(keepFrom <= logStartOffset, "reclaiming leaves out only deleted records", keepFrom, logStartOffset);
    }
    await this.#releaseRanges(streams);
    const isUsed = ({ key }: SurveyedObject): boolean => metadata.image.isReferenced(key);
    const inputs = new Set(chosen.filter(isUsed).map(({ key }) => key));
    const result = await merger.merge(streams, inputs, signal);
    this.#survey.noteRewritten(overdue.slice(0, chosen.length));
    const left = new Set((await this.#measure(signal)).filter(({ isMovable }) => isMovable).map(({ key }) => key));
    this.#overdueCount = overdue.filter(({ key }) => left.has(key)).length;
    const rewritten = chosen.filter(({ key }) => !left.has(key));
    if (rewritten.length === 0) return false;
    const deadBytes = rewritten.reduce((sum, { sizeBytes, liveBytes }) => sum + sizeBytes - liveBytes, 0);
    const fields = { ...result, inputCount: rewritten.length, deadBytes };
    logger.info("merge.reclaimed", "segment objects were rewritten to free the space of deleted records", fields);
    return rewritten.length < due.length;
  }

  async #measure(signal: AbortSignal): Promise<readonly SurveyedObject[]> {
    const objects = await this.#survey.run(this.#options.metadata.image, signal);
    const counted = objects.filter(({ isCounted }) => isCounted);
    this.#liveBytes = counted.reduce((sum, { liveBytes }) => sum + liveBytes, 0);
    this.#deadBytes = counted.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) - this.#liveBytes;
    return objects;
  }

  /**
   * Rewrites the checkpoints (saved producer state) that would keep the `chosen` objects, or records that are overdue for removal, in the
   * bucket. Returns the partitions with the offset from which each must be kept afterwards.
   */
  async #freeState(
    streams: readonly MergeStream[],
    chosen: readonly SurveyedObject[],
    overdue: readonly SurveyedObject[],
    signal: AbortSignal,
  ): Promise<readonly MergeStream[]> {
    const { ranges } = this.#options;
    const chosenKeys = new Set(chosen.map(({ key }) => key));
    const overdueKeys = new Set(overdue.map(({ key }) => key).filter((key) => chosenKeys.has(key)));
    const replaysOverdue = ({ stream, keepFrom = 0 }: MergeStream): boolean => {
      const logStartOffset = this.#getLogStart(stream);
      if (keepFrom >= logStartOffset) return false;
      return ranges.getRanges(stream).some(({ baseOffset, objectKey }) => baseOffset < logStartOffset && overdueKeys.has(objectKey));
    };
    const holdsSource = ({ stream }: MergeStream): boolean => {
      const place = ranges.getCheckpoint(stream);
      return place?.storedAs !== undefined && chosenKeys.has(place.objectKey);
    };
    const replaying = new Set(streams.filter(replaysOverdue));
    const stale = streams.filter((each) => holdsSource(each) || (replaying.has(each) && ranges.getCheckpoint(each.stream) !== undefined));
    const starts = await restateCheckpoints(
      stale.map(({ stream }) => stream),
      this.#options,
      signal,
    );
    return streams.flatMap((each) => {
      const keepFrom = starts.get(streamKey(each.stream));
      if (keepFrom !== undefined) return [{ ...each, keepFrom }];
      if (!replaying.has(each)) return [each];
      // The partition needs deleted batches for its producer state, and got no new checkpoint. If it has no checkpoint at all, they are
      // dropped, which loses only their sequence numbers. Otherwise it is skipped until its next checkpoint.
      return ranges.getCheckpoint(each.stream) === undefined ? [{ ...each, keepFrom: this.#getLogStart(each.stream) }] : [];
    });
  }

  /**
   * Removes from the metadata the ranges that lie wholly below the offset from which their partition is kept, so that they are not copied.
   */
  async #releaseRanges(streams: readonly MergeStream[]): Promise<void> {
    const { metadata, ranges, ownership } = this.#options;
    const starts: LogStart[] = [];
    for (const { stream, keepFrom = 0 } of streams) {
      const leaderEpoch = ownership.leaderEpochOf(stream.topicId, stream.partition);
      const first = ranges.findRange(stream, 0);
      if (leaderEpoch === undefined || first === undefined || first.endOffset > keepFrom) continue;
      starts.push({ ...stream, leaderEpoch, offset: keepFrom, releaseBelow: keepFrom });
    }
    while (starts.length > 0) await metadata.advanceLogStarts(starts.splice(0, STARTS_PER_CHANGE), CHANGE_DEADLINE_MS);
  }

  #getLogStart({ topicId, partition }: StreamId): number {
    return this.#options.metadata.image.getPartition(topicId, partition)?.logStartOffset ?? 0;
  }
}

/** Returns the first objects, at least one, until their copies reach `maxBytes`. */
function takeBytes(objects: readonly SurveyedObject[], maxBytes: number): readonly SurveyedObject[] {
  let bytes = 0;
  return objects.filter(({ copyBytes }) => {
    const hasRoom = bytes < maxBytes;
    bytes += copyBytes;
    return hasRoom;
  });
}
