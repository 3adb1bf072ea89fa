/**
 * Frees the space of deleted records, and of old copies of merged ones, in segment objects that also hold live data. An object is deleted
 * only when nothing refers to it, so its live parts are copied into a new object. Each broker copies the parts of its own partitions.
 *
 * Live parts of different objects are packed together, but never with new uploads. So data that has outlived the rest of its object once is
 * not mixed with short-lived data again.
 *
 * `object-survey.ts` measures the objects, and `reclaim-plan.ts` chooses among them. `restating.ts` rewrites the checkpoints of producer
 * state that would keep a chosen object in use. `../merging.ts` calls this class.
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
   * Rewrites segment objects to free the space of their deleted records, and copies about `maxBytes` at most. `listStreams` returns this
   * broker's partitions. Returns true if more objects are due. Rejects with a Trouble, or with `signal.reason`.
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
   * Writes a new checkpoint of producer state for each partition whose old checkpoint prevents space from being freed. There are two cases:
   * - The partition is a clone, and still uses its source's checkpoint, which lies in one of the objects to rewrite (`chosen`).
   * - An `overdue` object has deleted batches that come after the checkpoint, and so are needed to rebuild the producer state.
   *
   * Returns the partitions to rewrite. Each has `keepFrom`, the offset below which its batches can now be dropped.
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
      // The partition needs some deleted batches to rebuild its producer state, and writing a new checkpoint of that state has failed. If
      // the partition has an older checkpoint, it is not rewritten until it gets a new one. If it has none, the batches are dropped anyway.
      // That loses only the sequence numbers of their producers.
      return ranges.getCheckpoint(each.stream) === undefined ? [{ ...each, keepFrom: this.#getLogStart(each.stream) }] : [];
    });
  }

  /**
   * Removes from the metadata each partition's offset ranges that end at or below its `keepFrom`. They hold only deleted records, so the
   * rewrite that follows need not copy them.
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

/**
 * Takes segment objects from the start of the list, until rewriting them would write `maxBytes`. It returns at least one if the list is not
 * empty.
 */
function takeBytes(objects: readonly SurveyedObject[], maxBytes: number): readonly SurveyedObject[] {
  let bytes = 0;
  return objects.filter(({ copyBytes }) => {
    const hasRoom = bytes < maxBytes;
    bytes += copyBytes;
    return hasRoom;
  });
}
