/**
 * Promotes the topics that a cluster link copies: they become ordinary topics, and no record is lost.
 *
 * 1. Reject a topic that a consumer group reads at the source, or that was written there in the last 10 s. `--force` skips these checks.
 * Wait while a batch that this cluster has forwarded may still arrive at the source.
 * 2. Write the state "promoting" to the metadata log. The partition leaders make new batches wait, and finish the forwarded ones.
 * 3. Wait until each leader has durably copied up to the source's end offset. No transaction may be open.
 * 4. Write the state "promoted" with those end offsets, and with the source's log start offsets.
 *
 * Each write names the revision of the topic's state that it expects. So a promotion that the link controller has aborted cannot complete
 * late.
 */

import { assert } from "../../base/assert.ts";
import { ignoreTrouble, keepTrouble, nonRetryable, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { LinkedTopicEdit } from "../../metadata/links/link-edits.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import { isCopy } from "../../metadata/topics/copied-topics.ts";
import type { TopicResult } from "../../protocol/links/link-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { matchesAny } from "../../protocol/links/topic-patterns.ts";
import { listSourceTopics } from "../controller/source-topics.ts";
import { UNKNOWN_OUTCOME_MS } from "../forward/unknown-outcomes.ts";
import type { PartitionCopy } from "../link-ports.ts";
import { toProblem } from "../link-problems.ts";
import { SCHEMAS_CONFLICT } from "../schemas/schemas-task.ts";
import { type AdminParts, chooseTopics, edit, findStarts, groupCopies, listTopics, type NamedTopic, reportCopies } from "./admin-parts.ts";
import { moveGroups } from "./failover.ts";
import { pollNow } from "./link-changes.ts";
import { findCopyProblem } from "./link-status.ts";

export interface PromotionRequest {
  readonly topics: readonly string[];
  readonly isDryRun: boolean;
  readonly isForced: boolean;
}

const QUIET_MS = 10_000;
/**
 * The timeout for each step of a promotion's preparation: querying the source cluster, and waiting for the leaders to copy up to its end
 * offsets. Producers are not paused during these steps.
 */
const PREPARE_MS = 4_000;
/**
 * How long a promotion waits for the leaders to reach the source's end offsets while producers are paused. Together with the two writes to
 * the metadata log, producers wait about 2 s at most.
 */
const HOLD_MS = 1_500;
const RECHECK_MS = 500;
const PROMOTED_TOGETHER = 500;

const REPEAT = "repeat the command when `weir link status` shows the topic as following";

export class Promotion {
  readonly #parts: AdminParts;
  readonly #link: Link;
  readonly #request: PromotionRequest;
  readonly #results = new Map<string, TopicResult>();

  constructor(parts: AdminParts, link: Link, request: PromotionRequest) {
    this.#parts = parts;
    this.#link = link;
    this.#request = request;
  }

  async run(): Promise<TopicResult[]> {
    const parts = this.#parts;
    const link = this.#link;
    const chosen = await this.#choose();
    const source = parts.ports.sources.open(link);
    try {
      const ready = await this.#prepare(source, chosen);
      if (this.#request.isDryRun) for (const { name } of ready) this.#results.set(name, { topic: name, outcome: "planned" });
      else {
        for (let first = 0; first < ready.length; first += PROMOTED_TOGETHER)
          await this.#switch(ready.slice(first, first + PROMOTED_TOGETHER));
        const promoted = [...this.#results.values()].flatMap(({ topic, outcome }) => (outcome === "refused" ? [] : topic));
        if (promoted.length > 0) await moveGroups(parts, link, source, promoted);
      }
    } finally {
      source.close();
    }
    for (const { name } of chosen) assert(this.#results.has(name), "each chosen topic has a result", name);
    return [...this.#results.values()].sort((left, right) => (left.topic < right.topic ? -1 : 1));
  }

  /**
   * Returns the topics to promote. First the link controller polls the source cluster, so that the topics' partition counts and settings
   * are current. A matching source topic that has no copy here yet is reported as refused, so that `--all` never skips one silently.
   */
  async #choose(): Promise<NamedTopic[]> {
    const { metadata } = this.#parts;
    const link = this.#link;
    const names = listTopics(metadata.image, link).flatMap(({ name }) => (matchesAny(this.#request.topics, name) ? name : []));
    const report = await pollNow(this.#parts, link.name, names);
    if (report === undefined)
      throw nonRetryable("link-controller-silent", "the controller has not reported on the link", "repeat the command");
    const linked = listTopics(metadata.image, link);
    // The controller's report lists source topics that have no copy here. Those whose copy was created since the report are filtered out.
    const linkedNames = new Set(linked.map(({ name }) => name));
    const unlinked = report.unlinked.flatMap(({ topic, problem }) => (linkedNames.has(topic) ? [] : { name: topic, problem }));
    // The schema registry's `_schemas` topic is not promoted while the source's schemas conflict with those here, unless the promotion is
    // forced. Records from the source would otherwise be decoded with the wrong schemas.
    const conflict = this.#request.isForced ? undefined : report.problems.find(({ code }) => code === SCHEMAS_CONFLICT);
    return chooseTopics(link, [...unlinked, ...linked], this.#request.topics).flatMap((topic) => {
      const { name } = topic;
      if (!("entry" in topic))
        this.#refuse(name, topic.problem ?? { code: "link-not-following", message: "it is not linked yet", remedy: REPEAT });
      else if (!isCopy(topic.entry)) this.#results.set(name, { topic: name, outcome: "unchanged" });
      else if (topic.entry.stop !== undefined) this.#refuse(name, topic.entry.stop);
      else if (conflict?.topic === name) this.#refuse(name, conflict);
      else if (topic.entry.state === "promoting")
        this.#refuse(name, { code: "link-conflict", message: "another promotion is under way", remedy: REPEAT });
      else return [topic];
      return [];
    });
  }

  #refuse(topic: string, problem: LinkProblem): void {
    this.#results.set(topic, { topic, outcome: "refused", problem });
  }

  /** Records the topics that have a problem as refused, and returns the others. */
  #sift(topics: readonly NamedTopic[], findProblem: (topic: NamedTopic) => LinkProblem | undefined): NamedTopic[] {
    return topics.filter((topic) => {
      const problem = findProblem(topic);
      if (problem !== undefined) this.#refuse(topic.name, problem);
      return problem === undefined;
    });
  }

  /**
   * Prepares a promotion without pausing producers: it checks the topics at the source cluster, and lets the leaders catch up once. Returns
   * the topics that passed. This way, producers are paused only for a promotion that is likely to succeed.
   */
  async #prepare(source: KafkaClient, chosen: readonly NamedTopic[]): Promise<NamedTopic[]> {
    if (chosen.length === 0) return [];
    const { clock } = this.#parts;
    const asked = await this.#askSource(source, chosen);
    let copies = await this.#catchUp(asked, PREPARE_MS);
    const reported = asked.some((topic) => !isWhole(topic, copies)) ? await reportCopies(this.#parts, this.#link) : copies;
    const ready = this.#sift(asked, (topic) => {
      const cause = isWhole(topic, copies) ? null : findCopyProblem(topic, reported.get(topic.topicId) ?? []);
      return cause ?? this.#findObstacle(topic, copies);
    });
    if (!this.#isTooEarly(ready, copies)) return ready;
    const endMs = clock.monotonicMs() + UNKNOWN_OUTCOME_MS;
    do {
      await clock.sleep(RECHECK_MS);
      copies = await this.#catchUp(ready, PREPARE_MS);
    } while (this.#isTooEarly(ready, copies) && clock.monotonicMs() < endMs);
    return this.#sift(ready, (topic) => this.#findObstacle(topic, copies) ?? findUnknownOutcome(copies.get(topic.topicId) ?? []));
  }

  /**
   * Returns whether the promotion must wait longer, for one of two reasons:
   * - A produced batch that this cluster has forwarded may still arrive at the source cluster.
   * - A partition leader has been copying for less than 10 s, and so cannot tell yet that no producer writes to the source. `--force` skips
   *   this check.
   */
  #isTooEarly(topics: readonly NamedTopic[], all: ReadonlyMap<string, readonly PartitionCopy[]>): boolean {
    const copies = topics.flatMap(({ topicId }) => all.get(topicId) ?? []);
    return findUnknownOutcome(copies) !== undefined || (!this.#request.isForced && copies.some(({ watchedMs }) => watchedMs < QUIET_MS));
  }

  async #askSource(source: KafkaClient, topics: readonly NamedTopic[]): Promise<NamedTopic[]> {
    const { clock, ports } = this.#parts;
    const names = topics.map(({ name }) => name);
    const asking = Promise.all([
      listSourceTopics(source, names),
      this.#request.isForced ? undefined : ports.switchedGroups.findReaders(source, names),
    ]);
    const late = () => nonRetryable("source-slow", "the source has not responded in time", "if it is lost, use `weir link failover`");
    const answer = await withDeadline(clock, PREPARE_MS, asking.catch(keepTrouble), late);
    if (answer instanceof Trouble) return this.#sift(topics, () => toProblem(answer));
    const [listed, readers] = answer;
    return this.#sift(topics, ({ name, partitionCount }) => {
      const count = listed.get(name)?.partitions.length;
      if (count === undefined)
        return { code: "link-topic-gone", message: "the source does not list it", remedy: "use `weir link failover`" };
      if (count !== partitionCount) {
        return {
          code: "link-not-following",
          message: `it has ${count} partitions at the source, and ${partitionCount} here`,
          remedy: REPEAT,
        };
      }
      const groups = readers?.get(name) ?? [];
      if (groups.length === 0) return undefined;
      const remedy = "restart those consumers with this cluster's address, or use --force";
      return { code: "link-source-read", message: `it is still read at the source by ${groups.slice(0, 10).join(", ")}`, remedy };
    });
  }

  async #catchUp(topics: readonly NamedTopic[], deadlineMs: number): Promise<Map<string, PartitionCopy[]>> {
    const topicIds = topics.map(({ topicId }) => topicId);
    return groupCopies(topics.length === 0 ? [] : await this.#parts.ports.clusterCopies.catchUp(topicIds, deadlineMs));
  }

  #findObstacle(topic: NamedTopic, all: ReadonlyMap<string, readonly PartitionCopy[]>): LinkProblem | undefined {
    const copies = all.get(topic.topicId) ?? [];
    const partitionCount = this.#parts.metadata.image.getTopicById(topic.topicId)?.partitionCount;
    // The leaders must have reported exactly the partitions that this broker knows. A leader may already report a newly added partition
    // that is not in this broker's metadata yet.
    if (copies.length !== partitionCount || copies.at(-1)!.partition >= partitionCount) {
      return { code: "link-not-following", message: "the copy has not reached the source's end in time", remedy: REPEAT };
    }
    if (copies.some(({ hasOpenTransaction }) => hasOpenTransaction)) {
      const remedy = "stop its transactional producers, and wait until the transaction has ended";
      return { code: "link-transaction-open", message: "a transaction is open at the source", remedy };
    }
    if (this.#request.isForced || copies.every(({ directWriteAgeMs }) => (directWriteAgeMs ?? QUIET_MS) >= QUIET_MS)) return undefined;
    const remedy = "stop that producer or restart it with this cluster's address, and wait 10 s; or use --force";
    return { code: "link-source-written", message: "a producer has written to it at the source in the last 10 s", remedy };
  }

  /**
   * Performs the promotion: sets the topics to "promoting", which pauses their producers, waits until the leaders have copied up to the
   * source's end offsets, and sets the topics to "promoted".
   */
  async #switch(topics: readonly NamedTopic[]): Promise<void> {
    const { clock } = this.#parts;
    const change = (some: readonly NamedTopic[], step: number, set: (topic: NamedTopic) => LinkedTopicEdit["set"]) => {
      const edits = some.map((topic) => ({ topicId: topic.topicId, revision: topic.entry.revision + step, set: set(topic) }));
      return edit(this.#parts, { op: "change-topics", edits, nowMs: clock.latestWallMs() });
    };
    for (const { name, entry } of topics) {
      assert(entry.state === "copying", "only a topic that is being copied is held for a promotion", name);
      assert(!this.#results.has(name), "a refused topic is not held", name);
    }
    const startMs = clock.monotonicMs();
    let isHeld = false;
    try {
      await change(topics, 0, () => ({ state: "promoting" }));
      isHeld = true;
      const copies = await this.#catchUp(topics, HOLD_MS);
      const ready = new Set(this.#sift(topics, (topic) => this.#findObstacle(topic, copies)));
      await change(topics, 1, (topic) => (ready.has(topic) ? this.#toPromoted(topic, copies.get(topic.topicId)!) : { state: "copying" }));
      const pauseMs = Math.round(clock.monotonicMs() - startMs);
      for (const { name } of ready) this.#results.set(name, { topic: name, outcome: "done", pauseMs });
    } catch (error) {
      const { code, message } = keepTrouble(error);
      // The promotion has failed, so the topics are set back to "copying". That is done one by one, because a single edit for all would
      // fail if any of them has changed its state meanwhile. If a topic stays "promoting", the link controller resets it after 10 s.
      if (isHeld) await Promise.all(topics.map((topic) => change([topic], 1, () => ({ state: "copying" })).catch(ignoreTrouble)));
      this.#sift(topics, () => ({ code, message, remedy: "check the topic's state with `weir link status`, and repeat the command" }));
    }
  }

  #toPromoted(topic: NamedTopic, copies: readonly PartitionCopy[]): LinkedTopicEdit["set"] {
    for (const [index, { partition, hasOpenTransaction, logStartOffset, endOffset }] of copies.entries()) {
      assert(partition === index, "a promotion has the end of each partition, in their order", topic.name, partition);
      assert(!hasOpenTransaction, "no transaction is open at a promotion", topic.name, partition);
      assert(logStartOffset <= endOffset, "a promoted partition begins at or below its end", topic.name, partition);
    }
    const endOffsets = copies.map(({ endOffset }) => endOffset);
    return { state: "promoted", endOffsets, ...findStarts(this.#parts.metadata.image, topic, copies) };
  }
}

function findUnknownOutcome(copies: readonly PartitionCopy[]): LinkProblem | undefined {
  const doubtMs = copies.reduce((longest, copy) => Math.max(longest, copy.doubtMs ?? 0), 0);
  if (doubtMs === 0) return undefined;
  const message = "a forwarded batch may still arrive at the source, because it got no response or a broker has stopped";
  return { code: "link-forward-in-doubt", message, remedy: `repeat the command in ${Math.ceil(doubtMs / 1000)} s` };
}

function isWhole({ topicId, partitionCount }: NamedTopic, copies: ReadonlyMap<string, readonly PartitionCopy[]>): boolean {
  return copies.get(topicId)?.length === partitionCount;
}
