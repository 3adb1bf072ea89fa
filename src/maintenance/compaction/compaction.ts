/**
 * Decides which compacted partitions are cleaned, and when. It follows Kafka's rules (LogCleanerManager), with offset ranges in objects
 * instead of segments.
 *
 * A partition is due when its dirty (not yet compacted) part is at least `min.cleanable.dirty.ratio` of the log, and has 16 MiB or is six
 * hours old. `segment.bytes` and `segment.ms` lower these two limits. `max.compaction.lag.ms` makes it due in any case. The dirtiest
 * partitions come first, `log.cleaner.threads` at a time. Expired tombstones get a run of their own if no other one comes
 * (`compaction-notes.ts`).
 *
 * A run also reads the old ranges that are listed in pages (index objects). In a log with pages, it rewrites only the ranges that change,
 * and loads only those back into the metadata.
 *
 * A topic with an Iceberg table is compacted only below the offset that the table has reached, and not at all while that is below the
 * compacted end. A tombstone could otherwise expire after the table has read the value that it deletes. That hold ends after
 * `table.hold.ms` (`partition/record-hold.ts`).
 *
 * The coordinators' internal topics are skipped, because the coordinators rewrite them (decision 0008).
 */

import { assert } from "../../base/assert.ts";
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
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import { findRangeLimits } from "../merging.ts";
import type { PageOpener } from "../paging/page-opener.ts";
import { CompactionNotes } from "./compaction-notes.ts";
import { type CompactionPlan, compactPartition, type PartitionCompactionOptions, scanHorizons } from "./partition-compaction.ts";

export interface CompactionOptions extends PartitionCompactionOptions, PeriodicOptions {
  readonly metadata: ClusterMetadata & Pick<ObjectReplacementPort, "canReplace" | "getCompactedEnd">;
  readonly ownership: Ownership;
  readonly opener: Pick<PageOpener, "uncover">;
  readonly partitions: PartitionRegistry;
  readonly ranges: CommittedRangesPort;
  readonly topicRules: TopicRulesCache;
  readonly hold?: RecordHold;
  /** Returns whether the range's object is small, and merging is about to join it with others. */
  readonly isMergedSoon: (range: CommittedRange) => boolean;
  /** Stops serving the records below `endOffset` from memory or from the WAL. */
  readonly noteCompacted: (stream: StreamId, endOffset: number) => void;
  /** Resolves when all records of the WAL are in objects. Rejects with a Trouble, or with `signal.reason`. */
  readonly upload: (signal: AbortSignal) => Promise<void>;
  readonly config: Config;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

interface Candidate {
  readonly topic: TopicView;
  readonly stream: StreamId;
  readonly notes: CompactionNotes;
  /** The dirty ratio, or undefined if the new records can wait. */
  readonly dirtyRatio: number | undefined;
  readonly tombstones: "scan" | "expire" | undefined;
  /** The offset at which a run would end if it started now. */
  readonly dueEnd: number;
}

const WORTHWHILE_BYTES = 16 * 1024 * 1024;
/**
 * The age of dirty records from which a run is worthwhile. A run costs at least two write requests. With 1,000 partitions at 1 MB/s, one
 * run an hour for each would cost as much as all uploads and merges.
 */
const WORTHWHILE_MS = 6 * 3_600_000;
/** The size below which a range counts as small. Reading a range costs two or three requests, whatever its size. */
const SMALL_RANGE_BYTES = 1024 * 1024;
const FEW_RANGES = 16;
/** The time after which the due partitions are listed again. Checking all partitions may take longer than compacting one. */
const LIST_AGAIN_MS = 5_000;

/**
 * Returns the leading ranges that may be compacted. They are below `limit`, and either old enough by their timestamps or below `agedEnd`. A
 * `minLagMs` of 0 allows any age.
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
 * Leaves out the small ranges that are about to be merged, if there are many. An hour of uploads has 360 small ranges for each of 1,000
 * partitions. Reading all of them costs a hundred times as much as merging them first.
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

/** Returns the dirty ranges of a log, which no run has compacted yet. */
function findDirty(ranges: readonly CommittedRange[], compactedEnd: number): readonly CommittedRange[] {
  const first = ranges.findIndex((range) => range.endOffset > compactedEnd);
  return first < 0 ? [] : ranges.slice(first);
}

/** The ranges that begin below `compactedEnd`. The last one may reach above it. */
function findCompacted(ranges: readonly CommittedRange[], compactedEnd: number): readonly CommittedRange[] {
  return ranges.filter((range) => range.baseOffset < compactedEnd);
}

/**
 * The last offset of the log. Kafka never compacts its last batch, and many programs load a table until they get the record at that offset.
 * So its tombstones stay, unless `max.compaction.lag.ms` asks for removal within a time.
 */
function findKeptOffset(ranges: readonly CommittedRange[], { maxLagMs }: TopicRules["compaction"]): number {
  return maxLagMs < Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : (ranges.at(-1)?.endOffset ?? 0) - 1;
}

function sizeOf(ranges: readonly CommittedRange[]): number {
  return ranges.reduce((sum, range) => sum + range.sizeBytes, 0);
}

/**
 * Returns the age of the oldest record, which already existed at `sinceMs`. The first range alone is not enough, because its timestamps may
 * lie in the future.
 */
function findAge(ranges: readonly CommittedRange[], nowMs: number, sinceMs = nowMs): number {
  return nowMs - ranges.reduce((oldest, { maxTimestampMs }) => Math.min(oldest, maxTimestampMs), sinceMs);
}

/** Returns the dirty share of the log, or undefined if compaction can wait. */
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
  readonly #readBytes: Counter;
  readonly #writtenBytes: Counter;
  #notes = new Map<StreamKey, CompactionNotes>();
  readonly #running = new Set<StreamKey>();
  #dirtyBytes = 0;
  /**
   * Whether the last check found records that are only in the WAL, and whose `max.compaction.lag.ms` is shorter than the upload interval.
   */
  #isUploadWanted = false;
  #uploadedMs = Number.NEGATIVE_INFINITY;

