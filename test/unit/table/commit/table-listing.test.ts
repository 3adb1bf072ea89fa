import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { CommitRig, HOUR, MINUTE, SECOND, TOPIC } from "./commit-rig.ts";

const DAY = 24 * HOUR;
const refuse = (retryable: boolean) => () => Promise.reject(new Trouble({ code: "away", message: "m", retryable }));
const toMinutes = (rig: CommitRig) => Math.round(rig.describe()!.lagMs! / MINUTE);

test("any broker reports what the committer knows, and only the committer has the gauges", () => {
  const rig = new CommitRig({ brokers: 2 });
  rig.createTopic([2, 1]);
  rig.jobs.after = (result) => ({ ...result, errorRows: 1, lastError: "bad" });
  rig.upload(10, [0]);
  rig.run(SECOND);
  rig.upload(3);
  rig.run(10 * SECOND);
  const fields = rig.describe(TOPIC, 1)!;
  expect(fields).toMatchObject({ topic: TOPIC, namespace: "kafka", mode: "append", state: "current", committer: 2, lagOffsets: 6 });
  expect(fields).toMatchObject({ rows: 10, errorRows: 1, files: 1, bytes: 3_400, detail: { lastError: "bad", catalogUri: null } });
  expect(fields.detail?.partitions).toEqual([
    { partition: 0, offset: 10, end: 13 },
    { partition: 1, offset: null, end: 3 },
  ]);
  expect(fields.detail?.columns[1]).toEqual({ name: "_kafka_offset", type: "long" });
  const names = ["lag_seconds", "lag_offsets", "interval_seconds", "stopped", "files", "size_bytes", "commits_total"];
  const read = (nodeId: number) => names.map((name) => Math.round(rig.broker(nodeId).readMetric(`weir_table_${name}`) ?? -1));
  expect([read(2), read(1)]).toEqual([[10, 6, 60, 0, 1, 3_400, 1], names.map(() => -1)]);
  rig.cluster.move(TOPIC, 0, 1);
  rig.run(SECOND);
  expect(read(2)).toEqual([-1, -1, -1, -1, -1, -1, 1]);
});

test.each([false, true])("gc.enabled=false is reported and logged once, unless the catalog maintains the table (%p)", (maintains) => {
  const rig = new CommitRig({ isOutside: true });
  rig.catalog.maintains = maintains;
  rig.start(1);
  rig.createTopic([1]);
  const runWith = (value: string) => {
    const change = rig.catalog.change(TOPIC, (table) => ({ ...table, properties: { ...table.properties, "gc.enabled": value } }));
    rig.wait(change);
    for (let count = 0; count < 3; count++) {
      rig.upload(1);
      rig.run(HOUR);
    }
    return rig.describe();
  };
  rig.run(SECOND);
  const kept = { code: "table-files-kept", remedy: expect.stringContaining("Nessie GC") };
  expect(runWith("false")).toMatchObject({ state: "current", rows: 3, problem: maintains ? null : kept });
  expect(runWith("true")).toMatchObject({ state: "current", rows: 6, problem: null });
  expect(rig.listLogged("table.files-kept").map(({ fields }) => fields.topic)).toEqual(maintains ? [] : [TOPIC]);
});

test("a table whose committer is silent or missing is unknown, and a topic without a table is left out", () => {
  const rig = new CommitRig({ brokers: 2 });
  rig.createTopic([2]);
  rig.createTopic([1], { "weir.table": "off" }, "plain");
  rig.run(SECOND);
  rig.broker(2).process.pause();
  expect(rig.describe()).toMatchObject({ state: "unknown", committer: 2, lagMs: null, rows: null, problem: { code: "peer-unreachable" } });
  rig.cluster.editBroker(2, { isFenced: true });
  expect(rig.describe()).toMatchObject({ state: "unknown", committer: null, problem: { code: "partition-offline" } });
  expect(rig.describe("plain")).toBeUndefined();
});

test("a table that is off is loaded once a minute, and is still listed if that fails", () => {
  const rig = new CommitRig();
  rig.createTopic([1]);
  rig.upload(10);
  rig.run(SECOND);
  rig.cluster.configure(TOPIC, { "weir.table": "off" });
  rig.upload(5);
  const { load } = rig.catalog.calls;
  for (let count = 0; count < 3; count++) expect(rig.describe()).toMatchObject({ state: "off", rows: 10, lagOffsets: 5, lagMs: null });
  expect(rig.catalog.calls.load).toBe(load + 1);
  rig.run(MINUTE);
  rig.catalog.before = () => new Promise(() => {});
  expect(rig.describe()).toMatchObject({ state: "off", rows: null, problem: { code: "table-busy" } });
});

describe("the lag", () => {
  function startTable(): CommitRig {
    const rig = new CommitRig({ brokers: 2 });
    rig.createTopic([1]);
    rig.upload(10);
    rig.run(SECOND);
    return rig;
  }

  test("of an idle table is 0, and begins with the next upload, also for a new committer", () => {
    const rig = startTable();
    rig.run(DAY);
    expect(rig.describe()).toMatchObject({ lagMs: 0, lagOffsets: 0 });
    rig.jobs.before = refuse(true);
    rig.upload(1);
    rig.run(2 * MINUTE);
    expect(toMinutes(rig)).toBe(2);
    rig.cluster.move(TOPIC, 0, 2);
    rig.run(MINUTE);
    expect(toMinutes(rig)).toBe(3);
  });

  test.each([-400, 0, 400])("of a stopped table grows across a restart, with timestamps that are %d days off", (days) => {
    const rig = startTable();
    rig.jobs.before = refuse(false);
    for (let count = 0; count < 100; count++) {
      rig.upload(1, undefined, { timestampMs: rig.world.clock.wallMs() + days * DAY });
      rig.run(MINUTE);
    }
    expect(toMinutes(rig)).toBe(100);
    rig.start(1);
    rig.run(MINUTE);
    expect([rig.describe()?.state, toMinutes(rig)]).toEqual(["stopped", 101]);
  });

  test("of a new table counts from its beginning, however old the records are", () => {
    const rig = new CommitRig();
    rig.createTopic([1], { "weir.table": "off" });
    rig.upload(1e9);
    rig.run(DAY);
    rig.cluster.configure(TOPIC, { "weir.table": "append" });
    rig.run(5 * MINUTE);
    rig.start(1);
    rig.run(MINUTE);
    expect([rig.describe()?.state, toMinutes(rig)]).toEqual(["behind", 6]);
  });

  test("falls while a table catches up, and is never less than the truth", () => {
    const rig = startTable();
    rig.jobs.getStableEnd = () => 10;
    for (let count = 0; count < 200; count++) {
      rig.upload(1);
      rig.run(MINUTE);
    }
    for (const minutes of [150, 50, 10]) {
      const lagBefore = toMinutes(rig);
      rig.jobs.getStableEnd = () => 210 - minutes;
      rig.runUntil(() => rig.getOffsets()[0] === 210 - minutes, 2 * MINUTE);
      rig.run(SECOND);
      expect(toMinutes(rig)).toBeWithin(minutes, Math.min(lagBefore, 1.4 * minutes + 4));
    }
  });

  test("is not known if the table cannot be loaded, and its metric grows all the same", () => {
    const rig = startTable();
    rig.catalog.before = refuse(true);
    rig.start(1);
    rig.run(10 * MINUTE);
    expect(rig.describe()).toMatchObject({ state: "waiting", lagMs: null, lagOffsets: null });
    expect(rig.broker().readMetric("weir_table_lag_seconds")).toBeWithin(599, 601);
  });
});
