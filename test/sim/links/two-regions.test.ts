/** The rig itself. */
import { expect, test } from "bun:test";
import { TwoRegions } from "./two-regions.ts";

test("the regions are two clusters with topics of their own", () => {
  const { east, west } = new TwoRegions();
  east.createTopic(1, "t", 1);
  const [atEast, atWest] = [east, west].map((region) => region.withClient((client) => client.metadata(null)));
  expect(atEast!.clusterId).not.toBe(atWest!.clusterId);
  expect([atEast!.topics.length, atWest!.topics.length]).toEqual([1, 0]);
});
