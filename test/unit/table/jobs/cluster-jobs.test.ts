import { expect, test } from "bun:test";
import { decodeBody, encodeBody } from "../../../../src/peer/body-codec.ts";
import { unreachable } from "../../../../src/peer/peer-network.ts";
import { SHORT_JOB_MS } from "../../../../src/table/jobs/convert-attempt.ts";
import type { JobCall } from "../../../../src/table/jobs/job-call.ts";
import { type JobClientParts, MAX_OPEN_CALLS } from "../../../../src/table/jobs/job-client.ts";
import { JOB_ENDED } from "../../../../src/table/jobs/job-context.ts";
import { JOBS_WITHOUT_WORKER } from "../../../../src/table/jobs/job-host.ts";
import { LEASE_MS } from "../../../../src/table/jobs/job-server.ts";
import type { ConvertJob } from "../../../../src/table/jobs/table-job.ts";
import { CROWDED_MS, FIRST_CROWDED_MS, IDLE_MS } from "../../../../src/table/worker/worker-pool.ts";
import { JobRig, large, NEVER, quiesce } from "./job-rig.ts";

const overWire = <Value>(value: Value): Value => decodeBody(encodeBody(value)) as Value;
const ofTable = ({ nextJob }: JobRig, uuid: string): ConvertJob => ({ ...nextJob, table: { ...nextJob.table, uuid } });
const catchCode = (work: Promise<unknown>): Promise<unknown> => work.catch(({ code }) => code);

/** Uploads wait until the returned function is called. */
function holdUploads(rig: JobRig): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  rig.onStore = () => promise;
  return resolve;
}

/** Broker 2, which calls `owner`. */
function connect(owner: JobRig) {
  const line = { openCalls: 0, mostCalls: 0, isCut: false, tables: [] as string[] };
  const request = async (_nodeId: number, _kind: string, call: JobCall) => {
    if (line.isCut) throw unreachable(1, "cut");
    if (call.kind === "run") line.tables.push(call.job.table.uuid);
    line.mostCalls = Math.max(line.mostCalls, ++line.openCalls);
    return overWire(await owner.jobs.serve(2, overWire(call)).finally(() => line.openCalls--));
  };
  const tell = (_nodeId: number, _kind: string, call: JobCall) => void (line.isCut || owner.jobs.serve(2, call));
  const peers = { request, tell } as unknown as JobClientParts["peers"];
  return { line, caller: new JobRig("append", { parts: { nodeId: 2, peers } }).jobs };
}

async function prepare(parts = {}): Promise<JobRig> {
  const rig = new JobRig("append", { parts });
  await rig.produce(["a"]);
  return rig;
}

async function pass(rig: JobRig, ms: number): Promise<void> {
  await quiesce();
  for (let leftMs = ms; leftMs > 0; leftMs -= 1_000) await rig.api.clock.advance(1_000).then(quiesce);
}

test("a job at another broker outlasts its calls, and a stop keeps its remedy", async () => {
  const rig = await prepare();
  const { caller } = connect(rig);
  const release = holdUploads(rig);
  const running = caller.run(1, rig.nextJob, NEVER);
  await pass(rig, 3 * LEASE_MS);
  release();
  expect(await running).toMatchObject({ partitions: [{ partition: 0, to: 1 }], added: [{ rowCount: 1 }] });
  const ahead = caller.run(1, { ...rig.nextJob, partitions: [{ partition: 0, from: 9 }] }, NEVER);
  expect(await ahead.catch((error: unknown) => error)).toMatchObject({ retryable: false, remedy: expect.stringContaining("drop") });
});

test("a job ends when its caller gives up, and when its caller is silent", async () => {
  const rig = await prepare();
  const { caller, line } = connect(rig);
  const controller = new AbortController();
  const release = holdUploads(rig);
  const aborted = catchCode(caller.run(1, rig.nextJob, controller.signal));
  await quiesce();
  controller.abort();
  expect([await aborted, rig.killCount]).toEqual(["table-job-cancelled", 1]);
  release();
  holdUploads(rig);
  const lost = catchCode(caller.run(1, rig.nextJob, NEVER));
  await quiesce();
  line.isCut = true;
  await pass(rig, LEASE_MS);
  expect([await lost, rig.killCount, line.openCalls]).toEqual(["peer-unreachable", 2, 0]);
});

test("at most 28 calls are open to a peer, and one table leaves some to others", async () => {
  const rig = await prepare();
  const { caller, line } = connect(rig);
  const release = holdUploads(rig);
  const uuids = [...Array(30).fill("backlog"), ..."abcdefgh"];
  const running = Promise.all(uuids.map((uuid) => caller.run(1, ofTable(rig, uuid), NEVER)));
  await pass(rig, 2 * LEASE_MS);
  expect(line.tables.slice(-5)).toEqual(["backlog", ..."abcd"]);
  release();
  expect({ results: (await running).length, mostCalls: line.mostCalls }).toEqual({ results: 38, mostCalls: MAX_OPEN_CALLS });
});

test("tables take turns at the workers", async () => {
  const rig = await prepare();
  const order: string[] = [];
  await Promise.all([..."aaaabbc"].map((uuid) => rig.jobs.run(1, ofTable(rig, uuid), NEVER).then(() => order.push(uuid))));
  expect({ order: order.join(""), starts: rig.startCount }).toEqual({ order: "abcabaa", starts: 1 });
});

