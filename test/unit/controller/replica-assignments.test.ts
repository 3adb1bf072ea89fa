/** Replica lists in the metadata log: they come and go with their topic. */
import { expect, test } from "bun:test";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { getAssignment, planAssignments } from "../../../src/metadata/replica-assignments.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { DEADLINE_MS, drive, openCluster, startBroker } from "./cluster-harness.ts";

test("lists are stored with new partitions, and a deletion removes them and those that no topic has", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const broker = await drive(clock, startBroker({ store, clock }));
  const assignments = Array.from({ length: 100 }, (_, partition) => [1, 2 + partition]);
  const topics = ["a", "b", "a"].map((name) => ({ name, partitionCount: 100, replicationFactor: 2, configs: new Map(), assignments }));
  await drive(clock, broker.createTopics(topics, DEADLINE_MS));
  const [a, b] = ["a", "b"].map((name) => broker.image.getTopic(name)!.topicId) as [string, string];
  await drive(clock, broker.createPartitions([{ topicId: b, totalCount: 101, assignments: [[1, 7]] }], DEADLINE_MS));
  // Stored metadata can have the lists of a deleted topic.
  const orphan = planAssignments(broker.image, [{ topicId: "deleted", partition: 0, leaderEpoch: 0, replicas: [1] }]);
  await drive(clock, broker.alterConfigs(orphan, DEADLINE_MS));
  await drive(clock, broker.deleteTopics([a], DEADLINE_MS));

  const { image } = await drive(clock, openCluster({ store, clock, seed: 5 }));
  expect([0, 99, 100].map((partition) => getAssignment(image, b, partition, 0).replicas?.join())).toEqual(["1,2", "1,101", "1,7"]);
  expect([...image.configuredResources(OwnResourceType.REPLICA_ASSIGNMENT)].sort()).toEqual(
    [0, 1, 2, 3, 4, 5, 6].map((chunk) => `${b}:${chunk}`),
  );
});
