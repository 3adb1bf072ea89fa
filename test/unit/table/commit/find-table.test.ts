import { describe, expect, test } from "bun:test";
import { findTopicTableError } from "../../../../src/config/tables/topic-table.ts";
import { TABLE_BINDINGS } from "../../../../src/metadata/maps/table-bindings.ts";
import { TENANTS } from "../../../../src/metadata/maps/tenants.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import { CommitRig, MINUTE, type RigOptions, SECOND, TOPIC } from "./commit-rig.ts";

function startTable(options: RigOptions = {}): CommitRig {
  const rig = new CommitRig(options);
  rig.createTopic([1], { "weir.table.interval.ms": "1000" });
  rig.upload(10);
  rig.run(SECOND);
  return rig;
}

/** Does what a command of the table's remedy does. */
function follow(rig: CommitRig, command: "config set" | "table drop", topicId = TOPIC): void {
  const { remedy } = rig.describe(topicId)!.problem!;
  const topic = rig.cluster.image.getTopicById(topicId)!;
  if (command === "table drop") {
    expect(remedy).toContain(`\`weir table drop ${topic.name}\``);
    if (rig.catalog.knowsChanges) rig.dropTable(TABLE_BINDINGS.get(rig.cluster.image, topicId)!.name);
    rig.wait(rig.broker().committers.forget(topicId));
  } else {
    const [, name, key = "", value = ""] = /`weir config set topic (\S+) (\S+)=(\S+)`/.exec(remedy!)!;
    expect(name).toBe(topic.name);
    rig.cluster.configure(topicId, { [key]: value });
    expect(findTopicTableError(rig.cluster.image.getTopicById(topicId)!)).toBeUndefined();
  }
  rig.run(2 * SECOND);
}

function expectStop(rig: CommitRig, code: string, topicId = TOPIC): void {
  const jobs = rig.jobs.log.length;
  rig.upload(10, undefined, { topicId });
  rig.run(5 * MINUTE);
  expect(rig.describe(topicId)).toMatchObject({ state: "stopped", problem: { code } });
  expect([rig.jobs.log.length, rig.listLogged("table.stopped").length]).toEqual([jobs, 1]);
}

test("a name that has become a tenant's meanwhile stops a new table, and none that exists", () => {
  const rig = startTable();
  const { cluster } = rig;
  rig.createTopic([1], {}, "shop_early");
  rig.run(2 * SECOND);
  cluster.alter(TENANTS.change(cluster.image, "shop", [["shop", { name: "shop", admins: [], limits: {}, isClosed: false }]]));
  for (const name of ["shop_late", "shop.own"]) rig.createTopic([1], {}, name);
  expectStop(rig, "table-name-taken", "shop_late");
  expect(["shop_early", "shop.own"].map((name) => rig.describe(name)?.problem)).toEqual([null, null]);
});

