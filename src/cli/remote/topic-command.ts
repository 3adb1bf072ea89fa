/** `weir topic list|create|describe|delete|add-partitions`. */

import { showElapsed } from "../../base/text/elapsed.ts";
import { codeOf, ignoreTrouble, keepTrouble, Trouble, unlessTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { askBrokersById, tryInTime } from "../../client/admin/ask-brokers.ts";
import { findLiveIds, findUndo, listDeleted, type Undo } from "../../client/admin/deleted-topics.ts";
import { readKnownFindings } from "../../client/admin/findings/known-findings.ts";
import { keyOf } from "../../client/admin/groups/group-view.ts";
import { readPlaces } from "../../client/admin/groups/partition-bounds.ts";
import { findSettingsWithoutEffect } from "../../client/admin/settings-without-effect.ts";
import { describeTableFates } from "../../client/admin/table-fates.ts";
import { findDeletionLosses } from "../../client/admin/table-loss.ts";
import * as changes from "../../client/admin/topic-changes.ts";
import { findZoneWarning } from "../../client/admin/topic-zones.ts";
import { listRestoring } from "../../client/admin/topics/topic-restore.ts";
import { sumTopics } from "../../client/admin/topics/topic-summaries.ts";
import { EARLIEST, LATEST } from "../../client/consumer.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { findKeptSubjects } from "../../client/registry/topic-subjects.ts";
import { startListing } from "../../client/start-listing.ts";
import { describeRestoring } from "../../metadata/topics/restoring-topics.ts";
import { joinParts, renderFields, renderJson, renderTable } from "../output.ts";
import { showWait } from "../progress.ts";
import { parseSettings } from "../setting-arguments.ts";
import { writeLine } from "../terminal.ts";
import type { BrokerSession } from "./broker-session.ts";
import { readWriters, renderWriters } from "./clients/client-notes.ts";
import { readKnown } from "./known-answers.ts";
import { checkRowLosses, reportDeletions } from "./outcomes.ts";
import { renderAttention } from "./render-attention.ts";

/**
 * Runs `weir topic list`. The record counts and cleanup policies come from a Weir-specific request, so with Apache Kafka those columns show
 * dashes.
 */
export async function listTopics({ client, output, print }: BrokerSession, showInternal: boolean): Promise<void> {
  const all = await client.retrying(() => client.topics(null));
  const topics = all.filter((topic) => showInternal || !topic.isInternal).sort((left, right) => (left.name < right.name ? -1 : 1));
  const asked = await askBrokersById(client, { topics: "all", hasSummaries: true }).catch(ignoreTrouble);
  const summarize = await sumTopics(startListing(client.options), asked?.reports.values() ?? []);
  const rows = topics.map(({ name, partitions: { length }, topicId }) => ({
    name,
    partitions: length,
    topicId,
    ...summarize(name, length),
  }));
  await print(
    output === "json"
      ? renderJson(rows)
      : renderTable(
          ["topic", "partitions", "id", "records", "cleanup"],
          rows.map((row) => [row.name, row.partitions, row.topicId, row.records, row.cleanupPolicy]),
        ),
  );
}

export interface CreateTopicArguments {
  readonly name: string;
  /** The number of partitions. Undefined selects the broker's default. */
  readonly partitions: number | undefined;
  readonly replicationFactor: number | undefined;
  /** The topic's settings, each as "KEY=VALUE". */
  readonly configs: readonly string[];
  readonly ifNotExists: boolean;
  /** How long to wait for a broker that is still starting, in milliseconds. */
  readonly wait?: number;
}

export async function createTopic({ client, output, print, warn }: BrokerSession, args: CreateTopicArguments): Promise<void> {
  const configs = parseSettings("--config", args.configs);
  if (args.wait !== undefined) await awaitBroker(client, args.wait);
  const creating = client.retrying(() => changes.createTopic(client, { ...args, settings: configs }));
  const result = await (args.ifNotExists ? unlessTrouble(creating, "topic-already-exists") : creating);
  const partitions = result?.partitions ?? null;
  const fields = {
    topic: args.name,
    created: result !== undefined,
    partitions,
    topicId: result?.topicId ?? null,
  };
  const size = partitions === null ? "" : ` with ${partitions} partitions`;
  const line = result === undefined ? `topic ${args.name} exists already\n` : `created topic ${args.name}${size}\n`;
  await print(output === "json" ? renderJson(fields) : line);
  if (result !== undefined) for (const sentence of await findSettingsWithoutEffect(client, "topic", configs)) warn(sentence);
  const warning = result && (await findZoneWarning(client, configs));
  if (warning !== undefined) writeLine(2, `warning: ${warning}`);
}

const ASK_EVERY_MS = 200;

/**
 * Waits until a broker responds, for at most `waitMs`. A timeout is not an error here, because the caller's next request will fail and
 * report the cause.
 */
async function awaitBroker(client: KafkaClient, waitMs: number): Promise<void> {
  const { clock } = client.options;
  const endMs = clock.monotonicMs() + waitMs;
  using _ = showWait(clock, "waiting for a broker");
  while (clock.monotonicMs() < endMs) {
    const outcome = await withDeadline(clock, endMs - clock.monotonicMs(), client.controller().catch(keepTrouble));
    if (!(outcome instanceof Trouble)) return;
    // Retrying does not fix an error such as a wrong password.
    if (!outcome.retryable) throw outcome;
    await clock.sleep(ASK_EVERY_MS);
  }
}

export async function describeTopics(session: BrokerSession, names: readonly string[]): Promise<number> {
  const { client, output, print } = session;
  let restoring: readonly string[] = [];
  const { found: described, exitCode } = await readKnown(session, async (onMissing) => {
    const all = await client.owners(names.length === 0 ? null : names);
    const topics = all.filter((topic) => names.length > 0 || !topic.isInternal);
    const whole = topics.filter(({ name }) => !restoring.includes(name));
    const reading = Promise.all([EARLIEST, LATEST].map((place) => readPlaces(client, whole, place, onMissing)));
    const [starts, ends] = await reading.catch(async (error: unknown) => {
      // ListOffsets fails with NOT_LEADER_OR_FOLLOWER for a topic that is being restored from a backup. Find out which topics are being
      // restored, so that the retry does not ask for their offsets.
      if (codeOf(error) === "not-leader-or-follower") restoring = await listRestoring(client, topics);
      throw error;
    });
    return topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((each) => {
        const key = keyOf({ topic: topic.name, partition: each.partition });
        return { ...each, startOffset: starts!.get(key) ?? null, endOffset: ends!.get(key) ?? null };
      }),
    }));
  });
  for (const name of restoring) session.warn(describeRestoring(name));
  const [getWriters, { findings, unchecked }] = await Promise.all([
    readWriters(client, names),
    readKnownFindings(client, { topic: names.length === 1 ? names[0] : undefined }),
  ]);
  const findingsByTopic = Map.groupBy(findings, ({ topic }) => topic);
  const getFindings = (topic: string) => findingsByTopic.get(topic) ?? [];
  // `unchecked` has a message for each kind of problem that could not be checked. The messages are left out in two cases. The server may
  // report no applications at all, as with Apache Kafka. Or the exit code is 1, and a warning about missing data has already been printed.
  if (exitCode === 0 && described.some(({ name }) => getWriters(name).writers !== null))
    for (const sentence of unchecked) session.warn(sentence);
  if (output === "json") {
    await print(renderJson(described.map((topic) => ({ ...topic, ...getWriters(topic.name), findings: getFindings(topic.name) }))));
    return exitCode;
  }
  const header = ["partition", "leader", "epoch", "replicas", "in sync", "start", "end"];
  const blocks = described.map((topic) => {
    const rows = topic.partitions.map((each) => [
      each.partition,
      each.leaderId < 0 ? "none" : each.leaderId,
      each.leaderEpoch,
      each.replicas.join(","),
      each.isr.join(","),
      each.startOffset,
      each.endOffset,
    ]);
    const about = renderFields([
      ["topic", topic.name],
      ["id", topic.topicId],
      ["partitions", topic.partitions.length],
      ...renderWriters(getWriters(topic.name)),
    ]);
    return joinParts([about + renderTable(header, rows), renderAttention(getFindings(topic.name))]);
  });
  await print(blocks.join("\n"));
  return exitCode;
}

