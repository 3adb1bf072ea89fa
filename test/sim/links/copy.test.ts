/** The copy between two whole clusters. `test/unit/link/copy/` has the faults of a source. */
import { expect, test } from "bun:test";
import { LINKED_TOPICS } from "../../../src/metadata/topics/copied-topics.ts";
import { TwoRegions } from "./two-regions.ts";

test("a copy stays exact across moves and a takeover, forwards writes, and is promoted with all records", () => {
  const { east, west } = new TwoRegions({ brokers: 2 });
  east.createTopic(1, "t", 4);
  east.produce("t", "before");
  west.linkFrom(east, { forwards: true });
  west.awaitState(east, "t", "following");
  for (const region of [east, west]) {
    expect(region.reassign(1, "t", 0, 3 - region.listOwners("t")[0]!)).toBe(0);
    region.run(3_000);
    east.produce("t", `moved at ${region.name}`);
  }
  west.kill(2);
  west.runUntil("broker 1 has all partitions", () => west.listOwners("t").every((owner) => owner === 1));
  west.run(2_000);
  west.produce("t", "forwarded");
  west.run(15_000);
  expect(LINKED_TOPICS.get(west.image, west.image.getTopic("t")!.topicId)?.followingAtMs).toBeNumber();
  expect(west.command({ verb: "promote", name: "east", topics: ["t"], isDryRun: false, isForced: false }).topics[0]?.outcome).toBe("done");
  west.run(500);
  west.produce("t", "after");
  const copied = ["before", "moved at east", "moved at west", "forwarded"];
  expect(east.fetch("t")).toEqual(Array(4).fill(copied));
  expect(west.fetch("t")).toEqual(Array(4).fill([...copied, "after"]));
  expect(west.history.findings).toEqual([]);
});
