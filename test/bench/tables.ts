/**
 * What Iceberg tables cost. The bucket is a folder, unless `on-bucket.ts` runs this. Needs Go, and `test/support/lake/setup.sh sink` for the row "sink".
 *
 *   bun test/bench/tables.ts [--rows convert,sink,spread,producers,visible,upsert] [--megabytes 300] [--formats AVRO,JSON,PROTOBUF] [--rounds 3]
 *   bun test/bench/tables.ts --rows idle --against EXECUTABLE
 *
 * | Row | Measures |
 * |---|---|
 * | convert | Processor time of a new broker and its workers for a backlog of orders in the bucket. It includes the workers' start. |
 * | sink | The same for Iceberg's Connect sink, without its start, its first 30 MB, and the broker's share |
 * | spread | Each broker's share of a backlog |
 * | producers | Throughput at full speed, and latency at 2,000 requests a second, alone and beside a backlog |
 * | visible | From an acknowledgement to the commit, at an interval of 10 s |
 * | upsert | Processor time for 10,000 random keys in a partition of 10 million rows |
 * | idle | Start time and memory of a broker without tables, on a stand-in for S3 |
 */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { SchemaType } from "../../src/schema/schema.ts";
import { BUCKET_ENVIRONMENT } from "../chaos/hosts/bucket.ts";
import { seededRandom } from "../support/corpus.ts";
import { FakeS3 } from "../support/fake-s3.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { readTopicTable, runVerb, waitForOffsets } from "../support/lake/table-rig.ts";
import { askUntil, LocalBrokers } from "../support/local-brokers.ts";
import { deleteTopicRaw } from "../support/raw-client.ts";
import { encodeBatch } from "../support/record-batch.ts";
import { movePartition } from "../support/registry-rig.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { readCpuSeconds, readMachineBusySeconds, readPeakResidentBytes } from "./process-usage.ts";
import { buildRawLoad, type RawFlags, rawArguments } from "./raw-load.ts";
import { alternate } from "./row.ts";
import { formatNumber, formatSpread, summarize } from "./statistics.ts";
import { startSink } from "./tables/connect-sink.ts";
import { createTopic, fillOrders, listChildren, mustProduce, PARTITIONS, readFamilySeconds, startBroker, turnOn } from "./tables/stage.ts";

const MIB = 1024 ** 2;
const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: {
    rows: text("convert,sink,spread,producers,visible,upsert"),
    megabytes: text("300"),
    formats: text("AVRO,JSON,PROTOBUF"),
    rounds: text("3"),
    against: text(weirExecutable),
  },
});
const [megabytes, rounds] = [Number(values.megabytes), Number(values.rounds)];
const spread = (figures: readonly number[]): string => formatSpread(summarize(figures));

/** A stop uploads everything. */
async function fillBucket(folder: string, type: SchemaType) {
  await using weir = await startBroker(folder);
  await createTopic(weir, "orders", PARTITIONS);
  const filled = await fillOrders(weir, "orders", type, megabytes);
  await weir.stop();
  return filled;
}

async function convert(): Promise<void> {
  for (const type of values.formats.split(",") as SchemaType[]) {
    using folder = new TemporaryFolder("tables");
    const filled = await fillBucket(folder.path, type);
    const [rates, shares, peaks]: [number[], number[], number[]] = [[], [], []];
    for (let round = 0; round < rounds; round++) {
      await using weir = await startBroker(folder.path);
      await readTopicTable(weir, "orders");
      const [before, ownBefore] = [readFamilySeconds(weir.pid), readCpuSeconds(weir.pid)];
      await turnOn(weir, "orders");
      // Frequent questions to the API would add to the broker's time.
      while (((await weir.readMetric("weir_table_converted_rows_total")) ?? 0) < filled.records) await Bun.sleep(1000);
      const { table } = await waitForOffsets(weir, "orders", filled.ends);
      const seconds = readFamilySeconds(weir.pid) - before;
      if (table?.rows !== `${filled.records}` || table.errorRows !== "0") throw new Error(`the table is wrong: ${JSON.stringify(table)}`);
      rates.push(filled.megabytes / seconds);
      shares.push((100 * (readCpuSeconds(weir.pid) - ownBefore)) / seconds);
      peaks.push(Math.max(...listChildren(weir.pid).map(readPeakResidentBytes)) / MIB);
      await runVerb(weir, "config", "set", "topic", "orders", "weir.table=off");
      await runVerb(weir, "table", "drop", "orders");
      await weir.stop();
    }
    console.log(
      `${type}: ${spread(rates)} MB a CPU second, ${spread(shares)} % of it in the broker; a worker's peak is ${spread(peaks)} MiB`,
    );
  }
}

