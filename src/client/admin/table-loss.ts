/**
 * Finds the changes of topics that permanently destroy rows of their Iceberg tables. The command line and the HTTP API make such a change
 * only if the user accepts the loss. Each result is a sentence that describes the loss. The functions reject with a `Trouble` error.
 */
import { Trouble } from "../../base/trouble.ts";
import { TABLE_RETENTION_SETTING } from "../../config/tables/topic-table.ts";
import { findDescribedValue, parseTopicValue } from "../../config/topic-settings.ts";
import type { DeletedTopic } from "../../protocol/topics/deleted-topics.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { tryInTime } from "./ask-brokers.ts";
import { readConfigs, type SettingChanges, topicResource } from "./configs.ts";
import { findLiveIds, listDeleted } from "./deleted-topics.ts";
import { toKafkaValue } from "./setting-values.ts";
import { dropTable, listTables, losesRows } from "./tables.ts";

/**
 * The errors that can be ignored when the drop of a table is tested with a dry run. Each means either that there is no table to lose, or
 * that deleting the topic will fail too.
 */
const HARMLESS: ReadonlySet<string> = new Set(["no-table", "unknown-topic-or-partition", "topic-authorization-failed"]);

/**
 * Describes the table rows that deleting these topics would lose. Nothing is lost if the deletion can be undone. If no live topic has a
 * name, a purge takes the deleted one.
 */
export async function findDeletionLosses(client: KafkaClient, names: readonly string[], isPurged: boolean): Promise<string[]> {
  const deleted = await (isPurged ? client.retrying(() => listDeleted(client)) : tryInTime(client.options.clock, listDeleted(client)));
  if (deleted === undefined || (!isPurged && deleted.undeleteMs > 0)) return [];
  const holders = isPurged ? deleted.topics.filter(({ name, holdsTableRows }) => holdsTableRows && names.includes(name)) : [];
  const live = await findLiveIds(
    client,
    holders.map(({ name }) => name),
  );
  const losses = holders.filter(({ name }) => !live.has(name)).flatMap((topic) => findPurgeLoss(topic) ?? []);
  const { tables } = await client.retrying(() => listTables(client, { topics: names }));
  for (const { topic } of tables.filter(({ rows }) => rows !== 0)) {
    const dropped = await client.retrying(() => dropTable(client, topic, { isDryRun: true })).catch(ignoreHarmless);
    if (dropped === undefined || !losesRows(dropped)) continue;
    losses.push(`Table ${dropped.table} has rows that cannot be rebuilt from topic ${topic}, and this deletion cannot be undone.`);
  }
  return losses;
}

export function findPurgeLoss({ name, holdsTableRows }: DeletedTopic): string | undefined {
  return holdsTableRows
    ? `The deleted topic ${name} has a table with rows that cannot be rebuilt, and a purge cannot be undone.`
    : undefined;
}

/**
 * Describes the rows that a table loses if its retention is shortened. Every shortening counts as a loss, because the timestamps of the
 * rows are not known here.
 */
export async function findRetentionLoss(client: KafkaClient, topic: string, changes: SettingChanges): Promise<string | undefined> {
  const value = changes.findLast(([setting]) => setting === TABLE_RETENTION_SETTING)?.[1];
  const wantedMs = parseTopicValue(TABLE_RETENTION_SETTING, toKafkaValue(TABLE_RETENTION_SETTING, value ?? "-1")) ?? -1;
  if (wantedMs <= 0) return undefined;
  const [table] = (await client.retrying(() => listTables(client, { topics: [topic] }))).tables;
  if (table === undefined || table.rows === 0) return undefined;
  const configs = await client.retrying(() => readConfigs(client, topicResource(topic)));
  const presentMs = findDescribedValue(configs, TABLE_RETENTION_SETTING) ?? -1;
  if (presentMs !== -1 && presentMs <= wantedMs) return undefined;
  return `Table ${table.namespace}.${table.name} loses its rows that are older than ${wantedMs} ms. That cannot be undone.`;
}

function ignoreHarmless(error: unknown): undefined {
  if (!(error instanceof Trouble) || !HARMLESS.has(error.code)) throw error;
}
