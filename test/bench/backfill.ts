/**
 * A link and MirrorMaker 2 copy the same topic from one Kafka broker into a new Weir broker, in alternating pairs.
 *
 *   bun test/bench/backfill.ts [--megabytes 5000] [--pairs 1] [--only link|mirror] [--mirror-seconds N] [--nice 0] [--folder FOLDER]
 *
 * The topic has 12 partitions and lz4 batches of 64 JSON records of 1 kB. Megabytes are those of the compressed batches. FOLDER keeps
 * Kafka's data, so that a later run with the same size only copies. `--pairs 0` only fills.
 *
 * A copy is timed from its first record until all are durable, so MirrorMaker's start is left out. CPU time counts until Weir has uploaded
 * everything. `weir link verify` checks the link's copy afterwards. With `--mirror-seconds`, MirrorMaker is stopped after that time,
 * and its figures are those of the part that it has copied.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { loadAddon } from "../../src/native/load-addon.ts";
import { Codec, compress } from "../../src/protocol/compression.ts";
import { buildBatch } from "../../src/protocol/records.ts";
import { startMirror } from "../chaos/link-copy/mirror.ts";
import { type Addressed, LINK, Side } from "../chaos/link-copy/sides.ts";
import { seededRandom } from "../support/corpus.ts";
import { startKafkaPeer } from "../support/kafka-peer.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { readCpuSeconds, readMachineBusySeconds, setSessionNice } from "./process-usage.ts";
import { alternate } from "./row.ts";
import { WeirServer } from "./servers.ts";
import { formatSpread, summarize } from "./statistics.ts";

const TOPIC = "orders";
const PARTITIONS = 12;
const BATCH_RECORDS = 64;
/** More bytes than any compressor's window. */
const DISTINCT_BATCHES = 512;
const POLL_MS = 100;
const MOST_IDLE_POLLS = 1_200;
/** With its defaults, MirrorMaker has one task and writes uncompressed batches of 16 kB. */
const MIRROR_SETTINGS = [
  "tasks.max = 2",
  "replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
  ...["compression.type = lz4", "batch.size = 262144", "linger.ms = 20"].map((line) => `new.producer.${line}`),
  ...["max.poll.records = 5000", "receive.buffer.bytes = -1"].map((line) => `old.consumer.${line}`),
  "offset.lag.max = 100000",
];
const MIRROR_JVM = ["-Xms1g", "-Xmx1g", "-XX:+UseParallelGC"];

const { values } = parseArgs({
  options: {
    megabytes: { type: "string", default: "5000" },
    pairs: { type: "string", default: "1" },
    only: { type: "string" },
    "mirror-seconds": { type: "string", default: "Infinity" },
    nice: { type: "string", default: "0" },
    folder: { type: "string" },
  },
});

function makeBatches(): readonly Uint8Array[] {
  const addon = loadAddon();
  const random = seededRandom(1);
  const draw = (below: number): number => Math.floor(random() * below);
  const makeItem = () => ({ sku: `sku-${draw(1e6)}`, quantity: draw(10), cents: draw(1e5), warehouse: `site-${draw(40)}`, gift: false });
  const makeRecord = () => ({
    timestamp: BigInt(Date.now()),
    key: Buffer.from(`customer-${draw(1e7)}`),
    value: Buffer.from(JSON.stringify({ order: draw(1e15), state: "placed", items: Array.from({ length: 12 }, makeItem) })),
  });
  const codec = { id: Codec.lz4, compress: (payload: Uint8Array) => compress(Codec.lz4, payload, addon) };
  return Array.from({ length: DISTINCT_BATCHES }, () =>
    buildBatch({ records: Array.from({ length: BATCH_RECORDS }, makeRecord), codec }, addon.crc32c),
  );
}

/** Writes what the topic still lacks. Answers its records and megabytes. */
async function fill(kafka: Side<Addressed>): Promise<{ readonly records: number; readonly megabytes: number }> {
  const batches = makeBatches();
  const batchBytes = batches.reduce((sum, { length }) => sum + length, 0) / batches.length;
  const wanted = Math.ceil((Number(values.megabytes) * 1e6) / batchBytes / PARTITIONS);
  if (!(await kafka.view.listTopics()).includes(TOPIC)) await kafka.createTopic(TOPIC, PARTITIONS);
  let next = 0;
  const filling = (await kafka.view.readBounds(TOPIC)).map(async ({ end }, partition) => {
    for (let count = end / BATCH_RECORDS; count < wanted; count++)
      await kafka.view.append(TOPIC, partition, batches[next++ % batches.length]!);
  });
  await Promise.all(filling);
  const records = await countRecords(kafka);
  const megabytes = ((records / BATCH_RECORDS) * batchBytes) / 1e6;
  console.log(`${records} records, ${megabytes.toFixed(0)} MB in batches of ${batchBytes.toFixed(0)} bytes`);
  return { records, megabytes };
}