async function sink(): Promise<void> {
  using folder = new TemporaryFolder("tables");
  await using weir = await startBroker(folder.path, { "group.initial.rebalance.delay.ms": "0" });
  await createTopic(weir, "control-iceberg", 1);
  await createTopic(weir, "orders", PARTITIONS);
  const warm = await fillOrders(weir, "orders", "JSON", 30);
  await using connect = startSink(folder.path, weir.bootstrap, "orders");
  await connect.waitForRows(warm.records);
  connect.program.signal("SIGSTOP");
  const filled = await fillOrders(weir, "orders", "JSON", megabytes);
  const before = readCpuSeconds(connect.program.pid);
  connect.program.signal("SIGCONT");
  await connect.waitForRows(warm.records + filled.records);
  const [seconds, peak] = [readCpuSeconds(connect.program.pid) - before, readPeakResidentBytes(connect.program.pid) / MIB];
  console.log(`Connect sink, JSON: ${formatNumber(filled.megabytes / seconds)} MB a CPU second; its peak is ${formatNumber(peak)} MiB`);
}

async function spreadBacklog(): Promise<void> {
  const [ids, settings] = [[1, 2, 3], { "upload.interval.ms": "1000" }];
  await using cluster = await LocalBrokers.start([1], settings);
  await createTopic(cluster.get(1), "orders", PARTITIONS);
  const { ends } = await fillOrders(cluster.get(1), "orders", "JSON", megabytes);
  for (const id of ids.slice(1)) await cluster.add(id, settings);
  for (const partition of ends.keys()) await movePartition(cluster.get(1), "orders", partition, ids[partition % ids.length]!);
  await turnOn(cluster.get(1), "orders");
  await waitForOffsets(cluster.get(1), "orders", ends);
  const bytes = await Promise.all(ids.map(async (id) => (await cluster.get(id).readMetric("weir_table_converted_bytes_total")) ?? 0));
  const total = bytes.reduce((sum, each) => sum + each);
  console.log(`three brokers convert ${bytes.map((each) => formatNumber((100 * each) / total)).join(", ")} % of a backlog`);
}

async function producers(): Promise<void> {
  using folder = new TemporaryFolder("tables");
  await fillBucket(folder.path, "JSON");
  await using weir = await startBroker(folder.path);
  const command = [await buildRawLoad(), ...rawArguments({ addr: weir.bootstrap, partitions: PARTITIONS, pid: weir.pid })];
  await mustRunTool([...command, "-mode=create"]);
  let forks = 0;
  const run = async (load: RawFlags, hasBacklog: boolean): Promise<Record<string, number>> => {
    const topics = hasBacklog ? [1, 2, 3].map(() => `fork${forks++}`) : [];
    for (const topic of topics) {
      await runVerb(weir, "topic", "fork", "orders", topic);
      await fillOrders(weir, topic, "JSON", 0);
    }
    for (const topic of topics) await turnOn(weir, topic);
    const readConverted = async () => (await weir.readMetric("weir_table_converted_bytes_total")) ?? 0;
    const [converted, busy] = [await readConverted(), readMachineBusySeconds()];
    const result = JSON.parse(await mustRunTool([...command, ...rawArguments({ ...load, seconds: 4 })]));
    result.busy = (100 * (readMachineBusySeconds() - busy)) / result.seconds / availableParallelism();
    result.converted = ((await readConverted()) - converted) / 1e6 / result.seconds;
    if (hasBacklog && (await weir.readMetric("weir_table_lag_offsets")) === 0) throw new Error("the backlog has ended; raise --megabytes");
    using connection = await KafkaConnection.open(weir.kafkaPort);
    for (const topic of topics) await deleteTopicRaw(connection, topic);
    await Bun.sleep(1000);
    return result;
  };
  for (const [figure, load] of [
    ["p99", { conns: 4, rate: 2000 }],
    ["MB/s", { conns: 4, records: 16 }],
  ] as const) {
    await run(load, false);
    const results = new Map([false, true].map((hasBacklog): [boolean, Record<string, number>[]] => [hasBacklog, []]));
    await alternate(rounds, [false, true], async (hasBacklog) => void results.get(hasBacklog)!.push(await run(load, hasBacklog)));
    for (const [hasBacklog, runs] of results) {
      const [value, busy, converted] = [figure, "busy", "converted"].map((name) => spread(runs.map((each) => each[name]!)));
      console.log(
        `producers ${hasBacklog ? "beside a backlog" : "alone"}: ${figure} ${value}; ${busy} % busy; ${converted} MB/s converted`,
      );
    }
  }
}

