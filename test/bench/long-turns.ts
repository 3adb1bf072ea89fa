/**
 * The longest turns of a broker's event loop in a large cluster, in CPU time and without collections. The rows are a minute with one slow
 * producer, a new topic with its ACLs, each HTTP route that lists something, and the commands that make Weir's own calls.
 * The checks for retention and expiry run every 20 s, so that the minute has them.
 *
 *   bun test/bench/long-turns.ts [--topics 10000] [--brokers 1] [--idle 60] [--only PATTERN] [--stacks] [--folder KEPT]
 *
 * --stacks takes profiles, and prints what the longest turns did. --folder keeps the cluster for the next run.
 * TEST_WEIR_EXECUTABLE names another executable, or src/main.ts.
 */
import { existsSync, mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { produceValues, readMetadata } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { cleanEnvironment, WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { addTopics, fillCluster, nameTopic } from "./long-turns/large-cluster.ts";
import type { LongTurn } from "./long-turns/turn-probe.ts";
import { listPartitions, writeToEach } from "./many-partitions/writes.ts";

const TOPIC = nameTopic(7);
const API_PATHS = [
  ...[
    "/cluster",
    "/cluster/history",
    "/brokers",
    "/cluster/events",
    "/clients",
    "/tenants",
    "/links",
    "/tables",
    "/subjects",
    "/transactions",
  ],
  ...[
    "/topics",
    "/topics?sort=storedBytes",
    `/topics/${TOPIC}`,
    `/topics/${TOPIC}/partitions`,
    `/topics/${TOPIC}/price`,
    "/deleted-topics",
  ],
  ...["/groups", "/groups?sort=lag", `/groups?topic=${TOPIC}`, "/groups/service-7"],
  ...["/access", "/access/acls", "/access/users", "/access/roles", "/access/quotas"],
];
const PATHS = ["/readyz", "/metrics", "/v3/clusters/CLUSTER/topics", ...API_PATHS.map((path) => `/api/v1${path}`)];
const COMMANDS = ["cluster brokers", "cluster describe", "cluster balance", "cluster cost", "group list", "topic list"];
const CHECK_INTERVALS = ["log.retention", "offsets.retention", "producer.id.expiration"].map((name) => `${name}.check.interval.ms`);

const { values: options } = parseArgs({
  options: {
    topics: { type: "string", default: "10000" },
    brokers: { type: "string", default: "1" },
    idle: { type: "string", default: "60" },
    only: { type: "string", default: "" },
    stacks: { type: "boolean", default: false },
    folder: { type: "string" },
  },
});

using temporary = new TemporaryFolder("long-turns");
const folder = resolve(options.folder ?? temporary.path);
const runtime = weirExecutable.endsWith(".ts") ? [process.execPath] : [];
const socket = join(temporary.path, "probe");

/** Only broker 1 is measured. It is the controller. */
function startBroker(nodeId: number): Promise<WeirProcess> {
  const probe = { BUN_JSC_logGC: "1", BUN_OPTIONS: `--preload=${import.meta.dir}/long-turns/turn-probe.ts`, TURN_PROBE_SOCKET: socket };
  return WeirProcess.start({
    folder,
    settings: {
      "node.id": `${nodeId}`,
      wal: `file:${join(folder, `wal-${nodeId}`)}?size=256MiB`,
      "cluster.brokers": "many",
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": "User:ANONYMOUS",
      "console.access": "open",
      "exporter.metrics.enable": "true",
      ...Object.fromEntries(CHECK_INTERVALS.map((name) => [name, "20000"])),
    },
    environment: nodeId === 1 ? probe : {},
    wrapper: ["sh", "-c", `exec "$@" 2>stderr-${nodeId}`, "sh", ...runtime],
    readyTimeoutMs: 120_000,
  });
}

async function takeTurns(path: string): Promise<LongTurn[]> {
  return (await (await fetch(`http://localhost${path}`, { unix: socket })).json()) as LongTurn[];
}

const printRow = (name: string, ...cells: (string | number)[]) =>
  console.log(name.padEnd(48) + cells.map((cell) => `${cell}`.padStart(16)).join(""));

async function measure(name: string, work: () => Promise<unknown>, isNeeded = false): Promise<void> {
  if (!new RegExp(options.only).test(name)) return void (isNeeded && (await work()));
  await takeTurns(options.stacks ? "/profile" : "/");
  // The first sample of a profile can be 200 ms late.
  if (options.stacks) await Bun.sleep(200);
  const startMs = performance.now();
  await work().catch((error: unknown) => console.log(`${name} has failed: ${error}`));
  const tookMs = Math.round(performance.now() - startMs);
  const turns = (await takeTurns("/")).sort((left, right) => right.cpuMs - left.cpuMs);
  const countAbove = (ms: number): number => turns.filter(({ cpuMs }) => cpuMs > ms).length;
  printRow(name, turns[0]?.cpuMs.toFixed(1) ?? "below 1", countAbove(10), countAbove(5), tookMs);
  if (!options.stacks) return;
  const byStack = Map.groupBy(turns.slice(0, countAbove(5)), ({ stack }) => stack);
  for (const [stack, same] of [...byStack].slice(0, 3 + tookMs / 2_000)) {
    console.log(`    ${same[0]!.cpuMs.toFixed(0)} ms${same[0]!.hasCollection ? " and a collection" : ""}, ${same.length} times: ${stack}`);
  }
}

async function get(path: string): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${weir.httpPort}${path}`, { signal: AbortSignal.timeout(60_000) });
  const text = await response.text();
  if (!response.ok) console.log(`${path} responded with ${response.status}: ${text}`);
}

async function run(command: string): Promise<void> {
  const args = [...runtime, weirExecutable, ...command.split(" "), "--bootstrap-server", weir.bootstrap];
  await Bun.spawn(args, { env: cleanEnvironment(), stdout: "ignore" }).exited;
}

/** The records go to 100 partitions, so that each upload changes the metadata. */
async function produceSlowly(seconds: number): Promise<void> {
  const own = partitions.filter(({ leaderId }) => leaderId === 1).slice(0, 100);
  for (let at = 0, endMs = performance.now() + seconds * 1000; performance.now() < endMs; at++) {
    const { topic, partition } = own[at % own.length]!;
    await produceValues(kafka, topic, partition, ["a record"]);
    await Bun.sleep(100);
  }
}

const isFilled = existsSync(join(folder, "store"));
mkdirSync(folder, { recursive: true });
await using brokers = new AsyncDisposableStack();
const weir = brokers.use(await startBroker(1));
for (let nodeId = 2; nodeId <= Number(options.brokers); nodeId++) brokers.use(await startBroker(nodeId));
if (!isFilled) await fillCluster(weir.kafkaPort, Number(options.topics));
using kafka = await KafkaConnection.open(weir.kafkaPort);
const { clusterId } = await readMetadata(kafka, []);
const partitions = (await listPartitions([weir.kafkaPort])).filter(({ topic }) => !topic.startsWith("__"));

printRow("", "longest, ms", "above 10 ms", "above 5 ms", "duration, ms");
const writeToAll = () => writeToEach([weir.kafkaPort], partitions).then(() => Bun.sleep(15_000));
await measure("a record for each partition, and its upload", writeToAll, true);
await measure("nearly idle", () => produceSlowly(Number(options.idle)));
await measure("a new topic with ACLs", () => addTopics(kafka, [`new-${Date.now()}`]));
await measure("the first request loads the console", () => get("/api/v1/session"), true);
for (const path of PATHS) await measure(path, () => get(path.replace("CLUSTER", clusterId!)));
for (const command of COMMANDS) await measure(`weir ${command}`, () => run(command));
