// Slow: `npm test` leaves this file to CI.
/** Deleting, purging and undeleting a topic beside running applications. */
import { expect, test } from "bun:test";
import { changeConfigs, topicResource } from "../../src/client/admin/configs.ts";
import { chooseNewest, findDeleted, listDeleted, undeleteTopic } from "../../src/client/admin/deleted-topics.ts";
import { flattenCommitted, readCommitted } from "../../src/client/admin/groups/committed-offsets.ts";
import { deleteTopic } from "../../src/client/admin/topic-changes.ts";
import { ShareConsumer } from "../../src/client/share-consumer.ts";
import { AcknowledgeType } from "../../src/client/share-session.ts";
import { ErrorCodes } from "../../src/protocol/error-codes.ts";
import { consumerGroupDescribeApi, newConsumerGroupDescribeRequest } from "../../src/protocol/messages/consumer-group-describe.ts";
import { commitRaw, joinConsumerGroup } from "../support/group-scenes.ts";
import type { KafkaConnection } from "../support/kafka-connection.ts";
import { produceValues, readMetadata } from "../support/raw-client.ts";
import { blockCodecs } from "../unit/protocol/block-codecs.ts";
import { Region } from "./links/two-regions.ts";
import { makeSurroundings, SCRIPTED_SEED, SCRIPTED_SIZES } from "./scripted-world.ts";
import { SimConnection } from "./workloads/sim-client.ts";
import { KAFKA_PORT } from "./world/broker-launcher.ts";
import { isOfSegment, isPut } from "./world/store-rules.ts";

const UNDELETE_MS = 60_000;

/** A cluster whose topic `t` has the records a, b and c, which are not uploaded. */
function start(brokers = 1): Region {
  const settings = [
    `deleted.topic.retention.ms=${UNDELETE_MS}`,
    "auto.create.topics.enable=true",
    "num.partitions=1",
    "log.retention.check.interval.ms=10000",
    "offsets.topic.num.partitions=1",
    "share.coordinator.state.topic.num.partitions=1",
  ];
  const cluster = new Region("here", SCRIPTED_SEED, makeSurroundings(), { brokers, sizes: { ...SCRIPTED_SIZES, settings } });
  cluster.createTopic(1, "t", brokers);
  for (const value of ["a", "b", "c"]) cluster.produce("t", value);
  return cluster;
}

const remove = (cluster: Region, isPurged = false) => cluster.withClient((client) => deleteTopic(client, "t", isPurged));

function undelete(cluster: Region, name = "t", replaces = false) {
  return cluster.withClient(async (client) => {
    const newest = chooseNewest(await findDeleted(client, { name: "t", topicId: undefined }));
    return undeleteTopic(client, newest, { name, settings: [], replaces });
  });
}

/** A running producer asks for the deleted topic, and writes to the new one. */
function recreate(cluster: Region): void {
  cluster.ask(1, (connection) => readMetadata(connection, ["t"], 12, true));
  cluster.run(500);
  cluster.produce("t", "late");
}

function commit(cluster: Region, offset: bigint): void {
  cluster.withClient((client) => client.retrying(() => client.coordinator("g")));
  cluster.run(1_000);
  cluster.ask(1, (connection) => commitRaw(connection, "g", "t", [offset]));
}

function readOffsets(cluster: Region): string[] {
  const topics = cluster.withClient((client) => client.retrying(() => readCommitted(client, "g")));
  return flattenCommitted(topics).map(({ topic, offset }) => `${topic} ${offset}`);
}

function restart(cluster: Region): void {
  cluster.kill(1);
  cluster.start(1);
  cluster.runUntil("the broker serves", () => cluster.brokers.isWhole);
  cluster.run(1_000);
}

/** Begins to delete the topic, and holds back its last upload until the returned function is called. */
function beginDeletion(cluster: Region): () => void {
  const { promise: until, resolve } = Promise.withResolvers<void>();
  let isHeld = false;
  cluster.faults.storeRules.add((request) => {
    if (!isPut(request) || !isOfSegment(request)) return undefined;
    isHeld = true;
    return { kind: "hold-request", until };
  });
  const process = cluster.brokers.makeProcess("operator", "client");
  process.post(0, "test.delete", () => void deleteTopic(cluster.openClient(process), "t").catch(() => {}));
  cluster.runUntil("the last upload has begun", () => isHeld);
  cluster.run(500);
  return resolve;
}

test("no leader acknowledges a record during the last upload of a deleted topic", () => {
  const cluster = start(2);
  const owners = cluster.listOwners("t");
  expect(new Set(owners).size).toBe(2);
  const release = beginDeletion(cluster);
  const codes = owners.map((owner, partition) => cluster.ask(owner, (to) => produceValues(to, "t", partition, ["d"])).errorCode);
  expect(codes).toEqual(owners.map(() => ErrorCodes.NOT_LEADER_OR_FOLLOWER));
  release();
  cluster.runUntil("the topic is deleted", () => cluster.image.getTopic("t") === undefined);
  undelete(cluster);
  cluster.run(500);
  expect(cluster.fetch("t")).toEqual(owners.map(() => ["a", "b", "c"]));
});

test("a topic accepts records again if the broker dies during its deletion", () => {
  const cluster = start();
  const release = beginDeletion(cluster);
  cluster.kill(1);
  release();
  cluster.start(1);
  cluster.runUntil("the broker serves", () => cluster.brokers.isWhole);
  cluster.run(45_000);
  cluster.produce("t", "d");
  expect(cluster.fetch("t")).toEqual([["a", "b", "c", "d"]]);
});

