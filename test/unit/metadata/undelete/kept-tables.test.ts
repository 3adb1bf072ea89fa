import { expect, test } from "bun:test";
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import { findKeepingObstacle } from "../../../../src/metadata/undelete/kept-tables.ts";

/** `levels`: the newest format that each broker reads. Only the topic "with" has a table. */
function find(levels: readonly number[], topicId: string, goneId?: number) {
  const image = {
    brokers: () => levels.map((_, nodeId) => ({ nodeId })),
    getMember: (nodeId: number) => ({ formatLevel: levels[nodeId] }),
    isGone: (nodeId: number) => nodeId === goneId,
    getConfigs: (_: number, resource: string) => ({ get: () => (resource === "with" ? "{}" : undefined) }),
  };
  return findKeepingObstacle(image as unknown as ClusterImage, [topicId]);
}

test("a member of a release before 0.2.0 endangers the table of a deleted topic, until it has left", () => {
  expect(find([16, 15], "with")).toStartWith("Broker 1 runs a release before 0.2.0");
  expect([find([16, 16], "with"), find([16, 15], "without"), find([16, 15], "with", 1)]).toEqual([undefined, undefined, undefined]);
});