export interface DeleteOptions {
  /** If true, a topic that does not exist is skipped instead of causing a failure. */
  readonly ifExists: boolean;
  readonly purge: boolean;
  readonly acceptDataLoss?: boolean;
}

export async function deleteTopics(
  session: BrokerSession,
  names: readonly string[],
  { ifExists, purge, acceptDataLoss }: DeleteOptions,
): Promise<number> {
  const { client } = session;
  const [deleted, failures] = [[] as string[], new Map<string, Trouble>()];
  let open = [...new Set(names)];
  const fates = await describeTableFates(client, open);
  if (purge || fates.size > 0) checkRowLosses(session, await findDeletionLosses(client, open, purge), acceptDataLoss);
  const ids = await findLiveIds(client, purge ? open : []);
  const tryOpen = async (): Promise<void> => {
    const troubles = await changes.deleteTopics(client, open, purge, ids);
    deleted.push(...open.filter((name) => !troubles.has(name)));
    for (const name of open) failures.delete(name);
    for (const [name, trouble] of troubles) if (!ifExists || trouble.code !== "unknown-topic-or-partition") failures.set(name, trouble);
    open = open.filter((name) => troubles.get(name)?.retryable);
    if (open[0] !== undefined) throw troubles.get(open[0]);
  };
  await client.retrying(tryOpen).catch((error: unknown) => {
    // Once a broker has responded, `failures` has an entry for each topic that was not deleted, so the error need not be thrown.
    if (!(error instanceof Trouble) || failures.size === 0) throw error;
  });
  const getUndo = purge || deleted.length === 0 ? () => PURGED : await findUndo(client);
  const undeleteMs = Object.fromEntries(deleted.map((name) => [name, getUndo?.(name).undeleteMs ?? null]));
  const exitCode = await reportDeletions(session, "topic", deleted, failures, purge ? "purged" : "deleted", { undeleteMs });
  for (const name of deleted) reportUndo(session, name, getUndo?.(name));
  if (purge) await reportNamesakes(session, deleted);
  else for (const [name, fate] of fates) if (deleted.includes(name)) session.warn(fate);
  for (const warning of await findKeptSubjects(client, deleted)) session.warn(warning);
  return exitCode;
}

