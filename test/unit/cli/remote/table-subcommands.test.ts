/** `weir table` against scripted answers. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import type { BrokerSession } from "../../../../src/cli/remote/broker-session.ts";
import { continueTable, findConsoleUrl, removeTable, showTable, showTables } from "../../../../src/cli/remote/tables/table-command.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../../src/client/kafka-client.ts";
import type { Tagged } from "../../../../src/protocol/own-tags.ts";
import {
  DROP_TABLE_CALL,
  type DroppedTable,
  RESUME_TABLE_CALL,
  TABLES_CALL,
  type TablesAnswer,
} from "../../../../src/protocol/tables/table-calls.ts";
import { SkippingClock } from "../../client/links/scripted-sides.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { makeTableFields } from "../../support/table-fields.ts";

const listener = { host: "", port: 8080, hasTls: false };
const ANSWER: TablesAnswer = {
  tables: [makeTableFields("orders")],
  obstacle: null,
  door: { listener, consoleUrl: null },
  reading: { outside: null, login: { kind: "none" }, files: "folder" },
};
const WHOLE = { topic: "orders", table: "kafka.orders", isOutside: false, isRebuilt: true, deletedOffsets: 0, isCompacted: false };
const STOP = { code: "table-changes-lost", message: "offsets were deleted", remedy: null };

/** Without an answer, the server does not know the call. */
function script(tables?: TablesAnswer, dropped?: DroppedTable) {
  const seen = { output: "", warnings: [] as string[], drops: 0, resumes: 0 };
  const request = async (_: unknown, message: Tagged) => {
    const resume = RESUME_TABLE_CALL.request.read(message);
    if (resume?.isDryRun === false) seen.resumes++;
    if (resume !== undefined) return { errorCode: 0, unknownTaggedFields: RESUME_TABLE_CALL.answer.write({ passed: STOP }) };
    const drop = DROP_TABLE_CALL.request.read(message);
    if (drop?.isDryRun === false) seen.drops++;
    const asked = TABLES_CALL.request.read(message)?.topics;
    const listed = tables && { ...tables, tables: tables.tables.filter(({ topic }) => asked?.includes(topic) ?? true) };
    const fields = drop === undefined ? listed && TABLES_CALL.answer.write(listed) : dropped && DROP_TABLE_CALL.answer.write({ dropped });
    return { errorCode: 0, unknownTaggedFields: fields };
  };
  const options: Partial<KafkaClientOptions> = { clock: new SkippingClock(), random: new SeededRandom(1), retries: 1, retryBackoffMs: 1 };
  const stubs = { any: async () => ({ request, place: { host: "broker-1" } }), topics: async () => [] };
  const client = Object.assign(new KafkaClient(options as KafkaClientOptions), stubs);
  const print = async (text: string | Uint8Array): Promise<boolean> => {
    seen.output += text;
    return true;
  };
  const session: BrokerSession = { client, registry: undefined, output: "table", print, warn: (text) => void seen.warnings.push(text) };
  return { session, seen };
}

test("a description has the remedy, the gaps, the columns and the lines for DuckDB", async () => {
  const problem = { code: "table-renamed", message: "its name has changed", remedy: "set it back" };
  const gaps = [{ partition: 0, from: 3, to: 7, atMs: 0 }];
  const { session, seen } = script({ ...ANSWER, tables: [makeTableFields("orders", { state: "stopped", problem, gaps })] });
  expect(await showTable(session, "orders")).toBeUndefined();
  const lines = seen.output.split("\n").map((line) => line.trim().replace(/ +/g, " "));
  const attach = "ATTACH '' AS weir (TYPE iceberg, ENDPOINT 'http://broker-1:8080/iceberg', AUTHORIZATION_TYPE 'none');";
  for (const line of ["remedy set it back", "last error not JSON", "0 3 6 1970-01-01T00:00:00Z", "amount long", attach]) {
    expect(lines).toContain(line);
  }
});

test("a description has the warnings, and counts the values that became null", async () => {
  const table = makeTableFields("orders");
  const { session, seen } = script({
    ...ANSWER,
    tables: [{ ...table, detail: { ...table.detail!, unfitValues: 3, warnings: ["a\x1b[2J"] } }],
  });
  await showTable(session, "orders");
  expect(seen.output).toMatch(/values made null +3\nwarning +a\\/);
});

