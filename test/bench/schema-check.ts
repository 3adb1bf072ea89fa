/**
 * What `weir.schema.check=refuse` costs, with nested orders on one partition of one broker. The WAL and the bucket are in a folder.
 * Each format is sent to a topic with the check and to one without, in turns. Latency runs from a batch's planned time to its response.
 * With several batches in flight, the extra CPU time includes that unchecked batches share more writes of the WAL.
 *
 *   bun test/bench/schema-check.ts [--batch-bytes 65536] [--megabytes 150] [--seconds 6] [--in-flight 1]
 */
import { parseArgs } from "node:util";
import { loadAddon } from "../../src/native/load-addon.ts";
import { buildBatch } from "../../src/protocol/records.ts";
import { SCHEMA_TYPES, type SchemaType } from "../../src/schema/schema.ts";
import { prefixSchemaId } from "../../src/schema/wire-format.ts";
import { findChecker, makeEncoder, makeOrder, ORDER_SCHEMAS } from "../support/checked-orders.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { LocalBrokers } from "../support/local-brokers.ts";
import { createTopicRaw, produceBatch } from "../support/raw-client.ts";
import { mustAskRest, registryOf } from "../support/registry-rig.ts";
import { readCpuSeconds } from "./process-usage.ts";

const MODES = ["off", "refuse"] as const;
const PACED_BYTES_PER_MS = 5_000;
const TURNS = 8;

const option = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: { "batch-bytes": option("65536"), megabytes: option("150"), seconds: option("6"), "in-flight": option("1") },
});
const [batchBytes, megabytes, seconds] = [Number(values["batch-bytes"]), Number(values.megabytes), Number(values.seconds)];
const inFlight = Number(values["in-flight"]);

function makeBatch(type: SchemaType, id: number): Uint8Array {
  const encode = makeEncoder(type);
  const records = [];
  for (let bytes = 0; bytes < batchBytes; ) {
    const value = prefixSchemaId(id, encode(makeOrder(1_000_000 + records.length)));
    records.push({ timestamp: BigInt(Date.now()), key: null, value });
    bytes += value.length + 9;
  }
  return buildBatch({ records }, loadAddon().crc32c);
}

await using cluster = await LocalBrokers.start([1], {});
const weir = cluster.get(1);
using connection = await KafkaConnection.open(weir.kafkaPort);

async function send(topic: string, batch: Uint8Array): Promise<void> {
  const { errorCode } = await produceBatch(connection, topic, 0, batch);
  if (errorCode !== 0) throw new Error(`${topic} has responded with error ${errorCode}`);
}

async function flood(topic: string, batch: Uint8Array, count: number): Promise<void> {
  let left = count;
  const work = async (): Promise<void> => {
    while (left-- > 0) await send(topic, batch);
  };
  await Promise.all(Array.from({ length: inFlight }, work));
}

async function pace(topic: string, batch: Uint8Array, forMs: number): Promise<number[]> {
  const startMs = performance.now();
  const latencies: Promise<number>[] = [];
  for (let dueMs = startMs; dueMs < startMs + forMs; dueMs += batch.length / PACED_BYTES_PER_MS) {
    while (performance.now() < dueMs) await Bun.sleep(Math.max(1, dueMs - performance.now()));
    const plannedMs = dueMs;
    latencies.push(send(topic, batch).then(() => performance.now() - plannedMs));
  }
  return Promise.all(latencies);
}

const quantile = (list: readonly number[], share: number): string =>
  list.toSorted((a, b) => a - b)[Math.floor(share * list.length)]?.toFixed(2) ?? "-";

const rows: object[] = [];
for (const type of SCHEMA_TYPES) {
  let id = 0;
  for (const mode of MODES) {
    await createTopicRaw(connection, `${type}-${mode}`, { configs: { "weir.schema.check": mode } });
    const schema = { schemaType: type, schema: ORDER_SCHEMAS[type] };
    ({ id } = await mustAskRest(registryOf(weir), `POST /subjects/${type}-${mode}-value/versions`, schema));
  }
  const batch = makeBatch(type, id);
  const count = Math.ceil((megabytes * 1e6) / TURNS / batch.length);
  const sentMegabytes = (TURNS * count * batch.length) / 1e6;
  // The first format also warms up the broker.
  for (const mode of MODES) await flood(`${type}-${mode}`, batch, rows.length === 0 ? TURNS * count : count);
  const checker = findChecker(weir.pid)!;
  const checkerBefore = readCpuSeconds(checker);
  const brokerSeconds = { off: 0, refuse: 0 };
  for (let turn = 0; turn < TURNS; turn++) {
    for (const mode of turn % 2 === 0 ? MODES : MODES.toReversed()) {
      const before = readCpuSeconds(weir.pid);
      await flood(`${type}-${mode}`, batch, count);
      brokerSeconds[mode] += readCpuSeconds(weir.pid) - before;
    }
  }
  const checkerSeconds = readCpuSeconds(checker) - checkerBefore;
  const latencies = { off: [] as number[], refuse: [] as number[] };
  for (let turn = 0; turn < TURNS; turn++) {
    for (const mode of MODES) latencies[mode].push(...(await pace(`${type}-${mode}`, batch, (1_000 * seconds) / TURNS)));
  }
  rows.push({
    format: type,
    "checker MB per CPU s": (sentMegabytes / checkerSeconds).toFixed(0),
    "broker CPU s/GB, off": ((1_000 * brokerSeconds.off) / sentMegabytes).toFixed(2),
    "extra CPU s/GB": ((1_000 * (brokerSeconds.refuse - brokerSeconds.off)) / sentMegabytes).toFixed(2),
    "p50 ms, off": quantile(latencies.off, 0.5),
    "p50 ms, refuse": quantile(latencies.refuse, 0.5),
    "p99 ms, off": quantile(latencies.off, 0.99),
    "p99 ms, refuse": quantile(latencies.refuse, 0.99),
  });
}
console.log(`Batches of ${batchBytes} bytes. CPU time with ${inFlight} in flight, latency at 5 MB/s.`);
console.table(rows);
