/**
 * Saves memory by moving the metadata of old offset ranges to pages in the bucket (`README.md`). It also loads a
 * partition's oldest pages back when retention reaches them. Each broker does this for the partitions that it leads. The controller also
 * writes the pages of deleted topics that are kept for undeletion.
 *
 * Writing and loading are separate tasks. So writing many pages after an upgrade does not delay loading those that list deleted records.
 */
import { assert } from "../../base/assert.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { type PeriodicOptions, PeriodicTasks } from "../../base/periodic.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { CROWDED, isCrowded } from "../../metadata/crowding.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { hashMembers } from "../../metadata/pages/page-members.ts";
import { PAGE_DAMAGED, PAGE_MISSING } from "../../metadata/pages/page-reader.ts";
import { judgeRun } from "../../metadata/pages/page-users.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";
import type { Ownership } from "../../partition/ownership.ts";
import type { TopicRulesCache } from "../../partition/topic-rules.ts";
import type { Merger } from "../../storage/merge/merger.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import { isWorthCompressing } from "../merging.ts";
import type { PageOpener } from "./page-opener.ts";
import { findYieldedPages, PAGE_WIDTH, type PageRules, planPageIns, planPageOuts } from "./page-plan.ts";
import type { WholeObjects } from "./whole-objects.ts";

export interface PagingOptions extends PeriodicOptions {
  readonly metadata: {
    readonly image: ClusterImage;
    readonly isController: boolean;
    pageOut(stream: StreamId, members: readonly RangeEntry[], signal: AbortSignal): Promise<string | undefined>;
  };
  readonly ownership: Pick<Ownership, "list" | "leaderEpochOf">;
  readonly topicRules: Pick<TopicRulesCache, "get">;
  readonly merger: Pick<Merger, "isFinal" | "canCopy" | "readIndex" | "hasSpareProcessors">;
  readonly opener: PageOpener;
  readonly wholeObjects: WholeObjects;
  /**
   * Returns true while log compaction is working on the partition. Compaction may just have loaded the metadata of old offset ranges into
   * memory, and it must not be moved to the bucket again meanwhile.
   */
  readonly isCompacting: (stream: StreamId) => boolean;
  readonly pageWidth?: number | undefined;
  readonly config: Config;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

const MAX_PAUSE_MS = 60_000;
const MIN_PAUSE_MS = 100;
const PAGES_AT_ONCE = 8;
/**
 * Before the metadata of segment objects moves to the bucket, each object's index is checked. This many indexes are read concurrently for
 * each new list of objects (page).
 */
const INDEXES_AT_ONCE = 4;
const PROGRESS_MS = 30_000;
/** If a page is missing or damaged, it is read again after this time. Each failed attempt logs an error. */
const UNREADABLE_RETRY_MS = 600_000;

export class Paging {
  readonly #options: PagingOptions;
  readonly #tasks: PeriodicTasks;
  readonly #width: number;
  readonly #written: Counter;
  readonly #refused: Counter;
  /** Maps the key of each missing or damaged page to the monotonic time at which it is read again. */
  readonly #unreadable = new Map<string, number>();
  #lastSpareMs = Number.NEGATIVE_INFINITY;

  constructor(options: PagingOptions) {
    this.#options = options;
    this.#width = options.pageWidth ?? PAGE_WIDTH;
    this.#tasks = new PeriodicTasks(options);
    const { metrics } = options;
    this.#written = metrics.counter("weir_pages_written_total", "Metadata pages that have replaced old ranges in memory.");
    this.#refused = metrics.counter(
      "weir_pages_refused_total",
      "Metadata pages that were written and not used, because their offset ranges changed meanwhile.",
    );
    metrics.observedGauge(
      "weir_pages_unreadable",
      "Metadata pages that this broker must load, and that are missing or damaged. Their records cannot be read.",
      () => this.#unreadable.size,
    );
    const getPauseMs = (): number => this.#getPauseMs();
    this.#tasks.every(getPauseMs, () => this.pageIn());
    this.#tasks.every(getPauseMs, () => this.pageOut());
  }

  close(): void {
    this.#tasks.close();
  }