async function visible(): Promise<void> {
  using folder = new TemporaryFolder("tables");
  await using weir = await startBroker(folder.path);
  await createTopic(weir, "orders", 1);
  await turnOn(weir, "orders", "append", 10_000);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const [ackedMs, waitsMs]: [number[], number[]] = [[], []];
  for (; waitsMs.length < 500; await Bun.sleep(100)) {
    await mustProduce(connection, "orders", 0, encodeBatch({ values: ["order"] }));
    ackedMs.push(performance.now());
    const rows = Number((await readTopicTable(weir, "orders")).table?.rows ?? 0);
    while (waitsMs.length < rows) waitsMs.push(performance.now() - ackedMs[waitsMs.length]!);
  }
  const at = (share: number): string =>
    formatNumber(waitsMs.toSorted((left, right) => left - right)[Math.floor(share * waitsMs.length)]! / 1000);
  console.log(`at an interval of 10 s, a record is visible after ${at(0.5)} s, and at p99 after ${at(0.99)} s`);
}

async function upsert(): Promise<void> {
  const [rows, changed] = [10_000_000, 10_000];
  using folder = new TemporaryFolder("tables");
  await using weir = await startBroker(folder.path, { "upload.interval.ms": "500" });
  await createTopic(weir, "accounts", 1);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  let end = 0;
  const send = async (choose: () => number): Promise<void> => {
    const keys = Array.from({ length: changed }, () => `account-${Bun.hash(`${choose()}`).toString(36)}`);
    await mustProduce(connection, "accounts", 0, encodeBatch({ keys, values: keys.map(() => `${end++}`), timestampMs: Date.now() }));
  };
  for (let next = 0; next < rows; ) await send(() => next++);
  await turnOn(weir, "accounts", "upsert");
  await waitForOffsets(weir, "accounts", [end], 600_000);
  const [random, seconds]: [() => number, number[]] = [seededRandom(1), []];
  for (let round = 0; round < rounds; round++) {
    const readUse = async (): Promise<number> =>
      -readFamilySeconds(weir.pid) + (await Bun.sleep(1000).then(() => readFamilySeconds(weir.pid)));
    await askUntil(readUse, (use) => use < 0.1, 120_000);
    const before = readFamilySeconds(weir.pid);
    await send(() => Math.floor(random() * rows));
    const { table } = await waitForOffsets(weir, "accounts", [end]);
    seconds.push(readFamilySeconds(weir.pid) - before);
    if (table?.rows !== `${rows}`) throw new Error(`the table is wrong: ${JSON.stringify(table)}`);
  }
  console.log(`an upsert of ${changed} keys into ${rows} rows: ${spread(seconds)} CPU seconds`);
}

async function idle(): Promise<void> {
  const runs = new Map([weirExecutable, values.against].map((executable): [string, number[][]] => [executable, []]));
  await alternate(5 * rounds, [...runs.keys()], async (executable) => {
    using folder = new TemporaryFolder("tables");
    // How much of a file counts as resident depends on how it came into the page cache.
    await mustRunTool(["cp", executable, join(folder.path, "weir")]);
    await using bucket = new FakeS3();
    const settings = { "object.store": `s3://bucket/weir?region=us-east-1&endpoint=${bucket.endpoint}&pathStyle=true` };
    await using weir = await WeirProcess.start({
      folder: folder.path,
      executable: join(folder.path, "weir"),
      settings,
      environment: BUCKET_ENVIRONMENT,
    });
    const cpuMs = 1000 * readCpuSeconds(weir.pid);
    await Bun.sleep(1500);
    runs.get(executable)!.push([weir.startMs, cpuMs, weir.residentBytes() / MIB]);
  });
  for (const [executable, figures] of runs) {
    const [startMs, cpuMs, memory] = [0, 1, 2].map((index) => spread(figures.map((each) => each[index]!)));
    console.log(`${executable}: ready after ${startMs} ms and ${cpuMs} CPU ms; ${memory} MiB resident`);
  }
}

const ROWS: Readonly<Record<string, () => Promise<void>>> = { convert, sink, spread: spreadBacklog, producers, visible, upsert, idle };
console.log(`${availableParallelism()} cores; median, lowest and highest of ${rounds} rounds`);
for (const row of values.rows.split(",")) await (ROWS[row] ?? (() => Promise.reject(new Error(`there is no row ${row}`))))();
