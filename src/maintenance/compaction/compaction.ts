/**
 * Decides which compacted partitions are cleaned, and when. It follows Kafka's rules (LogCleanerManager), with offset ranges in objects
 * instead of segments.
 *
 * A partition is due when its dirty (not yet compacted) part is at least `min.cleanable.dirty.ratio` of the log, and has 16 MiB or is six
 * hours old. `segment.bytes` and `segment.ms` lower these two limits. `max.compaction.lag.ms` makes it due in any case. The dirtiest
 * partitions come first, `log.cleaner.threads` at a time. Up to 16 small ones count as one, because they mostly wait for the bucket. If no ordinary run is due, expired tombstones get a run of their own
 * (`compaction-notes.ts`).
 *
 * The metadata of old offset ranges may have moved from memory to pages in the bucket. A run reads those ranges too.
 * If a log has pages, a run rewrites only the ranges whose content changes, and loads only their metadata back into memory.
 *
 * A topic with an Iceberg table is compacted only up to the offset that the table has reached. If that offset is inside the already
 * compacted part, the topic is not compacted at all. Otherwise the table could copy a value, and then miss its tombstone because that has
 * expired. This restriction ends after `table.hold.ms` (`partition/record-hold.ts`).
 *
 * The coordinators' internal topics are skipped, because the coordinators compact them themselves (decision 0008).
 */

import { assert } from "../../base/assert.ts";
import { sortInSlices } from "../../base/collections/in-slices.ts";
import { groupBySize } from "../../base/collections/lists.ts";
import { type PeriodicOptions, PeriodicTasks } from "../../base/periodic.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import type { ClusterMetadata, TopicView } from "../../metadata/cluster-metadata.ts";
import { pageMissing } from "../../metadata/pages/page-reader.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { RecordHold } from "../../partition/record-hold.ts";
import type { TopicRules, TopicRulesCache } from "../../partition/topic-rules.ts";
import type { RewriteResult } from "../../storage/compaction/rewriter.ts";
import type { CommittedRange, CommittedRangesPort, ObjectReplacementPort } from "../../storage/ports.ts";
import { compareStreams } from "../../storage/segment/segment-writer.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import { findRangeLimits } from "../merging.ts";
import type { PageOpener } from "../paging/page-opener.ts";
import { CompactionNotes } from "./compaction-notes.ts";
import { measureKeyMap } from "./key-map.ts";
import { type CompactionPlan, compactPartition, type PartitionCompactionOptions, scanHorizons } from "./partition-compaction.ts";