const PURGED: Undo = { undeleteMs: 0, obstacle: "A purge keeps nothing." };

async function reportNamesakes({ client, warn }: BrokerSession, purged: readonly string[]): Promise<void> {
  const kept = await tryInTime(client.options.clock, listDeleted(client));
  for (const { name, topicId } of kept?.topics.filter((topic) => purged.includes(topic.name)) ?? [])
    warn(`an earlier topic ${name} can still be undeleted; \`weir topic delete ${name} --purge --id ${topicId}\` removes it`);
}

/** Says whether and for how long a topic's deletion can be undone. It writes to stderr, because scripts read stdout. */
function reportUndo({ warn, output }: BrokerSession, name: string, undo: Undo | undefined): void {
  if (undo === undefined) warn(`it is not known whether topic ${name} can be undeleted; see \`weir topic list --deleted\``);
  else if (undo.undeleteMs === 0) warn(`the deletion of topic ${name} and its records cannot be undone. ${undo.obstacle}`);
  else if (output === "table") {
    const limit = undo.limit === undefined ? "" : `. ${undo.limit}`;
    writeLine(2, `weir: \`weir topic undelete ${name}\` undoes this for ${showElapsed(undo.undeleteMs)}${limit}`);
  }
}

/** Runs `weir topic add-partitions`. As in kafka-topics.sh, `total` is the new number of partitions, and not the number to add. */
export async function addPartitions({ client, output, print }: BrokerSession, name: string, total: number): Promise<void> {
  await client.retrying(() => changes.growTopic(client, name, total));
  await print(output === "json" ? renderJson({ topic: name, partitions: total }) : `topic ${name} has ${total} partitions\n`);
}
