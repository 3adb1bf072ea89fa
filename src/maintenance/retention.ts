/**
 * Retention (`cleanup.policy` with `delete`). Every `log.retention.check.interval.ms`, the leader of a partition advances its log start
 * offset past the uploaded offset ranges that `retention.ms` or `retention.bytes` no longer keeps. A range takes the place of a Kafka
 * segment, and is kept or dropped whole. Records that are not uploaded yet are never dropped. The new log start offset is in the metadata
 * log before any client sees it. An object is deleted later, when nothing refers to it.
 *
 * The rules are those of Kafka's UnifiedLog. Ranges are dropped oldest first, up to the first one that stays. A range has expired when its
 * newest record is older than `retention.ms`. For `retention.bytes`, a range is dropped while the rest is still at least that large.
 *
 * A topic with an Iceberg table keeps the ranges that the table has not copied yet, for a limited time (`partition/record-hold.ts`).
 *
 * Old ranges may be listed in a page in the bucket. If only a part of a page expires, the page is read, and its
 * ranges are checked one by one. `paging/` loads it back into the in-memory metadata afterwards.
 *
 * The batches above a partition's newest checkpoint hold producer state that is stored nowhere else. So their objects stay in use until
 * those producers have expired (`producer.id.expiration.ms`), and then for another ten minutes. The extra wait is needed because a record
 * may have an old timestamp while its producer still retries.
 */

