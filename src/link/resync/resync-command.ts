/**
 * Implements `weir link resync`, which makes a diverged mirror topic a copy of the source cluster's topic again. It has three steps:
 *
 * 1. An entry of the metadata log stops the topic.
 * 2. The partition leaders upload their records, and compare their logs with the source's (`resync-owner.ts`).
 * 3. A second entry replaces the topic by a fresh copy (`controller/links/resync-rules.ts`).
 *
 * A resync that fails between the two entries is cancelled at once. If the broker that runs it crashes, the link controller cancels it
 * later.
 */

import { assert } from "../../base/assert.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import { ignoreTrouble, keepTrouble, nonRetryable, Trouble } from "../../base/trouble.ts";
import type { KafkaClient, TopicInfo } from "../../client/kafka-client.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { findForkError } from "../../controller/fork-check.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { LinkEdit, LinkEditor } from "../../metadata/links/link-edits.ts";
import { type Link, listLinkedTopics } from "../../metadata/links/link-maps.ts";
import { isInScope } from "../../metadata/links/link-scope.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { TopicResult } from "../../protocol/links/link-call.ts";
import { isChosen, matchesAny } from "../../protocol/links/topic-patterns.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { listTopicsOf, readSourceGroups, throwTrouble } from "../groups/source-groups.ts";
import { EDIT_DEADLINE_MS, type LinkTask, type TaskReport } from "../link-ports.ts";
import { lossNotAccepted } from "../link-problems.ts";
import { findRegistryRefusal } from "../schemas/whole-registry.ts";
import { readCopiedBack } from "../source/copied-back.ts";
import { findEnds, type OwnerParts, type PartitionEnds, RESYNC } from "./resync-owner.ts";
import { planTable, type ResyncedTable, type TablePlan } from "./table-plan.ts";

export interface ResyncParts extends OwnerParts {
  readonly nodeId: number;
  readonly editor: LinkEditor;
  readonly peers: PeerNetwork;
  readonly random: Random;
  readonly logger: Logger;
  /** Loads the state of the topic's Iceberg table. Returns undefined if the topic has no table. Rejects with a Trouble. */
  loadTable(topic: TopicView): Promise<ResyncedTable | undefined>;
}

/** The input for the resync of one topic: its metadata and its consumer groups at the source, and whether the user accepts data loss. */
interface Request {
  readonly atSource: TopicInfo;
  readonly groupIds: readonly string[];
  readonly acceptsLoss: boolean;
}

const OWNER_DEADLINE_MS = 45_000;
const OWNER_TRIES = 4;
const OWNER_PAUSE_MS = 1_000;
const ABANDONED_AFTER_MS = 120_000;
const TOPICS_AT_ONCE = 16;
const MAX_SOURCE_PARTITIONS = 100_000;

export class Resync implements LinkTask {
  readonly #parts: ResyncParts;
  /**
   * When this controller first saw each running resync, by link name and then by attempt id. One that takes over two minutes is cancelled.
   */
  readonly #seenMs = new Map<string, Map<string, number>>();

  constructor(parts: ResyncParts) {
    this.#parts = parts;
    parts.peers.handle(RESYNC, (_from, request) => findEnds(parts, request));
  }

