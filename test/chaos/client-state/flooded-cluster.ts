/**
 * One careless application against two brokers with 1 GiB each: it fills both, asks one for ten times its limit, and goes on when the other is killed. A
 * new neighbour with the same user and host must work throughout, and `weir cluster` must name the application. With `addresses`, it comes
 * from that many addresses and uses up the reserve. Then a neighbour that is already running, with the same address and client id, must work.
 *
 * Each broker has a memory cgroup of its own, so the kernel kills one that needs more.
 */

import { tryReadFile } from "../../../src/base/system/try-read-file.ts";
import { deriveClientStateLimits } from "../../../src/config/limits.ts";
import { shardOfKey } from "../../../src/coordinator/shard-of-key.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LimitedMemory } from "../../support/limited-memory.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { runTool } from "../../support/tools.ts";
import { type WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { type Flood, WIDE } from "./floods.ts";
import { NEIGHBOUR_TOPIC, RunningNeighbour, runNeighbour } from "./neighbour.ts";

const HOST = "127.0.0.1";
const GIBIBYTE = 1024 ** 3;
const CONNECTIONS = 100;
/** The steps that each connection has in flight. */
const PIPELINED = 3;
/** A group id of this length counts twice as many bytes. With short ids, ten times the limit of groups would take two million steps. */
const LONG_ID_CHARS = 30_000;
const ROUND_STEPS = 2_000;
const SHARDS = 50;
/** A lower value makes a quick run. */
const TIMES_THE_LIMIT = Number(process.env.WEIR_FLOOD_TIMES ?? 10);
/** A step that gets one of these has reached no limit, and does not count. */
const ELSEWHERE = new Set<number>([ErrorCodes.NOT_COORDINATOR, ErrorCodes.COORDINATOR_NOT_AVAILABLE]);

export interface FloodResult {
  /** The brokers that the kernel has killed for lack of memory. */
  readonly kills: number;
  /** The peak anonymous memory of the killed broker, and of the one that took over. */
  readonly peakBytes: readonly number[];
  /** What each broker had of the kind before the kill, and the survivor in the end. */
  readonly items: readonly number[];
  /** The output of `weir cluster` before the kill and after it. */
  readonly shown: readonly string[];
}

/** Samples the memory that the kernel cannot reclaim. The resident size would include the executable's pages. */
function watchPeak(broker: WeirProcess) {
  const timer = setInterval(() => {
    const kibibytes = /^RssAnon:\s+(\d+) kB/m.exec(tryReadFile(`/proc/${broker.pid}/status`) ?? "")?.[1] ?? 0;
    peak.bytes = Math.max(peak.bytes, Number(kibibytes) * 1024);
  }, 100);
  const peak = { bytes: 0, [Symbol.dispose]: () => clearInterval(timer) };
  return peak;
}

async function readUsage(broker: WeirProcess, kind: string) {
  const text = await broker.metrics();
  const read = (name: string, ofKind = kind): number => sumSamples(text, `weir_application_state_${name}`, { kind: ofKind });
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

  readonly #addresses: number;

  constructor(flood: Flood, addresses = 1) {
    this.#addresses = addresses;
    this.#flood = flood;
  }

  /** Makes at least `count` steps that the broker accepts or rejects. Each connection has another client id. */
  async send(broker: WeirProcess, count: number, nameChars = this.#flood.nameChars ?? 0): Promise<void> {
    const open = () =>
      Promise.all(
        Array.from({ length: CONNECTIONS }, (_, at) =>
          KafkaConnection.open(broker.kafkaPort, HOST, `127.0.0.${1 + (at % this.#addresses)}`),
        ),
      );
    const connections = this.#connections.get(broker) ?? (await open());
    this.#connections.set(broker, connections);
    let left = count;
    /** The partitions of the coordinator's topic that the other broker leads. */
    const elsewhere = new Set<number>();
    const run = async (connection: KafkaConnection): Promise<void> => {
      connection.clientId = `careless-${crypto.randomUUID()}`;
      while (left > 0) {
        const name = `reporting-job-${this.#nextName++}`.padEnd(nameChars, "x");
        const shard = shardOfKey(name, SHARDS);
        if (elsewhere.size === SHARDS) elsewhere.clear();
        if (elsewhere.has(shard)) continue;
        const code = await this.#flood.step(connection, name, broker.kafkaPort);
        if (code === ErrorCodes.NOT_COORDINATOR) elsewhere.add(shard);
        if (!ELSEWHERE.has(code)) left--;
      }
    };
    await Promise.all(connections.flatMap((connection) => Array.from({ length: PIPELINED }, () => run(connection))));
  }

  /** Asks a full broker for `times` its limit. `steps` have filled it. */
  async exceed(broker: WeirProcess, steps: number, times: number): Promise<void> {
    if (this.#flood.kind !== "groups") return this.send(broker, Math.ceil(times * steps));
    // The usual ids take what is left of the reserve.
    await this.send(broker, Math.ceil(steps / 10));
    await this.send(broker, Math.ceil((times * deriveClientStateLimits(GIBIBYTE).groups) / (2 * LONG_ID_CHARS)), LONG_ID_CHARS);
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

const SETTINGS = { cloud: "none", "logger.level": "warn", "group.initial.rebalance.delay.ms": "0" };

/** A broker that is alone in its cluster has higher limits. The application asks it for twice its limit. */
export async function floodLoneBroker(flood: Flood): Promise<FloodResult> {
  using memory = new LimitedMemory(GIBIBYTE);
  await using cluster = new LocalBrokers();
  await cluster.add(1, { ...SETTINGS, ...flood.settings, "cluster.brokers": "one" }, weirExecutable, {}, [], memory.wrapper);
  const broker = cluster.get(1);
  using peak = watchPeak(broker);
  await prepare(broker);
  using careless = new CarelessApplication(flood);
  await careless.exceed(broker, await careless.fill(broker), 1);
  await runNeighbour(broker.bootstrap, "after");
  const { stdout } = await runTool([weirExecutable, "cluster", "--bootstrap-server", broker.bootstrap]);
  return { kills: memory.countKills(), peakBytes: [peak.bytes], items: [(await readUsage(broker, flood.kind)).items], shown: [stdout] };
}

export async function floodCluster(flood: Flood, addresses = 1): Promise<FloodResult> {
  const settings = { ...SETTINGS, ...flood.settings };
  using survivorMemory = new LimitedMemory(GIBIBYTE);
  using victimMemory = new LimitedMemory(GIBIBYTE);
  await using cluster = new LocalBrokers();
  const limit = flood.descriptors === undefined ? [] : ["prlimit", `--nofile=${flood.descriptors}`];
  await cluster.add(1, settings, weirExecutable, {}, [], [...survivorMemory.wrapper, ...limit]);
  await cluster.add(2, settings, weirExecutable, {}, [], [...victimMemory.wrapper, ...limit]);
  const [survivor, victim] = [cluster.get(1), cluster.get(2)];
  using survivorPeak = watchPeak(survivor);
  using victimPeak = watchPeak(victim);
  const show = async () => (await runTool([weirExecutable, "cluster", "--bootstrap-server", survivor.bootstrap])).stdout;
  await prepare(survivor);
  using careless = new CarelessApplication(flood, addresses);
  await using running = addresses > 1 ? await RunningNeighbour.start(survivor.bootstrap, `careless-${crypto.randomUUID()}`) : undefined;
  const checkNeighbour = (name: string) => running?.useNewPartition() ?? runNeighbour(survivor.bootstrap, name);

  const steps = await careless.fill(survivor);
  await careless.exceed(survivor, steps, TIMES_THE_LIMIT - 1);
  await careless.send(victim, Math.ceil((await careless.fill(victim)) / 10));
  await checkNeighbour("before");
  const shown = [await show()];
  const items = [(await readUsage(survivor, flood.kind)).items, (await readUsage(victim, flood.kind)).items];

  await victim.kill();
  await checkNeighbour("during");
  const isLoading = async () =>
    (await survivor.readMetric("weir_group_partitions_loading"))! + (await survivor.readMetric("weir_offline_partitions"))!;
  await askUntil(isLoading, (count) => count === 0, 120_000);
  await careless.exceed(survivor, steps, 1 / 4);
  await checkNeighbour("after");
  shown.push(await show());
  items.push((await readUsage(survivor, flood.kind)).items);
  return {
    kills: survivorMemory.countKills() + victimMemory.countKills(),
    peakBytes: [victimPeak.bytes, survivorPeak.bytes],
    items,
    shown,
  };
}
