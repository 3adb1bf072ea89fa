// Slow: `npm test` leaves this file to CI.
/** The groups of a link: their offsets are copied, and their clients wait until the group has moved. */
import { expect, test } from "bun:test";
import { commitOffsets, flattenCommitted, readCommitted } from "../../../src/client/admin/groups/committed-offsets.ts";
import { deleteGroup } from "../../../src/client/admin/groups/group-listing.ts";
import { alterShareStarts, readShareStarts } from "../../../src/client/admin/groups/share-offsets.ts";
import { deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import type { ClientConnection } from "../../../src/client/client-connection.ts";
import { LINKED_GROUPS } from "../../../src/metadata/links/link-maps.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../src/protocol/messages/join-group.ts";
import { newOffsetCommitRequest, offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../src/protocol/messages/share-group-heartbeat.ts";
import { ZERO_UUID } from "../../../src/protocol/reader.ts";
import { SCRIPTED_SIZES } from "../scripted-world.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const POLL_MS = 6_000;
const { NONE, UNKNOWN_MEMBER_ID, COORDINATOR_LOAD_IN_PROGRESS: LOADING } = ErrorCodes;

function setUp(brokers = 1) {
  const regions = new TwoRegions({ brokers });
  regions.east.createTopic(1, "orders", 1);
  for (let count = 0; count < 9; count++) regions.east.produce("orders", `order-${count}`);
  return regions;
}

/** It waits until the coordinator has loaded the group. */
function ask<Answer>(region: Region, groupId: string, talk: (coordinator: ClientConnection) => Promise<Answer>): Answer {
  return region.withClient(async (client) => {
    await client.retrying(() => readCommitted(client, groupId));
    return talk(await client.coordinator(groupId));
  });
}

function commit(region: Region, groupId: string, offset: number, memberEpoch = -1): number {
  const partitions = [{ partitionIndex: 0, committedOffset: BigInt(offset), committedLeaderEpoch: 0, committedMetadata: `at ${offset}` }];
  const member = memberEpoch < 0 ? {} : { memberId: "member", generationIdOrMemberEpoch: memberEpoch };
  const request = newOffsetCommitRequest({ groupId, ...member, topics: [{ name: "orders", topicId: ZERO_UUID, partitions }] });
  return ask(region, groupId, (coordinator) => coordinator.request(offsetCommitApi, request, { max: 9 })).topics[0]!.partitions[0]!
    .errorCode;
}

function readOffset(region: Region, groupId: string) {
  return region.withClient((client) => client.retrying(() => readCommitted(client, groupId)))[0]?.partitions[0];
}

function join(region: Region, groupId: string, topic = "orders") {
  const request = { groupId, memberId: "member", rebalanceTimeoutMs: 60_000, subscribedTopicNames: [topic], topicPartitions: [] };
  return ask(region, groupId, (coordinator) => coordinator.request(consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest(request)));
}

function leave(region: Region, groupId: string): void {
  const request = newConsumerGroupHeartbeatRequest({ groupId, memberId: "member", memberEpoch: -1 });
  expect(ask(region, groupId, (coordinator) => coordinator.request(consumerGroupHeartbeatApi, request)).errorCode).toBe(NONE);
}

/** Gives the member's epoch. A client gets this many tries of a second. */
function expectAdmitted(region: Region, groupId: string, tries = 3): number {
  const { errorCode, memberEpoch } = join(region, groupId);
  if (errorCode === LOADING && tries > 1) return expectAdmitted(region, groupId, tries - 1);
  expect(errorCode).toBe(NONE);
  return memberEpoch;
}

const stateOf = (region: Region, groupId: string) => LINKED_GROUPS.get(region.image, groupId)?.state;

test("offsets follow the source, also downwards, and also for a group that reads other topics here", () => {
  const { east, west } = setUp(2);
  const groupIds = ["a", "b", "c", "d"];
  for (const groupId of [...groupIds, "own"]) commit(east, groupId, 5);
  west.createTopic(1, "local", 1);
  const own = [{ topic: "local", partition: 0, offset: 0n }];
  west.withClient((client) => client.retrying(() => commitOffsets(client, "own", own, "commit")));
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  const ofOwn = west.withClient((client) => readCommitted(client, "own"));
  expect(flattenCommitted(ofOwn)).toMatchObject([own[0]!, { topic: "orders", offset: 5n }]);
  for (const groupId of groupIds)
    expect(readOffset(west, groupId)).toMatchObject({ committedOffset: 5n, committedLeaderEpoch: 0, metadata: "at 5" });
  const { groups, warnings, problems } = west.readStatus(east);
  const copying = { state: "copying", membersAtSource: 0, topics: ["orders"], copiedTopics: ["orders"], movedTopics: [] } as const;
  expect(groups).toEqual([...groupIds, "own"].map((group) => ({ group, ...copying })));
  expect([...problems, ...warnings]).toEqual([]);

  commit(east, "a", 2);
  commit(east, "b", 8);
  // A commit without a join moves the group, and so does a deletion. Neither is undone.
  expect(commit(west, "c", 1)).toBe(NONE);
  west.withClient((client) => deleteGroup(client, "d"));
  for (const groupId of ["c", "d"]) commit(east, groupId, 7);
  west.run(POLL_MS);
  expect(groupIds.map((groupId) => readOffset(west, groupId)?.committedOffset)).toEqual([2n, 8n, 1n, undefined]);
});

test("offsets that the source has lowered while no link controller ran are lowered here", () => {
  const { east, west } = setUp();
  commit(east, "g", 8);
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  expect(readOffset(west, "g")?.committedOffset).toBe(8n);
  west.kill(1);
  commit(east, "g", 2);
  west.start(1);
  west.runUntil("it serves", () => west.brokers.isWhole);
  west.run(2 * POLL_MS);
  expect(readOffset(west, "g")?.committedOffset).toBe(2n);
});

test("the offsets of an idle group are copied again if they were lost here", () => {
  const { east, west } = setUp();
  commit(east, "g", 8);
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  const exclude = (excludes: string[]) => west.command({ verb: "update", name: "east", wish: { excludes }, isDryRun: false });
  exclude(["orders"]);
  west.withClient((client) => deleteTopic(client, "orders"));
  exclude([]);
  west.run(12 * POLL_MS);
  expect(readOffset(west, "g")?.committedOffset).toBe(8n);
});

test("a group that the source has deleted is forgotten after the retention of offsets, unless it returns", () => {
  const { east, west } = new TwoRegions({ sizes: { ...SCRIPTED_SIZES, settings: ["offsets.retention.minutes=1"] } });
  east.createTopic(1, "orders", 1);
  const groupIds = ["gone", "back"];
  for (const groupId of groupIds) commit(east, groupId, 0);
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  for (const groupId of groupIds) east.withClient((client) => deleteGroup(client, groupId));
  const describe = () => groupIds.map((groupId) => [stateOf(west, groupId), readOffset(west, groupId)?.committedOffset]);
  west.run(5 * POLL_MS);
  expect(describe()).toEqual(Array(2).fill(["copying", 0n]));
  commit(east, "back", 0);
  // Expiry allows for a clock that is almost a minute wrong.
  west.run(18 * POLL_MS);
  expect(describe()).toEqual([
    [undefined, undefined],
    ["copying", 0n],
  ]);
  expect(LINKED_GROUPS.get(west.image, "back")?.goneAtMs).toBeUndefined();
});

test("a group that begins after a promotion does not come back from the cluster that copies it", () => {
  const { east, west } = setUp();
  west.linkFrom(east);
  west.awaitState(east, "orders", "following");
  west.command({ verb: "promote", name: "east", topics: ["*"], isDryRun: false, isForced: true });
  east.linkFrom(west);
  east.command({ verb: "resync", name: "west", topics: ["*"] });
  commit(west, "g", 4);
  west.run(3 * POLL_MS);
  expect(readOffset(east, "g")?.committedOffset).toBe(4n);
  west.withClient((client) => deleteGroup(client, "g"));
  west.run(2 * POLL_MS);
  expect(readOffset(west, "g")).toBeUndefined();
});

test("a group waits for its members at the source, continues at their last offset, and is never rewound", () => {
  const regions = setUp();
  const { east, west } = regions;
  west.linkFrom(east);
  west.awaitState(east, "orders", "following");
  const epoch = expectAdmitted(east, "g");
  commit(east, "g", 3, epoch);
  expect(stateOf(west, "g")).toBeUndefined();
  expect(join(west, "g").errorCode).toBe(LOADING);
  const protocols = [{ name: "range", metadata: new Uint8Array(10) }];
  const classic = newJoinGroupRequest({
    groupId: "g",
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    protocolType: "consumer",
    protocols,
  });
  expect(ask(west, "g", (coordinator) => coordinator.request(joinGroupApi, classic)).errorCode).toBe(UNKNOWN_MEMBER_ID);
  expect(commit(west, "g", 0)).toBe(UNKNOWN_MEMBER_ID);

  commit(east, "g", 4, epoch);
  leave(east, "g");
  const epochHere = expectAdmitted(west, "g");
  expect([stateOf(west, "g"), readOffset(west, "g")?.committedOffset]).toEqual(["moved", 4n]);
  commit(west, "g", 6, epochHere);
  leave(west, "g");
  commit(east, "g", 5, expectAdmitted(east, "g"));
  west.run(POLL_MS);
  expect(readOffset(west, "g")?.committedOffset).toBe(6n);
  expect(west.readStatus(east).warnings).toMatchObject([{ code: "link-group-split", group: "g" }]);

  // As after `weir link return --group`.
  commit(east, "g", 7, expectAdmitted(east, "g"));
  west.run(2 * POLL_MS);
  expect([stateOf(west, "g"), readOffset(west, "g")?.committedOffset]).toEqual(["copying", 7n]);
});

test("a source that does not answer holds only the groups of its topics, until a failover", () => {
  const regions = setUp();
  const { east, west } = regions;
  commit(east, "g", 5);
  west.createTopic(1, "local", 1);
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  regions.cut();
  expect(join(west, "other", "local").errorCode).toBe(NONE);
  const isReported = () => west.readStatus(east).problems.some(({ code, group }) => code === "link-group-held" && group === "g");
  for (let tries = 0; tries < 40 && !isReported(); tries++)
    expect([join(west, "g").errorCode, join(west, "new").errorCode]).toEqual([LOADING, LOADING]);
  expect(isReported()).toBe(true);
  west.command({ verb: "failover", name: "east", topics: ["*"], acceptsLoss: true });
  for (const groupId of ["g", "new"]) expectAdmitted(west, groupId, 1);
  expect(readOffset(west, "g")?.committedOffset).toBe(5n);
});

test("a promotion moves groups with their last offsets, also share groups", () => {
  const { east, west } = setUp();
  const setStart = (groupId: string, offset: bigint) =>
    east.withClient((client) =>
      client.retrying(() => alterShareStarts(client, groupId, [{ topic: "orders", partition: 0, offset }], "reset")),
    );
  const readStart = (groupId: string) => west.withClient((client) => client.retrying(() => readShareStarts(client, groupId)))[0]?.start;
  const joinShare = (region: Region) => {
    const request = newShareGroupHeartbeatRequest({ groupId: "queue", memberId: "member", subscribedTopicNames: ["orders"] });
    return ask(region, "queue", (coordinator) => coordinator.request(shareGroupHeartbeatApi, request)).errorCode;
  };
  setStart("queue", 2n);
  setStart("idle", 2n);
  expect(joinShare(east)).toBe(NONE);
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  expect([readStart("queue"), joinShare(west)]).toEqual([2n, LOADING]);

  const epoch = expectAdmitted(east, "g");
  commit(east, "g", 6, epoch);
  setStart("idle", 8n);
  const promote = (isForced: boolean) =>
    west.command({ verb: "promote", name: "east", topics: ["*"], isDryRun: false, isForced }).topics[0]!;
  expect(promote(false)).toMatchObject({ outcome: "refused", problem: { code: "link-source-read" } });
  expect(promote(true)).toMatchObject({ outcome: "done" });
  expect(["g", "queue", "idle"].map((groupId) => stateOf(west, groupId))).toEqual(["moved", "moved", "moved"]);
  expect([readOffset(west, "g")?.committedOffset, readStart("idle"), joinShare(west)]).toEqual([6n, 8n, NONE]);
  // A group that is still used at the source after the promotion is reported.
  west.run(POLL_MS);
  expect(west.readStatus(east).warnings).toContainEqual(expect.objectContaining({ code: "link-source-in-use", group: "g" }));
});

test("after a resync, a group's offsets fall back to the source's", () => {
  const { east, west } = setUp();
  commit(east, "g", 5);
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  west.command({ verb: "failover", name: "east", topics: ["*"], acceptsLoss: true });
  commit(east, "g", 8);
  east.linkFrom(west);
  expect(east.command({ verb: "resync", name: "west", topics: ["*"] }).topics).toMatchObject([{ outcome: "done" }]);
  east.run(2 * POLL_MS);
  expect([stateOf(east, "g"), readOffset(east, "g")?.committedOffset]).toEqual(["copying", 5n]);
  commit(west, "g", 6);
  east.run(POLL_MS);
  expect(readOffset(east, "g")?.committedOffset).toBe(6n);
});

test("after a resync, a member from before lets nobody in without the source's offsets", () => {
  const { east, west } = setUp();
  commit(east, "g", 5);
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  west.command({ verb: "failover", name: "east", topics: ["*"], acceptsLoss: true });
  east.linkFrom(west);
  const epoch = expectAdmitted(east, "g");
  east.command({ verb: "resync", name: "west", topics: ["*"] });
  east.run(POLL_MS);
  expect(commit(east, "g", 8, epoch)).toBe(NONE);
  expect([join(east, "g").errorCode, commit(east, "g", 9), stateOf(east, "g")]).toEqual([LOADING, UNKNOWN_MEMBER_ID, "copying"]);
  east.run(45_000);
  expectAdmitted(east, "g");
  expect([stateOf(east, "g"), readOffset(east, "g")?.committedOffset]).toEqual(["moved", 5n]);
});

test("after a resync, a moved group that the source has lost waits for its new members there", () => {
  const { east, west } = setUp();
  commit(east, "g", 5);
  west.linkFrom(east);
  west.run(2 * POLL_MS);
  west.command({ verb: "failover", name: "east", topics: ["*"], acceptsLoss: true });
  expect(stateOf(west, "g")).toBe("moved");
  east.withClient((client) => deleteGroup(client, "g"));
  west.command({ verb: "resync", name: "east", topics: ["*"] });
  expectAdmitted(east, "g");
  expect(join(west, "g").errorCode).toBe(LOADING);
  leave(east, "g");
  expectAdmitted(west, "g");
});
