/** Creates what the scenes read: topics, a group, users, schemas, a table, a link, a connector and dead letters. */
import type { Place } from "../../../src/client/client-connection.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { passwordOf } from "../../support/secured-broker.ts";
import { transact } from "../aging/client-steps.ts";
import type { Caller } from "./caller.ts";
import { PATIENCE_MS, SPARE_NODE_ID, type StagedBroker } from "./stage.ts";

export const GROUP_RESOURCE = 32;
/** The operations that end a session. Each has a user of its name at each broker. */
export const LOGOUTS = ["logOut", "endSingleSignOn"] as const;
export const avro = (...fields: string[]): { schema: string } => ({
  schema: JSON.stringify({ type: "record", name: "Order", fields: fields.map((name) => ({ name, type: "int", default: 0 })) }),
});

/** Repeats a call until it succeeds, for what the cluster creates or loads in the background. */
export async function insist<Value>(call: () => Promise<Value>): Promise<Value> {
  const attempt = () =>
    call().then(
      (value) => ({ value }),
      (error: unknown) => `${error}`,
    );
  return ((await askUntil(attempt, (result) => typeof result !== "string", PATIENCE_MS)) as { value: Value }).value;
}

/** The topic has one partition, which the caller's broker leads. Returns its id. */
export async function createOwnTopic(caller: Caller, name: string, settings: Readonly<Record<string, string>> = {}): Promise<string> {
  const assignments = [{ partitionIndex: 0, brokerIds: [caller.broker.nodeId] }];
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }];
  return (await caller.kafka("CreateTopics", { topics, timeoutMs: PATIENCE_MS })).topics[0].topicId;
}

export function configure(caller: Caller, resourceType: number, resourceName: string, settings: Readonly<Record<string, string | null>>) {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: value === null ? 1 : 0 }));
  return caller.kafka("IncrementalAlterConfigs", { resources: [{ resourceType, resourceName, configs }] });
}

export const write = (caller: Caller, topic: string, value = "an order") =>
  caller.api("produceRecords", { topic }, { body: value, query: "schema=false", headers: { "content-type": "text/plain" } });

/** Returns when the share group can fetch from the topic. */
async function openQueue(caller: Caller, groupId: string, topic: string): Promise<void> {
  const topics = [{ topicName: topic, partitions: [{ partitionIndex: 0, startOffset: 0n }] }];
  await insist(async () => caller.kafka("AlterShareGroupOffsets", { groupId, topics }, await caller.client.coordinator(groupId)));
}

async function furnishBroker(caller: Caller): Promise<void> {
  const { topic, client } = caller;
  const { nodeId } = caller.broker;
  const [group, queue] = [`billing${nodeId}`, `queue${nodeId}`];
  caller.topicId = await createOwnTopic(caller, topic);
  for (const name of ["written", "quiet", "moved", "relayed", "distant"]) await createOwnTopic(caller, `${name}${nodeId}`);
  for (let count = 0; count < 3; count++) await write(caller, topic);
  await insist(() => transact(client, `writer${nodeId}`, topic, true));
  await insist(() => caller.api("commitGroupOffsets", { group, topic, offset: "1" }));
  await createOwnTopic(caller, `dlq.${queue}`, { "errors.deadletterqueue.group.enable": "true" });
  await createOwnTopic(caller, queue);
  await configure(caller, GROUP_RESOURCE, queue, {
    "share.auto.offset.reset": "earliest",
    "errors.deadletterqueue.topic.name": `dlq.${queue}`,
  });
  await createOwnTopic(caller, `jobs${nodeId}`);
  for (const name of [queue, `jobs${nodeId}`]) await openQueue(caller, name, name);
  await openQueue(caller, `idle${nodeId}`, `quiet${nodeId}`);
  for (const user of LOGOUTS.map((name) => `${name}${nodeId}`)) await caller.api("createUser", { name: user, password: passwordOf(user) });
  Object.assign(caller.defaults, { topic, group });
}

/** Connects to the other broker through the port that stands for it on the caller's broker. */
export async function connectRelayed(caller: Caller) {
  const { nodeId } = caller.broker;
  const [options, owner] = [{ clientId: `leaks,zone=zone-${nodeId}` }, caller.stage.brokers.find((other) => other.nodeId !== nodeId)!];
  using direct = await caller.connect(undefined, options);
  const findPlace = async (): Promise<Place> =>
    (await caller.kafka("Metadata", {}, direct)).brokers.find((broker: StagedBroker) => broker.nodeId === owner.nodeId);
  return await caller.connect(await askUntil(findPlace, ({ port }) => port !== owner.kafkaPort, PATIENCE_MS), options);
}

export async function furnish(callers: readonly Caller[]): Promise<void> {
  const [first] = callers as [Caller];
  const { stage } = first;
  await Promise.all(callers.map((caller) => caller.start()));
  stage.connect.add("sink");
  await createOwnTopic(first, "lake", { "weir.table": "append", "weir.table.interval.ms": "1000" });
  await write(first, "lake");
  const assignments = callers.map(({ broker }, partitionIndex) => ({ partitionIndex, brokerIds: [broker.nodeId] }));
  await first.kafka("CreateTopics", { topics: [{ name: "spread", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }] });
  // An export of it has several pages.
  await createOwnTopic(first, "bulk");
  for (let count = 0; count < 3; count++) await write(first, "bulk", "x".repeat(500_000));
  await first.api("createLink", { name: "old", from: stage.source.weir.bootstrap, topics: ["copy"] });
  const subject = "orders1-value";
  await insist(() => first.http("POST /registry/subjects/:subject/versions", { subject }, { body: avro("id") }));
  await first.http("POST /registry/subjects/:subject/versions", { subject }, { body: avro("id", "price") });
  const { guid } = await first.http("GET /registry/subjects/:subject/versions/:version", { subject, version: 1 });
  await configure(first, 16, "all", { metrics: "*", "interval.ms": "100" });
  await Promise.all(callers.map(furnishBroker));
  const { clusterId } = await first.kafka("DescribeCluster");
  const names = {
    subject,
    guid,
    version: 1,
    id: 1,
    partition: 0,
    link: "old",
    connector: "sink",
    task: 0,
    namespace: "kafka",
    table: "lake",
  };
  for (const { defaults } of callers) Object.assign(defaults, names, { cluster: clusterId, clusterId });
  await stage.startSpare();
  await insist(() => first.api("drainBroker", { id: SPARE_NODE_ID }));
  await insist(() => first.http("GET /iceberg/v1/namespaces/:namespace/tables/:table"));
  await askUntil(
    () => first.api("getLink"),
    ({ state }) => state === "following",
    PATIENCE_MS,
  );
}
