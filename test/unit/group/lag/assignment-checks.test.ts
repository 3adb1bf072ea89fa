import { expect, test } from "bun:test";
import { AssignmentChecks } from "../../../../src/group/lag/assignment-checks.ts";
import type { Consumer } from "../../../../src/group/lag/consumers.ts";
import type { TopicView } from "../../../../src/metadata/cluster-metadata.ts";

const image = { getTopic: () => ({ partitionCount: 2 }) as TopicView };
const consumer = (clientId: string, topic: string, partitions: number[], assignedTopic = topic): Consumer => ({
  clientId,
  clientHost: "/10.0.0.1",
  rebalanceTimeoutMs: 300_000,
  topics: [topic],
  assigned: new Map([[assignedTopic, partitions]]),
});

function judge(consumers: Consumer[], forMs: number) {
  const checks = new AssignmentChecks();
  for (const nowMs of [0, forMs]) checks.judge("g", consumers, true, image, nowMs);
  return checks.findings;
}

test("the names of members are no finding", () => {
  expect(judge([consumer("billing-service", "t", [0]), consumer("audit-service-2", "t", [1])], 3_600_000)).toEqual([]);
});

test("different subscriptions are reported only if a partition is left unread, with both members", () => {
  expect(judge([consumer("carts", "a", [0, 1]), consumer("wishes", "b", [0, 1])], 420_000)).toEqual([]);
  const unread = [consumer("carts", "a", [0]), consumer("wishes", "b", [1], "a")];
  expect(judge(unread, 360_000), "the partition may just have been added").toEqual([]);
  const clients = [{ clientId: "carts" }, { clientId: "wishes" }];
  expect(judge(unread, 420_000)).toMatchObject([{ kind: "unassigned", topic: "a", partitions: 1, clients }]);
});

test("added partitions get the time of a metadata refresh", () => {
  expect(judge([consumer("shop", "t", [0])], 360_000)).toEqual([]);
  expect(judge([consumer("shop", "t", [0])], 420_000)).toMatchObject([{ kind: "unassigned", topic: "t", partitions: 1 }]);
});
