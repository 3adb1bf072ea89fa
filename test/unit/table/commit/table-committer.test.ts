import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { CommitRig, HOUR, MINUTE, SECOND, TOPIC } from "./commit-rig.ts";

const EACH_SECOND = { "weir.table.interval.ms": "1000" };
const lost = () => new Trouble({ code: "catalog-unavailable", message: "no answer", retryable: true });

/** Broker 1 stays the committer in its own eyes, while broker 2 gets the role. Partition 1 stays with broker 3. */
function splitRole(rig: CommitRig): void {
  rig.broker(1).metadata.catchUp();
  rig.broker(1).metadata.delayMs = 100 * HOUR;
  rig.run(10);
  rig.cluster.move(TOPIC, 0, 2);
}

/** Broker 1 has converted offsets of partition 1, and is paused before it gets the result. Broker 2 is the committer. */
function pauseWithResult(rig: CommitRig, kind: "convert" | "merge"): void {
  const answer = Promise.withResolvers<void>();
  let isHeld = false;
  rig.jobs.after = (result, { job }) => {
    if (job.kind !== kind || isHeld) return result;
    isHeld = true;
    return answer.promise.then(() => result);
  };
  rig.runUntil(() => isHeld, 2 * MINUTE);
  splitRole(rig);
  rig.broker(1).process.pause(true);
  answer.resolve();
}

describe("two committers", () => {
  test("both convert the same offsets, and the table has them once", () => {
    const rig = new CommitRig({ brokers: 3 });
    rig.createTopic([1, 3], EACH_SECOND);
    rig.upload(10, [1]);
    pauseWithResult(rig, "convert");
    rig.catchUp();
    rig.broker(1).process.wake();
    rig.run(MINUTE);
    expect(rig.commits.map(({ nodeId, outcome }) => `${nodeId} ${outcome}`)).toEqual(["2 done", "1 conflict"]);
    expect(rig.readRows()).toEqual([[1, 0, 10]]);
    expect(rig.broker(1).readMetric("weir_table_conflicts_total")).toBe(1);
  });

  test("a result that has lost a conflict with other partitions is committed without a new job", () => {
    const rig = new CommitRig({ brokers: 3 });
    rig.createTopic([1, 3], EACH_SECOND);
    rig.upload(10, [1]);
    pauseWithResult(rig, "convert");
    rig.jobs.before = ({ nodeId }) => nodeId === 3 && Promise.reject(lost());
    rig.upload(5, [0]);
    rig.run(10 * SECOND);
    rig.broker(1).process.wake();
    rig.run(SECOND);
    expect(rig.commits.map(({ nodeId, outcome }) => `${nodeId} ${outcome}`)).toEqual(["2 done", "1 conflict", "1 done"]);
    expect(rig.readRows()).toEqual(rig.expectRows());
  });

  test("a paused committer does not add a file that was swept meanwhile", () => {
    const rig = new CommitRig({ brokers: 3 });
    rig.createTopic([1, 3], { ...EACH_SECOND, "weir.table.history.ms": "0" });
    rig.upload(10, [1]);
    pauseWithResult(rig, "convert");
    const { path } = rig.jobs.log[0]!.result!.added[0]!;
    rig.jobs.before = ({ nodeId }) => nodeId === 3 && Promise.reject(lost());
    for (let count = 0; count < 15; count++) {
      rig.upload(1, [0]);
      rig.run(5 * MINUTE);
    }
    expect(rig.lake.has({ path })).toBe(false);
    rig.broker(1).process.wake();
    rig.run(MINUTE);
    const tries = rig.commits.filter(({ change }) => change.added.some((file) => file.path === path));
    expect(tries.map(({ outcome }) => outcome)).toEqual(["conflict"]);
    expect(rig.listLogged("table.result-dropped").map(({ fields }) => fields.cause)).toContain("floor");
    rig.jobs.before = () => {};
    rig.catchUp();
    expect(rig.readRows()).toEqual(rig.expectRows());
  });

  test("a merge does not revive a row that was replaced while it ran", () => {
    const rig = new CommitRig({ brokers: 3 });
    rig.jobs.getKey = (offset) => offset % 1_000;
    rig.jobs.isTombstone = () => false;
    rig.createTopic([1, 3], { ...EACH_SECOND, "weir.table": "upsert" });
    for (let count = 0; count < 9; count++) {
      rig.upload(100, [1]);
      rig.catchUp();
    }
    rig.upload(100, [1]);
    pauseWithResult(rig, "merge");
    rig.catalog.maintains = true;
    rig.upload(1, [1]);
    rig.catchUp();
    rig.broker(1).process.wake();
    rig.run(MINUTE);
    expect(rig.commits.find(({ change }) => change.offsets === undefined)).toMatchObject({ nodeId: 1, outcome: "conflict" });
    expect(rig.readRows()).toEqual([[1, 1, 1_001]]);
  });
});