export interface CompactionOptions extends PartitionCompactionOptions, PeriodicOptions {
  readonly metadata: ClusterMetadata & Pick<ObjectReplacementPort, "getCompactedEnd">;
  readonly ownership: Ownership;
  readonly opener: Pick<PageOpener, "uncover">;
  readonly partitions: PartitionRegistry;
  readonly ranges: CommittedRangesPort;
  readonly topicRules: TopicRulesCache;
  readonly hold?: RecordHold;
  /** Returns whether an offset range is in a small uploaded object that will soon be merged with others. */
  readonly isMergedSoon: (range: CommittedRange) => boolean;
  /**
   * Tells storage that the partition is compacted up to `endOffset`. Records below it are then read only from the bucket, because the WAL
   * may still have records that compaction has removed.
   */
  readonly noteCompacted: (stream: StreamId, endOffset: number) => void;
  /** Uploads the WAL now, and resolves when all its records are in segment objects. Rejects with a Trouble, or with `signal.reason`. */
  readonly upload: (signal: AbortSignal) => Promise<void>;
  readonly config: Config;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

interface Candidate {
  readonly topic: TopicView;
  readonly stream: StreamId;
  readonly notes: CompactionNotes;
  /** The share of the log's bytes that are not compacted yet, or undefined if those records are not due for compaction. */
  readonly dirtyRatio: number | undefined;
  readonly tombstones: "scan" | "expire" | undefined;
  /** The offset up to which a compaction run would compact the partition if it started now. */
  readonly dueEnd: number;
  readonly isSmall: boolean;
}

const WORTHWHILE_BYTES = 16 * 1024 * 1024;
/**
 * Once uncompacted records are this old, they are worth a compaction run even if they are few. The age is not lower because a run costs at
 * least two write requests. With 1,000 partitions at 1 MB/s, one run an hour for each would cost as much as all uploads and merges.
 */
const WORTHWHILE_MS = 6 * 3_600_000;
/**
 * An offset range below this size counts as small. If a partition has many small ranges, compaction waits until they are merged, because
 * reading a range from the bucket costs two or three requests, whatever its size.
 */
const SMALL_RANGE_BYTES = 1024 * 1024;
const FEW_RANGES = 16;
/**
 * After this time of compacting, the list of partitions that are due is built again. It is not rebuilt after each partition, because
 * checking all partitions may take longer than compacting one.
 */
const LIST_AGAIN_MS = 5_000;
/** A partition is small if its log has at most these bytes, and its keys need at most its share of a thread's offset map. */
const SMALL_LOGS = { atOnce: 16, bytes: 1024 * 1024 };
/** The dirtiest partitions come first, in steps of a tenth. */
const DIRTY_RANKS = 10;

/**
 * Returns the offset ranges at the start of a log that are eligible for compaction. It stops at the first range that is not. A range is
 * eligible if it ends at or below `limit`, and is older than `minLagMs` (`min.compaction.lag.ms`). A range that ends at or below `agedEnd`
 * counts as old enough, whatever its timestamps. A `minLagMs` of 0 allows any age.
 */
export function findCompactable(
  ranges: readonly CommittedRange[],
  limit: number,
  minLagMs: number,
  nowMs: number,
  agedEnd = 0,
): readonly CommittedRange[] {
  const isYoung = (range: CommittedRange): boolean => minLagMs > 0 && range.endOffset > agedEnd && nowMs - range.maxTimestampMs < minLagMs;
  const first = ranges.findIndex((range) => range.endOffset > limit || isYoung(range));
  return first < 0 ? ranges : ranges.slice(0, first);
}

/**
 * Removes the end of the list of offset ranges to compact, if more than 16 of the ranges are small and about to be merged. The result ends
 * before the first such range. This saves requests: with 1,000 partitions, an hour of uploads leaves 360 small ranges in each. Reading them
 * all separately costs a hundred times as much as merging them first.
 */
export function leaveToMerging(
  ranges: readonly CommittedRange[],
  compactedEnd: number,
  isMergedSoon: (range: CommittedRange) => boolean,
): readonly CommittedRange[] {
  let first = 0;
  let count = 0;
  for (const [at, range] of ranges.entries()) {
    if (range.endOffset <= compactedEnd || range.sizeBytes >= SMALL_RANGE_BYTES || !isMergedSoon(range)) continue;
    if (count === 0) first = at;
    count += 1;
    if (count > FEW_RANGES) return ranges.slice(0, first);
  }
  return ranges;
}

/** Returns the offset ranges of a log that have records which are not compacted yet (dirty). */
function findDirty(ranges: readonly CommittedRange[], compactedEnd: number): readonly CommittedRange[] {
  const first = ranges.findIndex((range) => range.endOffset > compactedEnd);
  return first < 0 ? [] : ranges.slice(first);
}

/** Returns the offset ranges that hold the compacted part of a log, which ends at `compactedEnd`. The last range may extend beyond it. */
function findCompacted(ranges: readonly CommittedRange[], compactedEnd: number): readonly CommittedRange[] {
  return ranges.filter((range) => range.baseOffset < compactedEnd);
}

/**
 * Returns the offset whose batch is exempt from the removal of tombstones. That is the log's last offset: Kafka never compacts a log's last
 * batch, and many applications read a compacted topic until they get the record at that offset. If the topic's `max.compaction.lag.ms`
 * demands removal within a limited time, it returns Infinity, so that no batch is exempt.
 */
function findKeptOffset(ranges: readonly CommittedRange[], { maxLagMs }: TopicRules["compaction"]): number {
  return maxLagMs < Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : (ranges.at(-1)?.endOffset ?? 0) - 1;
}

function sizeOf(ranges: readonly CommittedRange[]): number {
  return ranges.reduce((sum, range) => sum + range.sizeBytes, 0);
}

/**
 * Returns the age of the oldest of these offset ranges. A range is as old as its newest timestamp. All ranges are checked, because the
 * first one may have timestamps in the future. The records are known to have existed at `sinceMs`, so the age is at least the time since
 * then.
 */
function findAge(ranges: readonly CommittedRange[], nowMs: number, sinceMs = nowMs): number {
  return nowMs - ranges.reduce((oldest, { maxTimestampMs }) => Math.min(oldest, maxTimestampMs), sinceMs);
}

/**
 * Returns the share of the log's bytes that are not compacted yet, if compaction is due by the topic's settings. Otherwise it returns
 * undefined.
 */
export function getDirtyRatio(
  ranges: readonly CommittedRange[],
  compactedEnd: number,
  rules: TopicRules["compaction"],
  nowMs: number,
  dirtySinceMs?: number,
): number | undefined {
  const dirty = findDirty(ranges, compactedEnd);
  if (dirty.length === 0) return undefined;
  const dirtyBytes = sizeOf(dirty);
  const ratio = dirtyBytes / Math.max(sizeOf(ranges), 1);
  const ageMs = findAge(dirty, nowMs, dirtySinceMs);
  if (ageMs > rules.maxLagMs) return ratio;
  const isWorthwhile = dirtyBytes >= Math.min(WORTHWHILE_BYTES, rules.segmentBytes) || ageMs > Math.min(WORTHWHILE_MS, rules.segmentMs);
  return isWorthwhile && ratio >= rules.minDirtyRatio ? ratio : undefined;
}

export class Compaction {
  readonly #options: CompactionOptions;
  readonly #tasks: PeriodicTasks;
  readonly #runs: Counter;
  readonly #writtenBytes: Counter;
  #notes = new Map<StreamKey, CompactionNotes>();
  readonly #running = new Set<StreamKey>();
  #dirtyBytes = 0;
  /**
   * True if the last check found a compacted partition with records that are only in the WAL, and whose `max.compaction.lag.ms` is shorter
   * than the upload interval. The WAL is then uploaded early, because only uploaded records can be compacted.
   */
  #isUploadWanted = false;
  #uploadedMs = Number.NEGATIVE_INFINITY;

