/**
 * What a cluster costs by its size: many topics created one by one and in batches, listed, described and deleted, then many partitions: memory and CPU of idle
 * brokers, the size of what is read at a start, and the time until the partitions of a killed broker are served. Prints figures, and fails only when something does
 * not work.
 *
 *   bun test/bench/many-partitions.ts [--topics 10000] [--single 1000] (of them created and deleted one by one) [--partitions 20000] [--per-topic 100]
 *                                     [--brokers 3] [--idle 30] (seconds) [--store file|minio|versitygw] [--losses few,each]
 *                                     [--restart 0] (seconds)
 *
 * With --restart, a broker that is alone is restarted when all is uploaded. It is watched for so long without a client, and then as an idle one.
 * With --brokers 1 the broker is one that is alone (`cluster.brokers=one`). TEST_WEIR_EXECUTABLE names another executable.
 * With --profile FOLDER the brokers run from source and write CPU profiles there.
 */
import { parseArgs } from "node:util";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../src/protocol/messages/create-topics.ts";
import { deleteTopicsApi, newDeleteTopicState, newDeleteTopicsRequest } from "../../src/protocol/messages/delete-topics.ts";
import {
  type DescribeTopicPartitionsRequestCursor,
  type DescribeTopicPartitionsResponse,
  describeTopicPartitionsApi,
  newDescribeTopicPartitionsRequest,
  newDescribeTopicPartitionsRequestCursor,
} from "../../src/protocol/messages/describe-topic-partitions.ts";
import { metadataApi, newMetadataRequest } from "../../src/protocol/messages/metadata.ts";
import { encodeRequest, KafkaConnection } from "../support/kafka-connection.ts";
import { readMetadata } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { parseStoreKind } from "../support/weir-store.ts";
import { ManyBrokers } from "./many-partitions/brokers.ts";
import { listPartitions, writeToEach } from "./many-partitions/writes.ts";

const TOPICS_PER_REQUEST = 100;

/** Before a broker is killed, a record is written to one partition of so many. */
const LOSSES = { few: 100, each: 1 } as const;

async function createTopics(connection: KafkaConnection, names: readonly string[], numPartitions: number): Promise<void> {
  const topics = names.map((name) => newCreatableTopic({ name, numPartitions, replicationFactor: 1 }));
  const answer = await connection.request(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 60_000 }));
  for (const { name, errorCode, errorMessage } of answer.topics) {
    if (errorCode !== 0) throw new Error(`CreateTopics answered ${errorCode} for ${name}: ${errorMessage}`);
  }
}

async function deleteTopics(connection: KafkaConnection, names: readonly string[]): Promise<void> {
  const request = newDeleteTopicsRequest({ topics: names.map((name) => newDeleteTopicState({ name })), timeoutMs: 60_000 });
  for (const { name, errorCode } of (await connection.request(deleteTopicsApi, 6, request)).responses) {
    if (errorCode !== 0) throw new Error(`DeleteTopics answered ${errorCode} for ${name}`);
  }
}

async function inBatches(names: readonly string[], size: number, work: (batch: readonly string[]) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < names.length; first += size) await work(names.slice(first, first + size));
}

/** As `kafka-topics.sh --describe` asks: page by page. */
async function describeAll(connection: KafkaConnection): Promise<number> {
  let count = 0;
  let cursor: DescribeTopicPartitionsRequestCursor | null = null;
  for (;;) {
    const request = newDescribeTopicPartitionsRequest({ topics: [], responsePartitionLimit: 2_000, cursor });
    const answer: DescribeTopicPartitionsResponse = await connection.request(describeTopicPartitionsApi, 0, request);
    count += answer.topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
    if (answer.nextCursor === null) return count;
    cursor = newDescribeTopicPartitionsRequestCursor(answer.nextCursor);
  }
}

async function measureTopics(cluster: ManyBrokers, count: number, singleCount: number): Promise<void> {
  using connection = await KafkaConnection.open(cluster.ports[0]!);
  const names = Array.from({ length: count }, (_, index) => `topic-${String(index).padStart(6, "0")}`);
  const [batched, single] = [names.slice(0, count - singleCount), names.slice(count - singleCount)];
  await cluster.measure(`create ${batched.length} topics, ${TOPICS_PER_REQUEST} a request`, () =>
    inBatches(batched, TOPICS_PER_REQUEST, (batch) => createTopics(connection, batch, 1)),
  );
  await cluster.measure(`create ${single.length} topics one by one`, () =>
    inBatches(single, 1, (batch) => createTopics(connection, batch, 1)),
  );
  await cluster.measure("list all (Metadata)", async () => {
    const { topics } = await readMetadata(connection, null);
    if (topics.length < count) throw new Error(`Metadata lists ${topics.length} topics of ${count}`);
  });
  await cluster.measure("describe all (DescribeTopicPartitions)", async () => {
    if ((await describeAll(connection)) < count) throw new Error("not all topics are described");
  });
  await cluster.measure(`delete ${single.length} topics one by one`, () =>
    inBatches(single, 1, (batch) => deleteTopics(connection, batch)),
  );
  await cluster.measure(`delete ${batched.length} topics, ${TOPICS_PER_REQUEST} a request`, () =>
    inBatches(batched, TOPICS_PER_REQUEST, (batch) => deleteTopics(connection, batch)),
  );
}