test("a long job ends early only if another table waits", async () => {
  for (const other of ["backlog", "other"]) {
    const rig = new JobRig();
    for (let count = 0; count < 5; count++) await rig.produce([large("v")]);
    await rig.duringRead(2, () => rig.api.clock.standStill(SHORT_JOB_MS));
    const running = Promise.all(["backlog", other].map((uuid) => rig.jobs.run(1, ofTable(rig, uuid), NEVER)));
    const [first] = await running;
    expect(first!.partitions[0]!.hasMore).toBe(other === "other");
  }
});

test("a long job also ends early for a table that cannot begin, because the job's own table has all places", async () => {
  const rig = new JobRig();
  for (let count = 0; count < 5; count++) await rig.produce([large("v")]);
  await rig.duringRead(2, () => rig.api.clock.standStill(SHORT_JOB_MS));
  const first = rig.jobs.run(1, ofTable(rig, "backlog"), NEVER);
  const ended = new AbortController();
  const tables = [...Array.from({ length: JOBS_WITHOUT_WORKER }, () => "backlog"), "other"];
  const others = Promise.allSettled(tables.map((uuid) => rig.jobs.run(1, ofTable(rig, uuid), ended.signal)));
  const { partitions } = await first;
  ended.abort(JOB_ENDED);
  await others;
  expect(partitions[0]!.hasMore).toBe(true);
});

test("a broker's drain waits for no table job, wherever that job runs", async () => {
  const rig = await prepare();
  holdUploads(rig);
  const { caller } = connect(rig);
  const jobs = [rig.jobs, rig.jobs, caller].map((runner) => catchCode(runner.run(1, rig.nextJob, NEVER)));
  await quiesce();
  rig.jobs.close();
  for (const job of [...jobs, catchCode(rig.run())]) expect(await job).toBe("table-job-cancelled");
  expect({ starts: rig.startCount, kills: rig.killCount }).toEqual({ starts: 1, kills: 1 });
});

test("workers start on demand up to their number, and end when they are idle", async () => {
  const rig = await prepare({ workerCount: 2 });
  const release = holdUploads(rig);
  const running = Promise.all([..."abcd"].map((uuid) => rig.jobs.run(1, ofTable(rig, uuid), NEVER)));
  await quiesce();
  release();
  await running;
  await rig.api.clock.advance(IDLE_MS / 2);
  await rig.run();
  await rig.api.clock.advance(IDLE_MS / 2);
  expect([rig.startCount, rig.killCount]).toEqual([2, 1]);
  await rig.api.clock.advance(IDLE_MS / 2);
  expect(rig.killCount).toBe(2);
});

test("a worker that cannot be started makes the job fail as retryable", async () => {
  const rig = await prepare({ startTableWorker: () => JSON.parse("{") });
  expect(await rig.fail()).toMatchObject({ code: "table-worker-failed", retryable: true });
});

test("long work is left to idle cores, but not for a minute after a worker has starved there, and for longer after a second one", async () => {
  const rig = await prepare();
  let [demotions, hasIdleCores] = [0, false];
  rig.wrapWorker = (start, listener) => {
    let isDemoted = false;
    const worker = start({ ...listener, onOutput: (chunk) => (!isDemoted || hasIdleCores) && listener.onOutput(chunk) });
    const useIdleCores = (): boolean => {
      isDemoted = true;
      demotions += 1;
      return true;
    };
    return { ...worker, useIdleCores };
  };
  await rig.run();
  expect(demotions).toBe(0);
  for (const value of ["v".repeat(9_000_000), "w"]) await rig.produce([value]);
  const job = rig.nextJob;
  const starved = rig.fail(job);
  await pass(rig, 6_000);
  expect(await starved).toMatchObject({ retryable: true, message: expect.stringContaining("no idle core") });
  expect([(await rig.run(job)).errorRows, demotions]).toEqual([0, 1]);
  await rig.api.clock.advance(FIRST_CROWDED_MS);
  const starvedAgain = rig.fail(job);
  await pass(rig, 6_000);
  await starvedAgain;
  await rig.api.clock.advance(FIRST_CROWDED_MS);
  await rig.run(job);
  expect(demotions).toBe(2);
  await rig.api.clock.advance(CROWDED_MS);
  hasIdleCores = true;
  await rig.run(job);
  expect(demotions).toBe(3);
});

test("a slow worker that could not be moved to idle cores is not ended as starved", async () => {
  const rig = await prepare();
  const held: (() => void)[] = [];
  let isSlow = false;
  rig.wrapWorker = (start, listener) => {
    const worker = start({
      ...listener,
      onOutput: (chunk) => (isSlow ? held.push(() => listener.onOutput(chunk)) : listener.onOutput(chunk)),
    });
    const useIdleCores = (): boolean => {
      isSlow ||= held.length === 0;
      return false;
    };
    return { ...worker, useIdleCores };
  };
  await rig.run();
  for (const value of ["v".repeat(9_000_000), "w"]) await rig.produce([value]);
  const running = rig.run(rig.nextJob);
  await pass(rig, 6_000);
  expect(held).not.toBeEmpty();
  isSlow = false;
  for (const deliver of held) deliver();
  expect((await running).errorRows).toBe(0);
});
