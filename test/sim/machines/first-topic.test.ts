// Slow: `npm test` leaves this file to CI.
/** Partitions that are created while the connections between brokers that have just started are not open yet. All times are virtual. */
import { expect, test } from "bun:test";
import { JUST_STARTED_MS, STARTED_WITHIN_MS } from "../../../src/controller/started-brokers.ts";
import {
  createPartitionsApi,
  newCreatePartitionsRequest,
  newCreatePartitionsTopic,
} from "../../../src/protocol/messages/create-partitions.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../src/protocol/messages/create-topics.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, readMetadata } from "../../support/raw-client.ts";
import { NEVER_MS } from "../scripted-world.ts";
import type { WalKindName } from "../world/sim-hosts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const NODE_IDS = [1, 2, 3];
const EVEN = { 1: 20, 2: 20, 3: 20 };

/** Returns when all three brokers serve. They do not reach each other for `cutMs`. */
function startTogether(kind: WalKindName, cutMs: number, hasZones = false): ScriptedHosts {
  const cluster = new ScriptedHosts({ hosts: [], settings: ["num.partitions=60", "offsets.topic.num.partitions=60"] });
  const hosts = NODE_IDS.map((nodeId) => cluster.add({ kind, nodeId, zone: hasZones ? `zone-${nodeId}` : undefined }));
  for (const host of hosts) cluster.cutFromPeers(host, cutMs);
  for (const host of hosts) cluster.runUntilServing(host);
  return cluster;
}

function countLeaders(cluster: ScriptedHosts, topic: string): Record<number, number> {
  cluster.run(500);
  const byLeader = Map.groupBy(cluster.listOwners(topic), (nodeId) => nodeId);
  return Object.fromEntries(Array.from(byLeader, ([nodeId, partitions]) => [nodeId, partitions.length]));
}

/** Returns how long the request has taken. */
function create(cluster: ScriptedHosts, topic: string): number {
  const beganMs = cluster.scheduler.nowMs;
  expect(cluster.ask(1, (connection) => createTopicRaw(connection, topic, { partitions: 60 })).errorCode).toBe(0);
  return cluster.scheduler.nowMs - beganMs;
}

test.each([
  ["s3", false],
  ["peer", true],
  ["device", true],
] as const)("a new topic is spread over brokers that have just started and connect late (%s, zones: %p)", (kind, hasZones) => {
  const cluster = startTogether(kind, 3_000, hasZones);
  create(cluster, "orders");
  expect(countLeaders(cluster, "orders")).toEqual(EVEN);
});

const findCoordinator = (connection: KafkaConnection) =>
  connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: "group" }));

test.each([
  ["an automatically created topic", "orders", (connection: KafkaConnection) => readMetadata(connection, ["orders"], 12, true)],
  ["an internal topic", "__consumer_offsets", findCoordinator],
])("%s is spread too", (_name, topic, talk) => {
  const cluster = startTogether("s3", 3_000);
  cluster.ask<unknown>(1, talk);
  cluster.runUntil("the topic exists", () => cluster.listOwners(topic).length > 0);
  expect(countLeaders(cluster, topic)).toEqual(EVEN);
});

test("added partitions wait for a broker that joins an older cluster", () => {
  const cluster = new ScriptedHosts({ hosts: [1, 2].map((nodeId) => ({ kind: "device", nodeId })) });
  cluster.createTopic(1, "orders", 2);
  cluster.run(JUST_STARTED_MS);
  const third = cluster.add({ kind: "device", nodeId: 3 });
  cluster.cutFromPeers(third, 3_000);
  cluster.runUntilServing(third);
  // Broker 1 learns of it by a poll of the metadata log.
  cluster.run(500);
  const topics = [newCreatePartitionsTopic({ name: "orders", count: 62, assignments: null })];
  cluster.ask(1, (connection) => connection.request(createPartitionsApi, 3, newCreatePartitionsRequest({ topics, timeoutMs: 30_000 })));
  expect(countLeaders(cluster, "orders")).toEqual({ 1: 21, 2: 21, 3: 20 });
});

test("a broker that has responded to the asked broker gets partitions, although the controller has no connection to it", () => {
  const cluster = startTogether("device", 0);
  const controller = cluster.hosts.find((host) => host.nodeId === cluster.image.controllerNodeId)!;
  const [asked, late] = cluster.hosts.filter((host) => host !== controller);
  cluster.run(1_000);
  cluster.network.cutBetween(controller.address, late!.address, NEVER_MS);
  cluster.ask(asked!, (connection) => createTopicRaw(connection, "orders", { partitions: 60 }));
  expect({ controller: cluster.image.controllerNodeId, ...countLeaders(cluster, "orders") }).toEqual({
    controller: controller.nodeId!,
    ...EVEN,
  });
});

test("a broker that is lost just after its start gets nothing, and is waited for once", () => {
  const cluster = startTogether("device", 0);
  cluster.brokers.lose(cluster.hosts[2]!);
  expect(create(cluster, "first")).toBeLessThan(STARTED_WITHIN_MS + 2_000);
  expect(create(cluster, "second")).toBeLessThan(500);
  expect([countLeaders(cluster, "first"), countLeaders(cluster, "second")]).toEqual([
    { 1: 30, 2: 30 },
    { 1: 30, 2: 30 },
  ]);
});

test("a broker that is lost later is waited for only by the controller", () => {
  const cluster = startTogether("device", 0);
  cluster.run(JUST_STARTED_MS + 1_000);
  cluster.brokers.lose(cluster.hosts[2]!);
  expect(create(cluster, "orders")).toBeLessThan(STARTED_WITHIN_MS / 2);
  expect(countLeaders(cluster, "orders")).toEqual({ 1: 30, 2: 30 });
});

test("the wait leaves half of a short timeout for the creation", () => {
  const cluster = startTogether("device", 0);
  cluster.run(1_000);
  cluster.brokers.lose(cluster.hosts.find((host) => host.nodeId !== 1 && host.nodeId !== cluster.image.controllerNodeId)!);
  const topics = [newCreatableTopic({ name: "orders", numPartitions: 60, replicationFactor: 1 })];
  const request = newCreateTopicsRequest({ topics, timeoutMs: 3_000 });
  expect(cluster.ask(1, (connection) => connection.request(createTopicsApi, 7, request)).topics).toMatchObject([{ errorCode: 0 }]);
});

test("a broker that has just started and drains gets nothing", () => {
  const cluster = startTogether("s3", 0);
  cluster.run(1_000);
  cluster.brokers.drain(cluster.hosts[2]!);
  create(cluster, "orders");
  expect(countLeaders(cluster, "orders")).toEqual({ 1: 30, 2: 30 });
});