import { assert } from "../base/assert.ts";
import { forEachAtOnce } from "../base/collections/lists.ts";
import { type PeriodicOptions, PeriodicTasks } from "../base/periodic.ts";
import { renderTime } from "../base/text/render-time.ts";
import { TimeSlices } from "../base/time-slices.ts";
import { ignoreTrouble, Trouble } from "../base/trouble.ts";
import type { LogStart, PartitionView, TopicView } from "../metadata/cluster-metadata.ts";
import { dropPausedLimits, listPausedTopics } from "../metadata/maps/paused-retention.ts";
import { findCopy } from "../metadata/topics/copied-topics.ts";
import { isGapRange } from "../partition/offset-gap.ts";
import { getRetryMs } from "../partition/producers/idle-producers.ts";
import type { RecordHold } from "../partition/record-hold.ts";
import type { TopicRulesCache } from "../partition/topic-rules.ts";
import type { CommittedRange, CommittedRangesPort } from "../storage/ports.ts";
import { type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import { RetentionGuard, type RetentionGuardOptions } from "./retention-guard.ts";

export interface RetentionOptions extends PeriodicOptions, RetentionGuardOptions {
  readonly ranges: CommittedRangesPort;
  readonly topicRules: TopicRulesCache;
  readonly hold?: RecordHold;
}

/** The retention limits of a topic. As in Kafka, -1 means no limit. */
export interface RetentionRules {
  readonly retentionMs: number;
  readonly retentionBytes: number;
  /**
   * An offset range that ends above this offset is kept, whatever the retention settings say. It is set if the topic's Iceberg table has
   * not copied the later records yet.
   */
  readonly limit?: number;
}

/** What one pass of retention has found in a topic. It is used only for log messages. */
interface TopicTrim {
  readonly topic: string;
  readonly hasTimeLimit: boolean;
  /** The number of partitions whose log start offset advances. */
  partitions: number;
  /** The newest timestamp of the deleted records, or undefined if none are deleted. */
  newestMs: number | undefined;
  /**
   * A record timestamp that blocks retention, because it is more than a day in the future. It is the newest timestamp of the first offset
   * range that retention keeps. Until that timestamp expires, `retention.ms` deletes nothing more from the partition.
   */
  blockedUntilMs: number | undefined;
}

/**
 * The contents of the pages that a retention check has read from the bucket. It maps a partition, and then a page's key, to
 * the old offset ranges that the page lists.
 */
type ReadPages = ReadonlyMap<StreamKey, ReadonlyMap<string, readonly CommittedRange[]>>;

/** The information that a retention check collects asynchronously, before it plans its deletions. */
interface Findings {
  readonly pages: ReadPages;
  /**
   * For each partition with an Iceberg table, the first offset that the table has not copied yet. Retention must keep the records from
   * there on. If such a partition has no entry, all its records are kept.
   */
  readonly limits: ReadonlyMap<StreamKey, number>;
}

interface DueLog {
  readonly topic: TopicView;
  readonly stream: StreamId;
  /** The log start offset that retention would choose if no records were kept for an Iceberg table. */
  readonly offset: number;
}

const PAGES_AT_ONCE = 8;
const KEEPS_ALL: RetentionRules = { retentionMs: -1, retentionBytes: -1 };

/**
 * Retention warns if it deletes records with a timestamp before this one. No Kafka broker is older than 2011, so such a timestamp usually
 * means that the producer sent seconds instead of milliseconds.
 */
const FIRST_PLAUSIBLE_MS = Date.UTC(2011, 0);
const DAY_MS = 86_400_000;

/** The most partitions whose new log start offsets are sent to the controller in one metadata change. */
const STARTS_PER_CHANGE = 1_000;
const CHANGE_DEADLINE_MS = 60_000;

/** Returns the log start offset after retention, which is at least `logStartOffset`. `ranges` must be in offset order. */
export function findRetainedStart(
  ranges: readonly CommittedRange[],
  logStartOffset: number,
  { retentionMs, retentionBytes, limit = Number.POSITIVE_INFINITY }: RetentionRules,
  nowMs: number,
): number {
  let sizeBytes = 0;
  for (const range of ranges) if (range.endOffset > logStartOffset) sizeBytes += range.sizeBytes;
  let start = logStartOffset;
  for (const range of ranges) {
    if (range.endOffset <= logStartOffset) continue;
    const hasExpired = retentionMs >= 0 && nowMs - range.maxTimestampMs > retentionMs;
    const isSurplus = retentionBytes >= 0 && sizeBytes - range.sizeBytes >= retentionBytes;
    if ((!hasExpired && !isSurplus) || range.endOffset > limit) break;
    sizeBytes -= range.sizeBytes;
    // Some ranges are only a gap in the offsets, left by a lost WAL or a restore. A gap has no age, so the log start offset passes it only
    // together with the records after it. Until then, a consumer whose position is in the gap does not get OFFSET_OUT_OF_RANGE.
    if (!isGapRange(range)) start = range.endOffset;
  }
  return start;
}

/**
 * Expands a partition's offset ranges. Each range that points to a page in `pages` is replaced by the ranges that this
 * page lists.
 */
function openPages(
  ranges: readonly CommittedRange[],
  pages: ReadonlyMap<string, readonly CommittedRange[]> | undefined,
): readonly CommittedRange[] {
  if (pages === undefined) return ranges;
  return ranges.flatMap((range) => (pages.has(range.objectKey) ? openPages(pages.get(range.objectKey)!, pages) : range));
}

/**
 * Returns the offset at which the expired ranges at the start of `ranges` end, or 0 if the first range has not expired. A range has expired
 * if its newest record is older than `ageMs`. Ranges that end above `limit` do not count.
 */
function findExpiredEnd(ranges: readonly CommittedRange[], limit: number, ageMs: number, nowMs: number): number {
  let end = 0;
  for (const range of ranges) {
    if (range.endOffset > limit || nowMs - range.maxTimestampMs <= ageMs) break;
    end = range.endOffset;
  }
  return end;
}

function noteTimes(trim: TopicTrim, ranges: readonly CommittedRange[], from: number, to: number, nowMs: number): void {
  if (to > from) trim.partitions += 1;
  for (const { endOffset, maxTimestampMs } of ranges) {
    if (endOffset <= from) continue;
    if (endOffset > to) {
      if (trim.hasTimeLimit && maxTimestampMs - nowMs > DAY_MS) trim.blockedUntilMs = Math.max(trim.blockedUntilMs ?? 0, maxTimestampMs);
      return;
    }
    trim.newestMs = Math.max(trim.newestMs ?? maxTimestampMs, maxTimestampMs);
  }
}

interface WaitingRelease {
  readonly stream: StreamId;
  readonly endOffset: number;
  readonly sinceMs: number;
}

export class Retention {
  readonly #options: RetentionOptions;
  readonly #tasks: PeriodicTasks;
  /**
   * The partitions whose deleted batches are still kept for their producer state. Their producers have just expired, but may still be
   * retrying. Each entry has the end offset of those batches, and the monotonic time at which the wait for such retries began.
   */
  readonly #waitingReleases = new Map<StreamKey, WaitingRelease>();

  constructor(options: RetentionOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#tasks.every(
      () => options.config.getNumber("log.retention.check.interval.ms"),
      () => this.run(),
    );
  }

  close(): void {
    this.#tasks.close();
  }

  /** Runs one retention check over the partitions that this broker leads. Anything that fails is tried again by the next check. */
  async run(): Promise<void> {
    const { metadata, clock, logger } = this.#options;
    this.#forgetNeedlessWaits();
    const starts: LogStart[] = [];
    const trims: TopicTrim[] = [];
    const pages = await this.#readFrontPages();
    const held = await this.#listHeld(pages);
    const findings: Findings = { pages, limits: held.length === 0 ? new Map() : await this.#askHold(held) };
    const nowMs = clock.earliestWallMs();
    const guard = new RetentionGuard(this.#options);
    const slices = new TimeSlices(clock, "retention");
    for (const { topicId } of metadata.image.topics()) {
      if (slices.isOver) await slices.next();
      // The topic is looked up again, because it may have changed while the loop yielded. Nothing is awaited from here to `guard.check`, so
      // that the planned deletions and that check use the same settings.
      const topic = metadata.image.getTopicById(topicId);
      if (topic === undefined) continue;
      const first = starts.length;
      if (this.#options.topicRules.get(topic).isDeleted) trims.push(this.#collect(topic, findings, starts, nowMs));
      guard.check(topic, (rules) => starts.slice(first).some((start) => this.#deletesMore(start, pages, rules, nowMs)));
    }
    try {
      await guard.commit(CHANGE_DEADLINE_MS);
      for (let at = 0; at < starts.length && !this.#tasks.isClosed; at += STARTS_PER_CHANGE) {
        await metadata.advanceLogStarts(starts.slice(at, at + STARTS_PER_CHANGE), CHANGE_DEADLINE_MS);
      }
      this.#log(trims);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      logger.warn("retention.failed", `retention could not delete old records: ${error.message}`, {
        code: error.code,
        partitions: starts.length,
      });
    }
  }

  /**
   * Returns the topic's retention limits. A topic that a cluster link copies has none, because it takes its log start offset from its
   * source (`partition/copies/copy-upkeep.ts`). Nor has a topic whose retention a restore has paused.
   */
  #getRules(topic: TopicView, limit?: number): RetentionRules {
    const { metadata, topicRules } = this.#options;
    const isCopy = findCopy(metadata.image, topic.topicId) !== undefined;
    const rules = isCopy ? KEEPS_ALL : dropPausedLimits(metadata.image, topic, topicRules.get(topic));
    return limit === undefined ? rules : { retentionMs: rules.retentionMs, retentionBytes: rules.retentionBytes, limit };
  }

  #deletesMore({ topicId, partition, offset }: LogStart, pages: ReadPages, rules: RetentionRules, nowMs: number): boolean {
    const { metadata, ranges } = this.#options;
    const { logStartOffset } = metadata.image.getPartition(topicId, partition)!;
    const opened = openPages(ranges.getRanges({ topicId, partition }), pages.get(streamKey({ topicId, partition })));
    return offset > findRetainedStart(opened, logStartOffset, rules, nowMs);
  }

  /** Lists the partitions that feed an Iceberg table and have records due for deletion. */
  async #listHeld(pages: ReadPages): Promise<readonly DueLog[]> {
    const { metadata, ownership, ranges, topicRules, hold, clock } = this.#options;
    const slices = new TimeSlices(clock, "retention");
    const held: DueLog[] = [];
    for (const stream of ownership.list()) {
      if (slices.isOver) await slices.next();
      const topic = metadata.image.getTopicById(stream.topicId);
      if (topic === undefined || !topicRules.get(topic).isDeleted || hold?.covers(topic) !== true) continue;
      const logStartOffset = metadata.image.getPartition(stream.topicId, stream.partition)?.logStartOffset ?? 0;
      const opened = openPages(ranges.getRanges(stream), pages.get(streamKey(stream)));
      const offset = findRetainedStart(opened, logStartOffset, this.#getRules(topic), clock.earliestWallMs());
      if (offset > logStartOffset) held.push({ topic, stream, offset });
    }
    return held;
  }

  /**
   * For each partition, asks its Iceberg table for the first offset that the table still needs. If that offset lies inside a page, all
   * records of the page are kept until `paging/` has loaded it into memory.
   */
  async #askHold(held: readonly DueLog[]): Promise<Findings["limits"]> {
    const ask = async ({ topic, stream, offset }: DueLog) =>
      [streamKey(stream), await this.#options.hold!.findLimit(topic, stream.partition, "retention", offset)] as const;
    return new Map(await Promise.all(held.map(ask)));
  }

  /**
   * Fetches the pages that cover the partitions' new log start offsets. A page lists offset ranges, and retention must
   * decide for each range whether to keep it.
   */
  async #readFrontPages(): Promise<ReadPages> {
    const { metadata, ownership, topicRules, clock } = this.#options;
    const slices = new TimeSlices(clock, "retention");
    const pages = new Map<StreamKey, ReadonlyMap<string, readonly CommittedRange[]>>();
    await forEachAtOnce(ownership.list(), PAGES_AT_ONCE, async (stream) => {
      if (slices.isOver) await slices.next();
      const topic = metadata.image.getTopicById(stream.topicId);
      if (topic === undefined || !topicRules.get(topic).isDeleted || this.#tasks.isClosed) return;
      const own = await this.#readFrontPagesOf(topic, stream);
      if (own.size > 0) pages.set(streamKey(stream), own);
    });
    return pages;
  }

  /**
   * Reads the pages that cover the partition's new log start offset. If a page cannot be read, its records are kept until
   * all of them have expired. The code in `paging/` reports such a page.
   */
  async #readFrontPagesOf(topic: TopicView, stream: StreamId): Promise<ReadonlyMap<string, readonly CommittedRange[]>> {
    const { metadata, ranges: port, clock } = this.#options;
    const pages = new Map<string, readonly CommittedRange[]>();
    const listed = port.getRanges(stream);
    if (!listed.some(({ page }) => page !== undefined)) return pages;
    const logStartOffset = metadata.image.getPartition(stream.topicId, stream.partition)?.logStartOffset ?? 0;
    for (;;) {
      const ranges = openPages(listed, pages);
      const start = findRetainedStart(ranges, logStartOffset, this.#getRules(topic), clock.earliestWallMs());
      const front = ranges.find((range) => range.endOffset > start && !isGapRange(range));
      if (front?.page === undefined) return pages;
      const members = await port.readPage(stream, front).catch(ignoreTrouble);
      if (members === undefined) return pages;
      pages.set(front.objectKey, members);
    }
  }

  /**
   * Logs the topics from which retention has deleted records. Topics with the oldest deleted records come first, because the logger names
   * only a limited number of topics, and implausibly old records matter most.
   */
  #log(trims: readonly TopicTrim[]): void {
    const { logger, metadata } = this.#options;
    const topics = listPausedTopics(metadata.image).length;
    if (topics > 0)
      logger.warn("retention.paused", "retention is paused since a restore; end that with `weir restore --apply-retention`", { topics });
    const applied = trims.filter(({ partitions }) => partitions > 0).sort((a, b) => (a.newestMs ?? 0) - (b.newestMs ?? 0));
    for (const { topic, hasTimeLimit, partitions, newestMs = 0 } of applied) {
      const fields = { topic, partitions, newestTimestamp: renderTime(newestMs, "ms") };
      logger.info("retention.applied", "the oldest records of a topic were past retention and are deleted", fields);
      if (hasTimeLimit && newestMs < FIRST_PLAUSIBLE_MS) {
        const message =
          "retention deleted records because of their very old timestamps; the producer may send seconds instead of milliseconds";
        logger.warn("retention.odd-timestamps", message, fields);
      }
    }
    for (const { topic, blockedUntilMs } of trims) {
      if (blockedUntilMs === undefined) continue;
      const message = "retention.ms cannot delete records whose timestamps lie in the future; the producer may send microseconds";
      logger.warn("retention.odd-timestamps", message, { topic, newestTimestamp: renderTime(blockedUntilMs, "ms") });
    }
  }

  #collect(topic: TopicView, findings: Findings, starts: LogStart[], nowMs: number): TopicTrim {
    const { metadata, ownership } = this.#options;
    const hasTimeLimit = this.#getRules(topic).retentionMs >= 0;
    const trim: TopicTrim = { topic: topic.name, hasTimeLimit, partitions: 0, newestMs: undefined, blockedUntilMs: undefined };
    for (let partition = 0; partition < topic.partitionCount; partition++) {
      const view = metadata.image.getPartition(topic.topicId, partition);
      if (view === undefined || ownership.leaderEpochOf(topic.topicId, partition) === undefined) continue;
      const start = this.#plan(topic, partition, view, findings, trim, nowMs);
      if (start !== undefined) starts.push(start);
    }
    return trim;
  }

  #plan(
    topic: TopicView,
    partition: number,
    view: PartitionView,
    findings: Findings,
    trim: TopicTrim,
    nowMs: number,
  ): LogStart | undefined {
    const { ranges: port, config, hold } = this.#options;
    const { topicId } = topic;
    const listed = port.getRanges({ topicId, partition });
    const first = listed[0];
    if (first === undefined) return undefined;
    const key = streamKey({ topicId, partition });
    const ranges = openPages(listed, findings.pages.get(key));
    const limit = hold?.covers(topic) === true ? (findings.limits.get(key) ?? 0) : undefined;
    const offset = findRetainedStart(ranges, view.logStartOffset, this.#getRules(topic, limit), nowMs);
    noteTimes(trim, ranges, view.logStartOffset, offset, nowMs);
    const expiredEnd = findExpiredEnd(ranges, offset, config.getNumber("producer.id.expiration.ms"), nowMs);
    const releaseBelow = this.#delayRelease({ topicId, partition }, expiredEnd);
    assert(offset >= view.logStartOffset && releaseBelow <= offset, "retention releases only what lies below the log start", offset);
    if (offset > view.logStartOffset) {
      assert(offset <= listed.at(-1)!.endOffset, "retention never drops the tail", offset);
      assert(offset <= (limit ?? offset), "retention keeps what a table holds", offset, limit);
      assert(findCopy(this.#options.metadata.image, topicId) === undefined, "only its source moves the start of a copy", topic.name);
    } else if (releaseBelow < first.endOffset) return undefined;
    return { topicId, partition, leaderEpoch: view.leaderEpoch, offset, releaseBelow };
  }

  /**
   * Returns the offset below which a partition's deleted batches may now be dropped from the metadata. Judged by their timestamps, the
   * batches below `expiredEnd` belong to expired producers. Those below the newest checkpoint of producer state are dropped at once. The
   * others are dropped only after a further wait, because a producer may still be retrying a batch with an old timestamp.
   */
  #delayRelease(stream: StreamId, expiredEnd: number): number {
    const { ranges, config, clock } = this.#options;
    const [stateEnd, retryMs] = [ranges.getStateEnd(stream), getRetryMs(config)];
    if (expiredEnd <= stateEnd || retryMs === 0) return expiredEnd;
    const [key, nowMs] = [streamKey(stream), clock.monotonicMs()];
    const waiting = this.#waitingReleases.getOrInsert(key, { stream, endOffset: expiredEnd, sinceMs: nowMs });
    if (nowMs - waiting.sinceMs < retryMs) return stateEnd;
    this.#waitingReleases.delete(key);
    return Math.min(waiting.endOffset, expiredEnd);
  }

  #forgetNeedlessWaits(): void {
    const { ranges, ownership } = this.#options;
    for (const [key, { stream, endOffset }] of this.#waitingReleases) {
      const isOwned = ownership.leaderEpochOf(stream.topicId, stream.partition) !== undefined;
      const keptStart = isOwned ? (ranges.getRanges(stream)[0]?.baseOffset ?? endOffset) : endOffset;
      if (keptStart >= endOffset) this.#waitingReleases.delete(key);
    }
  }
}
