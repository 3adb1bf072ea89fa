/**
 * How fast the console searches, and what that adds to the latency of a producer at the searching broker.
 *
 *   bun test/bench/search.ts [--records 1000000] [--rounds 5] [--rows key,bucket] [--executable PATH]
 *
 * A search sends the requests of the Messages page, newest first, through all 6 partitions of a topic. Its records have a key and about
 * 100 bytes of JSON, in batches of 16 kB. Each search is followed by as long a time without one. The producer runs all the time.
 * The bucket is a stand-in in this process. A GET takes 25 ms, plus its bytes at 90 MB/s. In the row "bucket", the broker restarts before each search.
 */
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import { Kafka, logLevel } from "kafkajs";
import { partitionOfKey } from "../../src/client/partitioner.ts";
import type { RecordPage } from "../../src/console/api/records/record-schemas.ts";
import { BUCKET_ENVIRONMENT } from "../chaos/hosts/bucket.ts";
import { FakeS3 } from "../support/fake-s3.ts";
import { HttpRecords } from "../support/http-records.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { produceBatch } from "../support/raw-client.ts";
import { encodeBatch } from "../support/record-batch.ts";
import { mustAskRest, registryOf } from "../support/registry-rig.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { readMachineBusySeconds } from "./process-usage.ts";
import { formatSpread, summarize } from "./statistics.ts";

const PARTITIONS = 6;
const BATCH_RECORDS = 130;
/** A shorter search is repeated, so that the p99 has enough samples. */
const ROUND_MS = 2000;
const GET_MS = 25;
const GET_BYTES_PER_MS = 90_000;
const PAGE_QUERY = "order=newest&cut=true&decode=true&limit=500&scanMs=500&scanBytes=33554432";
const KEY = "filterType=key&filter=order-1234";
const FIELD = "filterType=field&filterName=customer.id&filter=c-1234";
const ALL = `partitions=${Array.from({ length: PARTITIONS }, (_, index) => index)}`;
/** The topic and the search. Each has one match. */
const ROWS: Readonly<Record<string, readonly [string, string]>> = {
  key: ["here", `${KEY}&${ALL}`],
  "key-partition": ["here", KEY],
  "other-broker": ["there", `${KEY}&${ALL}`],
  text: ["here", `filter=${encodeURIComponent('"c-1234"')}`],
  field: ["here", FIELD],
  "avro-field": ["avro", FIELD],
  bucket: ["here", `${KEY}&${ALL}`],
};

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: { records: text("1000000"), rounds: text("5"), rows: text(Object.keys(ROWS).join()), executable: text(weirExecutable) },
});
const rows = values.rows.split(",");

await using stack = new AsyncDisposableStack();
const folder = stack.use(new TemporaryFolder("search")).path;
const bucket = stack.use(new FakeS3());
bucket.delayMs = ({ method, headers }) => {
  const [, first, last] = /(\d*)-(\d+)/.exec(headers.get("range") ?? "") ?? [];
  return method === "GET" && last !== undefined ? GET_MS + (Number(last) - Number(first)) / GET_BYTES_PER_MS : 0;
};

async function startBroker(id: number): Promise<WeirProcess> {
  const settings = {
    "node.id": `${id}`,
    "cluster.brokers": "many",
    cloud: "none",
    "auto.leader.rebalance.enable": "false",
    wal: `file:${join(folder, `wal-${id}`)}?size=1GiB`,
    "object.store": `s3://bucket/weir?region=us-east-1&endpoint=${bucket.endpoint}&pathStyle=true`,
  };
  return stack.use(await WeirProcess.start({ folder, settings, environment: BUCKET_ENVIRONMENT, executable: values.executable }));
}

async function createTopic(weir: WeirProcess, topic: string, nodeId: number, partitions: number): Promise<void> {
  const admin = new Kafka({ brokers: [weir.bootstrap], logLevel: logLevel.NOTHING }).admin();
  const replicaAssignment = Array.from({ length: partitions }, (_, partition) => ({ partition, replicas: [nodeId] }));
  await admin.createTopics({ topics: [{ topic, replicaAssignment }] });
  await admin.disconnect();
}

async function fill(weir: WeirProcess, nodeId: number, topic: string, makeValue: (index: number) => string | Uint8Array): Promise<void> {
  if (!rows.some((row) => ROWS[row]![0] === topic)) return;
  await createTopic(weir, topic, nodeId, PARTITIONS);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const waiting = Array.from({ length: PARTITIONS }, (): number[] => []);
  const send = async (partition: number): Promise<void> => {
    const indexes = waiting[partition]!.splice(0);
    const batch = encodeBatch({ keys: indexes.map((index) => `order-${index}`), values: indexes.map(makeValue) });
    const { errorCode } = await produceBatch(connection, topic, partition, batch);
    if (errorCode !== 0) throw new Error(`Produce to ${topic} answered error ${errorCode}`);
  };
  for (let index = 0; index < Number(values.records); index++) {
    const partition = partitionOfKey(Buffer.from(`order-${index}`), PARTITIONS);
    if (waiting[partition]!.push(index) === BATCH_RECORDS) await send(partition);
  }
  for (const [partition, rest] of waiting.entries()) if (rest.length > 0) await send(partition);
}

