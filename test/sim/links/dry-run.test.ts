/** The plan of a link between two simulated clusters. */
import { expect, test } from "bun:test";
import { listLinks } from "../../../src/metadata/links/link-tables.ts";
import { NEVER_MS } from "../scripted-world.ts";
import { TwoRegions } from "./two-regions.ts";

test("a dry run lists sizes, conflicts and a broker that is cut off, and changes nothing", () => {
  const { east, west } = new TwoRegions({ brokers: 2 });
  east.createTopic(1, "orders", 2, { "leader.replication.throttled.replicas": "*" });
  for (const region of [east, west]) region.createTopic(1, "taken", 1);
  east.produce("orders", "one");
  // Sizes count what is in the bucket.
  for (const nodeId of [1, 2]) {
    east.drain(nodeId);
    east.run(30_000);
    east.start(nodeId);
    east.run(5_000);
  }
  const plan = (from = east.address) => west.command({ verb: "create", name: "east", wish: { from, forwards: true }, isDryRun: true }).plan;
  const { sourceClusterId, topics, warnings, obstacles, estimatedSeconds } = plan();
  expect(sourceClusterId).toBe(east.image.clusterId);
  expect(topics).toEqual([{ topic: "orders", partitions: 2, records: 2, sizeBytes: expect.any(Number) }]);
  expect([warnings.map(({ code }) => code), obstacles, estimatedSeconds]).toEqual([["name-conflict", "settings-dropped"], [], 1]);
  expect(topics[0]?.sizeBytes).toBeGreaterThan(0);
  expect(() => plan(west.address)).toThrow("its own cluster");

  west.network.cutBetween(west.hosts[1]!, east.hosts[1]!, NEVER_MS);
  expect(plan().obstacles).toEqual([expect.objectContaining({ message: expect.stringMatching(/^broker 2 /) })]);
  expect([listLinks(west.image), west.image.getTopic("orders"), west.history.findings]).toEqual([[], undefined, []]);
});
