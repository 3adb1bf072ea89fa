/**
 * What each Kafka API that lists something costs a broker with 10,000 topics, 100,000 partitions, 10,000 groups and 100,000 ACLs.
 * The client is no super user, so each entry passes the ACLs.
 *
 *   bun test/bench/listings.ts [--topics 10000] [--rounds 3] [--only PATTERN] [--stacks]
 *
 * A turn is the event loop's CPU time between two runs of a timer of 1 ms, without collections. It may belong to a periodic task.
 * So the table has the longest turn of the median round, and that of all rounds. CPU and memory are those of the median round.
 * "Held" is the memory without garbage, from one more round (`listings/heap-probe.ts`).
 * "Resident" is the rise of the resident memory's peak. It includes garbage, and leaves out free memory of the heap that is used again.
 *
 * --stacks takes profiles, and prints what the longest turn did. TEST_WEIR_EXECUTABLE names another executable, or src/main.ts.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { addListedThings, allowEverything, listRequests } from "./listings/requests.ts";
import { fillCluster } from "./long-turns/large-cluster.ts";
import type { LongTurn } from "./long-turns/turn-probe.ts";

const { values: options } = parseArgs({
  options: {
    topics: { type: "string", default: "10000" },
    rounds: { type: "string", default: "3" },
    only: { type: "string", default: "" },
    stacks: { type: "boolean", default: false },
  },
});
const MIB = 1 << 20;

using folder = new TemporaryFolder("listings");
const socket = join(folder.path, "probe");
await using weir = await WeirProcess.start({
  folder: folder.path,
  settings: {
    cloud: "none",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
  },
  environment: { BUN_JSC_logGC: "1", BUN_OPTIONS: `--preload=${import.meta.dir}/listings/heap-probe.ts`, TURN_PROBE_SOCKET: socket },
  wrapper: ["sh", "-c", 'exec "$@" 2>stderr', "sh", ...(weirExecutable.endsWith(".ts") ? [process.execPath] : [])],
  readyTimeoutMs: 120_000,
});

const takeTurns = async (path: string) => (await (await fetch(`http://localhost${path}`, { unix: socket })).json()) as LongTurn[];
const readPeakMib = () => Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${weir.pid}/status`, "utf8"))![1]) / 1024;
const readLoopMs = () => Number(readFileSync(`/proc/${weir.pid}/schedstat`, "utf8").split(" ")[0]) / 1e6;
const printRow = (name: string, cells: string[]) => console.log(name.padEnd(40) + cells.map((cell) => cell.padStart(15)).join(""));

async function measure(kafka: KafkaConnection, request: Uint8Array) {
  await takeTurns(options.stacks ? "/profile" : "/");
  // This resets the peak.
  writeFileSync(`/proc/${weir.pid}/clear_refs`, "5");
  const [beforeMib, beforeMs] = [readPeakMib(), readLoopMs()];
  const responseMib = (await kafka.exchange(request)).length / MIB;
  const [memoryMib, cpuMs] = [Math.max(0, readPeakMib() - beforeMib), readLoopMs() - beforeMs];
  const [longest] = (await takeTurns("/")).sort((left, right) => right.cpuMs - left.cpuMs);
  return { responseMib, memoryMib, cpuMs, turnMs: longest?.cpuMs ?? 1, stack: longest?.stack };
}

async function measureHeldMib(kafka: KafkaConnection, request: Uint8Array): Promise<number> {
  const ask = async (path: string) => Number(await (await fetch(`http://localhost${path}`, { unix: `${socket}-heap` })).text());
  await ask("/start");
  await kafka.exchange(request);
  return (await ask("/")) / MIB;
}

using kafka = await KafkaConnection.open(weir.kafkaPort);
const count = Number(options.topics);
await allowEverything(kafka);
await fillCluster(weir.kafkaPort, count);
await addListedThings(kafka, weir.kafkaPort, count);

printRow("", ["response, MiB", "held, MiB", "resident, MiB", "CPU, ms", "turn, ms", "of all rounds"]);
for (const [name, request] of listRequests(count)) {
  if (!new RegExp(options.only).test(name)) continue;
  const rounds: Awaited<ReturnType<typeof measure>>[] = [];
  while (rounds.length < Number(options.rounds)) rounds.push(await measure(kafka, request));
  const medians = (["memoryMib", "cpuMs", "turnMs"] as const).map(
    (field) => rounds.map((round) => round[field]).sort((left, right) => left - right)[rounds.length >> 1]!,
  );
  const worst = rounds.reduce((left, right) => (right.turnMs > left.turnMs ? right : left));
  printRow(
    name,
    [worst.responseMib, await measureHeldMib(kafka, request), ...medians, worst.turnMs].map((value) => value.toFixed(1)),
  );
  if (options.stacks) console.log(`    ${worst.stack ?? ""}`);
}
