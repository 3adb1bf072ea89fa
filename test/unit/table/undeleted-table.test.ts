// Slow: `npm test` leaves this file to CI.
/** The table of a deleted topic, in a whole broker. It has rows that the topic has lost, so it cannot be built again. */
import { expect, test } from "bun:test";
import { UNDELETE_ID, UNDELETE_SOURCE } from "../../../src/config/fork-settings.ts";
import { TABLE_BINDINGS } from "../../../src/metadata/maps/table-bindings.ts";
import { TABLE_POINTERS } from "../../../src/metadata/maps/table-pointers.ts";
import { REGISTRY_NOTES } from "../../../src/metadata/registry-notes.ts";
import { DROP_TABLE_CALL } from "../../../src/protocol/tables/table-calls.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { createTopicRaw, deleteRecordsRaw, deleteTopicRaw } from "../../support/raw-client.ts";
import { configure } from "../maintenance/paging/paged-broker.ts";
import { TableBroker } from "./table-broker.ts";

const SETTINGS = [`deleted.topic.retention.ms=${HOUR_MS}`];
const TABLE = { "weir.table": "append", "weir.table.interval.ms": "5000" };

/** Topic t has the keys a and b in its table only. */
function run(settings: Record<string, string>, work: (broker: TableBroker, topicId: string) => Promise<void>): Promise<void> {
  return TableBroker.runTables(SETTINGS, async (broker) => {
    await broker.createTopic("t", { ...TABLE, ...settings });
    for (const key of "ab") await broker.put(key, "1");
    await deleteRecordsRaw(broker.connection, "t", 2);
    await work(broker, broker.running.metadata.image.getTopic("t")!.topicId);
  });
}

async function undelete(broker: TableBroker, name: string, settings: Record<string, string> = {}): Promise<string | null> {
  const configs = { [UNDELETE_SOURCE]: "t", ...settings };
  return (await createTopicRaw(broker.connection, name, { partitions: -1, configs })).errorMessage;
}

test.each([
  ["append", 4],
  ["upsert", 3],
])("an %s table comes back after a restart, with its rows and settings, and gets what it lacked", (mode, rows) =>
  run({ "weir.table": mode, "weir.table.name": "sales" }, async (broker) => {
    broker.isStoreAway = true;
    await broker.put("c", "1");
    await deleteTopicRaw(broker.connection, "t");
    broker.isStoreAway = false;
    await broker.restart(SETTINGS);
    await broker.clock.sleep(10 * MINUTE_MS);
    expect(await undelete(broker, "t")).toBeNull();
    await broker.put("a", "2");
    expect(await broker.describe()).toMatchObject({ name: "sales", mode, state: "current", rows, gaps: [] });
    expect(broker.running.metadata.image.getTopic("t")!.configs.get("weir.table.interval.ms")).toBe("5000");
  }),
);

test("a new topic of that name gets a new table, and the former table comes back under another name", () =>
  run({ "weir.table.name": "sales" }, async (broker) => {
    await deleteTopicRaw(broker.connection, "t");
    await broker.createTopic("t", { ...TABLE, "weir.table.name": "sales" });
    await broker.put("x", "1");
    expect(await undelete(broker, "back", { "weir.table.name": "sales" })).toContain("Set weir.table.name to another name");
    expect(await undelete(broker, "back")).toBeNull();
    await broker.put("c", "1", "back");
    expect([await broker.describe(), await broker.describe("back")]).toMatchObject([
      { name: "sales", rows: 1 },
      { name: "back", rows: 3 },
    ]);
  }));

test("a table that is off survives two deletions, and a later table of its name that was not dropped yet", () =>
  run({}, async (broker, topicId) => {
    const { metadata } = broker.running;
    await configure(broker, "t", "weir.table", "off");
    await deleteTopicRaw(broker.connection, "t");
    await broker.createTopic("t", TABLE);
    await broker.put("x", "1");
    await metadata.deleteTopics([metadata.image.getTopic("t")!.topicId], MINUTE_MS, true);
    expect(await undelete(broker, "t", { [UNDELETE_ID]: topicId })).toBeNull();
    await deleteTopicRaw(broker.connection, "t");
    expect(await undelete(broker, "t")).toBeNull();
    expect(await broker.describe()).toMatchObject({ state: "off", rows: 2 });
    await configure(broker, "t", "weir.table", "append");
    await broker.put("c", "1");
    expect([await broker.describe(), [...TABLE_POINTERS.resources(metadata.image)]]).toMatchObject([{ state: "current", rows: 3 }, ["t"]]);
  }));

test("a drop names the permanent deletion of a schema, if the table has typed columns and is older than that", () =>
  TableBroker.runTables(SETTINGS, async (broker) => {
    const { metadata } = broker.running;
    const mayLackSchemas = async (topic: string) => {
      const answer = await broker.ask(DROP_TABLE_CALL, { topic, isDryRun: true });
      return "dropped" in answer ? answer.dropped.mayLackSchemas === true : answer;
    };
    const schema = { type: "struct", fields: [{ field: "id", type: "int32" }] };
    const envelope = {
      type: "struct",
      fields: [
        { field: "op", type: "string" },
        { ...schema, field: "after" },
      ],
    };
    const begin = async (topic: string, mode: string, value: string) => {
      await broker.createTopic(topic, { ...TABLE, "weir.table": mode });
      await broker.put("a", value, topic);
    };
    const typed = JSON.stringify({ schema: envelope, payload: { op: "c", after: { id: 1 } } });
    await begin("typed", "debezium", typed);
    await begin("plain", "append", "1");
    expect(await mayLackSchemas("typed")).toBe(false);
    await metadata.alterConfigs(REGISTRY_NOTES.planChanges(metadata.image, [["purges", 1]]), MINUTE_MS);
    await begin("later", "debezium", typed);
    expect([await mayLackSchemas("typed"), await mayLackSchemas("plain"), await mayLackSchemas("later")]).toEqual([true, false, false]);
  }));

test("a table with the only copy of rows outlasts the time for an undeletion, and its files go a day after a drop", () =>
  run({}, async (broker) => {
    const count = () => [TABLE_POINTERS, TABLE_BINDINGS].map((table) => table.resources(broker.running.metadata.image).toArray().length);
    await deleteTopicRaw(broker.connection, "t");
    await broker.clock.sleep(3 * HOUR_MS);
    expect(count()).toEqual([1, 1]);
    await broker.ask(DROP_TABLE_CALL, { topic: "t", isDryRun: false });
    await broker.clock.sleep(30 * MINUTE_MS);
    expect([...broker.running.metadata.image.hiddenTopics()]).toEqual([]);
    expect(count()).toEqual([0, 0]);
    await broker.clock.sleep(DAY_MS);
    expect((await broker.tableStore.list("")).objects).toEqual([]);
  }));

test("a table whose topic had all its records ends with the time for an undeletion", () =>
  TableBroker.runTables(SETTINGS, async (broker) => {
    const count = () => TABLE_POINTERS.resources(broker.running.metadata.image).toArray().length;
    await broker.createTopic("t", TABLE);
    await broker.put("a", "1");
    await deleteTopicRaw(broker.connection, "t");
    await broker.clock.sleep(HOUR_MS - 5 * MINUTE_MS);
    expect(count()).toBe(1);
    await broker.clock.sleep(30 * MINUTE_MS);
    expect(count()).toBe(0);
  }));