async function countRecords({ view }: Side<Addressed>): Promise<number> {
  return (await view.readBounds(TOPIC)).reduce((sum, { end }) => sum + end, 0);
}

/** Answers the records that Weir has. */
async function awaitRecords(weir: Side<Addressed>, wanted: number, deadlineMs = Number.POSITIVE_INFINITY): Promise<number> {
  for (let [count, idlePolls] = [0, 0]; idlePolls < MOST_IDLE_POLLS; await Bun.sleep(POLL_MS)) {
    const before = count;
    if (count > 0 || (await weir.view.listTopics()).includes(TOPIC)) count = await countRecords(weir);
    if (count >= wanted || performance.now() >= deadlineMs) return count;
    idlePolls = count === before ? idlePolls + 1 : 0;
  }
  throw new Error("the copy does not advance");
}

const COLUMNS = ["MB", "MB/s", "CPU s/GB of Weir", "of MirrorMaker", "of Kafka", "cores that other processes used"];

/** Answers the figures of `COLUMNS`. */
async function copy(way: string): Promise<readonly number[]> {
  using folder = new TemporaryFolder("backfill-target");
  await using stack = new AsyncDisposableStack();
  const server = stack.adopt(await WeirServer.start(folder.path, "file"), (each) => each.stop());
  setSessionNice(server.pid, Number(values.nice));
  const weir = stack.use(new Side("Weir", { bootstrap: server.bootstrap, brokers: [server] }));
  const options = { folder: folder.path, from: kafka.cluster.bootstrap, to: server.bootstrap, topics: [TOPIC] };
  const mirror = way === "mirror" ? startMirror({ ...options, settings: MIRROR_SETTINGS, jvmOptions: MIRROR_JVM }) : undefined;
  stack.defer(() => mirror?.kill());
  const readUsage = () => [server, mirror, peer].map((each) => (each === undefined ? 0 : readCpuSeconds(each.pid)));
  const creating = mirror === undefined ? weir.run(`link create ${LINK} --from ${options.from}`) : undefined;
  const first = await awaitRecords(weir, 1);
  const [before, busyBefore, beganAtMs] = [readUsage(), readMachineBusySeconds(), performance.now()];
  await creating;
  const last = await awaitRecords(weir, source.records, mirror && beganAtMs + 1000 * Number(values["mirror-seconds"]));
  const getSeconds = () => (performance.now() - beganAtMs) / 1000;
  const [seconds, megabytes] = [getSeconds(), (source.megabytes * (last - first)) / source.records];
  mirror?.signal("SIGSTOP");
  await server.settle();
  const used = readUsage().map((value, index) => value - before[index]!);
  const others = readMachineBusySeconds() - busyBefore - used.reduce((sum, value) => sum + value);
  const figures = [megabytes, megabytes / seconds, ...used.map((value) => (1000 * value) / megabytes), others / getSeconds()];
  console.log(`${way}: ${figures.map((value, index) => `${value.toFixed(2)} ${COLUMNS[index]}`).join(", ")}`);
  if (mirror === undefined) console.log(await weir.run(`link verify ${LINK}`));
  return figures;
}

using temporary = new TemporaryFolder("backfill-source");
await using stack = new AsyncDisposableStack();
const peer = await startKafkaPeer(join(values.folder ?? temporary.path, "kafka"), {}, 1024);
stack.defer(async () => void (await peer.shutDown()));
for (const pid of ["self", peer.pid] as const) setSessionNice(pid, Number(values.nice));
const kafka = stack.use(new Side("Kafka", { bootstrap: `127.0.0.1:${peer.port}`, brokers: [peer] }));
const source = await fill(kafka);
const ways = (values.only === undefined ? ["mirror", "link"] : [values.only]).map((way) => ({ way, runs: [] as (readonly number[])[] }));
await alternate(Number(values.pairs), ways, async ({ way, runs }) => void runs.push(await copy(way)));
console.log(`| Copy | ${COLUMNS.join(" | ")} |\n|${" --- |".repeat(COLUMNS.length + 1)}`);
for (const { way, runs } of ways)
  console.log(`| ${way} | ${COLUMNS.map((_, index) => formatSpread(summarize(runs.map((run) => run[index]!)))).join(" | ")} |`);
