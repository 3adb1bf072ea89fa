// Slow: `npm test` leaves this file to CI.
/**
 * Three brokers disagree about who commits, are paused and killed, and lose answers of jobs and of the catalog. After each step a query must
 * return exactly the rows below the table's offsets, and in the end the table must be complete. `MODEL_SEEDS=N` runs more seeds.
 */
import { expect, test } from "bun:test";
import { ignoreTrouble, Trouble } from "../../../../src/base/trouble.ts";
import { CommitRig, HOUR, MINUTE, SECOND, TOPIC } from "./commit-rig.ts";

const SEEDS = Number(process.env.MODEL_SEEDS ?? 8);
const STEPS = 70;
const NODE_IDS = [1, 2, 3];

const lost = () => new Trouble({ code: "lost", message: "no answer", retryable: true });

function breakThings(rig: CommitRig): void {
  const { random, clock } = rig.world;
  rig.jobs.before = () => random.chance(5) && Promise.reject(lost());
  rig.jobs.after = async (result) => {
    await clock.sleep(random.nextInt(random.chance(20) ? 20 * SECOND : 200));
    if (random.chance(5)) throw lost();
    return result;
  };
  rig.beforeCommit = async (_nodeId, send) => {
    if (random.chance(30)) await clock.sleep(random.nextInt(4 * SECOND));
    if (!random.chance(15)) return;
    if (random.chance(70)) clock.schedule(random.nextInt(3 * SECOND), () => void send().catch(ignoreTrouble));
    await clock.sleep(random.nextInt(SECOND));
    throw lost();
  };
  rig.lake.files.before = () => (random.chance(1) ? Promise.reject(lost()) : undefined);
}

function strike(rig: CommitRig): void {
  const { random, clock } = rig.world;
  const nodeId = random.pick(NODE_IDS);
  const { process, metadata } = rig.broker(nodeId);
  const partitions = rig.cluster.image.getTopicById(TOPIC)!.partitionCount;
  const dice = random.nextInt(100);
  if (dice < 20) rig.cluster.move(TOPIC, random.chance(50) ? 0 : random.nextInt(partitions), nodeId);
  else if (dice < 40) {
    // The former committer does not learn that it has lost its role.
    rig.broker(rig.cluster.image.getPartition(TOPIC, 0)!.ownerNodeId).metadata.delayMs = MINUTE;
    rig.cluster.move(TOPIC, 0, nodeId);
  } else if (dice < 60) {
    metadata.catchUp();
    metadata.delayMs = random.pick([1, 1, 3 * SECOND, 20 * MINUTE]);
  } else if (dice < 67) {
    process.pause(random.chance(50));
    clock.schedule(random.pick([5 * SECOND, 8 * MINUTE]), () => process.wake());
  } else if (dice < 72) rig.start(nodeId).process.wallOffsetMs = random.pick([0, 0, -HOUR]);
  else if (dice < 74) rig.cluster.addPartition(TOPIC, nodeId);
}

function runSeed(seed: number): CommitRig {
  const rig = new CommitRig({ seed, brokers: 3, isOutside: seed % 4 > 1 });
  const { random } = rig.world;
  const mode = seed % 2 === 0 ? "append" : "upsert";
  rig.createTopic([1, 2, 3], { "weir.table": mode, "weir.table.interval.ms": "2000", "weir.table.history.ms": "0" });
  rig.jobs.maxRows = 12;
  rig.jobs.getKey = (offset) => Bun.hash.crc32(String(offset)) % 150;
  rig.jobs.countColumns = (partition, offset) => Math.floor(offset / 80) + (partition % 2);
  breakThings(rig);
  let checked: unknown;
  for (let step = 0; step < STEPS; step++) {
    rig.upload(1 + random.nextInt(20), [random.nextInt(rig.cluster.image.getTopicById(TOPIC)!.partitionCount)]);
    rig.run(random.nextInt(SECOND));
    strike(rig);
    rig.run(random.chance(8) ? 6 * MINUTE : random.nextInt(4 * SECOND));
    const table = rig.catalog.tables.get(TOPIC);
    if (table !== checked) expect(rig.readRows()).toEqual(rig.expectRows());
    checked = table;
  }

  rig.jobs.before = rig.beforeCommit = rig.lake.files.before = () => {};
  rig.jobs.after = (result) => result;
  for (const { process, metadata } of rig.brokers.values()) {
    process.wake();
    metadata.delayMs = 1;
    process.clock.defer(() => metadata.catchUp());
  }
  rig.run(2 * MINUTE);
  expect(rig.describe()).toMatchObject({ state: "current", lagOffsets: 0, lagMs: 0 });
  rig.run(4 * HOUR);
  expect([rig.isCurrent(), rig.readRows(), rig.wait(rig.lake.audit())]).toEqual([true, rig.expectRows(), []]);
  // The table checks some of the rules again. They must never be what catches a result.
  expect(rig.commits.filter(({ outcome }) => outcome === "table-change-refused")).toEqual([]);
  return rig;
}

const outcomes: string[] = [];

test.each(Array.from({ length: SEEDS }, (_, seed) => seed))("the table has each record exactly once, seed %d", (seed) => {
  const rig = runSeed(seed);
  outcomes.push(...rig.listLogged("table.result-dropped").map(({ fields }) => `dropped for ${fields.cause}`));
  outcomes.push(...rig.commits.map(({ change, outcome }) => `${change.offsets ? "rows" : "merge"} ${outcome}`));
});

test("the seeds have conflicts, lost answers of both kinds of commits, and results that are dropped for their offsets or files", () => {
  expect([...new Set(outcomes)]).toContainValues(["rows conflict", "rows lost", "merge lost", "dropped for offsets", "dropped for files"]);
});
