/** The event loop's time for the same two loads: on bare servers, on a broker with each kind of WAL replica, and on that replica's holder. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { LimitedVolume } from "../../support/limited-volume.ts";
import { LineProgram } from "../../support/line-program.ts";
import { wrapInOwnMachine } from "../../support/own-machine.ts";
import { getFreePorts } from "../../support/ports.ts";
import { startSlowBucket } from "../../support/slow-bucket.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { buildRawLoad, type RawFlags, type RawResult, rawArguments } from "../raw-load.ts";
import { summarize } from "../statistics.ts";
import { formatFigure, type Shorten, type Table } from "./page.ts";

interface Running {
  readonly bootstrap: string;
  /** One for each title of the set-up. */
  readonly pids: readonly number[];
}

interface SetUp {
  readonly titles: readonly string[];
  start(parts: AsyncDisposableStack): Promise<Running>;
}

const TOPIC = { topic: "load", partitions: 100 };
/** Both have 25 MB/s. */
const LOADS: readonly RawFlags[] = [
  { conns: 4, records: 16, rate: 1_560 },
  { conns: 4, "per-request": 25, rate: 1_000 },
];
const [RUNS, SECONDS] = [3, 2];
const FLOORS = join(import.meta.dir, "..", "floor");
/** Weir's usual pace (decision 0016). */
const WRITES_PER_SECOND = 800;

async function runLoad(addr: string, flags: RawFlags): Promise<RawResult> {
  return JSON.parse((await mustRunTool([await buildRawLoad(), ...rawArguments({ addr, ...TOPIC, ...flags })])) || "{}");
}

/** A bare server prints "listening PORT". */
async function startBare(parts: AsyncDisposableStack, command: readonly string[]): Promise<Running> {
  const listening = Promise.withResolvers<string>();
  const server = new LineProgram(command, listening.resolve);
  parts.defer(() => server.kill());
  const line = await Promise.race([listening.promise, server.exited]);
  if (typeof line === "number") throw new Error(`${command[0]} has ended with exit code ${line}: ${server.errors}`);
  return { bootstrap: `127.0.0.1:${line.split(" ")[1]}`, pids: [server.pid] };
}

async function startBareInC(parts: AsyncDisposableStack): Promise<Running> {
  const folder = mkdtempSync("/dev/shm/weir-floor-");
  parts.defer(() => rmSync(folder, { recursive: true }));
  const program = join(folder, "floor");
  await mustRunTool(["cc", "-std=gnu23", "-O2", "-o", program, join(FLOORS, "floor.c")]);
  return startBare(parts, [program, `${getFreePorts(1)[0]}`, join(folder, "log"), `${WRITES_PER_SECOND}`]);
}

/** `sample` is a line of the first broker's metrics when its WAL replica is in place. That broker leads all partitions. */
const startWeir =
  (wal: string, sample: string, zones = ["a"]): SetUp["start"] =>
  async (parts) => {
    const root = parts.use(new TemporaryFolder("replica-cost")).path;
    const authority = new TestAuthority();
    const tls = authority.issue("bucket");
    const environment = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", NODE_EXTRA_CA_CERTS: join(root, "ca.pem") };
    writeFileSync(environment.NODE_EXTRA_CA_CERTS, authority.cert);
    const bucket = parts.use(await startSlowBucket("instant", { tls, forgets: true }));
    const fast = wal.endsWith("express:") ? parts.use(await startSlowBucket("fast", { tls, forgets: true })) : undefined;
    const brokers: WeirProcess[] = [];
    for (const [index, zone] of zones.entries()) {
      const folder = join(root, zone);
      mkdirSync(folder);
      const volume = parts.use(new LimitedVolume(2 ** 31));
      await mustRunTool([weirExecutable, "wal", "format", volume.path]);
      const settings = {
        ...{ "node.id": `${index + 1}`, "broker.rack": zone, wal: wal.replace("DEVICE", `block:${volume.path}`) },
        ...{ "object.store": bucket.urlOf("weir"), "merge.interval.ms": "-1", "auto.leader.rebalance.enable": "false" },
        ...(fast && { "zone.buckets": `b=${fast.urlOf("fast")}` }),
      };
      brokers.push(parts.use(await WeirProcess.start({ folder, environment, settings, wrapper: wrapInOwnMachine(folder) })));
    }
    const owner = brokers[0]!;
    await runLoad(owner.bootstrap, { mode: "create", replicas: zones.length });
    await waitUntil("the WAL replica is in place", async () => (await owner.metrics()).includes(`\n${sample}\n`));
    return { bootstrap: owner.bootstrap, pids: brokers.map(({ pid }) => pid) };
  };

const SET_UPS: readonly SetUp[] = [
  { titles: ["a bare server in C"], start: startBareInC },
  { titles: ["a bare server on Bun"], start: (parts) => startBare(parts, [process.execPath, join(FLOORS, "bun-floor.ts")]) },
  { titles: ["a broker with a device alone"], start: startWeir("DEVICE", "weir_store_available 1") },
  { titles: ["a broker with its replica in a zone bucket"], start: startWeir("mirror:DEVICE,express:", "weir_wal_side_fast 1") },
  {
    titles: ["a broker with its replica on a peer", "that peer, for the replica"],
    start: startWeir("mirror:DEVICE,auto:", 'weir_wal_side{kind="peer"} 1', ["a", "b"]),
  },
];

const readLoopSeconds = (pid: number): number => Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e9;

/** Returns the seconds for a GB of each process. The first run warms the server up. */
async function measureLoad({ bootstrap, pids }: Running, load: RawFlags, shorten: Shorten): Promise<number[]> {
  await runLoad(bootstrap, { ...load, seconds: shorten(4 * SECONDS) });
  const runs: number[][] = [];
  for (let run = 0; run < shorten(RUNS); run++) {
    const before = pids.map(readLoopSeconds);
    const { bytes } = await runLoad(bootstrap, { ...load, seconds: shorten(SECONDS) });
    runs.push(pids.map((pid, at) => (readLoopSeconds(pid) - before[at]!) / (bytes! / 1e9)));
  }
  return pids.map((_, at) => summarize(runs.map((figures) => figures[at]!))!.median);
}

export const REPLICA_COST: Table = {
  header: ["The event loop of", "Batches of 16 kB, s/GB", "25 batches of 1 kB in a request, s/GB"],
  async measure(shorten) {
    const rows: string[][] = [];
    for (const { titles, start } of SET_UPS) {
      await using parts = new AsyncDisposableStack();
      const running = await start(parts);
      const columns: number[][] = [];
      for (const load of LOADS) columns.push(await measureLoad(running, load, shorten));
      rows.push(...titles.map((title, at) => [title, ...columns.map((figures) => formatFigure(figures[at]))]));
    }
    return rows;
  },
};