  constructor(options: CompactionOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    const { metrics } = options;
    this.#runs = metrics.counter("weir_compaction_runs_total", "Runs of log compaction over a partition.");
    this.#writtenBytes = metrics.counter(
      "weir_compaction_written_bytes_total",
      "Bytes of segment objects that log compaction has written.",
    );
    metrics.observedGauge(
      "weir_compaction_dirty_bytes",
      "Stored batches of compacted partitions that no run of log compaction has seen yet. If it keeps growing, compaction does not keep up.",
      () => this.#dirtyBytes,
    );
    this.#tasks.every(
      () => (options.config.getBoolean("log.cleaner.enable") ? this.#intervalMs : undefined),
      () => this.run(),
    );
  }

  close(): void {
    this.#tasks.close();
  }

  isRunning(stream: StreamId): boolean {
    return this.#running.has(streamKey(stream));
  }

  /**
   * Compacts until no partition is due. Each partition gets one run, or several if its keys do not fit into the offset map at once. Records
   * that arrive meanwhile wait for `log.cleaner.backoff.ms`. Otherwise, with a small `max.compaction.lag.ms`, each upload would cause a
   * rewrite.
   */
  async run(): Promise<void> {
    const finishedMs = new Map<StreamKey, number>();
    for (let hasMore = true; hasMore;) hasMore = await this.#runRound(finishedMs);
  }

