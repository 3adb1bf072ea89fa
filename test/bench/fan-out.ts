/**
 * The highest rate that one broker holds with TLS, while three groups of four consumers read at the end of 24 partitions. Needs root and Go.
 *
 *   bun test/bench/fan-out.ts [--server EXECUTABLE] [--rows 16k,lz4-256k] [--seconds 2] [--plain]
 *
 * The stage is that of `throughput.ts`. A run at full speed gives an upper bound, and the rate is lowered from there until it holds.
 * It holds if p99 of the acknowledgements is at most 100 ms, and all groups have the last record 100 ms after its acknowledgement.
 * Rates are those of the values before compression. "Work" is the load as the balancer counts it (docs/scaling.md).
 * "Capacity" is the work for one second of the event loop's thread. Compare it with `broker.capacity`.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { FIXED_BYTES, READ_WEIGHT } from "../../src/partition/traffic.ts";
import { TestAuthority } from "../support/certificates.ts";
import { getFreePorts } from "../support/ports.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { weirExecutable } from "../support/weir-process.ts";
import type { RawFlags, RawResult } from "./raw-load.ts";
import { openStage, readCpu } from "./steady/stage.ts";
import { runLoad, waitForUploads } from "./steady/work.ts";

const { values } = parseArgs({
  options: {
    server: { type: "string", default: weirExecutable },
    rows: { type: "string" },
    seconds: { type: "string", default: "2" },
    plain: { type: "boolean", default: false },
  },
});

const LOAD = { topic: "fan-out", partitions: 24, conns: 4, size: 1_000, groups: 3, members: 4 };
const ROWS: Readonly<Record<string, { readonly records: number; readonly codec: string }>> = {
  "16k": { records: 16, codec: "none" },
  "lz4-256k": { records: 256, codec: "lz4" },
};
const LIMIT_MS = 100;
/** Of the rate at full speed. */
const SHARES = [0.9, 0.75, 0.6, 0.45, 0.3];
const COLUMNS = [
  "Batches",
  "Full speed, MB/s",
  "Held, MB/s",
  "p99, ms",
  "First thread, s/GB",
  "All threads, s/GB",
  "Work, MB/s",
  "Capacity, MB/s",
];

const rows = (values.rows?.split(",") ?? Object.keys(ROWS)).map((name) => {
  const batch = ROWS[name];
  if (batch === undefined) throw new Error(`--rows is a list of ${Object.keys(ROWS).join(", ")}, not ${JSON.stringify(name)}`);
  return { name, batch };
});

using folder = new TemporaryFolder("fan-out");
const authority = new TestAuthority();
const { key, cert } = authority.issue("localhost");
const [ca, keystore] = [join(folder.path, "ca.pem"), join(folder.path, "broker.pem")];
writeFileSync(ca, authority.cert);
writeFileSync(keystore, key + cert);
const [plain, secure] = getFreePorts(2).map((port) => `127.0.0.1:${port}`) as [string, string];
const client: RawFlags = values.plain ? { addr: plain } : { addr: secure, ca };

await using stage = await openStage({
  server: values.server,
  speed: "instant",
  isTls: true,
  isExpress: false,
  overrides: [],
  logFile: undefined,
});
await using server = await stage.start({
  listeners: `PLAINTEXT://${plain},SSL://${secure}`,
  "ssl.keystore.type": "PEM",
  "ssl.keystore.location": keystore,
  "upload.interval.ms": "500",
  "merge.interval.ms": "-1",
});

/** The CPU times include the uploads. */
async function run(flags: RawFlags): Promise<{ readonly load: RawResult; readonly first: number; readonly all: number }> {
  const before = readCpu(server);
  const load = await runLoad(server, { ...client, ...LOAD, seconds: values.seconds, ...flags });
  await waitForUploads(server);
  const after = readCpu(server);
  return { load, first: after.first - before.first, all: after.all - before.all };
}

/** In the order of `COLUMNS`, after the first. The row is cut short if no rate holds. */
async function findHeldRate(batch: RawFlags): Promise<readonly number[]> {
  const full = (await run(batch)).load;
  const fullSeconds = full.seconds! + full.behindMs! / 1_000;
  const fullRate = full.bytes! / 1e6 / fullSeconds;
  for (const share of SHARES) {
    const { load, first, all } = await run({ ...batch, rate: Math.round((share * full.batches!) / fullSeconds) });
    if (load.p99! > LIMIT_MS || load.behindMs! > LIMIT_MS) continue;
    const gigabytes = load.bytes! / 1e9;
    const work = FIXED_BYTES * (load.batches! + load.partitionReads!) + load.fetchedBytes! * (1 / LOAD.groups + READ_WEIGHT);
    return [fullRate, load["MB/s"]!, load.p99!, first / gigabytes, all / gigabytes, work / 1e6 / load.seconds!, work / 1e6 / first];
  }
  return [fullRate];
}

await runLoad(server, { ...client, mode: "create", topic: LOAD.topic, partitions: LOAD.partitions });
// This run warms the broker up.
await run({ records: 4, seconds: 6 });
console.log(`| ${COLUMNS.join(" | ")} |\n|${"---|".repeat(COLUMNS.length)}`);
for (const { name, batch } of rows) {
  const figures = await findHeldRate(batch);
  console.log(`| ${name} | ${figures.map((value) => value.toFixed(value < 20 ? 1 : 0)).join(" | ")} |`);
}