  constructor(options: CompactionOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    const { metrics } = options;
    this.#runs = metrics.counter("weir_compaction_runs_total", "Runs of log compaction over a partition.");
    this.#readBytes = metrics.counter("weir_compaction_read_bytes_total", "Stored bytes that log compaction has read to rewrite them.");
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
    for (let hasMore = true; hasMore; ) hasMore = await this.#runRound(finishedMs);
  }

  /**
   * Gives each due partition one run, and returns true if some need another. `finishedMs` has the time at which each partition that needs
   * no further run was finished.
   */
  async #runRound(finishedMs: Map<StreamKey, number>): Promise<boolean> {
    const { metadata, clock } = this.#options;
    const sinceMs = clock.monotonicMs() - this.#intervalMs;
    const done = new Set([...finishedMs].flatMap(([key, atMs]) => (atMs > sinceMs ? [key] : [])));
    let hasMore = false;
    while (metadata.canReplace && !this.#tasks.isClosed) {
      const due = (await this.#listDueAfterUpload(done.size === 0)).filter(({ stream }) => !done.has(streamKey(stream)));
      if (due.length === 0) return hasMore;
      const listedMs = clock.monotonicMs();
      const left = due.values();
      const work = async (): Promise<void> => {
        for (const next of left) {
          const key = streamKey(next.stream);
          done.add(key);
          if (await this.#takeTurn(next)) hasMore = true;
          else finishedMs.set(key, clock.monotonicMs());
          const isOld = clock.monotonicMs() - listedMs >= LIST_AGAIN_MS;
          if (isOld || !metadata.canReplace || this.#tasks.isClosed) return;
        }
      };
      await Promise.all(Array.from({ length: this.#runsAtOnce }, work));
    }
    return false;
  }

  get #intervalMs(): number {
    return Math.max(this.#options.config.getNumber("log.cleaner.backoff.ms"), 10);
  }

  get #runsAtOnce(): number {
    return Math.max(this.#options.config.getNumber("log.cleaner.threads"), 1);
  }

  /**
   * Lists the due partitions, and first uploads the WAL if that is needed. Only objects are compacted, so the wait for an upload would
   * otherwise add to the wait for the next check. `mayUpload` is true if no run has begun yet.
   */
  async #listDueAfterUpload(mayUpload: boolean): Promise<readonly Candidate[]> {
    const { clock, config, upload } = this.#options;
    const due = await this.#listDue();
    if (!mayUpload || !this.#isUploadWanted || clock.monotonicMs() - this.#uploadedMs < config.getNumber("upload.interval.ms")) return due;
    this.#uploadedMs = clock.monotonicMs();
    try {
      await upload(this.#tasks.signal);
    } catch (error) {
      // The uploader reports its own failures.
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

  /** Lists the due partitions, the dirtiest first. */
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
      if (dirtyRatio !== undefined || tombstones !== undefined) due.push({ topic, stream, notes, dirtyRatio, tombstones, dueEnd });
    }
    this.#notes = allNotes;
    this.#dirtyBytes = dirtyBytes;
    return due.sort((left, right) => (right.dirtyRatio ?? 0) - (left.dirtyRatio ?? 0));
  }

  /** Like `#getRanges`, but each metadata page is replaced by the live ranges that it lists. Rejects with a Trouble. */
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
   * Returns the partition's offset ranges. For a forked topic, it leaves out shared ranges below the log start offset, because merging may
   * have removed their batches from the object.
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
    // Compact without waiting for merging only if `segment.bytes` is small. Kafka Streams sets 50 MiB for all its topics, which must not
    // count as that.
    const isSegmentFull = compaction.segmentBytes < WORTHWHILE_BYTES && sizeOf(dirty) >= compaction.segmentBytes;
    return isOld || isSegmentFull ? compactable : leaveToMerging(compactable, compactedEnd, isMergedSoon);
  }

  /** Compacts or scans one partition. Returns true if the offset map was full, so that another run can follow at once. */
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
    const { partitions, metadata, ranges, topicRules, clock, config, noteCompacted, opener, hold } = this.#options;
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
    // If an Iceberg table limits how far the log may be compacted, wait until the allowed part is worth a run. Each run rewrites the
    // whole compacted part, so it must not follow the table in small steps.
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
    const aborted = log.listAborted(0, limit);
    assert(
      (aborted[0]?.lastOffset ?? Number.POSITIVE_INFINITY) >= log.purgedEndOffset,
      "a marker goes only when no reader is told of its transaction",
    );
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
      mapBytes: Math.min(config.getNumber("log.cleaner.dedupe.buffer.size"), config.catchUpMemoryBytes) / this.#runsAtOnce,
      policy: configs.get("cleanup.policy"),
      limits: findRangeLimits(rules),
      keepsUnchanged: hasPages,
      uncover: (baseOffset, endOffset) => opener.uncover(stream, baseOffset, endOffset),
      // Stop serving these offsets from memory or the WAL before their objects are replaced. A consumer that has read an old record must
      // also get the later tombstone, wherever the rest is read from, even if this run fails halfway.
      onReplacing: (endOffset) => noteCompacted(stream, endOffset),
      // Tells whether the run may continue. The metadata log checks only the topic's own `cleanup.policy`, but the default for all
      // topics may change as well.
      isWanted: () => {
        const now = metadata.image.getTopicById(topicId);
        return now !== undefined && topicRules.get(now).isCompacted && (isHeld || hold?.covers(now) !== true);
      },
    };
  }

  #count({ readBytes, writtenBytes }: RewriteResult): void {
    this.#runs.add(1);
    this.#readBytes.add(readBytes);
    this.#writtenBytes.add(writtenBytes);
  }
}