const makeOrder = (index: number) => ({
  status: index % 3 === 0 ? "paid" : "open",
  trace: Bun.hash(`${index}`).toString(36),
  customer: { id: `c-${index}`, city: ["Berlin", "Lisbon", "Osaka"][index % 3]! },
});

async function openAvro(weir: WeirProcess): Promise<(index: number) => Uint8Array> {
  const strings = (...names: string[]) => names.map((name) => ({ name, type: "string" }));
  const customer = { name: "customer", type: { type: "record", name: "Customer", fields: strings("id", "city") } };
  const schema = JSON.stringify({ type: "record", name: "Order", fields: [...strings("status", "trace"), customer] });
  const { id } = await mustAskRest(registryOf(weir), "POST /subjects/avro-value/versions", { schema });
  return (index) => {
    const { status, trace, customer } = makeOrder(index);
    const fields = [status, trace, customer.id, customer.city].map((field) => String.fromCharCode(2 * field.length) + field);
    return Buffer.from(String.fromCharCode(0, 0, 0, 0, id) + fields.join(""), "latin1");
  };
}

async function search(weir: WeirProcess, [topic, query]: readonly [string, string]): Promise<number> {
  const http = new HttpRecords(weir);
  let [scanned, matches] = [0, 0];
  for (let page: RecordPage | undefined; page?.remaining !== "0"; ) {
    page = await http.read(topic, `${PAGE_QUERY}&${query}${page === undefined ? "" : `&cursor=${page.cursor}`}`);
    if (page.records === undefined) throw new Error(JSON.stringify(page));
    scanned += page.scanned.records;
    matches += page.records.length;
  }
  if (matches !== 1) throw new Error(`${query} has ${matches} matches`);
  return scanned;
}

async function startProducer(weir: WeirProcess) {
  const worker = new Worker(join(import.meta.dir, "search", "timed-producer.ts"), { workerData: { port: weir.kafkaPort, topic: "timed" } });
  const take = async (): Promise<number[]> => {
    worker.postMessage("take");
    return (await once(worker, "message"))[0];
  };
  await Bun.sleep(1500);
  return { take, [Symbol.asyncDispose]: async () => void (await worker.terminate()) };
}

/** The function answers the percent of all processors that were busy since. */
function watchMachine(): () => number {
  const [beganMs, busySeconds] = [performance.now(), readMachineBusySeconds()];
  return () => (1e5 * (readMachineBusySeconds() - busySeconds)) / (performance.now() - beganMs) / availableParallelism();
}

const getP99 = (samples: number[]): number => samples.sort((left, right) => left - right)[Math.floor(0.99 * samples.length)]!;

let weir = await startBroker(1);
const other = await startBroker(2);
await createTopic(weir, "timed", 1, 1);
await fill(weir, 1, "here", (index) => JSON.stringify(makeOrder(index)));
await fill(other, 2, "there", (index) => JSON.stringify(makeOrder(index)));
await fill(weir, 1, "avro", await openAvro(weir));

async function measure(row: string) {
  const [rates, quiet, loaded, busy, idle]: [number[], number[], number[], number[], number[]] = [[], [], [], [], []];
  if (row === "bucket") await other.stop();
  for (let round = 0; round < Number(values.rounds); round++) {
    if (row === "bucket") {
      await weir.stop();
      weir = await startBroker(1);
    }
    // The console's code is loaded for its first user.
    await new HttpRecords(weir).read("timed", "order=newest");
    await using producer = await startProducer(weir);
    await producer.take();
    const [beganMs, readBusy] = [performance.now(), watchMachine()];
    let scanned = 0;
    do scanned += await search(weir, ROWS[row]!);
    while (row !== "bucket" && performance.now() - beganMs < ROUND_MS);
    const tookMs = performance.now() - beganMs;
    loaded.push(...(await producer.take()));
    busy.push(readBusy());
    rates.push((1000 * scanned) / tookMs);
    const readIdle = watchMachine();
    await Bun.sleep(Math.max(1000, tookMs));
    idle.push(readIdle());
    quiet.push(...(await producer.take()));
  }
  const [alone, withSearch] = [quiet, loaded].map((samples) => getP99(samples).toFixed(2));
  const [rate, ...shares] = [rates, busy, idle].map((each) => formatSpread(summarize(each)));
  return [row, rate, alone, withSearch, loaded.length, ...shares];
}

console.log(`${availableParallelism()} cores; ${values.records} records; median, lowest and highest of ${values.rounds} rounds\n`);
console.log(
  "| Row | Records/s | p99 alone, ms | p99 with search, ms | Samples | Machine busy, % | Between searches, % |\n|---|---|---|---|---|---|---|",
);
for (const row of Object.keys(ROWS)) if (rows.includes(row)) console.log(`| ${(await measure(row)).join(" | ")} |`);
