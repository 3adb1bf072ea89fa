// Slow: `npm test` leaves this file to CI.
/** Links beside other features: topics of this cluster, dead letters, deleted records and undeletion. */
import { expect, test } from "bun:test";
import { changeConfigs } from "../../../src/client/admin/configs.ts";
import { findDeleted, undeleteTopic } from "../../../src/client/admin/deleted-topics.ts";
import { deleteRecords, deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import { ShareConsumer } from "../../../src/client/share-consumer.ts";
import { AcknowledgeType } from "../../../src/client/share-session.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import type { LinkDefinition } from "../../../src/protocol/links/link-call.ts";
import { blockCodecs } from "../../unit/protocol/block-codecs.ts";
import { SCRIPTED_SIZES } from "../scripted-world.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const PROMOTE = { verb: "promote", name: "east", topics: ["*"], isDryRun: false, isForced: true } as const;
const FAIL_OVER = { verb: "failover", name: "east", topics: ["*"], acceptsLoss: true } as const;

function start(wish: LinkDefinition = {}, undeleteMs = 600_000): TwoRegions {
  const settings = [`deleted.topic.retention.ms=${undeleteMs}`, "share.coordinator.state.topic.num.partitions=1"];
  const regions = new TwoRegions({ sizes: { ...SCRIPTED_SIZES, uploadIntervalMs: 10_000, settings } });
  const { east, west } = regions;
  east.createTopic(1, "t", 1);
  east.createTopic(1, "dlq.t", 1, { "errors.deadletterqueue.group.enable": "true" });
  for (const value of ["a", "b", "c"]) east.produce("t", value);
  west.linkFrom(east, wish);
  for (const topic of ["t", "dlq.t"]) west.awaitState(east, topic, "following");
  return regions;
}

const listWarnings = ({ east, west }: TwoRegions) => west.readStatus(east).warnings.map(({ code, topic }) => `${code} ${topic}`);
const getStart = ({ image }: Region) => image.getPartition(image.getTopic("t")!.topicId, 0)!.logStartOffset;

test("a link that forwards names a topic that only this cluster has, until its last switch", () => {
  const regions = start({ forwards: true, excludes: ["own"] });
  for (const name of ["new", "own"]) regions.west.createTopic(1, name, 1);
  expect(listWarnings(regions)).toEqual(["link-topic-only-here new"]);
  regions.west.command(FAIL_OVER);
  expect(listWarnings(regions)).toEqual([]);
});

test("dead letters for a copy are forwarded, and the status names them while the link does not forward", () => {
  const regions = start();
  const { east, west } = regions;
  const group = { title: "the group", resourceType: ConfigResourceType.GROUP, resourceName: "workers" };
  const settings = Object.entries({ "share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.t" });
  west.withClient(async (client) => {
    await changeConfigs(client, group, settings);
    const member = new ShareConsumer(client, "workers", (await client.topics(["t"]))[0]!, blockCodecs);
    while ((await member.poll(500, 3)).length === 0);
    await member.acknowledge(() => AcknowledgeType.reject);
  });
  expect(listWarnings(regions)).toEqual(["link-dead-letters-wait dlq.t"]);
  west.command({ verb: "update", name: "east", wish: { forwards: true }, isDryRun: false });
  west.run(8_000);
  expect([east, west].map((region) => region.fetch("dlq.t")[0]!.length > 0)).toEqual([true, true]);
  expect([listWarnings(regions), west.history.findings]).toEqual([[], []]);
});

test.each([PROMOTE, FAIL_OVER])("records that the source has deleted are deleted after $verb, also without the link", (question) => {
  const { east, west } = start();
  east.withClient((client) => deleteRecords(client, "t", 0, 2n));
  // A failover knows only what a fetch has reported.
  if (question.verb === "failover") west.run(1_000);
  expect(getStart(west)).toBe(0);
  expect(west.command(question).topics.map(({ outcome }) => outcome)).toEqual(["done", "done"]);
  west.command({ verb: "delete", name: "east", deletesTopics: false });
  west.kill(1);
  west.start(1);
  west.runUntil("the records are deleted", () => west.brokers.isWhole && getStart(west) === 2, 40_000);
});

test.each([PROMOTE, FAIL_OVER])("a topic that is undeleted after $verb has its former state", (question) => {
  const { east, west } = start();
  west.command(question);
  const describe = () => west.readStatus(east).topics.find(({ topic }) => topic === "t");
  const before = describe();
  west.produce("t", "own");
  west.withClient(async (client) => {
    await deleteTopic(client, "t");
    await undeleteTopic(client, (await findDeleted(client, { name: "t", topicId: undefined }))[0]!, { name: "t", settings: [] });
  });
  west.run(6_000);
  expect(describe()).toEqual(before);
  west.produce("t", "later");
  expect(west.fetch("t")).toEqual([["a", "b", "c", "own", "later"]]);
});

const DELETE = { verb: "delete", name: "east", deletesTopics: true } as const;

test("the copies that a link's deletion takes along can be undeleted with their newest records", () => {
  const { east, west } = start();
  east.produce("t", "newest");
  west.run(500);
  expect(west.command(DELETE).topics).toMatchObject([{ canUndelete: true }, { canUndelete: true }]);
  west.withClient(async (client) =>
    undeleteTopic(client, (await findDeleted(client, { name: "t", topicId: undefined }))[0]!, { name: "t", settings: [] }),
  );
  expect(west.fetch("t")).toEqual([["a", "b", "c", "newest"]]);
});

test("without undeletion, a link's deletion takes the last copy of a topic only if the loss is accepted", () => {
  const { east, west } = start({}, 0);
  east.withClient((client) => deleteTopic(client, "t"));
  west.awaitState(east, "t", "stopped");
  expect(() => west.command(DELETE)).toThrow("the records of t (source-deleted). Deleted topics are not kept");
  expect([west.readStatus(east).excludePatterns, west.fetch("t")]).toEqual([[], [["a", "b", "c"]]]);
  expect(west.command({ ...DELETE, acceptsLoss: true }).topics).toMatchObject([{ canUndelete: false }, { canUndelete: false }]);
});