test("an undeletion replaces the topic that a producer has recreated, whose records stay", () => {
  const cluster = start();
  remove(cluster);
  recreate(cluster);
  expect(undelete(cluster).warning).toContain("--as NEW");
  cluster.produce("t", "d");
  expect(cluster.fetch("t")).toEqual([["a", "b", "c", "d"]]);
  cluster.run(3 * UNDELETE_MS);
  undelete(cluster, "meanwhile");
  expect(cluster.fetch("meanwhile")).toEqual([["late"]]);
});

test("an undeletion replaces a topic that somebody has created on purpose only if that is asked for", () => {
  const cluster = start();
  remove(cluster);
  cluster.createTopic(1, "t", 1);
  expect(() => undelete(cluster)).toThrow("already exists");
  undelete(cluster, "t", true);
  expect(cluster.fetch("t")).toEqual([["a", "b", "c"]]);
});

test("an undeletion closes the connections that have written to the replaced topic, so that their producers look again", () => {
  const cluster = start();
  remove(cluster);
  recreate(cluster);
  const { promise: undeleted, resolve } = Promise.withResolvers<void>();
  const outcomes: string[] = [];
  for (const name of ["writer", "bystander"]) {
    const process = cluster.brokers.makeProcess(name, "client");
    process.post(0, "test.write", async () => {
      const opened = await SimConnection.open(process, cluster.network, { host: cluster.getNode(1).host, port: KAFKA_PORT });
      const connection = opened as unknown as KafkaConnection;
      if (name === "writer") await produceValues(connection, "t", 0, ["stale"]);
      await undeleted;
      outcomes.push(
        await readMetadata(connection, ["t"], 12, false).then(
          () => `${name} open`,
          () => `${name} closed`,
        ),
      );
    });
  }
  cluster.run(1_000);
  undelete(cluster);
  cluster.run(1_000);
  resolve();
  cluster.runUntil("both have asked", () => outcomes.length === 2);
  expect(outcomes.sort()).toEqual(["bystander open", "writer closed"]);
});

test("an undeletion does not choose between the original and a recreated topic that was deleted too", () => {
  const cluster = start();
  remove(cluster);
  recreate(cluster);
  remove(cluster);
  expect(() => undelete(cluster)).toThrow("several deleted topics");
});

test("a state from before a shorter retention does not replace its topic", () => {
  const cluster = start();
  // A deletion uploads the records, and retention deletes only uploaded ones.
  remove(cluster);
  undelete(cluster);
  cluster.withClient((client) => changeConfigs(client, topicResource("t"), [["retention.ms", "1000"]]));
  cluster.runUntil("the earlier state is kept", () => [...cluster.image.hiddenTopics()].some(({ hidden }) => hidden.cause === "retention"));
  cluster.run(500);
  expect(() => undelete(cluster, "t", true)).toThrow("Choose another name");
});

test("a purge takes one topic, and does not choose among deleted ones", () => {
  const cluster = start();
  remove(cluster);
  recreate(cluster);
  remove(cluster, true);
  expect(cluster.withClient(listDeleted).topics).toHaveLength(1);
  recreate(cluster);
  remove(cluster);
  expect(() => remove(cluster, true)).toThrow("Several deleted topics");
  expect(cluster.withClient(listDeleted).topics).toHaveLength(2);
});

test("a group's offsets come back with the topic, also after a restart and after commits for the topic in between", () => {
  const cluster = start();
  commit(cluster, 2n);
  remove(cluster);
  expect(readOffsets(cluster)).toEqual([]);
  recreate(cluster);
  expect(readOffsets(cluster)).toEqual([]);
  commit(cluster, 1n);
  restart(cluster);
  undelete(cluster);
  expect(readOffsets(cluster)).toEqual(["t 2"]);
  commit(cluster, 3n);
  restart(cluster);
  expect(readOffsets(cluster)).toEqual(["t 3"]);
  undelete(cluster, "meanwhile");
  expect(readOffsets(cluster).sort()).toEqual(["meanwhile 1", "t 3"]);
});

test("a member must join again after an undeletion, so that it cannot commit a position of the topic in between", () => {
  const cluster = start();
  commit(cluster, 2n);
  remove(cluster);
  recreate(cluster);
  cluster.ask(1, (connection) => joinConsumerGroup(connection, "g", ["t"]));
  const request = newConsumerGroupDescribeRequest({ groupIds: ["g"] });
  const listMembers = () => cluster.ask(1, (connection) => connection.request(consumerGroupDescribeApi, 0, request)).groups[0]!.members;
  expect(listMembers()).toHaveLength(1);
  undelete(cluster);
  expect({ members: listMembers(), offsets: readOffsets(cluster) }).toEqual({ members: [], offsets: ["t 2"] });
});

test("a share group continues in an undeleted topic with the records that it has not finished", () => {
  const cluster = start();
  const consume = () =>
    cluster.withClient(async (client) => {
      const member = new ShareConsumer(client, "workers", (await client.topics(["t"]))[0]!, blockCodecs);
      const found = [];
      for (let polls = 0; polls < 30 && found.length === 0; polls++) found.push(...(await member.poll(500, 10)));
      await member.acknowledge(() => AcknowledgeType.accept);
      await member.close();
      return found.length;
    });
  expect(consume()).toBe(0);
  cluster.produce("t", "waiting");
  remove(cluster);
  restart(cluster);
  undelete(cluster);
  expect(consume()).toBe(1);
});
