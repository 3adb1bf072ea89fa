/**
 * Runs `weir bench` on three brokers, with and without transactions at once. One broker is frozen, one is killed, and all are restarted.
 *
 *   bun test/chaos/bench-faults.ts [--server weir|kafka] [--rate 100]
 *
 * It prints the longest stall of each fault. The exit code is 1 if a run does not pass, does not list the freeze, or leaves a name behind.
 */
import { parseArgs } from "node:util";
import type { BenchResult } from "../../src/bench/bench-result.ts";
import { BenchProcess, listBenchNames, summarize } from "../support/bench-process.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { readMetadata } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { type Cluster, type ClusterBroker, parseServerKind, type ServerKind, startCluster } from "./cluster/brokers.ts";
import { waitUntil } from "./cluster/stage.ts";

const FREEZE_MS = 2_000;
/** A record is due at the frozen broker within so long. */
const FREEZE_SLACK_MS = 300;
/** The load runs so long between two faults. */
const CALM_MS = 3_000;
const FEW_PARTITIONS = { "offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3" };

/** Wall times. */
interface Fault {
  readonly name: string;
  readonly fromMs: number;
  readonly toMs: number;
}

async function readTopics(cluster: Cluster, broker = cluster.brokers[0]!) {
  const address = cluster.bootstrap.split(",")[cluster.brokers.indexOf(broker)]!;
  using connection = await KafkaConnection.open(Number(address.split(":")[1]));
  return await readMetadata(connection, null);
}

/** A restart of Apache Kafka is safe only when all replicas are in sync. */
async function awaitWhole(cluster: Cluster): Promise<void> {
  const isWhole = async (): Promise<boolean> => {
    const { brokers, topics } = await readTopics(cluster);
    const partitions = topics.flatMap((topic) => topic.partitions);
    return brokers.length === 3 && partitions.every((each) => each.leaderId >= 0 && each.isrNodes.length === each.replicaNodes.length);
  };
  await waitUntil("all replicas are in sync", isWhole, { everyMs: 250 });
  await Bun.sleep(CALM_MS);
}

async function causeFaults(cluster: Cluster, topics: readonly string[]): Promise<Fault[]> {
  const faults: Fault[] = [];
  const cause = async (name: string, body: () => Promise<unknown>): Promise<void> => {
    const fromMs = Date.now();
    await body();
    await awaitWhole(cluster);
    // The stall of the next fault begins at the planned time of a record, a little before that fault.
    faults.push({ name, fromMs, toMs: Date.now() - CALM_MS / 2 });
  };
  const findLeader = async (): Promise<ClusterBroker> => {
    const ours = (await readTopics(cluster)).topics.filter(({ name }) => topics.includes(name!));
    return cluster.brokers.find(({ nodeId }) => ours.every(({ partitions }) => partitions.some(({ leaderId }) => leaderId === nodeId)))!;
  };
  await awaitWhole(cluster);
  await cause("freeze", async () => {
    const broker = await findLeader();
    broker.signal("SIGSTOP");
    await Bun.sleep(FREEZE_MS);
    broker.signal("SIGCONT");
    // Weir's brokers on one machine may have ended their silent neighbour by now. A service manager would start it again.
    // They end only a process that is stopped, so one that responds stays.
    const isDecided = async (): Promise<boolean> => broker.hasExited || (await readTopics(cluster, broker)).brokers.length > 0;
    await waitUntil("the frozen broker has ended or responds", isDecided, { everyMs: 250 });
    if (broker.hasExited) await broker.start();
  });
  await cause("kill", async () => {
    const broker = await findLeader();
    await broker.kill();
    await Bun.sleep(CALM_MS);
    await broker.start();
  });
  for (const broker of cluster.brokers)
    await cause(`restart of ${broker.nodeId}`, async () => {
      broker.signal("SIGTERM");
      await broker.waitExit();
      await broker.start();
    });
  return faults;
}

function findLongestMs({ stalls, startedAtMs }: BenchResult, { fromMs, toMs }: Fault): number {
  const during = stalls.filter(({ startMs, lengthMs }) => startedAtMs + startMs < toMs && startedAtMs + startMs + lengthMs > fromMs);
  return Math.max(0, ...during.map(({ lengthMs }) => lengthMs));
}

/** Resolves with what was wrong. */
export async function runBenchFaults(server: ServerKind, rate: number, say: (line: string) => void): Promise<string[]> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new TemporaryFolder("bench-faults")).path;
  const cluster = await startCluster(server, { folder, brokers: 3, store: "file", settings: FEW_PARTITIONS });
  stack.defer(() => cluster.stop());
  const load = ["--duration", "1h", "--rate", `${rate}`, "--partitions", "6", "--groups", "2"];
  const benches = [load, [...load, "--transactions"]].map((words) => stack.use(new BenchProcess(cluster.bootstrap, words)));
  const faults = await causeFaults(cluster, await Promise.all(benches.map((bench) => bench.awaitLoad())));
  for (const bench of benches) await bench.interrupt();
  const findings: string[] = [];
  for (const end of await Promise.all(benches.map((bench) => bench.ended))) {
    const { result } = end;
    if (end.exitCode !== 0) findings.push(`a run did not pass: ${JSON.stringify(summarize(end))}`);
    if (result === undefined) continue;
    const name = `${server} ${result.load.transactions ? "with" : "without"} transactions`;
    say(`${name}: ${result.verdict}, ${JSON.stringify(result.records)}, highest latency ${result.acknowledgementMs?.max} ms`);
    say(`  longest stalls: ${faults.map((fault) => `${fault.name} ${findLongestMs(result, fault)} ms`).join(", ")}`);
    say(`  retried errors: ${result.errors.map(({ code, count }) => `${code} ${count}`).join(", ")}`);
    if (findLongestMs(result, faults[0]!) < FREEZE_MS - FREEZE_SLACK_MS) findings.push(`${name}: no stall is as long as the freeze`);
    if (result.records.read.some((count) => count < result.records.acknowledged)) findings.push(`${name}: a group has read too little`);
  }
  // Apache Kafka has no deleted topics.
  const run = async (words: readonly string[]): Promise<string> =>
    server === "kafka" && words.includes("--deleted")
      ? ""
      : mustRunTool([weirExecutable, ...words, "--bootstrap-server", cluster.bootstrap]);
  return [...findings, ...(await listBenchNames(run)).map((name) => `${name} is left behind`)];
}

if (import.meta.main) {
  const { values } = parseArgs({ options: { server: { type: "string", default: "weir" }, rate: { type: "string", default: "100" } } });
  const findings = await runBenchFaults(parseServerKind(values.server), Number(values.rate), console.log);
  for (const finding of findings) console.log(finding);
  process.exit(findings.length === 0 ? 0 : 1);
}
