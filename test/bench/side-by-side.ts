/**
 * The acknowledgements of three brokers in three zones, for each WAL that survives a zone, and for Kafka with three replicas. These are the
 * README's figures. Needs root, Go and Kafka's jars.
 *
 *   bun test/bench/side-by-side.ts [--rows peer,express,s3,kafka] [--rate 500] [--records 10] [--seconds 10] [--windows 3]
 *
 * One broker leads six partitions. A producer sends `--rate` requests a second, each with `--records` JSON records of 1 kB, and a group
 * reads them. Devices and Kafka's logs are files on this machine's disk. The buckets are behind TLS, and have the latencies of
 * `support/s3-latency.ts`. The network adds no delay. Kafka acknowledges from memory, as it is shipped.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { startCluster } from "../chaos/cluster/brokers.ts";
import { waitUntil } from "../chaos/cluster/stage.ts";
import { TestAuthority } from "../support/certificates.ts";
import { wrapInOwnMachine } from "../support/own-machine.ts";
import { startSlowBucket } from "../support/slow-bucket.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { WeirProcess } from "../support/weir-process.ts";
import { readMachineBusySeconds, readStolenSeconds } from "./process-usage.ts";
import { buildRawLoad, type RawFlags, type RawResult, rawArguments } from "./raw-load.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: { rows: text("peer,express,s3,kafka"), rate: text("500"), records: text("10"), seconds: text("10"), windows: text("3") },
});
const TOPIC = { topic: "load", partitions: 6 };
const ZONES = ["a", "b", "c"];
const WALS: Readonly<Record<string, string>> = { peer: "mirror:DEVICE,peer:", express: "mirror:DEVICE,express:", s3: "s3:" };
/** The JVM needs this long to compile its hot paths. */
const WARM_UP_SECONDS = { weir: 8, kafka: 30 };

const program = await buildRawLoad();
const runLoad = (addr: string, flags: RawFlags): Promise<string> => mustRunTool([program, ...rawArguments({ addr, ...TOPIC, ...flags })]);

/** Resolves with the address of the leader. */
async function startKafka(parts: AsyncDisposableStack, folder: string): Promise<string> {
  const cluster = await startCluster("kafka", { folder, brokers: ZONES.length, settings: {}, store: "" });
  parts.defer(() => cluster.stop());
  const [leader = ""] = cluster.bootstrap.split(",");
  await runLoad(leader, { mode: "create", replicas: ZONES.length });
  return leader;
}

async function startWeir(parts: AsyncDisposableStack, root: string, wal: string): Promise<string> {
  const authority = new TestAuthority();
  const tls = authority.issue("bucket");
  const environment = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", NODE_EXTRA_CA_CERTS: join(root, "ca.pem") };
  writeFileSync(environment.NODE_EXTRA_CA_CERTS, authority.cert);
  const bucket = parts.use(await startSlowBucket("standard", { tls }));
  const fast = parts.use(await startSlowBucket("fast", { tls }));
  const start = async (zone: string, index: number): Promise<WeirProcess> => {
    const folder = join(root, zone);
    mkdirSync(folder);
    const settings = {
      ...{ "node.id": `${index + 1}`, "broker.rack": zone, "auto.leader.rebalance.enable": "false" },
      ...{ "object.store": bucket.urlOf("weir"), "zone.buckets": ZONES.map((name) => `${name}=${fast.urlOf(name)}`).join() },
      wal: wal.replace("DEVICE", `file:${join(folder, "wal")}?size=1GiB`),
    };
    return parts.use(await WeirProcess.start({ folder, environment, settings, wrapper: wrapInOwnMachine(folder) }));
  };
  const leader = await start(ZONES[0]!, 0);
  await runLoad(leader.bootstrap, { mode: "create" });
  await Promise.all(ZONES.slice(1).map((zone, index) => start(zone, index + 1)));
  await waitUntil("the WAL has its replica", async () => !(await leader.metrics()).includes("\nweir_wal_mirror_degraded 1"));
  return leader.bootstrap;
}

console.log("| Row | p50, ms | p99, ms | Machine busy, % | Stolen, ms |\n|---|---|---|---|---|");
for (const row of values.rows.split(",")) {
  const wal = WALS[row];
  if (wal === undefined && row !== "kafka") throw new Error(`--rows is a list of ${Object.keys(WALS).join(", ")} and kafka`);
  await using parts = new AsyncDisposableStack();
  const { path } = parts.use(new TemporaryFolder("side-by-side"));
  const leader = wal === undefined ? await startKafka(parts, path) : await startWeir(parts, path, wal);
  const load = { conns: 4, rate: values.rate, records: values.records, groups: 1 };
  await runLoad(leader, { ...load, seconds: WARM_UP_SECONDS[wal === undefined ? "kafka" : "weir"] });
  for (let window = 0; window < Number(values.windows); window++) {
    const [beganMs, busyBefore, stolenBefore] = [performance.now(), readMachineBusySeconds(), readStolenSeconds()];
    const { p50 = Number.NaN, p99 = Number.NaN }: RawResult = JSON.parse(await runLoad(leader, { ...load, seconds: values.seconds }));
    const busy = (100_000 * (readMachineBusySeconds() - busyBefore)) / (performance.now() - beganMs) / availableParallelism();
    const figures = [p50.toFixed(1), p99.toFixed(1), busy.toFixed(0), (1000 * (readStolenSeconds() - stolenBefore)).toFixed(0)];
    console.log(`| ${[row, ...figures].join(" | ")} |`);
  }
}
