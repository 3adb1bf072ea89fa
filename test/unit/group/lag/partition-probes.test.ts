import { expect, test } from "bun:test";
import { PartitionProbes, type PartitionProbesOptions } from "../../../../src/group/lag/partition-probes.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { settle } from "../../support/manual-clock.ts";

test("a closed partition that may have a gap in compacted records has no bounds until it is open, and few are opened at once", async () => {
  const api = new ApiHarness();
  const { topicId } = api.metadata.addTopic("t", 41);
  for (let partition = 1; partition <= 40; partition++) api.metadata.setPartition(topicId, partition, { sparseRanges: [[0, 2 ** 32]] });
  const options = { ...api.services, nodeId: 1, partitions: api.partitions, peers: { handle() {} } };
  const probes = new PartitionProbes(options as unknown as PartitionProbesOptions);
  const places = Array.from({ length: 41 }, (_, partition) => [topicId, partition] as const);
  const owners = places.map(() => ({ owner: 1 }));
  const knownCounts = [];
  for (let round = 0; round < 3; round++) {
    knownCounts.push((await probes.readBounds(places, owners)).filter((bounds) => bounds !== null).length);
    await settle();
  }
  expect(knownCounts).toEqual([1, 33, 41]);
  expect(api.partitions.getOpen(topicId, 0)).toBeUndefined();
});
