/**
 * How long producers with default settings wait when one of three hosts is lost, with Weir and with Apache Kafka. Needs root and the
 * programs of `.ci/install`. It takes about three minutes for each server.
 *
 *   bun test/bench/default-producers.ts [weir] [kafka]
 *
 * Kafka's perf test (Java) and confluent-kafka (librdkafka) each send 200 records of 1 kB a second to 24 partitions. A lost host is silent.
 */
import { waitUntil } from "../chaos/cluster/stage.ts";
import { Hosts } from "../chaos/hosts/hosts.ts";
import { KAFKA_TOOL, KafkaBrokers } from "../chaos/hosts/kafka-brokers.ts";
import type { Machine } from "../chaos/hosts/machine.ts";
import { python } from "../support/installed-tools.ts";
import type { ToolResult } from "../support/tools.ts";
import { formatFigure, renderTable } from "./performance/page.ts";

const TOPIC = "orders";
const RATE = 200;
/** The host is lost after the first time. The producers then wait for their last records. */
const SECONDS = { before: 25, all: 40 };
const LIMIT = { timeoutMs: 400_000 };

/** Prints the longest wait in seconds, and the number of records that have failed. */
const LIBRDKAFKA = `
import sys, time
from confluent_kafka import Producer
producer, waits, errors, began = Producer({"bootstrap.servers": sys.argv[1]}), [], [], time.monotonic()
for number in range(${RATE * SECONDS.all}):
    while (early := began + number / ${RATE} - time.monotonic()) > 0: producer.poll(early)
    note = lambda error, _, sent=time.monotonic(): errors.append(error) if error else waits.append(time.monotonic() - sent)
    producer.produce("${TOPIC}", b"x" * 1000, key=str(number), on_delivery=note)
producer.flush()
print(max(waits), len(errors))`;

const listAddresses = (machines: readonly Machine[]): string => machines.map(({ address }) => `${address}:9092`).join();

function readOutput({ exitCode, stdout, stderr }: ToolResult): string {
  if (exitCode !== 0) throw new Error(`${stdout}${stderr}`.slice(-2000));
  return stdout;
}

async function startWeir(hosts: Hosts): Promise<void> {
  await hosts.start(3);
  await waitUntil("each WAL has its replica", () => hosts.hasHolders());
}

async function measure(start: (hosts: Hosts) => Promise<unknown>): Promise<string[]> {
  await using hosts = await Hosts.create({ wal: "peer" });
  await start(hosts);
  const { clients, present } = hosts;
  const bootstrap = listAddresses(present);
  const create = `topics --bootstrap-server ${bootstrap} --create --if-not-exists --topic ${TOPIC} --partitions 24 --replication-factor 3`;
  await waitUntil("the topic is created", async () => (await clients.run([KAFKA_TOOL, ...create.split(" ")], LIMIT)).exitCode === 0, {
    limitMs: 300_000,
  });
  const load = `producer-perf-test --bootstrap-server ${bootstrap} --topic ${TOPIC} --num-records ${RATE * SECONDS.all} --record-size 1000`;
  const java = clients.run([KAFKA_TOOL, ...load.split(" "), "--throughput", `${RATE}`], LIMIT);
  const librdkafka = clients.run([python, "-c", LIBRDKAFKA, bootstrap], LIMIT);
  await Bun.sleep(SECONDS.before * 1000);
  await present[0]!.lose();
  const [, sent, longestMs] = /(\d+) records sent.* ([\d.]+) ms max latency, \d+ ms 50th/.exec(readOutput(await java)) ?? [];
  const [longest, failed] = readOutput(await librdkafka)
    .split(" ")
    .map(Number);
  return [formatFigure(Number(longestMs) / 1000), formatFigure(longest), `${RATE * SECONDS.all - Number(sent) + failed!}`];
}

const SERVERS = { weir: ["Weir, mirror with `peer:`", startWeir], kafka: ["Kafka, three replicas", KafkaBrokers.start] } as const;
const rows: string[][] = [];
for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(SERVERS)) {
  const [title, start] = SERVERS[name as keyof typeof SERVERS];
  rows.push([title, ...(await measure(start))]);
}
console.log(renderTable(["Default producers on", "Java, s", "librdkafka, s", "Records that failed"], rows));
