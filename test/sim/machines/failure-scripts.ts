/** What the tests of suspicions and recovering brokers share. */
import { expect } from "bun:test";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import type { HostSpec, SimHost } from "../world/sim-hosts.ts";
import { type LoggedEvent, ScriptedHosts } from "./scripted-hosts.ts";

export const TOPIC = "orders";

/** Each broker owns one partition with one record that is only in its WAL. The bucket takes about 20 ms. */
export function startCluster(hosts: readonly HostSpec[], settings: readonly string[] = []): ScriptedHosts {
  const cluster = new ScriptedHosts({ hosts, settings });
  cluster.faults.storeLatencyMs = 20;
  cluster.createTopic(1, TOPIC, hosts.length);
  cluster.produce(TOPIC, "a");
  return cluster;
}

export function onBuckets(count: number): readonly HostSpec[] {
  return Array.from({ length: count }, () => ({ kind: "s3" }));
}

export function listEvents({ events }: ScriptedHosts, name: string): readonly LoggedEvent[] {
  return events.filter(({ event }) => event === name);
}

/** Answers how long it took until these brokers owned no partition. */
export function awaitTakeover(cluster: ScriptedHosts, ...nodeIds: readonly number[]): number {
  const startMs = cluster.scheduler.nowMs;
  const isDone = (nodeId: number): boolean => !cluster.image.hasPartitionsOf(cluster.image.getBroker(nodeId)?.walId ?? "");
  cluster.runUntil(`brokers ${nodeIds} are taken over`, () => nodeIds.every(isDone));
  return cluster.scheduler.nowMs - startMs;
}

export function expectRecords(cluster: ScriptedHosts): void {
  cluster.run(500);
  expect(cluster.fetch(TOPIC)).toEqual(cluster.listOwners(TOPIC).map(() => ["a"]));
  expect(cluster.history.findings).toEqual([]);
}

export function expectNoTakeover(cluster: ScriptedHosts): void {
  expect(listEvents(cluster, "takeover.started").map(({ message }) => message)).toEqual([]);
  expect(cluster.hosts.filter(({ current }) => current === undefined).map(({ name }) => name)).toEqual([]);
  expectRecords(cluster);
}

/** What Metadata says through one broker. */
export function describeCluster(cluster: ScriptedHosts, through: number | SimHost) {
  const { brokers, topics } = cluster.ask(through, (connection) =>
    connection.request(metadataApi, 12, newMetadataRequest({ topics: null })),
  );
  const partitions = topics.find(({ name }) => name === TOPIC)?.partitions ?? [];
  return { brokers: brokers.map(({ nodeId }) => nodeId), leaders: partitions.map(({ leaderId }) => leaderId), partitions };
}

/** The node ids of the coordinators of some groups, each once. -1: a group has none. */
export function listCoordinators(cluster: ScriptedHosts, through: number): readonly number[] {
  const request = newFindCoordinatorRequest({ coordinatorKeys: Array.from({ length: 20 }, (_, index) => `group-${index}`) });
  const { coordinators } = cluster.ask(through, (connection) => connection.request(findCoordinatorApi, 4, request));
  return [...new Set(coordinators.map(({ nodeId }) => nodeId))].sort((left, right) => left - right);
}
