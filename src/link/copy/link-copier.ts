/**
 * Copies this broker's partitions of one cluster link from the source cluster. Each partition is first checked: its leader at the source is
 * looked up, and its log is compared with the source's. It is then handed to a fetcher for that leader (`fetcher.ts`). The check is
 * repeated after each failure.
 */

import { type Backoff, drawPauseMs } from "../../base/backoff.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { countRecords } from "../../base/collections/offset-gaps.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { EARLIEST, LATEST } from "../../client/consumer.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import { toLinkPrefix } from "../../metadata/links/link-scope.ts";
import type { LinkStop } from "../../metadata/topics/copied-topics.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import { toProblem } from "../link-problems.ts";
import type { CopiedPartition } from "./copied-partition.ts";
import { type CopyOptions, invalidAnswer } from "./copy-context.ts";
import { Fetcher, type FetcherBudget, type FetcherOwner } from "./fetcher.ts";
import { LostMarkers } from "./lost-markers.ts";
import { type Answers, SourceQuestions } from "./source-questions.ts";
import { recreated, truncated } from "./stops.ts";

const BACKOFF: Backoff = { firstPauseMs: 20, maxPauseMs: 2_000, shares: [0.8, 1.2] };
/** Partitions whose comparison with the source is due within this time are compared together, so that they share requests. */
const GATHER_MS = 10;
/**
 * If copying a partition fails more often than this in a row, the problem counts as lasting and is logged. An ordinary leader change in the
 * source cluster causes fewer failures.
 */
const LASTING_FAILURES = 5;
const OPENED_AT_ONCE = 32;
/**
 * If a source broker has not answered a Fetch for this long, the source cluster is asked whether its partitions have new leaders. The
 * connection alone would not show a lost machine, which sends no TCP reset.
 */
const SILENCE_MS = 2_000;
const STOP_DEADLINE_MS = 10_000;
const STOP_PAUSE_MS = 1_000;
const WARNING_PAUSE_MS = 60_000;