test("a table is resumed only with --accept-data-loss, and both answers name the loss", async () => {
  const { session, seen } = script();
  await expect(continueTable(session, "orders", false)).rejects.toMatchObject({ code: "data-loss-not-accepted" });
  expect(seen.resumes).toBe(0);
  expect([await continueTable(session, "orders", true), seen.resumes]).toEqual([undefined, 1]);
  expect(seen.output.match(/offsets were deleted/g)).toHaveLength(2);
});

test("a description warns that no reader reaches a table in memory", async () => {
  const table = makeTableFields("orders");
  const warn = async (location: string) => {
    const { session, seen } = script({ ...ANSWER, tables: [{ ...table, detail: { ...table.detail!, location } }] });
    await showTable(session, "orders");
    return seen.warnings;
  };
  expect([await warn("memory:/orders"), await warn("file:///orders")]).toEqual([[expect.stringContaining("without --memory")], []]);
});

test("the name of a table leads to its topic", async () => {
  const { session } = script({ ...ANSWER, tables: [makeTableFields("Shop.orders", { name: "shop_orders" })] });
  const unknown = new Trouble({ code: "unknown-topic-or-partition", message: "it does not exist", retryable: false });
  session.client.topics = () => Promise.reject(unknown);
  for (const name of ["shop_orders", "kafka.shop_orders"]) {
    await expect(showTable(session, name)).rejects.toMatchObject({ code: unknown.code, remedy: "run `weir table describe Shop.orders`" });
  }
  await expect(showTable(session, "other")).rejects.toBe(unknown);
});

test("readers get the address of the console, or that of the listener", () => {
  expect([
    findConsoleUrl({ listener, consoleUrl: "https://tools.example.com/weir" }, "b"),
    findConsoleUrl({ listener: { ...listener, hasTls: true }, consoleUrl: null }, "::1"),
    findConsoleUrl({ listener: { ...listener, host: "10.0.0.1" }, consoleUrl: null }, "b"),
  ]).toEqual(["https://tools.example.com/weir", "https://[::1]:8080", "http://10.0.0.1:8080"]);
});

test("text from records and catalogs cannot command the terminal or forge a line", async () => {
  const text = "\u001b[2J\u009b\nforged";
  const table = makeTableFields("orders", { problem: { code: text, message: text, remedy: text } });
  const detail = { ...table.detail!, lastError: text, location: text, columns: [{ name: text, type: text }] };
  const { session, seen } = script({ ...ANSWER, tables: [{ ...table, detail }] });
  for (const output of ["table", "json"] as const) {
    await showTables({ ...session, output });
    await showTable({ ...session, output }, "orders");
  }
  expect(seen.output).toContain("\\x1b[2J");
  expect(seen.output).not.toMatch(/[^\P{Cc}\n]|\nforged/u);
});

test.each<[Partial<DroppedTable>, boolean, string]>([
  [{}, false, "still has the records of all rows"],
  [{ deletedOffsets: 1_500 }, true, "(offsets: 1,500). Their rows are lost for good"],
  [{ isCompacted: true }, true, "Log compaction has removed"],
  [{ mayLackSchemas: true }, true, "A schema was deleted permanently"],
  [{ isOutside: true, deletedOffsets: 9 }, false, "where it stays"],
])("the drop of %j needs --accept-data-loss: %p", async (facts, needsConsent, words) => {
  const { session, seen } = script(undefined, { ...WHOLE, ...facts });
  expect([await removeTable(session, "orders", { dryRun: true, acceptDataLoss: true }), seen.drops]).toEqual([undefined, 0]);
  expect(seen.output).toContain(words);
  const outcome = await removeTable(session, "orders", { dryRun: false, acceptDataLoss: false }).catch(({ code }) => code);
  expect([outcome, seen.drops]).toEqual(needsConsent ? ["data-loss-not-accepted", 0] : [undefined, 1]);
  await removeTable(session, "orders", { dryRun: false, acceptDataLoss: true });
  expect(seen.drops).toBe(needsConsent ? 1 : 2);
});

test("a server without tables lists none and says why, and no drop is reported", async () => {
  const { session, seen } = script();
  expect([await showTables(session), seen.warnings]).toEqual([undefined, [expect.stringContaining("not Weir")]]);
  await expect(showTable(session, "orders")).rejects.toMatchObject({ code: "no-table", remedy: expect.stringContaining("not Weir") });
  await expect(removeTable(session, "orders", { dryRun: false, acceptDataLoss: true })).rejects.toThrow("was not dropped");
});