  /**
   * Resyncs the link's topics that match `patterns`, and returns a result for each. It rejects with a Trouble only before any topic is
   * changed.
   */
  async run(link: Link, patterns: readonly string[], acceptsLoss: boolean): Promise<readonly TopicResult[]> {
    const { sources, metadata } = this.#parts;
    const source = sources.open(link);
    try {
      await metadata.catchUp();
      const isWanted = (name: string): boolean =>
        isChosen(link, name) && isInScope(metadata.image, link, name) && matchesAny(patterns, name);
      const names = (await source.metadata(null)).topics.flatMap(({ name }) => (name !== null && isWanted(name) ? [name] : []));
      if (names.length === 0) {
        const message = `the link ${link.name} chooses no topic of the source that matches ${patterns.join(", ")}`;
        throw nonRetryable("link-no-topics", message, `see \`weir link status ${link.name}\``);
      }
      const problem = names.includes(SCHEMAS_TOPIC) ? await findRegistryRefusal(source, metadata.image) : undefined;
      const topics = await source.owners(names.filter((name) => problem === undefined || name !== SCHEMAS_TOPIC).sort());
      const readers = await readGroupsByTopic(source, (groupId) => isInScope(metadata.image, link, groupId));
      const results: TopicResult[] = problem === undefined ? [] : [{ topic: SCHEMAS_TOPIC, outcome: "refused", problem }];
      for (let at = 0; at < topics.length; at += TOPICS_AT_ONCE) {
        const some = topics.slice(at, at + TOPICS_AT_ONCE);
        const requests = some.map((atSource) => ({ atSource, groupIds: readers.get(atSource.name) ?? [], acceptsLoss }));
        results.push(...(await Promise.all(requests.map((request) => this.#tryTopic(link, source, request)))));
      }
      return results;
    } finally {
      source.close();
    }
  }

  /**
   * Cancels the link's resyncs that have not finished within `ABANDONED_AFTER_MS`. This cleans up after a broker that failed during a
   * resync.
   */
  async poll({ name }: Link): Promise<TaskReport> {
    const { metadata, clock } = this.#parts;
    const before = this.#seenMs.get(name);
    const seen = new Map<string, number>();
    this.#seenMs.set(name, seen);
    for (const [topicId, { resync }] of listLinkedTopics(metadata.image, name)) {
      if (resync === undefined) continue;
      const { attemptId } = resync;
      const sinceMs = before?.get(attemptId) ?? clock.monotonicMs();
      seen.set(attemptId, sinceMs);
      if (clock.monotonicMs() - sinceMs >= ABANDONED_AFTER_MS) await this.#cancel(name, topicId, attemptId, "it has not finished in time");
    }
    if (seen.size === 0) this.#seenMs.delete(name);
    return {};
  }

  async #tryTopic(link: Link, source: KafkaClient, request: Request): Promise<TopicResult> {
    const { metadata, random, clock } = this.#parts;
    const { name } = request.atSource;
    const topic = metadata.image.getTopic(name);
    const copy = topic && findCopy(metadata.image, topic.topicId);
    if (topic === undefined || (copy?.link === link.name && copy.state !== "stopped")) return { topic: name, outcome: "unchanged" };
    const { topicId } = topic;
    const attemptId = randomUuid(random);
    try {
      await this.#expectNoCircle(source, name);
      await this.#edit({ op: "begin-resync", link: link.name, topicId, attemptId, nowMs: clock.latestWallMs() });
      // A topic must not be resynced from a source that copies it from this cluster. That is checked again after the resync has been
      // recorded. So if both clusters begin to resync the topic from each other at once, at least one of them notices.
      await this.#expectNoCircle(source, name);
      return await this.#exchange(link, topic, attemptId, request);
    } catch (error) {
      const { code, message, remedy = "run the command again" } = keepTrouble(error);
      await this.#cancel(link.name, topicId, attemptId, message);
      return { topic: name, outcome: "refused", problem: { code, message, remedy } };
    }
  }

  async #exchange(link: Link, topic: TopicView, attemptId: string, request: Request): Promise<TopicResult> {
    const { atSource, groupIds, acceptsLoss } = request;
    const { metadata, random, clock, logger } = this.#parts;
    const { topicId, name } = topic;
    const sourcePartitionCount = atSource.partitions.length;
    if (sourcePartitionCount < 1 || sourcePartitionCount > MAX_SOURCE_PARTITIONS) {
      const message = `the topic ${name} has ${sourcePartitionCount} partitions at the source`;
      throw nonRetryable("link-topic-invalid", message);
    }
    const hasTable = TABLE_BINDINGS.getText(metadata.image, topicId) !== undefined;
    const ends = await this.#askOwners(topicId, attemptId, hasTable);
    const forkEnds = sourcePartitionCount < ends.length ? null : ends.map(({ commonEnd }) => commonEnd);
    const { endOffsets: tableEnds, ...ofTable } = (hasTable ? await this.#planTable(topic, ends, forkEnds, acceptsLoss) : undefined) ?? {};
    const [keptId, copyId] = [randomUuid(random), randomUuid(random)];
    await this.#edit({
      op: "finish-resync",
      ...{ topicId, attemptId, keptId, copyId, sourcePartitionCount, groupIds, nowMs: clock.latestWallMs() },
      endOffsets: ends.map(({ endOffset }) => endOffset),
      commonEnds: forkEnds,
      ...(tableEnds && { tableEnds }),
      sourceTopicId: atSource.topicId === ZERO_UUID ? null : atSource.topicId,
      sourceEpoch: atSource.partitions.reduce((highest, { leaderEpoch }) => Math.max(highest, leaderEpoch), 0),
    });
    const keptAs = metadata.image.getTopicById(keptId)?.name ?? "";
    const commonEnds = atSource.partitions.map(
      (_, partition) => metadata.committedRanges.getForkedEnd({ topicId: copyId, partition }) ?? 0,
    );
    const fields = { link: link.name, topic: name, keptAs };
    logger.info("link.resynced", `topic ${name} follows its link's source again, and ${keptAs} keeps its former records`, fields);
    return { topic: name, outcome: "done", keptAs, commonEnds, ...ofTable };
  }

  /**
   * Decides whether the topic's Iceberg table continues, is rebuilt or stops after the resync. Returns undefined if the topic has no table
   * yet.
   */
  async #planTable(
    topic: TopicView,
    ends: readonly PartitionEnds[],
    forkEnds: readonly number[] | null,
    acceptsLoss: boolean,
  ): Promise<TablePlan | undefined> {
    const { metadata, topicRules, loadTable } = this.#parts;
    const { topicId } = topic;
    const table = await loadTable(topic).catch(keepTrouble);
    if (table instanceof Trouble) {
      const message = `the table of ${topic.name} cannot be read, so its rows would be lost: ${table.message}`;
      if (table.retryable) throw table;
      if (!acceptsLoss) throw lossNotAccepted(message, `follow the remedy of \`weir table describe ${topic.name}\``);
      return { table: "rebuilt", warnings: [{ code: "link-table-rows-lost", message }] };
    }
    if (table === undefined) return undefined;
    const { image } = metadata;
    const isForked = forkEnds !== null && findForkError(image, { sourceTopicId: topicId, endOffsets: forkEnds }, ends.length) === undefined;
    const views = ends.map(({ partition }) => image.getPartition(topicId, partition));
    const partitions = ends.map(({ partition, endOffset, commonEnd, parting }) => {
      const logStartOffset = views[partition]?.logStartOffset ?? 0;
      const assumed = { offset: commonEnd, cutsRecords: false, reusesOffsets: true, sourceStart: logStartOffset, mayLackTombstones: false };
      return { partition, endOffset, logStartOffset, forkEnd: isForked ? commonEnd : 0, ...(parting ?? assumed) };
    });
    const isCompacted = topicRules.get(topic).isCompacted || views.some((view) => view?.compaction !== undefined);
    return planTable({ table, partitions, isCompacted, acceptsLoss });
  }