export class LinkCopier implements FetcherOwner {
  readonly copies = new Set<CopiedPartition>();
  readonly counts = { copiedBytes: 0, skippedOffsets: 0, fetchErrors: 0 };
  #link: Link;
  readonly #options: CopyOptions;
  readonly #budget: FetcherBudget;
  readonly #fetchers = new Map<string, Fetcher>();
  readonly #due = new Set<CopiedPartition>();
  /**
   * The topics that this broker has stopped copying, and whose state is not written to the metadata log yet. It maps a topic id to the
   * partition that failed.
   */
  readonly #stops = new Map<string, CopiedPartition>();
  readonly #tasks: PeriodicTasks;
  readonly #checks: PeriodicTask;
  readonly #stopping: PeriodicTask;
  readonly #watch: PeriodicTask;
  #questions: SourceQuestions | undefined;
  #checkAtMs = Number.POSITIVE_INFINITY;
  #stopPauseMs = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(link: Link, budget: FetcherBudget, options: CopyOptions) {
    this.#link = link;
    this.#budget = budget;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options, "a cluster link");
    this.#checks = this.#tasks.every(
      () => (this.#due.size === 0 ? undefined : Math.max(0, this.#checkAtMs - options.clock.monotonicMs())),
      () => this.#checkDue(),
    );
    this.#stopping = this.#tasks.every(
      () => (this.#stops.size === 0 ? undefined : this.#stopPauseMs),
      () => this.#writeStops(),
    );
    this.#watch = this.#tasks.every(
      () => (this.#fetchers.size === 0 ? undefined : SILENCE_MS / 2),
      () => this.#leaveSilentLeaders(),
    );
  }

  setLink(link: Link): void {
    const hasMoved = link.from !== this.#link.from || toLinkPrefix(link) !== toLinkPrefix(this.#link);
    this.#link = link;
    if (!hasMoved) return;
    this.#closeQuestions();
    for (const copy of this.copies) if (this.#unseat(copy)) this.retry(copy);
  }

  add(copy: CopiedPartition): void {
    this.copies.add(copy);
    this.#schedule(copy, 0);
  }

  /** Stops fetching a partition. In the phase "stopped" it still appears in the link's status. In "ended" it is forgotten. */
  leave(copy: CopiedPartition, phase: "stopped" | "ended"): void {
    copy.leave(phase);
    this.#due.delete(copy);
    this.#unseat(copy);
    if (phase === "ended") this.copies.delete(copy);
    if (this.copies.size === 0) this.#closeQuestions();
  }

  close(): void {
    this.#tasks.close();
    for (const copy of this.copies) this.leave(copy, "ended");
  }

  /** If the partition is waiting out its backoff after a failure, retries it at once. */
  endPause(copy: CopiedPartition): void {
    if (copy.phase === "due") this.#schedule(copy, 0);
  }

  /** Reads the partitions' end offsets from the source broker `nodeId`, with a new ListOffsets request. Rejects with a Trouble. */
  async readEnds(nodeId: number, copies: readonly CopiedPartition[]): Promise<Answers<number>> {
    return this.#getQuestions().listOffsets(nodeId, copies, LATEST);
  }

  /**
   * Reads the source's log start offsets with ListOffsets, because a waiting Fetch does not return when the source deletes records. Rejects
   * with a Trouble, even if only one partition fails.
   */
  async refreshStarts(nodeId: number, copies: readonly CopiedPartition[]): Promise<void> {
    for (const [copy, start] of await this.#getQuestions().listOffsets(nodeId, copies, EARLIEST)) {
      if (start instanceof Trouble) throw start;
      if (copy.phase === "fetching") copy.sourceStartOffset = Math.max(start, copy.sourceStartOffset ?? 0);
    }
  }

  retry(copy: CopiedPartition, problem?: LinkProblem): void {
    if (copy.phase === "stopped" || copy.phase === "ended") return;
    const { clock, random, logger } = this.#options;
    copy.failures += 1;
    if (problem !== undefined) {
      copy.problem = problem;
      this.counts.fetchErrors += 1;
      if (copy.failures > LASTING_FAILURES && clock.monotonicMs() - this.#warnedAtMs >= WARNING_PAUSE_MS) {
        this.#warnedAtMs = clock.monotonicMs();
        const fields = { link: this.#link.name, topic: copy.topic, code: problem.code };
        logger.warn("link.copy-failing", `a cluster link cannot copy a topic: ${problem.message}`, fields);
      }
    }
    this.#schedule(copy, drawPauseMs(BACKOFF, copy.failures, random));
  }

  /**
   * Handles a fetched batch that cannot be appended. Its bytes may have been damaged in transit, so it is fetched once more. A second
   * rejection at the same offset stops the topic.
   */
  refuse(copy: CopiedPartition, { code, message, remedy }: LinkStop): void {
    const { logEndOffset } = copy.log!;
    const stop = { code, message: `${message} The copy of ${copy.name} ends at offset ${logEndOffset}.`, remedy };
    if (copy.refusedAtOffset === logEndOffset) this.#stop(copy, stop);
    else this.retry(copy, stop);
    copy.refusedAtOffset = logEndOffset;
  }

  assignFetcher(copy: CopiedPartition, isBackfill: boolean): void {
    const kind = { nodeId: copy.leader.nodeId, isBackfill, hasTopicIds: copy.entry.sourceTopicId !== null };
    try {
      const open = () => new Fetcher(kind, this.#options.sources.open(this.#link), this, this.#budget, this.#options);
      this.#fetchers.getOrInsertComputed(JSON.stringify(kind), open).add(copy);
      copy.phase = "fetching";
      this.#watch.wake();
    } catch (error) {
      this.retry(copy, toProblem(error));
    }
  }

  skip(copy: CopiedPartition, offset: number): void {
    copy.phase = "checking";
    const skipping = this.#skipTo(copy, offset).then((isSkipped) => isSkipped && this.retry(copy));
    skipping.catch(this.#options.onBug);
  }

  async fetchAt(copy: CopiedPartition, offset: number): Promise<Uint8Array> {
    return this.#getQuestions().fetchAt(copy, offset);
  }

  countBytes(bytes: number): void {
    this.counts.copiedBytes += bytes;
  }

  onEnded(fetcher: Fetcher): void {
    this.#fetchers.delete(JSON.stringify(fetcher.kind));
  }

  #unseat(copy: CopiedPartition): boolean {
    return [...this.#fetchers.values()].some((fetcher) => fetcher.remove(copy));
  }

  #schedule(copy: CopiedPartition, pauseMs: number): void {
    copy.phase = "due";
    copy.dueAtMs = this.#options.clock.monotonicMs() + pauseMs;
    this.#due.add(copy);
    this.#checkAtMs = Math.min(this.#checkAtMs, copy.dueAtMs);
    this.#checks.reschedule();
  }

  #getQuestions(): SourceQuestions {
    const { sources, clock } = this.#options;
    this.#questions ??= new SourceQuestions(sources.open(this.#link), clock);
    return this.#questions;
  }

  #closeQuestions(): void {
    this.#questions?.close();
    this.#questions = undefined;
  }

  /**
   * Looks up the source leaders of the partitions that are due, and starts to compare their logs. It does not wait for the comparisons, so
   * that an unresponsive source broker delays only its own partitions.
   */
  async #checkDue(): Promise<void> {
    const untilMs = this.#options.clock.monotonicMs() + GATHER_MS;
    let copies: CopiedPartition[] = [];
    this.#checkAtMs = Number.POSITIVE_INFINITY;
    const takesFailing = [...this.#due].some(({ dueAtMs, failures }) => dueAtMs <= untilMs && failures > LASTING_FAILURES);
    for (const copy of this.#due) {
      // When the backoff of one repeatedly failing partition ends, all such partitions are retried together. So during an outage of the
      // source cluster, each retry costs one request, and not one per partition.
      if (copy.dueAtMs <= untilMs || (takesFailing && copy.failures > LASTING_FAILURES)) copies.push(copy);
      else this.#checkAtMs = Math.min(this.#checkAtMs, copy.dueAtMs);
    }
    for (const copy of copies) {
      this.#due.delete(copy);
      copy.phase = "checking";
    }
    const closed = copies.filter(({ log }) => log?.isServing !== true || log.isFrozen);
    const open = async (copy: CopiedPartition) => isChecking(copy) && this.#open(copy);
    forEachAtOnce(closed.toReversed(), OPENED_AT_ONCE, open).catch(this.#options.onBug);
    copies = [...new Set(copies).difference(new Set(closed))];
    if (copies.length === 0) return;
    try {
      for (const [copy, leader] of await this.#getQuestions().findLeaders(copies)) {
        if (copy.phase !== "checking") continue;
        const { sourceTopicId } = copy.entry;
        if (leader instanceof Trouble) this.retry(copy, toProblem(leader));
        else if (sourceTopicId !== null && leader.topicId !== null && leader.topicId !== sourceTopicId) this.#stop(copy, recreated(copy));
        else copy.leader = leader;
      }
    } catch (error) {
      // The Kafka client for the source is closed after a failure. So the next attempt opens a new one, which reads the link's address and
      // credentials from `link.dir` again.
      this.#closeQuestions();
      this.#retryAll(copies, error);
    }
    for (const [nodeId, led] of Map.groupBy(copies.filter(isChecking), ({ leader }) => leader.nodeId)) {
      this.#compareAll(nodeId, led)
        .catch((error: unknown) => this.#retryAll(led, error))
        .catch(this.#options.onBug);
    }
  }

  #retryAll(copies: readonly CopiedPartition[], error: unknown): void {
    const problem = toProblem(error);
    for (const copy of copies.filter(isChecking)) this.retry(copy, problem);
  }

  async #open(copy: CopiedPartition): Promise<void> {
    try {
      const log = await this.#options.partitions.open(copy.topicId, copy.partition);
      if (!isChecking(copy)) return;
      if (typeof log === "string" || !log.isServing || log.isFrozen) return this.retry(copy);
      copy.log = log;
      copy.onDurable();
      this.#schedule(copy, 0);
    } catch (error) {
      this.#retryAll([copy], error);
    }
  }

  async #compareAll(nodeId: number, copies: readonly CopiedPartition[]): Promise<void> {
    const questions = this.#getQuestions();
    const askedAtMs = this.#options.clock.monotonicMs();
    const epochs = new Map<CopiedPartition, number>();
    for (const copy of copies) {
      const epoch = copy.log!.epochOf(copy.log!.logEndOffset - 1) ?? -1;
      if (epoch >= 0) epochs.set(copy, epoch);
    }
    const starts = await questions.listOffsets(nodeId, copies, EARLIEST);
    const [ends, epochEnds] = await Promise.all([questions.listOffsets(nodeId, copies, LATEST), questions.findEpochEnds(nodeId, epochs)]);
    // A Weir source may have skipped large ranges of offsets, for example in a failover. They are read in the background, because only
    // statistics such as the lag in records need them.
    questions.noteGaps(nodeId, ends).catch(this.#options.onBug);
    for (const copy of copies) {
      if (!isChecking(copy)) continue;
      const [start, end, epochEnd = -1] = [starts.get(copy)!, ends.get(copy)!, epochEnds.get(copy)];
      if (start instanceof Trouble) this.retry(copy, toProblem(start));
      else if (end instanceof Trouble) this.retry(copy, toProblem(end));
      else if (epochEnd instanceof Trouble) this.retry(copy, toProblem(epochEnd));
      else if (start > end) this.retry(copy, toProblem(invalidAnswer(`the log start ${start} above the end ${end}`)));
      else await this.#compare(copy, { start, end, epoch: epochs.get(copy) ?? -1, epochEnd, askedAtMs });
    }
  }

  async #compare(copy: CopiedPartition, source: Record<"start" | "end" | "epoch" | "epochEnd" | "askedAtMs", number>): Promise<void> {
    const { start, end, epoch, epochEnd, askedAtMs } = source;
    const log = copy.log!;
    const { logEndOffset } = log;
    // Check whether the source has lost records that were already copied. The source was asked (OffsetForLeaderEpoch) where the leader
    // epoch of the last copied batch ends, and `epochEnd` is its answer. An answer below the local log end means a loss. It is ignored if
    // the source's log starts at or after the local log end, because the two logs then have no offsets in common.
    if (epochEnd >= 0 && epochEnd < logEndOffset && start < logEndOffset) return this.#stop(copy, truncated(copy, epochEnd));
    if (epochEnd < 0 && copy.leader.epoch >= 0 && copy.leader.epoch < epoch) return this.#stop(copy, truncated(copy, undefined));
    if (copy.wasOutOfRange && end < logEndOffset) return this.#stop(copy, truncated(copy, end));
    copy.wasOutOfRange = false;
    if (start > logEndOffset) {
      const isFirstStart = logEndOffset === 0 && copy.sourceStartOffset === undefined;
      if (!(await this.#skipTo(copy, start, !isFirstStart))) return;
      if (!isFirstStart) this.#countSkipped(copy, logEndOffset, start);
    }
    copy.sourceStartOffset = start;
    log.noteSourceLogStart(start);
    if (end >= logEndOffset) copy.noteSourceEnd(end, askedAtMs);
    if (isChecking(copy)) this.assignFetcher(copy, copy.lagMs === undefined && end > log.logEndOffset);
  }

  /**
   * Advances the copied log's end offset to `offset`, because the source no longer has any records below it. Open transactions are aborted
   * first. Returns false if that fails. In that case either a retry is already scheduled, or this broker no longer copies the partition.
   */
  async #skipTo(copy: CopiedPartition, offset: number, isLoss = false): Promise<boolean> {
    const { storage, onBug } = this.#options;
    let outcome: ReturnType<NonNullable<CopiedPartition["log"]>["skipCopyTo"]>;
    try {
      const log = copy.log!;
      const hooks = { isWanted: () => isChecking(copy), fetchAt: (at: number) => this.fetchAt(copy, at) };
      const ended = await new LostMarkers(this.#options, copy, hooks).skipTo(offset);
      if (ended === "not-owner") this.retry(copy);
      else if (ended !== "done") this.refuse(copy, ended);
      if (ended !== "done") return false;
      const reservation = storage.tryReserve(BATCH_HEADER_BYTES, 1) ?? (await storage.reserve(BATCH_HEADER_BYTES, 1));
      try {
        outcome = isChecking(copy) ? log.skipCopyTo(offset, reservation, isLoss) : "not-owner";
      } finally {
        reservation.release();
      }
    } catch (error) {
      this.#retryAll([copy], error);
      return false;
    }
    if (outcome === "not-owner") this.retry(copy);
    else if (typeof outcome === "object") this.refuse(copy, outcome);
    else
      storage
        .whenDurable()
        .then(() => copy.onDurable(), ignoreTrouble)
        .catch(onBug);
    return outcome === "appended" || outcome === "known";
  }

  #countSkipped(copy: CopiedPartition, fromOffset: number, toOffset: number): void {
    const { topic, partition } = copy;
    const skipped = countRecords(fromOffset, toOffset, copy.sourceGaps);
    copy.skippedOffsets += skipped;
    this.counts.skippedOffsets += skipped;
    const message = "a cluster link skips offsets, because the source has deleted records before they were copied";
    this.#options.logger.warn("link.offsets-skipped", message, { link: this.#link.name, topic, partition, fromOffset, toOffset });
  }

  async #leaveSilentLeaders(): Promise<void> {
    const copies = [...this.#fetchers.values()].flatMap((fetcher) => (fetcher.silentMs >= SILENCE_MS ? fetcher.copies : []));
    if (copies.length === 0) return;
    try {
      for (const [copy, leader] of await this.#getQuestions().findLeaders(copies)) {
        if (!(leader instanceof Trouble) && leader.epoch > copy.leader.epoch && this.#unseat(copy)) this.retry(copy);
      }
    } catch (error) {
      const problem = toProblem(error);
      for (const copy of copies) copy.problem = problem;
    }
  }

  #stop(copy: CopiedPartition, stop: LinkStop): void {
    copy.stop = stop;
    this.leave(copy, "stopped");
    this.#stops.getOrInsert(copy.topicId, copy);
    this.#stopping.wake();
  }

  async #writeStops(): Promise<void> {
    const { editor, clock, logger } = this.#options;
    for (const [topicId, { phase, entry, topic, stop }] of this.#stops) {
      if (phase !== "ended" && entry.state !== "stopped") {
        const edits = [{ topicId, revision: entry.revision, set: { state: "stopped", stop: stop! } } as const];
        const writing = editor.editLinks({ op: "change-topics", edits, nowMs: clock.latestWallMs() }, STOP_DEADLINE_MS);
        if ((await writing.catch(toProblem)) !== undefined) continue;
        const fields = { link: this.#link.name, topic, code: stop!.code, remedy: stop!.remedy };
        logger.error("link.topic-stopped", `a cluster link has stopped copying a topic: ${stop!.message}`, fields);
      }
      this.#stops.delete(topicId);
    }
    this.#stopPauseMs = this.#stops.size === 0 ? 0 : STOP_PAUSE_MS;
  }
}

function isChecking({ phase }: CopiedPartition): boolean {
  return phase === "checking";
}
