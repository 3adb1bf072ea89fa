/** What the link controller does with topics and their settings, and the commands that change a link. */
import { expect, test } from "bun:test";
import { changeConfigs, topicResource } from "../../../src/client/admin/configs.ts";
import { commitOffsets, readCommitted } from "../../../src/client/admin/groups/committed-offsets.ts";
import { deleteTopic, growTopic } from "../../../src/client/admin/topic-changes.ts";
import { LINKS } from "../../../src/metadata/links/link-maps.ts";
import { PRODUCER_ID_FLOOR } from "../../../src/metadata/maps/producer-id-floor.ts";
import { LEADER_EPOCH_DISTANCE, LINKED_TOPICS } from "../../../src/metadata/topics/copied-topics.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { createTopicRaw, readMetadata } from "../../support/raw-client.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const TWO_POLLS_MS = 11_000;

const listStates = (west: Region, east: Region) => west.readStatus(east).topics.map(({ topic, state }) => `${topic} ${state}`);
const listWarnings = (west: Region, east: Region) => west.readStatus(east).warnings.map(({ code }) => code);

test("a link follows topics, partitions and settings, and never a deletion", () => {
  const { east, west } = new TwoRegions();
  east.createTopic(1, "orders", 2, { "retention.ms": "5000000", "weir.balance": "false" });
  for (const name of ["taken", "private"]) east.createTopic(1, name, 1);
  west.createTopic(1, "taken", 1);
  expect(() => west.linkFrom(west)).toThrow("its own cluster");
  west.linkFrom(east, { excludes: ["priv*"] });

  const { topicId, configs } = west.image.getTopic("orders")!;
  expect([...configs]).toEqual([["retention.ms", "5000000"]]);
  expect(west.image.getPartition(topicId, 1)!.leaderEpoch).toBeGreaterThanOrEqual(LEADER_EPOCH_DISTANCE);
  expect(LINKED_TOPICS.get(west.image, topicId)!.sourceTopicId).toBe(east.image.getTopic("orders")!.topicId);
  expect(PRODUCER_ID_FLOOR.get(west.image, null)).toBeWithin(2 ** 44, 2 ** 52);
  expect(listStates(west, east)).toEqual([expect.stringMatching(/^orders (copying|following)$/), "taken conflict"]);
  expect(listWarnings(west, east)).toContain("link-setting-dropped");
  west.linkFrom(east, { excludes: ["priv*"] });
  expect(() => west.linkFrom(east)).toThrow("exists already, with other options");

  const change = (region: Region, ...changes: [string, string | null][]) =>
    region.withClient((client) => changeConfigs(client, topicResource("orders"), changes));
  expect(() => change(west, ["retention.ms", "1"])).toThrow("copies retention.ms");
  change(west, ["weir.balance", "false"]);
  change(east, ["retention.ms", null], ["cleanup.policy", "compact"]);
  east.withClient((client) => growTopic(client, "orders", 3));
  west.run(TWO_POLLS_MS);
  expect(Object.fromEntries(west.image.getTopic("orders")!.configs)).toEqual({ "cleanup.policy": "compact", "weir.balance": "false" });
  expect(west.image.getPartition(topicId, 2)!.leaderEpoch).toBeGreaterThanOrEqual(LEADER_EPOCH_DISTANCE);

  const { plan } = west.command({ verb: "update", name: "east", wish: { excludes: ["orders"] }, isDryRun: false });
  expect(plan.warnings.map(({ code }) => code)).toContain("link-topic-stays");
  expect(west.image.getTopic("private")).toBeDefined();
  east.withClient((client) => deleteTopic(client, "orders"));
  west.awaitState(east, "orders", "stopped");
  expect(west.image.getTopic("orders")?.topicId).toBe(topicId);

  expect(() => west.command({ verb: "delete", name: "east", deletesTopics: false })).toThrow("still copies 2 topics");
  expect(west.command({ verb: "delete", name: "east", deletesTopics: true }).topics.map(({ topic }) => topic)).toEqual([
    "orders",
    "private",
  ]);
  west.run(TWO_POLLS_MS);
  expect([LINKS.get(west.image, "east"), ...[...west.image.topics()].flatMap(({ name, isInternal }) => (isInternal ? [] : name))]).toEqual([
    undefined,
    "taken",
  ]);
});

test("a topic that the source has deleted holds up no group, adds no lag, and can be deleted here", () => {
  const { east, west } = new TwoRegions();
  for (const topic of ["kept", "gone", "again"]) east.createTopic(1, topic, 1);
  east.produce("kept", "record");
  west.linkFrom(east);
  west.run(TWO_POLLS_MS);
  for (const topic of ["gone", "again"]) east.withClient((client) => deleteTopic(client, topic));
  east.withClient((client) => client.retrying(() => commitOffsets(client, "g", [{ topic: "kept", partition: 0, offset: 1n }], "commit")));
  west.run(2 * TWO_POLLS_MS);
  const [committed] = west.withClient((client) => client.retrying(() => readCommitted(client, "g")));
  expect(committed?.partitions[0]?.committedOffset).toBe(1n);
  expect(west.readStatus(east).lagSeconds).toBeLessThan(5);
  const listCodes = () => west.readStatus(east).topics.map(({ problem }) => problem?.code);
  expect(listCodes()).toEqual(["source-deleted", "source-deleted", undefined]);

  west.withClient((client) => deleteTopic(client, "gone"));
  east.createTopic(1, "again", 1);
  west.run(TWO_POLLS_MS);
  expect(listCodes()).toEqual(["source-recreated", undefined]);
});