  /** Asks the leaders for their end offsets, and returns them in partition order. */
  async #askOwners(topicId: string, attemptId: string, needsParting: boolean): Promise<readonly PartitionEnds[]> {
    const { metadata, peers, nodeId, clock } = this.#parts;
    for (let tries = 1; ; tries++) {
      const { image } = metadata;
      const all = Array.from({ length: image.getTopicById(topicId)?.partitionCount ?? 0 }, (_, partition) => partition);
      const byOwner = Map.groupBy(all, (partition) => image.getPartition(topicId, partition)!.ownerNodeId);
      const asking = [...byOwner].map(([owner, partitions]) => {
        const request = { topicId, attemptId, slot: image.slot, partitions, needsParting };
        return owner === nodeId || owner < 0 ? findEnds(this.#parts, request) : peers.request(owner, RESYNC, request, OWNER_DEADLINE_MS);
      });
      try {
        const ends = (await Promise.all(asking)).flat().sort((a, b) => a.partition - b.partition);
        assert(ends.length === all.length, "the owners have answered for each partition", topicId, ends.length);
        return ends;
      } catch (error) {
        if (!(error instanceof Trouble) || !error.retryable || tries === OWNER_TRIES) throw error;
        await clock.sleep(OWNER_PAUSE_MS);
      }
    }
  }

  async #expectNoCircle(source: KafkaClient, topic: string): Promise<void> {
    const name = (await readCopiedBack(source, this.#parts.metadata.image.clusterId)).get(topic);
    if (name === undefined) return;
    throw nonRetryable(
      "link-circle",
      `the source copies ${topic} from this cluster, with its link ${name}`,
      `run \`weir link promote ${name} --topic ${topic}\` at the source first`,
    );
  }

  /** Cancels a resync that has failed. If the cancellation fails too, `poll` repeats it later. */
  async #cancel(link: string, topicId: string, attemptId: string, reason: string): Promise<void> {
    const { metadata, logger } = this.#parts;
    const topic = metadata.image.getTopicById(topicId)?.name ?? topicId;
    logger.warn("link.resync-failed", `the resync of topic ${topic} with its link's source is cancelled: ${reason}`, { link, topic });
    await this.#edit({ op: "cancel-resync", topicId, attemptId }).catch(ignoreTrouble);
  }

  async #edit(edit: LinkEdit): Promise<void> {
    const refusal = await this.#parts.editor.editLinks(edit, EDIT_DEADLINE_MS);
    if (refusal !== undefined) throw new Trouble({ ...refusal, retryable: false });
  }
}

/** Returns the source's groups that read each topic. */
async function readGroupsByTopic(
  source: KafkaClient,
  isWanted: (groupId: string) => boolean,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const readers = new Map<string, string[]>();
  const groups = await readSourceGroups(source, throwTrouble);
  for (const group of groups.values().filter(({ groupId }) => isWanted(groupId))) {
    for (const topic of listTopicsOf(group)) readers.getOrInsertComputed(topic, () => []).push(group.groupId);
  }
  return readers;
}