  /**
   * Runs log compaction once for each partition that is due. Returns true if some partition needs another run, because its keys did not fit
   * into the offset map. `finishedMs` records when each other partition was finished, so that later rounds skip it for
   * `log.cleaner.backoff.ms`.
   */
  async #runRound(finishedMs: Map<StreamKey, number>): Promise<boolean> {
    const { clock } = this.#options;
    const sinceMs = clock.monotonicMs() - this.#intervalMs;
    const done = new Set([...finishedMs].flatMap(([key, atMs]) => (atMs > sinceMs ? [key] : [])));
    let hasMore = false;
    while (!this.#tasks.isClosed) {
      const due = (await this.#listDueAfterUpload(done.size === 0)).filter(({ stream }) => !done.has(streamKey(stream)));
      if (due.length === 0) return hasMore;
      const listedMs = clock.monotonicMs();
      const left = Array.from(groupBySize(due, SMALL_LOGS.atOnce, ({ isSmall }) => (isSmall ? 1 : SMALL_LOGS.atOnce))).values();
      const compact = async (next: Candidate): Promise<void> => {
        const key = streamKey(next.stream);
        done.add(key);
        if (await this.#takeTurn(next)) hasMore = true;
        else finishedMs.set(key, clock.monotonicMs());
      };
      const work = async (): Promise<void> => {
        for (const group of left) {
          await Promise.all(group.map(compact));
          const isOld = clock.monotonicMs() - listedMs >= LIST_AGAIN_MS;
          if (isOld || this.#tasks.isClosed) return;
        }
      };
      await Promise.all(Array.from({ length: this.#runsAtOnce }, work));
    }
    return false;
  }

  get #intervalMs(): number {
    return Math.max(this.#options.config.getNumber("log.cleaner.backoff.ms"), 10);
  }

  /** The memory for offset maps that each of `log.cleaner.threads` has. */
  get #mapBytes(): number {
    const { config } = this.#options;
    return Math.min(config.getNumber("log.cleaner.dedupe.buffer.size"), config.catchUpMemoryBytes) / this.#runsAtOnce;
  }

  get #runsAtOnce(): number {
    return Math.max(this.#options.config.getNumber("log.cleaner.threads"), 1);
  }

  /**
   * Lists the partitions that are due for compaction. Only uploaded records can be compacted, so if a topic has a short
   * `max.compaction.lag.ms`, it first uploads the WAL. The records would otherwise wait for the regular upload, and then for the next
   * check. `mayUpload` is true if no partition has been compacted in this round yet.
   */
  async #listDueAfterUpload(mayUpload: boolean): Promise<readonly Candidate[]> {
    const { clock, config, upload } = this.#options;
    const due = await this.#listDue();
    if (!mayUpload || !this.#isUploadWanted || clock.monotonicMs() - this.#uploadedMs < config.getNumber("upload.interval.ms")) return due;
    this.#uploadedMs = clock.monotonicMs();
    try {
      await upload(this.#tasks.signal);
    } catch (error) {
      // An expected failure of the upload (a Trouble) is not logged here, because the uploader reports it itself.
      if (!this.#tasks.isClosed && !(error instanceof Trouble)) throw error;
    }
    return this.#tasks.isClosed ? [] : this.#listDue();
  }

  #needsUpload(stream: StreamId, { maxLagMs }: TopicRules["compaction"]): boolean {
    const { config, partitions } = this.#options;
    if (maxLagMs >= config.getNumber("upload.interval.ms")) return false;
    const log = partitions.find(stream.topicId, stream.partition);
    return log instanceof PartitionLog && log.highWatermark > log.stream.committedEndOffset;
  }

  /** Lists this broker's partitions that are due for log compaction. Those with the largest share of uncompacted bytes come first. */
  async #listDue(): Promise<readonly Candidate[]> {
    const { metadata, ownership, topicRules, clock } = this.#options;
    const nowMs = clock.earliestWallMs();
    const slices = new TimeSlices(clock, "log compaction");
    const due: Candidate[] = [];
    const allNotes = new Map<StreamKey, CompactionNotes>();
    let dirtyBytes = 0;
    this.#isUploadWanted = false;
    for (const stream of ownership.list()) {
      if (slices.isOver) await slices.next();
      const topic = metadata.image.getTopicById(stream.topicId);
      if (topic === undefined || topic.isInternal) continue;
      const rules = topicRules.get(topic);
      if (!rules.isCompacted) continue;
      this.#isUploadWanted ||= this.#needsUpload(stream, rules.compaction);
      const all = this.#getRanges(stream);
      const compactedEnd = metadata.getCompactedEnd(stream);
      const dirty = findDirty(all, compactedEnd);
      dirtyBytes += sizeOf(dirty);
      const notes = this.#notes.get(streamKey(stream)) ?? new CompactionNotes();
      allNotes.set(streamKey(stream), notes);
      notes.check(compactedEnd, dirty.length > 0, nowMs);
      notes.noteRule(Number.isFinite(findKeptOffset(all, rules.compaction)));
      notes.age(all.at(-1)?.endOffset ?? 0, rules.compaction.minLagMs, clock.monotonicMs());
      if (notes.isPaused(clock.monotonicMs())) continue;
      const compactable = this.#selectRanges({ stream, notes }, all, Number.POSITIVE_INFINITY, rules, nowMs);
      const dirtyRatio = getDirtyRatio(compactable, compactedEnd, rules.compaction, nowMs, notes.dirtySinceMs);
      const tombstones = findCompacted(all, compactedEnd).length > 0 ? notes.findTombstoneWork(rules.compaction, nowMs) : undefined;
      const dueEnd = Math.max(dirtyRatio === undefined ? 0 : compactable.at(-1)!.endOffset, compactedEnd);
      if (dirtyRatio === undefined && tombstones === undefined) continue;
      const mapBytes = measureKeyMap((all.at(-1)?.endOffset ?? 0) - compactedEnd);
      const isSmall = sizeOf(all) <= SMALL_LOGS.bytes && SMALL_LOGS.atOnce * mapBytes <= this.#mapBytes;
      due.push({ topic, stream, notes, dirtyRatio, tombstones, dueEnd, isSmall });
    }
    this.#notes = allNotes;
    this.#dirtyBytes = dirtyBytes;
    // Partitions that lie side by side in the objects share their reads. So those that are about equally dirty run in that order.
    const rank = ({ dirtyRatio = 0 }: Candidate): number => Math.ceil(DIRTY_RANKS * dirtyRatio);
    return await sortInSlices(slices, due, (left, right) => rank(right) - rank(left) || compareStreams(left.stream, right.stream));
  }

  /**
   * Returns the partition's offset ranges, all of them pointing to segment objects. Old ranges whose metadata is in pages are read from
   * there, except those below the log start offset. Rejects with a Trouble.
   */
  async #readRanges(stream: StreamId, listed = this.#getRanges(stream)): Promise<readonly CommittedRange[]> {
    const { metadata, ranges } = this.#options;
    const found: CommittedRange[] = [];
    for (const range of listed) {
      if (range.page === undefined) {
        found.push(range);
        continue;
      }
      this.#tasks.signal.throwIfAborted();
      const members = await ranges.readPage(stream, range);
      if (members === undefined) throw pageMissing(range.objectKey);
      const logStartOffset = metadata.image.getPartition(stream.topicId, stream.partition)?.logStartOffset ?? 0;
      const live = members.filter(({ endOffset }) => endOffset > logStartOffset);
      for (const member of await this.#readRanges(stream, live)) found.push(member);
    }
    return found;
  }

  /**
   * Returns the partition's offset ranges from the in-memory metadata. A cloned topic shares ranges with the topic that it was cloned from.
   * Shared ranges below the clone's log start offset are left out, because a merge may have removed their batches from the object.
   */
  #getRanges(stream: StreamId): readonly CommittedRange[] {
    const { metadata, ranges } = this.#options;
    const all = ranges.getRanges(stream);
    if (all[0]?.storedAs === undefined) return all;
    const logStartOffset = metadata.image.getPartition(stream.topicId, stream.partition)?.logStartOffset ?? 0;
    return all.filter(({ storedAs, endOffset }) => storedAs === undefined || endOffset > logStartOffset);
  }

  /** Returns the ranges that a run would compact if it started now. */
  #selectRanges(
    { stream, notes }: Pick<Candidate, "stream" | "notes">,
    all: readonly CommittedRange[],
    limit: number,
    { compaction }: TopicRules,
    nowMs: number,
  ): readonly CommittedRange[] {
    const { metadata, isMergedSoon } = this.#options;
    const compactable = findCompactable(all, limit, compaction.minLagMs, nowMs, notes.agedEnd);
    const compactedEnd = metadata.getCompactedEnd(stream);
    const dirty = findDirty(compactable, compactedEnd);
    const isOld = findAge(dirty, nowMs, notes.dirtySinceMs) > Math.min(compaction.maxLagMs, compaction.segmentMs);
    // Compaction normally waits until many small offset ranges have been merged. It does not wait if `segment.bytes` is set below 16 MiB,
    // and that many bytes are uncompacted. Larger values do not count, because Kafka Streams sets 50 MiB for all its topics, and those
    // should still wait.
    const isSegmentFull = compaction.segmentBytes < WORTHWHILE_BYTES && sizeOf(dirty) >= compaction.segmentBytes;
    return isOld || isSegmentFull ? compactable : leaveToMerging(compactable, compactedEnd, isMergedSoon);
  }

  /**
   * Compacts one partition, or only scans it to learn when its tombstones expire. Returns true if the run ended early because the offset
   * map was full, so that another run can follow at once.
   */
  async #takeTurn(candidate: Candidate): Promise<boolean> {
    const { logger, clock, metadata, topicRules } = this.#options;
    const { topic, stream, notes } = candidate;
    const { signal } = this.#tasks;
    this.#running.add(streamKey(stream));
    try {
      const plan = await this.#plan(candidate);
      if (plan !== undefined) return await this.#compact(candidate, plan);
      if (candidate.tombstones !== "scan") return false;
      const compactedEnd = metadata.getCompactedEnd(stream);
      const all = await this.#readRanges(stream);
      const scan = { stream, ranges: findCompacted(all, compactedEnd), keptOffset: findKeptOffset(all, topicRules.get(topic).compaction) };
      notes.noteHorizon(compactedEnd, await scanHorizons(scan, this.#options, signal));
      return false;
    } catch (error) {
      if (signal.aborted) return false;
      if (!(error instanceof Trouble)) throw error;
      if (metadata.image.getTopicById(stream.topicId) === undefined) return false;
      notes.noteFailure(clock.monotonicMs(), this.#intervalMs);
      const fields = { topic: topic.name, partition: stream.partition, code: error.code };
      logger.warn("compaction.failed", `log compaction of a partition has failed, and is retried: ${error.message}`, fields);
      return false;
    } finally {
      this.#running.delete(streamKey(stream));
    }
  }

  async #compact({ topic, stream, notes }: Candidate, plan: CompactionPlan): Promise<boolean> {
    const { logger, clock } = this.#options;
    const fields = { topic: topic.name, partition: stream.partition };
    const startMs = clock.monotonicMs();
    const { horizonMs, ...result } = await compactPartition(plan, this.#options, this.#tasks.signal);
    this.#count(result);
    if (result.isComplete) notes.noteHorizon(result.endOffset, horizonMs);
    if (result.keylessCount > 0) {
      const message = "log compaction removed records without a key; if cleanup.policy is wrong, see weir topic restore-uncleaned";
      logger.warn("compaction.keyless-removed", message, { ...fields, count: result.keylessCount });
    }
    const tookMs = Math.round(clock.monotonicMs() - startMs);
    logger.info("compaction.done", "a partition was compacted", { ...fields, ...result, tookMs });
    return result.isComplete && result.endOffset < plan.endOffset;
  }

  /**
   * Plans one compaction run of a partition. Returns undefined if nothing is to be rewritten. For example, another broker leads the
   * partition by now, or the new records lie above an open transaction.
   */
  async #plan(candidate: Candidate): Promise<CompactionPlan | undefined> {
    const { partitions, metadata, ranges, topicRules, clock, noteCompacted, opener, hold } = this.#options;
    const { stream, dirtyRatio, tombstones } = candidate;
    const { topicId, configs } = candidate.topic;
    if (dirtyRatio === undefined && tombstones !== "expire") return undefined;
    const isHeld = hold?.covers(candidate.topic) === true;
    const heldFrom = isHeld
      ? await hold.findLimit(candidate.topic, stream.partition, "compaction", candidate.dueEnd)
      : Number.POSITIVE_INFINITY;
    if (heldFrom < metadata.getCompactedEnd(stream)) return undefined;
    const log = await partitions.open(topicId, stream.partition);
    const listed = this.#getRanges(stream);
    const hasPages = listed.some(({ page }) => page !== undefined);
    const all = hasPages ? await this.#readRanges(stream, listed) : listed;
    const topic = metadata.image.getTopicById(topicId);
    if (!(log instanceof PartitionLog) || topic === undefined) return undefined;
    const rules = topicRules.get(topic);
    const nowMs = clock.earliestWallMs();
    const limit = log.uploadedStableOffset;
    const compactedEnd = metadata.getCompactedEnd(stream);
    const allowed = dirtyRatio === undefined ? [] : this.#selectRanges(candidate, all, Math.min(limit, heldFrom), rules, nowMs);
    // A topic with an Iceberg table may be compacted only up to the offset that the table has reached. Skip the run until the uncompacted
    // records below that offset are many or old enough by the usual rules. Each run rewrites the whole compacted part, so a run after each
    // small advance of the table would be costly.
    const isTooLittle = isHeld && getDirtyRatio(allowed, compactedEnd, rules.compaction, nowMs, candidate.notes.dirtySinceMs) === undefined;
    const selected = isTooLittle ? [] : allowed;
    const endOffset = Math.max(selected.at(-1)?.endOffset ?? 0, compactedEnd);
    const compactable = findCompacted(all, endOffset);
    if (compactable.length === 0 || (endOffset === compactedEnd && tombstones !== "expire")) return undefined;
    const isWhole = compactable.every(({ page }, at) => page === undefined && compactable[at] === all[at]);
    assert(isWhole, "log compaction reads a log from its start, with the members of its pages");
    if (endOffset > compactedEnd) {
      assert(endOffset <= limit, "log compaction stays below undecided transactions and the tail", endOffset, limit);
      assert(endOffset <= heldFrom, "log compaction keeps what a table holds", endOffset, heldFrom);
    }
    const aborted = log.aborted.copy();
    assert(aborted.firstMarkerOffset >= log.purgedEndOffset, "a marker goes only when no reader is told of its transaction");
    return {
      stream,
      ranges: compactable,
      compactedEnd,
      endOffset,
      keptOffset: findKeptOffset(all, rules.compaction),
      stateEnd: ranges.getStateEnd(stream),
      decidedEnd: log.highWatermark,
      aborted,
      purgedEnd: log.purgedEndOffset,
      deleteRetentionMs: rules.compaction.deleteRetentionMs,
      nowMs,
      latestMs: clock.latestWallMs(),
      mapBytes: this.#mapBytes / (candidate.isSmall ? SMALL_LOGS.atOnce : 1),
      policy: configs.get("cleanup.policy"),
      limits: findRangeLimits(rules),
      keepsUnchanged: hasPages,
      uncover: (baseOffset, endOffset) => opener.uncover(stream, baseOffset, endOffset),
      // Before the old objects are replaced, make consumers read these offsets from the bucket instead of the WAL. The WAL may still have
      // records that compaction removes. A consumer that read such a record could miss its later tombstone, if it read the rest from the
      // compacted objects. Switching first prevents that, even if this run fails halfway.
      onReplacing: (endOffset) => noteCompacted(stream, endOffset),
      // Returns whether this compaction run may continue. It stops if the topic is no longer compacted. The controller would reject the
      // result after a change of the topic's own `cleanup.policy`, but it does not see a change of the broker-wide default. The run also
      // stops if an Iceberg table was enabled for the topic meanwhile.
      isWanted: () => {
        const now = metadata.image.getTopicById(topicId);
        return now !== undefined && topicRules.get(now).isCompacted && (isHeld || hold?.covers(now) !== true);
      },
    };
  }

  #count({ writtenBytes }: RewriteResult): void {
    this.#runs.add(1);
    this.#writtenBytes.add(writtenBytes);
  }
}
