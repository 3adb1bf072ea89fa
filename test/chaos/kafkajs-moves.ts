/**
 * Counts the moves of partitions under default settings, and the records that KafkaJS reports as sent and has dropped.
 *
 *   bun test/chaos/kafkajs-moves.ts [--server weir|kafka]
 *
 * Two producers with default settings send 12 keyed records every 50 ms, to 12 partitions. One puts them into one `send`. The other makes a
 * call for each, as docs/differences.md advises. The exit code is 1 if the second one loses a record.
 */
import { parseArgs } from "node:util";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import * as reassign from "../../src/protocol/messages/alter-partition-reassignments.ts";
import { electLeadersApi, newElectLeadersRequest } from "../../src/protocol/messages/elect-leaders.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, readMetadata } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { parseServerKind } from "./cluster/brokers.ts";
import { kafkaBrokers } from "./cluster/kafka-brokers.ts";
import { waitUntil } from "./cluster/stage.ts";
import { weirBrokers } from "./cluster/weir-brokers.ts";

const PARTITIONS = Array.from({ length: 12 }, (_, partition) => partition);
const TOPICS = ["orders", "bulk"];
const server = parseServerKind(parseArgs({ options: { server: { type: "string", default: "weir" } } }).values.server);

using folder = new TemporaryFolder("kafkajs-moves");
const cluster = await (server === "weir" ? weirBrokers : kafkaBrokers)({ folder: folder.path, brokers: 4, settings: {}, store: "file" });
const addresses = cluster.bootstrap.split(",");
const kafka = new Kafka({ brokers: addresses.slice(0, 3), logLevel: logLevel.NOTHING });
const connect = (nodeId: number) => KafkaConnection.open(Number(addresses[nodeId - 1]!.split(":")[1]));

/** By the name of the step. `acknowledged` has the values of both producers. */
const steps = new Map<string, { moves: number; readonly acknowledged: string[] }>();
let step = { moves: 0, acknowledged: [] as string[] };
/** The broker that is asked for metadata, and is not being restarted. */
let askedId = 1;
let isOver = false;
const leaders = new Map<string, number>();

async function watchLeaders(): Promise<void> {
  using connection = await connect(askedId);
  for (const { name, partitions } of (await readMetadata(connection, TOPICS)).topics)
    for (const { partitionIndex, leaderId } of partitions.filter(({ leaderId }) => leaderId > 0)) {
      const key = `${name}-${partitionIndex}`;
      if ((leaders.get(key) ?? leaderId) !== leaderId) step.moves++;
      leaders.set(key, leaderId);
    }
}

async function repeat(everyMs: number, work: (count: number) => Promise<unknown>, mustStop = () => isOver): Promise<void> {
  // A failed call has acknowledged nothing, and the next one follows.
  for (let count = 0; !mustStop(); count++) await Promise.all([work(count).catch(() => {}), Bun.sleep(everyMs)]);
}

async function withProducer(work: (producer: ReturnType<Kafka["producer"]>) => Promise<void>): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await work(producer);
  await producer.disconnect();
}

const produce = (way: "together" | "apart") =>
  withProducer((producer) =>
    repeat(50, (count) => {
      const all = PARTITIONS.map((index) => ({ key: `${count}-${index}`, value: `${way} ${count}-${index}` }));
      const send = async (messages: typeof all): Promise<void> => {
        await producer.send({ topic: "orders", messages });
        step.acknowledged.push(...messages.map(({ value }) => value));
      };
      return Promise.allSettled((way === "together" ? [all] : all.map((message) => [message])).map(send));
    }),
  );

async function electPreferred(): Promise<void> {
  using connection = await connect(askedId);
  await connection.request(electLeadersApi, 2, newElectLeadersRequest({ topicPartitions: null, timeoutMs: 10_000 }));
}

/** The partitions of broker 1 get 4 MB/s, for 90 s. */
function loadUnevenly(): Promise<void> {
  const busy = PARTITIONS.filter((partition) => leaders.get(`bulk-${partition}`) === 1);
  const messages = busy.map((partition) => ({ partition, value: Buffer.alloc(400_000 / busy.length) }));
  const endMs = performance.now() + 90_000;
  const isDone = (): boolean => performance.now() > endMs;
  return withProducer((producer) => repeat(100, () => producer.send({ topic: "bulk", messages }), isDone));
}

async function restartEach(): Promise<void> {
  for (const broker of cluster.brokers) {
    askedId = (broker.nodeId % 4) + 1;
    broker.signal("SIGTERM");
    await broker.waitExit();
    await broker.start();
    await Bun.sleep(15_000);
  }
  // Kafka does this by itself within five minutes.
  if (server === "kafka") await electPreferred();
}

async function moveEach(): Promise<void> {
  for (const partitionIndex of PARTITIONS) {
    const to = (leaders.get(`orders-${partitionIndex}`)! % 3) + 1;
    const partitions = [reassign.newReassignablePartition({ partitionIndex, replicas: [...new Set([to, 1, 2, 3])] })];
    const topics = [reassign.newReassignableTopic({ name: "orders", partitions })];
    using connection = await connect(askedId);
    await connection.request(reassign.alterPartitionReassignmentsApi, 0, reassign.newAlterPartitionReassignmentsRequest({ topics }));
    await waitUntil("the partition has moved", () => electPreferred().then(() => leaders.get(`orders-${partitionIndex}`) === to));
    await Bun.sleep(1_500);
  }
}

async function runStep(name: string, work: () => Promise<unknown>): Promise<void> {
  step = { moves: 0, acknowledged: [] };
  steps.set(name, step);
  await work();
  await Bun.sleep(5_000);
}

try {
  await Promise.all(cluster.brokers.slice(0, 3).map((broker) => broker.start()));
  {
    using connection = await connect(1);
    for (const topic of TOPICS) await createTopicRaw(connection, topic, { partitions: PARTITIONS.length, replicationFactor: 3 });
  }
  await waitUntil("all partitions have leaders", () => watchLeaders().then(() => leaders.size === TOPICS.length * PARTITIONS.length));
  const running = Promise.all([repeat(200, watchLeaders), produce("together"), produce("apart")]);
  await runStep("uneven load", loadUnevenly);
  await runStep("a fourth broker joins", () => cluster.brokers[3]!.start().then(() => Bun.sleep(25_000)));
  await runStep("rolling restart", restartEach);
  await runStep("requested moves", moveEach);
  isOver = true;
  await running;

  const stored = new Set<string>();
  for (const partition of PARTITIONS) {
    using connection = await connect(leaders.get(`orders-${partition}`)!);
    for (const { value } of await fetchAll(connection, "orders", partition)) stored.add(value.toString());
  }
  for (const [name, { moves, acknowledged }] of steps) {
    const countLost = (way: string): number => acknowledged.filter((value) => value.startsWith(way) && !stored.has(value)).length;
    console.log(
      `${name}: ${moves} moves; of ${acknowledged.length} records, lost ${countLost("together")} together, ${countLost("apart")} apart`,
    );
    if (countLost("apart") > 0) process.exitCode = 1;
  }
} finally {
  isOver = true;
  await cluster.stop();
}