describe("conflicts over a table's name, mode or catalog", () => {
  test("of two topics that derive one name, the first keeps it, also while it is off", () => {
    const rig = startTable();
    rig.cluster.configure(TOPIC, { "weir.table": "off" });
    rig.createTopic([1], {}, "Orders");
    expectStop(rig, "table-name-taken", "Orders");
    follow(rig, "config set", "Orders");
    expect(rig.describe("Orders")).toMatchObject({ name: "orders_2", state: "current", rows: 10 });
    expect(rig.describe()).toMatchObject({ name: "orders", state: "off", rows: 10 });
  });

  test("of two topics that begin at once, one gets the name, and the other has no binding", () => {
    const rig = new CommitRig({ brokers: 2 });
    rig.createTopic([1], {}, "a.b");
    rig.createTopic([2], {}, "a-b");
    rig.run(SECOND);
    expect(["a.b", "a-b"].map((topicId) => rig.describe(topicId)?.state).sort()).toEqual(["current", "stopped"]);
    expect({ creates: rig.catalog.calls.create, bindings: TABLE_BINDINGS.resources(rig.cluster.image).toArray().length }).toEqual({
      creates: 2,
      bindings: 1,
    });
  });

  const changes = [
    ["mode", { "weir.table": "upsert" }, { mode: "upsert" }],
    ["name", { "weir.table.name": "sales" }, { name: "sales" }],
  ] as const;
  for (const [what, configs, rebuilt] of changes) {
    test.each(["config set", "table drop"] as const)(`a changed ${what} stops the table, and \`weir %s\` ends that`, (command) => {
      const rig = startTable();
      rig.jobs.isTombstone = () => false;
      rig.jobs.getKey = (offset) => offset;
      rig.cluster.configure(TOPIC, configs);
      expectStop(rig, `table-${what}-changed`);
      expect(rig.describe()).toMatchObject({ name: "orders", mode: "append", rows: 10, lagOffsets: 10 });
      follow(rig, command);
      const expected = { name: "orders", mode: "append", ...(command === "table drop" ? rebuilt : {}) };
      expect(rig.describe()).toMatchObject({ ...expected, state: "current", rows: 20 });
      expect([...rig.catalog.tables.keys()]).toEqual([expected.name]);
    });
  }

  test("a changed mode of an outside table needs a drop in its catalog", () => {
    const rig = startTable({ isOutside: true });
    rig.cluster.configure(TOPIC, { "weir.table": "upsert" });
    expectStop(rig, "table-mode-changed");
    expect(rig.describe()?.problem?.remedy).toContain("drop kafka.orders in its catalog");
    rig.dropTable();
    rig.run(MINUTE + SECOND);
    expect(rig.describe()).toMatchObject({ state: "current", mode: "upsert", lagOffsets: 0 });
  });

  test("a broker with another catalog or namespace stops the table, until the role moves or the table is dropped", () => {
    const rig = startTable({ brokers: 2, isOutside: true });
    rig.start(2, "another");
    rig.cluster.move(TOPIC, 0, 2);
    expectStop(rig, "table-catalog-changed");
    expect(rig.describe()).toMatchObject({ lagMs: null, rows: null });
    rig.cluster.move(TOPIC, 0, 1);
    rig.catchUp(SECOND);
    rig.cluster.move(TOPIC, 0, 2);
    rig.run(SECOND);
    follow(rig, "table drop");
    expect({ state: rig.describe()?.state, catalog: TABLE_BINDINGS.get(rig.cluster.image, TOPIC)?.catalog }).toEqual({
      state: "current",
      catalog: "another",
    });
  });
});

describe("an undeleted topic", () => {
  test("continues its table in an outside catalog", () => {
    const rig = startTable({ isOutside: true });
    rig.cluster.undelete(TOPIC, "second", 10);
    rig.upload(5, undefined, { topicId: "second" });
    rig.run(3 * SECOND);
    expect([rig.readRows(), rig.lake.metadata.properties["weir.topic-id"]]).toEqual([[[0, 0, 15]], "second"]);
  });

  test("gets rows at offsets that its table had passed as a gap beyond the last upload", () => {
    const rig = startTable({ isOutside: true });
    const properties = { ...rig.lake.metadata.properties, "weir.offsets": "13" };
    rig.wait(rig.catalog.change(TOPIC, (metadata) => ({ ...metadata, properties })));
    rig.cluster.undelete(TOPIC, "second", 10);
    rig.upload(5, undefined, { topicId: "second" });
    rig.run(3 * SECOND);
    expect(rig.readRows()).toEqual([[0, 0, 15]]);
  });
});

