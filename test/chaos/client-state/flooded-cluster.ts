/**
 * One careless application against two brokers with 1 GiB each: it fills both, asks one for ten times its limit, and goes on when the other is killed. A
 * neighbour with the same user and host must work throughout, and `weir cluster` must name the application.
 *
 * The brokers get their memory through `machine.brokers`, and the test compares their peak resident memory with it. The garbage collector is
 * told the same size, which it would otherwise read from the cgroup.
 */
import { readFileSync } from "node:fs";
import { tryReadFile } from "../../../src/base/system/try-read-file.ts";
import { readMemoryLimitBytes } from "../../../src/config/memory-limit.ts";
import { shardOfKey } from "../../../src/coordinator/shard-of-key.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { runTool } from "../../support/tools.ts";
import { type WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { type Flood, WIDE } from "./floods.ts";
import { NEIGHBOUR_TOPIC, runNeighbour } from "./neighbour.ts";

const GIBIBYTE = 1024 ** 3;
const CONNECTIONS = 100;
const ROUND_STEPS = 2_000;
const SHARDS = 50;
/** A lower value makes a quick run. */
const TIMES_THE_LIMIT = Number(process.env.WEIR_FLOOD_TIMES ?? 10);
/** A step that gets one of these has reached no limit, and does not count. */
const ELSEWHERE = new Set<number>([
  ErrorCodes.NOT_COORDINATOR,
  ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCodes.COORDINATOR_NOT_AVAILABLE,
]);

export interface FloodResult {
  readonly memoryBytes: number;
  /** The peak resident memory of the killed broker, and of the one that took over. */
  readonly peakBytes: readonly number[];
  /** What each broker had of the kind before the kill, and the survivor in the end. */
  readonly items: readonly number[];
  /** The output of `weir cluster` before the kill and after it. */
  readonly shown: readonly string[];
}

function readPeakBytes({ pid }: WeirProcess): number {
  return Number(/^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) * 1024;
}

async function readUsage(broker: WeirProcess, kind: string) {
  const text = await broker.metrics();
  const read = (name: string, ofKind = kind): number => sumSamples(text, `weir_client_state_${name}`, { kind: ofKind });
  const isFull =
    read("limit_items") > 0
      ? read("items") >= read("limit_items")
      : read("bytes") >= read("limit_bytes") || read("bytes", "total") >= read("limit_bytes", "total");
  return { items: read("items"), isFull };
}

class CarelessApplication {
  readonly #flood: Flood;
  readonly #connections = new Map<WeirProcess, KafkaConnection[]>();
  #nextName = 1_000_000;

  constructor(flood: Flood) {
    this.#flood = flood;
  }

  /** Makes at least `count` steps that the broker accepts or rejects. Each connection has another client id. */
  async send(broker: WeirProcess, count: number): Promise<void> {
    const open = () => Promise.all(Array.from({ length: CONNECTIONS }, () => KafkaConnection.open(broker.kafkaPort)));
    const connections = this.#connections.get(broker) ?? (await open());
    this.#connections.set(broker, connections);
    let left = count;
    /** The partitions of the coordinator's topic that the other broker leads. */
    const elsewhere = new Set<number>();
    const run = async (connection: KafkaConnection): Promise<void> => {
      connection.clientId = `careless-${crypto.randomUUID()}`;
      while (left > 0) {
        const name = `reporting-job-${this.#nextName++}`;
        const shard = shardOfKey(name, SHARDS);
        if (elsewhere.size === SHARDS) elsewhere.clear();
        if (elsewhere.has(shard)) continue;
        const code = await this.#flood.step(connection, name);
        if (code === ErrorCodes.NOT_COORDINATOR) elsewhere.add(shard);
        if (!ELSEWHERE.has(code)) left--;
      }
    };
    await Promise.all(connections.map(run));
  }

  /** Returns the number of steps that filled the broker. */
  async fill(broker: WeirProcess): Promise<number> {
    let steps = 0;
    while (!(await readUsage(broker, this.#flood.kind)).isFull) {
      const count = Math.max(ROUND_STEPS, Math.floor(steps / 8));
      await this.send(broker, count);
      steps += count;
    }
    return steps;
  }

  [Symbol.dispose](): void {
    for (const connection of [...this.#connections.values()].flat()) connection.close();
  }
}

async function prepare({ kafkaPort }: WeirProcess): Promise<void> {
  using connection = await KafkaConnection.open(kafkaPort);
  await createTopicRaw(connection, WIDE.name, { partitions: WIDE.partitions });
  await createTopicRaw(connection, NEIGHBOUR_TOPIC, { partitions: 2 });
  for (const keyType of [0, 1]) {
    const find = () => connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: "any", keyType }));
    await askUntil(find, ({ errorCode }) => errorCode === 0);
  }
}

export async function floodCluster(flood: Flood): Promise<FloodResult> {
  const machineBytes = readMemoryLimitBytes(tryReadFile);
  const shares = Math.min(64, Math.ceil(machineBytes / GIBIBYTE));
  const settings = { cloud: "none", "machine.brokers": `${shares}`, "group.initial.rebalance.delay.ms": "0", ...flood.settings };
  const memoryBytes = Math.floor(machineBytes / shares);
  await using cluster = new LocalBrokers();
  for (const id of [1, 2]) await cluster.add(id, settings, weirExecutable, { BUN_JSC_forceRAMSize: `${memoryBytes}` });
  const [survivor, victim] = [cluster.get(1), cluster.get(2)];
  const show = async () => (await runTool([weirExecutable, "cluster", "--bootstrap-server", survivor.bootstrap])).stdout;
  await prepare(survivor);
  using careless = new CarelessApplication(flood);

  const steps = await careless.fill(survivor);
  await careless.send(survivor, (TIMES_THE_LIMIT - 1) * steps);
  await careless.send(victim, Math.ceil((await careless.fill(victim)) / 10));
  await runNeighbour(survivor.bootstrap, "before");
  const shown = [await show()];
  const items = [(await readUsage(survivor, flood.kind)).items, (await readUsage(victim, flood.kind)).items];
  const peakBytes = [readPeakBytes(victim)];

  await victim.kill();
  await runNeighbour(survivor.bootstrap, "during");
  const isLoading = async () =>
    (await survivor.readMetric("weir_group_partitions_loading"))! + (await survivor.readMetric("weir_offline_partitions"))!;
  await askUntil(isLoading, (count) => count === 0, 120_000);
  await careless.send(survivor, Math.ceil(steps / 4));
  await runNeighbour(survivor.bootstrap, "after");
  shown.push(await show());
  items.push((await readUsage(survivor, flood.kind)).items);
  return { memoryBytes, peakBytes: [...peakBytes, readPeakBytes(survivor)], items, shown };
}
