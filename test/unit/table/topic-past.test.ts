/** Tables of topics that were forked, have grown or have lost records, in a whole broker. */
import { expect, test } from "bun:test";
import { FORK_AT, FORK_SOURCE, UNDELETE_SOURCE } from "../../../src/config/fork-settings.ts";
import { GROWTHS } from "../../../src/metadata/maps/topic-history.ts";
import {
  createPartitionsApi,
  newCreatePartitionsRequest,
  newCreatePartitionsTopic,
} from "../../../src/protocol/messages/create-partitions.ts";
import { SCHEMAS_CALL } from "../../../src/protocol/registry-request.ts";
import { DROP_TABLE_CALL, RESUME_TABLE_CALL, TABLES_CALL } from "../../../src/protocol/tables/table-calls.ts";
import { MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { createTopicRaw, deleteRecordsRaw, deleteTopicRaw } from "../../support/raw-client.ts";
import { configure } from "../maintenance/paging/paged-broker.ts";
import { TableBroker } from "./table-broker.ts";

const UPSERT = { "weir.table": "upsert", "weir.table.interval.ms": "5000" };
const stoppedBy = (code: string) => ({ state: "stopped", problem: { code, remedy: expect.stringContaining("`weir table resume ") } });

function run(work: (broker: TableBroker) => Promise<void>): Promise<void> {
  return TableBroker.runTables([], async (broker) => {
    await broker.createTopic("t", UPSERT);
    await work(broker);
  });
}

async function grow({ running }: TableBroker, count: number): Promise<void> {
  const topics = [newCreatePartitionsTopic({ name: "t", count, assignments: null })];
  const { results } = await running.client.request(createPartitionsApi, 3, newCreatePartitionsRequest({ topics, timeoutMs: 30_000 }));
  expect(results).toMatchObject([{ errorCode: 0 }]);
}

async function resume(broker: TableBroker): Promise<void> {
  expect(await broker.ask(RESUME_TABLE_CALL, { topic: "t", isDryRun: false })).toHaveProperty("passed");
  await broker.clock.sleep(10_000);
}

async function copy(broker: TableBroker, name: string, configs: Record<string, string>): Promise<void> {
  expect((await createTopicRaw(broker.connection, name, { partitions: -1, configs })).errorMessage).toBeNull();
  await broker.clock.sleep(MINUTE_MS);
}

const readDetail = async (broker: TableBroker, topic = "t") =>
  (await broker.ask(TABLES_CALL, { topics: [topic], hasDetail: true })).tables[0]!.detail!;

test("an upsert table that has missed a record is resumed with its rows, and stops again at the next gap", () =>
  run(async (broker) => {
    const miss = async (endOffset: number): Promise<void> => {
      await configure(broker, "t", "weir.table", "off");
      await broker.put("a", "missed");
      await deleteRecordsRaw(broker.connection, "t", endOffset);
      await configure(broker, "t", "weir.table", "upsert");
      await broker.put("c", "1");
      expect(await broker.describe()).toMatchObject(stoppedBy("table-changes-lost"));
    };
    for (const key of "ab") await broker.put(key, "1");
    await miss(3);
    await resume(broker);
    expect(await broker.describe()).toMatchObject({ state: "current", rows: 3, gaps: [{ partition: 0, from: 2, to: 3 }] });
    await miss(5);
  }));

test("more partitions stop an upsert table, a rebuilt one and that of a fork, and a resumed one has a warning", () =>
  run(async (broker) => {
    await broker.produce("t", { values: ["not uploaded yet"], keys: ["a"] });
    await grow(broker, 2);
    await broker.put("b", "1");
    expect(await broker.describe()).toMatchObject(stoppedBy("table-keys-changed"));
    await broker.ask(DROP_TABLE_CALL, { topic: "t", isDryRun: false });
    await copy(broker, "fork", { [FORK_SOURCE]: "t", [FORK_AT]: "2,0", ...UPSERT });
    for (const topic of ["t", "fork"]) expect(await broker.describe(topic)).toMatchObject(stoppedBy("table-keys-changed"));
    await resume(broker);
    await broker.restart([]);
    await broker.put("c", "1");
    expect(await broker.describe()).toMatchObject({ state: "current", rows: 3 });
    expect((await readDetail(broker)).warnings).toEqual([expect.stringContaining("two rows")]);
    await grow(broker, 3);
    await broker.put("d", "1");
    expect(await broker.describe()).toMatchObject(stoppedBy("table-keys-changed"));
  }));

test("more partitions do not stop a table that has no record from before them", () =>
  run(async (broker) => {
    await grow(broker, 2);
    await broker.put("a", "1");
    expect(await broker.describe()).toMatchObject({ state: "current", rows: 1 });
    await grow(broker, 3);
    await deleteRecordsRaw(broker.connection, "t", 1);
    await broker.ask(DROP_TABLE_CALL, { topic: "t", isDryRun: false });
    for (const key of "bc") await broker.put(key, "1");
    expect([await broker.describe(), await readDetail(broker)]).toMatchObject([{ state: "current", rows: 2 }, { warnings: [] }]);
    const { metadata } = broker.running;
    await metadata.deleteTopics([metadata.image.getTopic("t")!.topicId], MINUTE_MS, true);
    expect([...GROWTHS.resources(metadata.image)]).toEqual([]);
  }));

test("the schemas of keys and the count of values that became null survive a restart", () =>
  run(async (broker) => {
    const wrap = (type: string, id: unknown) =>
      JSON.stringify({ schema: { type: "struct", fields: [{ type, field: "id" }] }, payload: { id } });
    await broker.put(wrap("int32", 1), wrap("int64", 1e30));
    await broker.restart([]);
    await broker.put(wrap("int64", 1), wrap("double", 1.5));
    expect(await broker.describe()).toMatchObject({ state: "current", rows: 1 });
    expect(await readDetail(broker)).toMatchObject({ unfitValues: 1, warnings: [expect.stringContaining("id, id__double")] });
  }));

test("a fork, its fork and an undeleted topic get typed rows by the subjects of their sources, and another topic does not", () =>
  run(async (broker) => {
    const schema = JSON.stringify({ type: "record", name: "R", fields: [{ name: "id", type: "int" }] });
    const body = Buffer.from(JSON.stringify({ schema }));
    expect((await broker.ask(SCHEMAS_CALL, { method: "POST", target: "/subjects/t-value/versions", body })).status).toBe(200);
    await broker.createTopic("other", UPSERT);
    for (const topic of ["t", "other"]) await broker.put("a", "\0\0\0\0\x01\x02", topic);
    await copy(broker, "first", { [FORK_SOURCE]: "t", [FORK_AT]: "1" });
    await deleteTopicRaw(broker.connection, "t");
    await copy(broker, "back", { [UNDELETE_SOURCE]: "t" });
    await copy(broker, "second", { [FORK_SOURCE]: "first", [FORK_AT]: "1", ...UPSERT });
    await broker.put("b", "\0\0\0\0\x01\x04", "back");
    expect(await Promise.all(["second", "back", "other"].map((topic) => broker.describe(topic)))).toMatchObject([
      { rows: 1, errorRows: 0 },
      { rows: 2, errorRows: 0 },
      { rows: 1, errorRows: 1 },
    ]);
  }));