describe("a commit whose outcome is unknown", () => {
  test.each(["has landed", "is lost", "lands after the reload"])("and that %s is in the table once, with the results after it", (fate) => {
    const rig = new CommitRig();
    rig.createTopic([1], EACH_SECOND);
    rig.jobs.maxRows = 10_000;
    rig.jobs.after = (result) => ({ ...result, errorRows: result.partitions.length });
    let late: (() => Promise<unknown>) | undefined;
    rig.beforeCommit = async (_nodeId, send) => {
      if (rig.commits.length === 3) await late?.();
      if (rig.commits.length !== 2) return;
      if (fate === "has landed") await send();
      if (fate === "lands after the reload") late = send;
      await rig.world.clock.sleep(500);
      throw lost();
    };
    rig.upload(500_000);
    rig.catchUp();
    rig.run(SECOND);
    expect(rig.commits[1]?.outcome).toBe("catalog-unavailable");
    expect(rig.readRows()).toEqual([[0, 0, 500_000]]);
    expect(rig.jobs.conversions.length).toBe(50);
    expect({ described: rig.describe()?.errorRows, metric: rig.broker().readMetric("weir_table_error_rows_total") }).toEqual({
      described: 50,
      metric: 50,
    });
  });
});

describe("committers that change faster than the interval", () => {
  test("commit once an interval, and sweep once an hour", () => {
    const rig = new CommitRig({ brokers: 2 });
    rig.createTopic([1], { "weir.table.interval.ms": String(10 * MINUTE) });
    for (let count = 0; count < 90; count++) {
      rig.upload(1);
      rig.cluster.move(TOPIC, 0, 1 + (count % 2));
      rig.run(2 * MINUTE - SECOND);
    }
    expect(rig.rowCommits.length).toBe(18);
    expect(new Set(rig.sweepsMs.map((atMs) => Math.round((atMs - rig.sweepsMs[0]!) / HOUR))).size).toBe(3);
    expect(rig.sweepsMs.length).toBeLessThanOrEqual(6);
  });

  test("commit their drafts of a backlog", () => {
    const rig = new CommitRig({ brokers: 3 });
    rig.createTopic([1, 3], { "weir.table.interval.ms": String(HOUR) });
    rig.jobs.maxRows = 200_000;
    rig.upload(1e9, [1]);
    for (let count = 0; count < 10; count++) {
      const before = rig.getOffsets()[1] ?? 0;
      rig.run(4 * SECOND);
      rig.cluster.move(TOPIC, 0, 2 - (count % 2));
      rig.run(SECOND);
      expect(rig.getOffsets()[1]).toBeGreaterThan(before);
    }
    expect(rig.readRows()).toEqual(rig.expectRows());
  });

  test.each([-30, 30])("are not held up by a last commit whose clock was %d days off", (days) => {
    const rig = new CommitRig({ brokers: 2 });
    rig.broker(1).process.wallOffsetMs = days * 24 * HOUR;
    rig.createTopic([1]);
    rig.upload(1);
    rig.run(SECOND);
    rig.cluster.move(TOPIC, 0, 2);
    rig.upload(1);
    rig.catchUp(SECOND);
  });
});