async function measurePartitions(cluster: ManyBrokers, count: number, perTopic: number, idleSeconds: number): Promise<void> {
  using connection = await KafkaConnection.open(cluster.ports[0]!);
  await cluster.settle();
  const before = cluster.residentBytes();
  const names = Array.from({ length: Math.ceil(count / perTopic) }, (_, index) => `many-${index}`);
  await cluster.measure(`create ${count} partitions, ${perTopic} a topic, ${TOPICS_PER_REQUEST} topics a request`, async () => {
    await inBatches(names, TOPICS_PER_REQUEST, (batch) => createTopics(connection, batch, perTopic));
    await cluster.waitForLeaders(count);
  });
  const answer = await connection.exchange(encodeRequest(metadataApi, 12, newMetadataRequest({ topics: null }), 1));
  cluster.say(`Metadata of all: ${answer.length} bytes`);
  const measureState = async (state: string): Promise<void> => {
    await cluster.settle();
    await cluster.measureIdle(idleSeconds);
    cluster.sayMemory(state, before, count);
  };
  await measureState("created");
  const partitions = (await listPartitions(cluster.ports)).filter(({ topic }) => topic.startsWith("many-"));
  await cluster.measure("write a record to each", () => writeToEach(cluster.ports, partitions));
  await measureState("with a record each");
}

/** The broker opens partitions in the background meanwhile. */
async function measureRestart(cluster: ManyBrokers, watchSeconds: number, idleSeconds: number): Promise<void> {
  await cluster.kill(1);
  await cluster.restart(1);
  await cluster.measureIdle(watchSeconds);
  cluster.sayLog(/partition\.opened-in-background/);
  await cluster.measureIdle(idleSeconds);
  cluster.say(`restarted: resident memory ${(cluster.residentBytes()[0]! / 2 ** 20).toFixed(0)} MiB`);
}

/** Kills the last broker. One that is alone is started again, others take over. */
async function measureLoss(cluster: ManyBrokers, kind: keyof typeof LOSSES): Promise<void> {
  const victim = cluster.ports.length;
  const partitions = (await listPartitions(cluster.ports)).filter(({ topic }) => !topic.startsWith("__"));
  const written = partitions.filter((_, index) => index % LOSSES[kind] === 0);
  await cluster.measure(`write a record to ${written.length} partitions`, () => writeToEach(cluster.ports, written));
  const owned = partitions.filter(({ leaderId }) => leaderId === victim);
  await cluster.kill(victim);
  const living = cluster.ports.filter((_, index) => index !== victim - 1);
  if (living.length === 0) {
    await cluster.measure("killed: until it is started again", () => cluster.restart(victim));
    await cluster.measure(`until its ${owned.length} partitions accept a record`, () => writeToEach(cluster.ports, owned));
    return;
  }
  await cluster.measure(`broker ${victim} killed: until its ${owned.length} partitions accept a record`, () => writeToEach(living, owned));
  cluster.sayLog(/ takeover\.|broker\.crashed|partition\.open-failed/);
  await cluster.restart(victim);
  await cluster.measure(`broker ${victim} started again: until it has its share`, () => cluster.waitForShare(victim));
}

const number = (fallback: number) => ({ type: "string", default: `${fallback}` }) as const;
const { values } = parseArgs({
  options: {
    topics: number(10_000),
    single: number(1_000),
    partitions: number(20_000),
    "per-topic": number(100),
    brokers: number(3),
    idle: number(30),
    restart: number(0),
    store: { type: "string", default: "file" },
    profile: { type: "string" },
    losses: { type: "string", default: "few,each" },
  },
});

using folder = new TemporaryFolder("many-partitions");
await using cluster = await ManyBrokers.start(Number(values.brokers), parseStoreKind(values.store), folder.path, values.profile);
if (Number(values.topics) > 0) await measureTopics(cluster, Number(values.topics), Number(values.single));
if (Number(values.partitions) > 0) {
  await measurePartitions(cluster, Number(values.partitions), Number(values["per-topic"]), Number(values.idle));
  if (Number(values.restart) > 0 && cluster.ports.length === 1) await measureRestart(cluster, Number(values.restart), Number(values.idle));
  const kinds = values.losses.split(",").filter((kind): kind is keyof typeof LOSSES => kind in LOSSES);
  for (const kind of kinds) await measureLoss(cluster, kind);
}
cluster.sayStored();
