/** A broker that can never upload again does not go on acknowledging records. It exits, and its next start uploads them. */
import { expect, spyOn, test } from "bun:test";
import { ScriptedCluster } from "./scripted-cluster.ts";
import { SCRIPTED_SIZES } from "./scripted-world.ts";

test("an error that is no Trouble in an upload ends the broker, and its next start uploads the records", () => {
  const cluster = new ScriptedCluster({ machines: ["a"], sizes: { ...SCRIPTED_SIZES, uploadIntervalMs: 1_000 } });
  cluster.createTopic(1, "t", 1);
  const first = cluster.getNode(1).current!;
  spyOn(first.world.jobs, "copySpans").mockRejectedValue(new TypeError("an unexpected error"));
  cluster.produce("t", "acknowledged");
  cluster.runUntil("the broker has exited", () => first.process.state !== "running", 5_000);
  expect(cluster.scheduler.getRecent()).toContainEqual(expect.stringContaining("is fenced: uploads have stopped: an unexpected error"));

  cluster.start(1);
  const { topicId } = cluster.image.getTopic("t")!;
  cluster.runUntil("the record is uploaded", () => cluster.image.getPartitionState(topicId, 0)?.committedEndOffset === 1);
  expect(cluster.fetch("t")).toEqual([["acknowledged"]]);
});
