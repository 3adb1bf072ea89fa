/** Lists, describes and drops Iceberg tables, for `weir table` and the console. Each function tries once, and rejects with a Trouble. */
import { toShellWord } from "../../base/text/shell-word.ts";
import { keepTrouble, nonRetryable, type Trouble } from "../../base/trouble.ts";
import { TABLE_SETTING } from "../../config/tables/topic-table.ts";
import {
  DROP_TABLE_CALL,
  type DroppedTable,
  RESUME_TABLE_CALL,
  TABLES_CALL,
  type TablesAnswer,
  type TablesRequest,
} from "../../protocol/tables/table-calls.ts";
import type { TableProblem } from "../../protocol/tables/table-report.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { task } from "../plain-errors.ts";

const SCHEMA_LOSS =
  "A schema was deleted permanently after the table began. If records use it, they cannot be decoded again, and their columns are lost for good.";
const UNSUPPORTED = "This server has no tables. It is not Weir.";

/**
 * Lists the Iceberg tables. For a server that does not support them, the list is empty, and `obstacle` says why. Without READ on a topic,
 * its table's detail has no location, columns or error.
 */
export async function listTables(client: KafkaClient, question: Partial<TablesRequest> = {}): Promise<TablesAnswer> {
  const answer = await askBroker(
    await client.any(),
    TABLES_CALL,
    { topics: null, hasDetail: false, ...question },
    "the tables cannot be listed",
  );
  return answer ?? { tables: [], obstacle: UNSUPPORTED, door: null, reading: null };
}

/**
 * Describes the Iceberg table of a topic. The result has exactly that one table, or the call rejects. The table's `detail` is missing if
 * the broker that writes its Iceberg commits has not responded.
 */
export async function describeTable(client: KafkaClient, topic: string): Promise<TablesAnswer> {
  const answer = await listTables(client, { topics: [topic], hasDetail: true });
  if (answer.tables.length > 0) return answer;
  // The topic may have no table, or it may not exist, or this user may not describe it. The empty list does not say which, so a Metadata
  // request finds out.
  const refusal = await client.topics([topic]).then(() => undefined, keepTrouble);
  if (refusal !== undefined) throw (await tryExplainTableName(client, topic, refusal)) ?? refusal;
  const remedy = answer.obstacle?.replace(/\.$/, "") ?? `set ${TABLE_SETTING} of the topic to append, upsert or debezium`;
  throw nonRetryable("no-table", `topic ${topic} has no table`, remedy);
}

/**
 * If the user has given the name of an Iceberg table instead of a topic, returns an error that names the table's topic. Otherwise it
 * returns undefined.
 */
async function tryExplainTableName(client: KafkaClient, given: string, { code }: Trouble): Promise<Trouble | undefined> {
  if (code !== "unknown-topic-or-partition") return undefined;
  const { tables } = await listTables(client);
  const table = tables.find(({ namespace, name }) => given === name || given === `${namespace}.${name}`);
  if (table === undefined) return undefined;
  const remedy = `run \`weir table describe ${toShellWord(table.topic)}\``;
  return nonRetryable(code, `${given} is the table of topic ${table.topic}`, remedy);
}

/** Resumes a stopped table, and resolves with the problem that had stopped it. A dry run changes nothing. */
export async function resumeTable(client: KafkaClient, topic: string, isDryRun: boolean): Promise<TableProblem> {
  const failure = `the table of topic ${topic} was not resumed`;
  const wanted = task(failure, `resume the table of topic ${topic}`, ["ALTER_CONFIGS", "topic", topic]);
  const answer = await askBroker(await client.any(), RESUME_TABLE_CALL, { topic, isDryRun }, wanted);
  if (answer !== undefined && "passed" in answer) return answer.passed;
  const unsupported = { code: "unsupported-version", message: "this server is not Weir", remedy: null };
  const { code, message, remedy } = answer?.problem ?? unsupported;
  throw nonRetryable(code, `${failure}: ${message}`, remedy ?? undefined);
}

/** Drops the Iceberg table of a topic, and returns what is lost with it. A dry run returns the same, and changes nothing. */
export async function dropTable(client: KafkaClient, topic: string, { isDryRun = false } = {}): Promise<DroppedTable> {
  const failure = `the table of topic ${topic} was not dropped`;
  const wanted = task(failure, `drop the table of topic ${topic}`, ["DELETE", "topic", topic]);
  const answer = await askBroker(await client.any(), DROP_TABLE_CALL, { topic, isDryRun }, wanted);
  if (answer !== undefined && "dropped" in answer) return answer.dropped;
  const { code, message, remedy } = answer?.problem ?? { code: "unsupported-version", message: UNSUPPORTED, remedy: null };
  throw nonRetryable(code, `${failure}: ${message}`, remedy ?? undefined);
}

/** Returns whether dropping an Iceberg table may lose rows that cannot be rebuilt from its topic. */
export function losesRows(dropped: DroppedTable): boolean {
  return !dropped.isOutside && (lacksRecords(dropped) || dropped.mayLackSchemas === true);
}

const lacksRecords = ({ deletedOffsets, isCompacted }: DroppedTable): boolean => deletedOffsets > 0 || isCompacted;

/** Describes in sentences what dropping the table loses. */
export function describeDrop(dropped: DroppedTable): string {
  const { table, isOutside, isRebuilt, deletedOffsets, isCompacted } = dropped;
  if (isOutside) {
    const next = isRebuilt ? " The topic continues in the table that its settings name, which is created if it is missing." : "";
    return `Table ${table} is in an outside catalog, where it stays. Weir only forgets it.${next}`;
  }
  return [
    `Table ${table} is deleted with its snapshots.`,
    ...(deletedOffsets > 0 ? [`The topic has deleted its oldest records (offsets: ${deletedOffsets.toLocaleString("en")}).`] : []),
    ...(isCompacted ? ["Log compaction has removed records of the topic."] : []),
    lacksRecords(dropped) ? "Their rows are lost for good." : "The topic still has the records of all rows.",
    ...(dropped.mayLackSchemas ? [SCHEMA_LOSS] : []),
    isRebuilt ? `${TABLE_SETTING} is on, so a new table is built from the topic.` : `${TABLE_SETTING} is off, so no new table is built.`,
  ].join(" ");
}