describe("the end of a committer", () => {
  function startBacklog(): CommitRig {
    const rig = new CommitRig();
    rig.createTopic([1]);
    rig.jobs.maxRows = 200_000;
    rig.upload(1e9);
    rig.run(10 * SECOND);
    return rig;
  }

  test("a drain commits the draft and waits for no job", () => {
    const rig = startBacklog();
    const jobs = rig.jobs.log.length;
    rig.broker().committers.beginDrain();
    rig.run(100);
    expect(rig.getOffsets()).toEqual([(jobs - 1) * 200_000]);
    rig.run(2 * HOUR);
    expect([rig.jobs.log.length, rig.sweepsMs.length]).toEqual([jobs, 0]);
  });

  test("a fenced broker writes nothing, and leaves no timer", () => {
    const rig = startBacklog();
    const requests = rig.requestCount;
    rig.broker().committers.beginDrain();
    rig.broker().committers.close();
    rig.run(SECOND);
    expect([rig.requestCount, rig.scheduler.step()]).toEqual([requests, false]);
  });

  test("it gives its draft up if the catalog stays away", () => {
    const rig = startBacklog();
    rig.catalog.before = () => Promise.reject(lost());
    rig.broker().committers.beginDrain();
    rig.run(MINUTE);
    expect(rig.scheduler.step()).toBe(false);
  });
});

test("without its catalog a table waits, converts nothing more, and goes on by itself", () => {
  const rig = new CommitRig({ isOutside: true });
  rig.createTopic([1], EACH_SECOND);
  rig.upload(10);
  rig.run(SECOND);
  rig.catalog.before = () => Promise.reject(lost());
  for (let count = 0; count < 10; count++) {
    rig.upload(10);
    rig.run(MINUTE);
  }
  expect(rig.jobs.log.length).toBe(2);
  expect(rig.catalog.calls.load).toBeWithin(40, 90);
  expect(rig.describe()).toMatchObject({ state: "waiting", problem: { code: "catalog-unavailable" }, lagOffsets: 100, errorRows: 0 });
  rig.catalog.before = () => {};
  rig.catchUp(20 * SECOND);
  expect(rig.readRows()).toEqual([[0, 0, 110]]);
  expect(rig.logger.names()).toEqual(["table.created", "table.waiting", "table.resumed"]);
});

test("no job gets a version that is being replaced, because its credentials may have ended", () => {
  const rig = new CommitRig();
  rig.createTopic([1], EACH_SECOND);
  rig.run(SECOND);
  rig.wait(rig.catalog.change(TOPIC, (metadata) => metadata));
  rig.catalog.before = (call) => (call === "load" ? rig.world.clock.sleep(5 * SECOND) : undefined);
  for (let count = 0; count < 4; count++) {
    rig.upload(1);
    rig.run(SECOND);
  }
  expect(rig.jobs.log.length).toBe(0);
  rig.catchUp(3 * SECOND);
});

test("a catalog that loads but refuses commits keeps the table stopped, and one that always conflicts is asked seldom", () => {
  const rig = new CommitRig();
  rig.createTopic([1], EACH_SECOND);
  rig.beforeCommit = () => Promise.reject(new Trouble({ code: "catalog-refused", message: "m", retryable: false }));
  rig.upload(10);
  rig.run(10 * MINUTE + SECOND);
  expect([rig.commits.length, rig.jobs.log.length, rig.logger.names()]).toEqual([11, 1, ["table.created", "table.stopped"]]);
  rig.beforeCommit = () => rig.catalog.change(TOPIC, (metadata) => metadata);
  rig.run(10 * MINUTE);
  expect(rig.commits.length).toBeLessThan(100);
});

describe("offsets that the topic has deleted", () => {
  test("are recorded, logged and counted as a gap, also in a partition that has never been converted", () => {
    const rig = new CommitRig();
    rig.createTopic([1, 1]);
    rig.upload(10, [0]);
    rig.run(SECOND);
    rig.upload(10);
    rig.cluster.deleteRecords(TOPIC, 0, 15);
    rig.cluster.deleteRecords(TOPIC, 1, 10);
    rig.run(2 * MINUTE);
    const gaps = [
      { partition: 1, from: 0, to: 10 },
      { partition: 0, from: 10, to: 15 },
    ];
    expect(rig.describe()).toMatchObject({ state: "current", lagOffsets: 0, rows: 15, gaps });
    expect(rig.listLogged("table.gap").map(({ fields }) => fields)).toMatchObject(gaps);
    expect(rig.broker().readMetric("weir_table_gap_offsets_total")).toBe(15);
  });

  test("are no gap if that was before the table began", () => {
    const rig = new CommitRig();
    rig.createTopic([1], { "weir.table": "off" });
    rig.upload(10);
    rig.cluster.deleteRecords(TOPIC, 0, 4);
    rig.cluster.configure(TOPIC, { "weir.table": "append" });
    rig.run(SECOND);
    expect(rig.describe()).toMatchObject({ rows: 6, gaps: [] });
  });
});