test("a client cannot create a topic that the source has, and can create any other, also while the source is away", () => {
  const regions = new TwoRegions({ brokers: 2 });
  const { east, west } = regions;
  west.linkFrom(east);
  const other = 3 - west.image.controllerNodeId;
  const create = (name: string) => west.ask(other, (connection) => createTopicRaw(connection, name)).errorCode;
  east.createTopic(1, "young", 3);
  expect(west.image.getTopic("young")).toBeUndefined();
  expect(create("young")).toBe(ErrorCodes.TOPIC_ALREADY_EXISTS);
  west.ask(other, (connection) => readMetadata(connection, ["young", "own"], 12, true));
  west.run(TWO_POLLS_MS);
  expect([west.image.getTopic("young")?.partitionCount, west.image.getTopic("own")?.partitionCount]).toEqual([3, 1]);

  regions.cut();
  expect(create("during-outage")).toBe(ErrorCodes.NONE);
  west.run(30_000);
  expect(west.readStatus(east).problems.map(({ code }) => code)).toContainEqual(expect.stringMatching(/^source-(slow|unreachable)$/));
  expect(listStates(west, east)).toEqual(["young copying"]);
});

test("a topic that is deleted after its switch is copied again only on request", () => {
  const { east, west } = new TwoRegions();
  east.createTopic(1, "t", 1);
  west.linkFrom(east);
  const failOver = (pattern: string, acceptsLoss: boolean) =>
    west.command({ verb: "failover", name: "east", topics: [pattern], acceptsLoss }).topics.map(({ outcome }) => outcome);
  expect(() => failOver("x*", true)).toThrow("matches x*");
  expect([failOver("*", false), failOver("*", true), failOver("*", true)]).toEqual([["planned"], ["done"], ["unchanged"]]);
  west.withClient((client) => deleteTopic(client, "t"));
  west.run(TWO_POLLS_MS);
  expect(west.image.getTopic("t")).toBeUndefined();
  expect(listWarnings(west, east)).toContain("link-topic-deleted");
  west.command({ verb: "update", name: "east", wish: { topics: ["*", "t"] }, isDryRun: false });
  expect(west.image.getTopic("t")).toBeDefined();
});

test("a topic does not come back from a cluster that copies it from here", () => {
  const { east, west } = new TwoRegions();
  west.linkFrom(east);
  east.linkFrom(west);
  east.createTopic(1, "t", 1);
  west.run(TWO_POLLS_MS);
  expect([listStates(west, east), listStates(east, west)]).toEqual([["t following"], []]);
  east.withClient((client) => deleteTopic(client, "t"));
  east.run(TWO_POLLS_MS);
  expect(east.image.getTopic("t")).toBeUndefined();
  east.createTopic(1, "t", 1);
});

test("a conflict names its cause, and a remedy that keeps the other exclusions", () => {
  const { east, west } = new TwoRegions();
  east.createTopic(1, "t", 1);
  west.linkFrom(east);
  west.command({ verb: "failover", name: "east", topics: ["t"], acceptsLoss: true });
  west.command({ verb: "delete", name: "east", deletesTopics: false });
  west.linkFrom(east, { excludes: ["priv*"] });
  const { message, remedy } = west.readStatus(east).topics[0]!.problem!;
  expect(message).toContain("an ordinary topic");
  expect(remedy).toContain("weir link resync east --topic t");
  expect(remedy).toContain("--exclude 'priv*' --exclude t`");
});

test("a copy can be deleted once the link no longer chooses it", () => {
  const { east, west } = new TwoRegions();
  east.createTopic(1, "t", 1);
  west.linkFrom(east);
  expect(() => west.withClient((client) => deleteTopic(client, "t"))).toThrow("is a copy");
  west.command({ verb: "update", name: "east", wish: { excludes: ["t"] }, isDryRun: false });
  west.withClient((client) => deleteTopic(client, "t"));
  west.run(TWO_POLLS_MS);
  expect([west.image.getTopic("t"), west.history.findings]).toEqual([undefined, []]);
});

test("an empty --from makes a link use its file, and is refused without one", () => {
  const { east, west } = new TwoRegions();
  west.linkFrom(east);
  expect(() => west.command({ verb: "update", name: "east", wish: { from: "" }, isDryRun: false })).toThrow("no file east.properties");
  expect(west.readStatus(east).from).toBe(east.address);
});

test("a link is kept after the controller's broker was taken over", () => {
  const { east, west } = new TwoRegions({ brokers: 2 });
  west.linkFrom(east);
  west.kill(west.image.controllerNodeId);
  west.run(TWO_POLLS_MS);
  east.createTopic(1, "t", 1);
  west.run(TWO_POLLS_MS);
  expect(west.image.getTopic("t")).toBeDefined();
});