describe("a topic that is created again", () => {
  function createAgain(options: RigOptions): CommitRig {
    const rig = startTable(options);
    rig.cluster.deleteTopic(TOPIC);
    rig.createTopic([1], {}, TOPIC, "second");
    return rig;
  }

  test("gets a new table in the built-in catalog, where the former one went with its topic", () => {
    const rig = createAgain({});
    rig.upload(3, undefined, { topicId: "second" });
    rig.dropTable();
    rig.run(2 * SECOND);
    expect(rig.readRows()).toEqual([[0, 0, 3]]);
    expect(TABLE_BINDINGS.resources(rig.cluster.image).toArray()).toEqual(["second"]);
  });

  test("is stopped by the former table of an outside catalog, which stays as it is", () => {
    const rig = createAgain({ isOutside: true });
    expectStop(rig, "table-name-taken", "second");
    follow(rig, "config set", "second");
    expect({ newTableOffsets: rig.getOffsets("orders_2"), formerTableRows: rig.readRows() }).toEqual({
      newTableOffsets: [10],
      formerTableRows: [[0, 0, 10]],
    });
  });

  test("is stopped, like any topic, by a table that Weir has not created", () => {
    const rig = new CommitRig({ isOutside: true });
    rig.wait(rig.catalog.create(TOPIC, "", { schema: FIRST_SCHEMA, spec: { "spec-id": 0, fields: [] }, properties: {} }));
    rig.createTopic([1]);
    expectStop(rig, "table-name-taken");
    expect(rig.describe()?.problem?.message).toContain("Weir has not created it");
  });
});

test("`off` keeps the table, and on again continues it", () => {
  const rig = startTable();
  const { "table-uuid": uuid } = rig.lake.metadata;
  rig.cluster.configure(TOPIC, { "weir.table": "off" });
  rig.upload(5);
  rig.run(120 * MINUTE);
  expect([rig.jobs.log.length, rig.sweepsMs.length]).toEqual([1, 0]);
  rig.cluster.configure(TOPIC, { "weir.table": "append" });
  rig.catchUp(SECOND);
  expect([rig.lake.metadata["table-uuid"], rig.readRows()]).toEqual([uuid, [[0, 0, 15]]]);
});

test.each([0, 12, 500])("an idle table that is dropped is rebuilt from the log start, if its binding goes %d ms later", (pauseMs) => {
  const rig = startTable();
  rig.cluster.deleteRecords(TOPIC, 0, 4);
  rig.dropTable();
  rig.run(pauseMs);
  rig.wait(rig.broker().committers.forget(TOPIC));
  rig.run(2 * SECOND);
  expect(rig.describe()).toMatchObject({ state: "current", gaps: [] });
  expect([rig.readRows(), TABLE_BINDINGS.get(rig.cluster.image, TOPIC)?.name]).toEqual([[[0, 4, 10]], TOPIC]);
});

test("the results for a dropped table do not reach the next one", () => {
  const rig = startTable();
  rig.jobs.maxRows = 20_000;
  rig.upload(400_000);
  rig.run(1_500);
  rig.dropTable();
  rig.catchUp();
  expect(rig.readRows()).toEqual([[0, 0, 400_010]]);
});

test("a broker that is not the controller removes the binding of a deleted topic later", () => {
  const rig = startTable({ brokers: 2 });
  rig.broker(1).process.kill("test");
  rig.cluster.deleteTopic(TOPIC);
  rig.run(MINUTE + SECOND);
  expect(TABLE_BINDINGS.get(rig.cluster.image, TOPIC)).toBeUndefined();
});

describe("a cluster in another place", () => {
  function startElsewhere(): CommitRig {
    const rig = startTable({ isOutside: true });
    rig.start(1, undefined, "s3://second");
    expectStop(rig, "table-of-other-cluster");
    return rig;
  }

  test("neither commits to an outside table nor sweeps it, and can begin one of its own", () => {
    const rig = startElsewhere();
    rig.run(120 * MINUTE);
    expect(rig.sweepsMs).toEqual([]);
    follow(rig, "config set");
    expect({ formerTable: rig.getOffsets(), newTable: rig.getOffsets("orders_2") }).toEqual({ formerTable: [10], newTable: [20] });
  });

  test("continues the table when its property says that the cluster has moved", () => {
    const rig = startElsewhere();
    expect(rig.describe()?.problem?.remedy).toContain("weir.home to s3://second");
    rig.wait(rig.lake.edit(({ properties }) => ({ properties: { ...properties, "weir.home": "s3://second" } })));
    rig.catchUp();
    expect(rig.readRows()).toEqual([[0, 0, 20]]);
  });
});