  /**
   * Loads the metadata of old offset ranges back into memory, for those of this broker's partitions that need it. The metadata comes from
   * pages. A page that cannot be loaded is retried by the next call.
   */
  async pageIn(): Promise<void> {
    const { ownership, clock, logger } = this.#options;
    const due = new Set<string>();
    const slices = new TimeSlices(clock, "paging");
    let pageCount = 0;
    await forEachAtOnce(ownership.list(), PAGES_AT_ONCE, async (stream) => {
      for (let page = this.#findDue(stream, due); page !== undefined; page = this.#findDue(stream, due)) {
        if (await this.#tryPageIn(stream, page)) pageCount += 1;
      }
      if (slices.isOver) await slices.next();
    });
    for (const key of this.#unreadable.keys()) if (!due.has(key)) this.#unreadable.delete(key);
    if (pageCount > 0)
      logger.info("pages.paged-in", "the metadata of old segment objects was loaded from the bucket back into memory", { pageCount });
  }

  /**
   * Moves the metadata of old offset ranges from memory to pages. It ends when nothing more can move, or when
   * the object store fails.
   */
  async pageOut(): Promise<void> {
    const { metadata, clock, logger } = this.#options;
    const done = { pageCount: 0, rangeCount: 0 };
    let toldMs = clock.monotonicMs();
    const tell = (message: string): void => {
      toldMs = clock.monotonicMs();
      logger.info("pages.written", message, { ...done, rangesInMemory: metadata.image.countRanges() });
    };
    let hasFailed = false;
    for (let before = -1; done.pageCount > before && !hasFailed;) {
      before = done.pageCount;
      const runs = this.#listRuns();
      const work = async (): Promise<void> => {
        for await (const { stream, run } of runs) {
          const isPaged = await this.#pageOutRun(stream, run).catch((error: unknown) => this.#noteFailure(error));
          hasFailed ||= isPaged === undefined;
          if (hasFailed) return;
          if (!isPaged) continue;
          done.pageCount += 1;
          done.rangeCount += run.length;
          if (clock.monotonicMs() - toldMs >= PROGRESS_MS)
            tell("the metadata of old segment objects is being moved from memory to pages in the bucket");
        }
      };
      await Promise.all(Array.from({ length: PAGES_AT_ONCE }, work));
    }
    if (done.pageCount > 0) tell("the metadata of old segment objects was moved from memory to pages in the bucket");
  }

  /**
   * Returns the pause between two rounds of moving metadata between memory and the bucket. It is no longer than the check intervals of
   * retention and merging. So the offset ranges that those need are back in memory in time, however often they run.
   */
  #getPauseMs(): number {
    const { config } = this.#options;
    const intervals = [config.getNumber("log.retention.check.interval.ms"), config.getNumber("merge.interval.ms")];
    return Math.max(Math.min(MAX_PAUSE_MS, ...intervals.filter((intervalMs) => intervalMs >= 0)), MIN_PAUSE_MS);
  }

  /**
   * Returns the partition's next page to load from the bucket back into memory, or undefined if there is none. `due` has the
   * keys of the pages that were already returned in this round, and the new key is added to it.
   */
  #findDue(stream: StreamId, due: Set<string>): RangeEntry | undefined {
    const { metadata, ownership, merger, clock } = this.#options;
    const { image } = metadata;
    if (this.#tasks.isClosed || ownership.leaderEpochOf(stream.topicId, stream.partition) === undefined) return undefined;
    const isNew = ({ object }: RangeEntry): boolean => !due.has(object.key);
    let page = planPageIns(image, stream).find(isNew);
    if (page === undefined && this.#isCompressed(image.getTopicOrHidden(stream.topicId)!) && merger.hasSpareProcessors()) {
      this.#lastSpareMs = clock.monotonicMs();
      page = findYieldedPages(image, stream, this.#width).find(isNew);
    }
    if (page !== undefined) due.add(page.object.key);
    return page;
  }

  async #tryPageIn(stream: StreamId, page: RangeEntry): Promise<boolean> {
    const { metadata, opener, clock, logger } = this.#options;
    const objectKey = page.object.key;
    if (clock.monotonicMs() < (this.#unreadable.get(objectKey) ?? 0)) return false;
    try {
      const isPagedIn = await opener.pageIn(stream, page);
      this.#unreadable.delete(objectKey);
      return isPagedIn;
    } catch (error) {
      if (!(error instanceof Trouble) || (error.code !== PAGE_MISSING && error.code !== PAGE_DAMAGED))
        return this.#noteFailure(error) ?? false;
      this.#unreadable.set(objectKey, clock.monotonicMs() + UNREADABLE_RETRY_MS);
      const topic = metadata.image.getTopicById(stream.topicId)?.name ?? stream.topicId;
      const { baseOffset, endOffset } = page;
      logger.error("pages.unreadable", `${error.message}. ${error.remedy}`, {
        topic,
        partition: stream.partition,
        baseOffset,
        endOffset,
        objectKey,
      });
      return false;
    }
  }

  async *#listRuns(): AsyncGenerator<{ readonly stream: StreamId; readonly run: readonly RangeEntry[] }> {
    const { metadata, clock } = this.#options;
    const slices = new TimeSlices(clock, "paging");
    for (const stream of this.#listStreams()) {
      if (slices.isOver) await slices.next();
      const topic = this.#findKept(stream);
      if (topic === undefined) continue;
      for (const run of planPageOuts(metadata.image, stream, this.#makeRules(topic, stream))) yield { stream, run };
    }
  }

  *#listStreams(): Generator<StreamId> {
    const { metadata, ownership } = this.#options;
    yield* ownership.list();
    for (const { topicId, partitions } of metadata.isController ? metadata.image.hiddenTopics() : []) {
      for (const partition of partitions.keys()) yield { topicId, partition };
    }
  }

  /**
   * Checks whether this broker may now move the partition's metadata to the bucket. Returns the partition's topic if so, and otherwise
   * undefined.
   * The partition's leader may do that. For a hidden topic, such as one that is kept for undeletion, the controller may. No broker may
   * while the partition is being compacted.
   */
  #findKept(stream: StreamId): TopicState | undefined {
    const { metadata, ownership, isCompacting } = this.#options;
    const { topicId, partition } = stream;
    const topic = metadata.image.getTopicOrHidden(topicId);
    const isKept = topic?.hidden === undefined ? ownership.leaderEpochOf(topicId, partition) !== undefined : metadata.isController;
    return isKept && !this.#tasks.isClosed && !isCompacting(stream) ? topic : undefined;
  }

  #makeRules(topic: TopicState, stream: StreamId): PageRules {
    const { metadata, merger, wholeObjects, topicRules, config, clock } = this.#options;
    const rules: PageRules = {
      ...(isCrowded(metadata.image) ? { width: CROWDED.pageWidth, keptCount: CROWDED.keptCount } : { width: this.#width }),
      isFinal: (range) => merger.isFinal(stream, { ...range, objectKey: range.object.key }),
      isUnfit: (range) => !merger.canCopy(stream, range.object.key) || wholeObjects.isWhole(topic, stream.partition, range) === false,
    };
    if (topic.hidden !== undefined) return rules;
    const { isCompacted, compaction } = topicRules.get(topic);
    // Merging compresses objects only if there is spare CPU time, and it needs their metadata to stay in memory until then. CPU load
    // changes faster than merging checks it. So CPU time counts as spare here if it was spare at any moment in the last two merge
    // intervals.
    const wasSpare = clock.monotonicMs() - this.#lastSpareMs <= 2 * Math.max(config.getNumber("merge.interval.ms"), MAX_PAUSE_MS);
    const holdsDirty = isCompacted && compaction.maxLagMs < Number.MAX_SAFE_INTEGER;
    return { ...rules, holdsYielded: this.#isCompressed(topic) && (wasSpare || merger.hasSpareProcessors()), holdsDirty };
  }

  /** Returns whether merging will later compress those of the topic's objects that were uploaded uncompressed for lack of CPU time. */
  #isCompressed(topic: TopicState): boolean {
    const { topicRules, config } = this.#options;
    return config.getNumber("merge.interval.ms") >= 0 && isWorthCompressing(topicRules.get(topic), config);
  }

  /**
   * Moves the metadata of the adjacent offset ranges `run` from memory to a new page. Returns false if that
   * is no longer allowed, for example because the ranges have changed. Rejects with a Trouble, or with the abort reason if the broker is
   * closing.
   */
  async #pageOutRun(stream: StreamId, run: readonly RangeEntry[]): Promise<boolean> {
    const { metadata, logger } = this.#options;
    const topic = this.#findKept(stream);
    if (topic === undefined || !(await this.#areWhole(topic, stream.partition, run))) return false;
    const [baseOffset, endOffset] = [run[0]!.baseOffset, run.at(-1)!.endOffset];
    const present = this.#findKept(stream)?.partitions[stream.partition]?.ranges.findExactly(baseOffset, endOffset);
    if (present === undefined || hashMembers(present) !== hashMembers(run) || "refusal" in judgeRun(metadata.image, stream, run))
      return false;
    const isMixed = (range: RangeEntry): boolean => this.#options.wholeObjects.isWhole(topic, stream.partition, range) === false;
    assert(!run.some(isMixed), "P3: a member holds no other records", baseOffset, endOffset);
    const refusal = await metadata.pageOut(stream, run, this.#tasks.signal);
    (refusal === undefined ? this.#written : this.#refused).add(1);
    if (refusal !== undefined)
      logger.info("pages.refused", `the controller did not move the metadata of old segment objects to the bucket: ${refusal}`, {
        topic: topic.name,
        partition: stream.partition,
        baseOffset,
        endOffset,
      });
    return refusal === undefined;
  }

  /**
   * Returns whether each segment object of the offset ranges `run` holds only the records of its range. Only then may their metadata move
   * to the bucket. The indexes of all objects are read even if one fails the check, so that the next plan can leave out all that fail.
   */
  async #areWhole(topic: TopicState, partition: number, run: readonly RangeEntry[]): Promise<boolean> {
    const { merger, wholeObjects } = this.#options;
    const segments = run.filter(({ object }) => object.page === undefined);
    const unknown = segments.filter((range) => wholeObjects.isWhole(topic, partition, range) === undefined);
    await forEachAtOnce(unknown, INDEXES_AT_ONCE, async ({ object }) => {
      const index = await merger.readIndex(object.key, this.#tasks.signal);
      if (index !== undefined) wholeObjects.note(object, index);
    });
    return segments.every((range) => wholeObjects.isWhole(topic, partition, range) === true);
  }

  /**
   * Logs a warning for an expected error (a Trouble) in moving metadata to or from the bucket. Any other error is a bug, and is rethrown.
   */
  #noteFailure(error: unknown): undefined {
    if (this.#tasks.isClosed) return;
    if (!(error instanceof Trouble)) throw error;
    const message = `the metadata of old segment objects could not be moved to or from the bucket, and the move is retried: ${error.message}`;
    this.#options.logger.warn("pages.failed", message, { code: error.code });
  }
}
