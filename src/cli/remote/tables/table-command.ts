/** `weir table list`, `describe`, `resume` and `drop`. */

import { formatHostAndPort } from "../../../base/ip-address.ts";
import { showElapsed } from "../../../base/text/elapsed.ts";
import { renderBytes } from "../../../base/text/render-bytes.ts";
import { renderTime } from "../../../base/text/render-time.ts";
import { escapeControls } from "../../../base/trouble.ts";
import { tryInTime } from "../../../client/admin/ask-brokers.ts";
import { listDeleted } from "../../../client/admin/deleted-topics.ts";
import { writeReaderLines } from "../../../client/admin/table-lines.ts";
import { describeDrop, describeTable, dropTable, listTables, losesRows, resumeTable } from "../../../client/admin/tables.ts";
import type { CatalogEndpoint } from "../../../protocol/tables/table-calls.ts";
import type { TableFields } from "../../../protocol/tables/table-report.ts";
import { type Cell, escapeHighControls, lossNotAccepted, renderFields, renderJson, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import type { DataLossFlags } from "../subcommand-options.ts";

const NO_ENDPOINT = "This broker does not serve the catalog, because http.listener is empty or console.access is off.\n";
const IN_MEMORY = "No reader can open this table's files, because they are in the broker's memory. Start the broker without --memory.";

const showName = ({ namespace, name }: TableFields): string => `${namespace}.${name}`;
const showLag = (lagMs: number | null): Cell => (lagMs === null ? null : showElapsed(lagMs));
const showSize = (bytes: number | null): Cell => (bytes === null ? null : renderBytes(bytes));
/** Renders JSON with control characters escaped, because errors and column names have text from records and schemas. */
const toJson = (value: unknown): string => escapeHighControls(renderJson(value));

export async function showTables({ client, output, print, warn }: BrokerSession): Promise<void> {
  const { tables, obstacle } = await client.retrying(() => listTables(client));
  await print(output === "json" ? toJson(tables) : renderTables(tables));
  if (obstacle !== null) warn(obstacle);
  const deleted = output === "json" ? undefined : await tryInTime(client.options.clock, listDeleted(client));
  for (const { name } of deleted?.topics.filter(({ holdsTableRows }) => holdsTableRows) ?? [])
    await print(`the table of the deleted topic ${name} stays until \`weir table drop ${name}\`\n`);
}

export function renderTables(tables: readonly TableFields[]): string {
  const rows = tables.map((table) => {
    const { topic, mode, state, lagMs, lagOffsets, errorRows, bytes } = table;
    return [topic, showName(table), mode, state, showLag(lagMs), lagOffsets, table.rows, errorRows, showSize(bytes)];
  });
  const problems = tables.flatMap(({ topic, problem }) =>
    problem === null ? [] : `${escapeControls(`${topic}: ${problem.message}${problem.remedy === null ? "" : `; ${problem.remedy}`}`)}\n`,
  );
  const titles = ["topic", "table", "mode", "state", "lag", "offsets behind", "rows", "error rows", "size"];
  return [renderTable(titles, rows), ...(problems.length === 0 ? [] : [problems.join("")])].join("\n");
}

export async function showTable({ client, output, print, warn }: BrokerSession, topic: string): Promise<void> {
  const { tables, door, reading } = await client.retrying(() => describeTable(client, topic));
  const table = tables[0]!;
  const consoleUrl = door === null ? undefined : findConsoleUrl(door, (await client.any()).place.host);
  const isReachable = reading !== null && (reading.outside !== null || consoleUrl !== undefined);
  const readers = isReachable ? writeReaderLines(table, reading, consoleUrl ?? "") : null;
  const query = readers === null ? NO_ENDPOINT : `In DuckDB:\n${readers.duckdb.split("\n").map(escapeControls).join("\n")}\n`;
  await print(output === "json" ? toJson({ ...table, readers }) : `${renderDescription(table)}\n${query}`);
  if (table.detail?.location?.startsWith("memory:")) warn(IN_MEMORY);
}

/**
 * Returns the URL of the broker's HTTP listener, which serves the Iceberg catalog. If the listener has no host, `brokerHost` is used, where
 * this client has reached the broker.
 */
export function findConsoleUrl({ consoleUrl, listener: { host, port, hasTls } }: CatalogEndpoint, brokerHost: string): string {
  return consoleUrl ?? `${hasTls ? "https" : "http"}://${formatHostAndPort(host || brokerHost, port)}`;
}

export function renderDescription(table: TableFields): string {
  const { topic, mode, state, problem, lagMs, lagOffsets, gaps, detail } = table;
  const ifKnown = (name: string, value: Cell): [string, Cell][] => (value === null || value === undefined ? [] : [[name, value]]);
  const fields = renderFields([
    ["topic", topic],
    ["table", showName(table)],
    ["mode", mode],
    ["state", state],
    ...ifKnown("problem", problem && `${problem.message} (${problem.code})`),
    ...ifKnown("remedy", problem?.remedy),
    ["lag", showLag(lagMs)],
    ["offsets behind", lagOffsets],
    ["last commit", table.committedAtMs ? renderTime(table.committedAtMs) : null],
    ["committer", table.committer === null ? null : `broker ${table.committer}`],
    ["rows", table.rows],
    ["error rows", table.errorRows],
    ...ifKnown("last error", detail?.lastError),
    ...ifKnown("values made null", detail?.unfitValues || null),
    ...(detail?.warnings ?? []).map((warning): [string, Cell] => ["warning", warning]),
    ["files", table.files],
    ["size", showSize(table.bytes)],
    ["catalog", detail && (detail.catalogUri ?? "built-in")],
    ...ifKnown("warehouse", detail?.warehouse),
    ...ifKnown("location", detail?.location),
  ]);
  const section = (titles: readonly string[], rows: readonly (readonly Cell[])[] = []) =>
    rows.length === 0 ? [] : [renderTable(titles, rows)];
  const partitions = detail?.partitions.map(({ partition, offset, end }) => [partition, offset, end]);
  const lost = gaps.map(({ partition, from, to, atMs }) => [partition, from, to - 1, atMs === undefined ? null : renderTime(atMs)]);
  const columns = detail?.columns.map(({ name, type }) => [name, type]);
  return [
    fields,
    ...section(["partition", "table offset", "uploaded end"], partitions),
    ...section(["partition", "first", "last", "noticed"], lost).map(
      (text) => `These offsets were deleted or compacted before the table had them:\n${text}`,
    ),
    ...section(["column", "type"], columns),
  ].join("\n");
}

export async function continueTable({ client, output, print }: BrokerSession, topic: string, isResumed: boolean): Promise<void> {
  const problem = await resumeTable(client, topic, !isResumed);
  const text = `${isResumed ? `resumed the table of topic ${topic}. It had` : `The table of topic ${topic} has`} stopped: ${problem.message}`;
  await print(output === "json" ? toJson({ topic, problem, isResumed }) : `${escapeControls(text)}\n`);
  if (!isResumed) throw lossNotAccepted("the table may keep such rows");
}

export async function removeTable({ client, output, print }: BrokerSession, topic: string, options: DataLossFlags): Promise<void> {
  const planned = await client.retrying(() => dropTable(client, topic, { isDryRun: true }));
  const isRefused = losesRows(planned) && !options.acceptDataLoss;
  const isDropped = !options.dryRun && !isRefused;
  // The drop is not retried. While `weir.table` is on, a dropped table is rebuilt, and a second attempt could drop that new table.
  const result = isDropped ? await dropTable(client, topic) : planned;
  const done = isDropped ? `${result.isOutside ? "forgot" : "dropped"} table ${result.table}\n` : "";
  const text = `${done}${describeDrop(result)}\n${options.dryRun ? "nothing was changed\n" : ""}`;
  await print(output === "json" ? renderJson({ ...result, isDropped }) : text);
  if (isRefused && !options.dryRun) throw lossNotAccepted("those rows are not needed");
}
