/** Both regions get the same batches by hand, so that each test decides where the logs part. */
import { expect, test } from "bun:test";
import { commitOffsets } from "../../../src/client/admin/groups/committed-offsets.ts";
import { askLinks } from "../../../src/client/links/ask-links.ts";
import { LINKED_GROUPS } from "../../../src/metadata/links/link-maps.ts";
import { LINKED_TOPICS } from "../../../src/metadata/topics/copied-topics.ts";
import { isChosen } from "../../../src/protocol/links/topic-patterns.ts";
import { produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const TIMESTAMP_MS = 1_700_000_000_000;

function write(region: Region, values: readonly string[], topic = "t"): number[] {
  const owner = region.listOwners(topic)[0]!;
  const batches = values.map((value) => encodeBatch({ values: [value], timestampMs: TIMESTAMP_MS }));
  return batches.map((batch) => region.ask(owner, (connection) => produceBatch(connection, topic, 0, batch)).errorCode);
}

/** West has a link from east, and the topic's name is in conflict. */
function start(atEast: readonly string[], atWest: readonly string[], topic = "t", brokers = 1): TwoRegions {
  const regions = new TwoRegions({ brokers });
  const { east, west } = regions;
  for (const region of [east, west]) region.createTopic(1, topic, brokers);
  write(east, atEast, topic);
  write(west, atWest, topic);
  west.linkFrom(east);
  return regions;
}

const RESYNC = { verb: "resync", name: "east", topics: ["*"] } as const;
const getEntry = ({ image }: Region) => LINKED_TOPICS.get(image, image.getTopic("t")!.topicId);

test("the copy begins at the common end, the fork keeps every record, and the source's groups are copied", () => {
  const { east, west } = start(["a", "b"], ["a", "b", "stranded"], "t", 2);
  east.withClient((client) => client.retrying(() => commitOffsets(client, "g", [{ topic: "t", partition: 0, offset: 1n }], "commit")));
  expect(west.command(RESYNC).topics).toEqual([{ topic: "t", outcome: "done", keptAs: "__t.before-resync", commonEnds: [2, 0] }]);
  west.run(500);
  expect(west.fetch("t")).toEqual([["a", "b"], []]);
  expect(west.fetch("__t.before-resync")).toEqual([["a", "b", "stranded"], []]);
  expect([getEntry(west)?.state, LINKED_GROUPS.get(west.image, "g")?.state]).toEqual(["copying", "copying"]);
  expect(west.command(RESYNC).topics).toEqual([{ topic: "t", outcome: "unchanged" }]);
  expect(west.history.findings).toEqual([]);
});

test("one epoch with different records in the two clusters is no common end", () => {
  const { west } = start(["a", "east"], ["a", "west"]);
  expect(west.command(RESYNC).topics[0]).toMatchObject({ outcome: "done", commonEnds: [0] });
});

test("the fork gets a name that is free and short enough, and no link chooses it", () => {
  const topic = "t".repeat(249);
  const { west } = start(["a"], ["a"], topic);
  west.createTopic(1, `__${"t".repeat(233)}.before-resync`, 1);
  const { keptAs = "" } = west.command(RESYNC).topics[0]!;
  expect(keptAs).toBe(`__${"t".repeat(231)}.before-resync-2`);
  expect(isChosen({ topics: ["*", "__*"], excludes: [] }, keptAs)).toBe(false);
});

test("a subscription to a pattern that begins or ends with the topic's name does not match the fork", () => {
  const { west } = start(["a"], ["a"], "orders");
  west.command(RESYNC);
  expect([...west.image.topics()].map(({ name }) => name).filter((name) => /^orders|orders$/.test(name))).toEqual(["orders"]);
});

test("two clusters never copy one topic from each other, also if both ask at once", () => {
  const { east, west } = start(["a"], ["a"]);
  east.linkFrom(west);
  const process = east.brokers.makeProcess("second operator", "client");
  let isAnswered = false;
  process.post(0, "test.ask", async () => {
    await askLinks(east.openClient(process), { ...RESYNC, name: "west" });
    isAnswered = true;
  });
  west.command(RESYNC);
  east.runUntil("both are answered", () => isAnswered);
  east.run(500);
  expect([east, west].filter((region) => getEntry(region) !== undefined).length).toBeLessThan(2);
  west.command(RESYNC);
  const results = [west.command(RESYNC), east.command({ ...RESYNC, name: "west" })].map(({ topics }) => topics[0]!.problem?.code);
  expect(results.filter((code) => code === "link-circle").length).toBe(1);
});

function crashInResync(): Region {
  const { west } = start(["a"], ["a", "stranded"]);
  west.startLinkCommand(RESYNC);
  west.runUntil("the topic is stopped", () => getEntry(west)?.resync !== undefined);
  west.kill(1);
  west.start(1);
  west.runUntil("it serves", () => west.brokers.isWhole);
  west.run(1_000);
  expect(write(west, ["refused"])).not.toEqual([0]);
  return west;
}

test("the repeated command completes a resync that a crash has interrupted", () => {
  const west = crashInResync();
  expect(west.command(RESYNC).topics[0]).toMatchObject({ outcome: "done", commonEnds: [1] });
  west.run(500);
  expect(west.fetch("__t.before-resync")).toEqual([["a", "stranded"]]);
});

test("producers go on if nobody repeats an interrupted resync", () => {
  const west = crashInResync();
  west.runUntil("it is cancelled", () => getEntry(west) === undefined, 200_000);
  west.run(500);
  expect(write(west, ["later"])).toEqual([0]);
  expect(west.fetch("t")).toEqual([["a", "stranded", "later"]]);
});

test("a new copy and a resynced one are spread over the brokers", () => {
  const { east, west } = start(["a"], ["a"], "t", 2);
  east.createTopic(1, "new", 2);
  west.runUntil("it is linked", () => west.image.getTopic("new") !== undefined);
  west.command(RESYNC);
  for (const topic of ["new", "t", "__t.before-resync"]) expect([topic, west.listOwners(topic).toSorted()]).toEqual([topic, [1, 2]]);
});

test("a resync compares many partitions with a distant source within its deadline", () => {
  const { east, west } = new TwoRegions();
  const partitions = Array.from({ length: 40 }, (_, partition) => partition);
  const batch = encodeBatch({ values: ["a"], timestampMs: TIMESTAMP_MS });
  for (const region of [east, west]) {
    region.createTopic(1, "t", partitions.length);
    region.ask(1, (connection) => Promise.all(partitions.map((partition) => produceBatch(connection, "t", partition, batch))));
  }
  east.network.setDistance(east.hosts[0]!, west.hosts[0]!, 250);
  west.linkFrom(east);
  expect(west.command(RESYNC).topics[0]).toMatchObject({ outcome: "done", commonEnds: partitions.map(() => 1) });
});

test("a source that copies the topic back is not reported as in use", () => {
  const { east, west } = new TwoRegions();
  east.createTopic(1, "t", 1);
  west.linkFrom(east);
  west.awaitState(east, "t", "following");
  west.command({ verb: "failover", name: "east", topics: ["t"], acceptsLoss: true });
  west.run(11_000);
  east.linkFrom(west);
  east.command({ ...RESYNC, name: "west" });
  write(west, ["copied back"]);
  west.run(11_000);
  expect([east.fetch("t"), west.readStatus(east).warnings]).toEqual([[["copied back"]], []]);
});
