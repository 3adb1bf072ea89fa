/** What Metadata tells clients about the replicas of a relayed topic. Brokers 1 to 4 are in the zones a, b, b and c. */
import { expect, test } from "bun:test";
import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { ScriptedZones, TOPIC } from "./scripted-zones.ts";

const ZONES = ["a", "b", "b", "c"];
const JAVA = "apache-kafka-java";

interface Asker {
  readonly zone: string | null;
  readonly software: string;
  readonly allowAutoTopicCreation?: boolean;
  readonly clientId?: string;
}

function describe(cluster: ScriptedZones, topic: string, { zone, software, allowAutoTopicCreation = false, clientId }: Asker) {
  const client = cluster.connect(1, zone, clientId);
  client.send(apiVersionsApi, 3, newApiVersionsRequest({ clientSoftwareName: software, clientSoftwareVersion: "1" }))();
  const request = newMetadataRequest({ topics: [newMetadataRequestTopic({ name: topic })], allowAutoTopicCreation });
  return client.send(metadataApi, 12, request)()!.topics[0]!.partitions;
}

const TOOLS: readonly Asker[] = [
  { zone: "c", software: "sarama", allowAutoTopicCreation: true },
  { zone: null, software: "kgo" },
  { zone: null, software: JAVA },
];

test.each(["all", "reads"])("in the mode %s, a tool reads back the assignment that it has set", (mode) => {
  const cluster = new ScriptedZones({ zones: ZONES, mode });
  for (const tool of TOOLS) {
    const lists = describe(cluster, TOPIC, tool).map(({ replicaNodes, isrNodes }) => [...replicaNodes, ...isrNodes]);
    expect(lists).toEqual([1, 2, 3, 4].map((owner) => [owner, owner]));
  }
  expect(describe(cluster, TOPIC, TOOLS[0]!).map(({ leaderId }) => leaderId)).toEqual(mode === "all" ? [4, 4, 4, 4] : [1, 2, 3, 4]);
  cluster.finish();
});

test("Java's consumer finds the relay of its rack behind the true replicas, unless its zone is known", () => {
  const cluster = new ScriptedZones({ zones: ZONES });
  const list = (zone: string | null) => describe(cluster, TOPIC, { zone, software: JAVA, allowAutoTopicCreation: true })[0]!.replicaNodes;
  expect([list(null), list("c")]).toEqual([[1, cluster.findLeader("b", 0), 4], [1]]);
  cluster.finish();
});

test("franz-go finds the relays that its topic does not list, unless its zone is known or its id says admin", () => {
  const cluster = new ScriptedZones({ zones: ZONES });
  const options = { partitions: 1, replicationFactor: 1, configs: { "weir.zone.relay": "all" } };
  expect(cluster.ask(1, (connection) => createTopicRaw(connection, "one", options)).errorCode).toBe(0);
  cluster.run(500);
  const list = (asker: Partial<Asker>) => describe(cluster, "one", { zone: null, software: "kgo", ...asker })[0]!.replicaNodes;
  const owner = cluster.listOwners("one")[0]!;
  const leaders = ["a", "b", "c"].map((zone) => describe(cluster, "one", { zone, software: "kgo" })[0]!.leaderId);
  expect({ first: list({})[0], all: list({}).toSorted() }).toEqual({ first: owner, all: leaders });
  for (const asker of [{ zone: "c" }, { clientId: "topic-admin" }, { software: "sarama" }]) expect(list(asker)).toEqual([owner]);
  cluster.finish();
});

test("without an assignment, a topic has its factor, and the replicas are the owner and its relays", () => {
  const cluster = new ScriptedZones({ zones: ["a", "a", "b", "b", "b", "c"] });
  const options = { partitions: 6, replicationFactor: 3, configs: { "weir.zone.relay": "all" } };
  expect(cluster.ask(1, (connection) => createTopicRaw(connection, "three", options)).errorCode).toBe(0);
  cluster.run(500);
  const lists = TOOLS.map((tool) => describe(cluster, "three", tool).map(({ replicaNodes }) => replicaNodes));
  const leaders = ["a", "b", "c"].map((zone) => describe(cluster, "three", { zone, software: "kgo" }).map(({ leaderId }) => leaderId));
  for (const [partition, owner] of cluster.listOwners("three").entries()) {
    for (const list of lists) {
      expect(list[partition]![0]).toBe(owner);
      expect(list[partition]!.toSorted()).toEqual(leaders.map((ofZone) => ofZone[partition]!));
    }
  }
  cluster.finish();
});
