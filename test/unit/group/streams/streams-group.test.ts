/** Streams groups through their handlers: tasks, time, offsets, topologies and loads. */
import { describe, expect, test } from "bun:test";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { deleteGroupsApi } from "../../../../src/protocol/messages/delete-groups.ts";
import { leaveGroupApi } from "../../../../src/protocol/messages/leave-group.ts";
import { listGroupsApi, newListGroupsRequest } from "../../../../src/protocol/messages/list-groups.ts";
import { offsetCommitApi } from "../../../../src/protocol/messages/offset-commit.ts";
import { offsetDeleteApi } from "../../../../src/protocol/messages/offset-delete.ts";
import { offsetFetchApi } from "../../../../src/protocol/messages/offset-fetch.ts";
import { newTxnOffsetCommitRequest, txnOffsetCommitApi } from "../../../../src/protocol/messages/txn-offset-commit.ts";
import { ZERO_UUID } from "../../../../src/protocol/reader.ts";
import { commit, commitRequest, fetchOffset, fetchRequest, joinAndSync, leaveRequest } from "../../api/groups-harness.ts";
import { ALL_TASKS, COUNTING, StreamsWorld, topologyOf } from "./streams-world.ts";

const ONE_STANDBY = { "group.streams.num.standby.replicas": "1" };
const codesOf = ({ status }: { status: { statusCode: number }[] | null }) => status?.map(({ statusCode }) => statusCode);
const memberIdsOf = async (world: StreamsWorld) => (await world.describe()).members.map(({ memberId }) => memberId);

/** "a" has all tasks, and has been told to give 0_2 and 0_3 to "b". */
async function handingOver(settings: Record<string, string> = {}) {
  const world = await StreamsWorld.start(settings);
  const [a, b] = [world.member("a"), world.member("b")];
  for (const thread of [a, b, a]) await thread.beat();
  expect(a.told.active).toEqual(["0_0", "0_1"]);
  return { world, a, b };
}

describe("an active task", () => {
  test("stays with its owner until that reports it gone", async () => {
    const { world, a, b } = await handingOver();
    for (const thread of [a, b]) await thread.beat();
    await a.beat({ activeTasks: null, standbyTasks: null, warmupTasks: null });
    await b.beat();
    expect({ active: b.active, groupState: (await world.describe()).groupState }).toEqual({ active: [], groupState: "Reconciling" });
    a.release();
    for (const thread of [a, b]) await thread.beat();
    expect({ active: b.active, groupState: (await world.describe()).groupState }).toEqual({ active: ["0_2", "0_3"], groupState: "Stable" });
  });

  test.each([false, true])("is taken from an owner that keeps it for its rebalance timeout (after a load: %p)", async (loads) => {
    const { world, a, b } = await handingOver();
    if (loads) await world.restart();
    await a.beat();
    await world.api.clock.advance(19_999);
    expect((await a.beat()).errorCode).toBe(0);
    await world.api.clock.advance(1);
    expect((await a.beat()).errorCode).toBe(ErrorCodes.UNKNOWN_MEMBER_ID);
    await b.beat();
    expect(b.active).toEqual(ALL_TASKS);
  });

  test("becomes a standby in one step, and a standby becomes active without being closed", async () => {
    const { world, a, b } = await handingOver(ONE_STANDBY);
    expect(a.told.standby).toEqual(["0_2", "0_3"]);
    await world.settle(a, b);
    await a.leave();
    await b.beat();
    expect(b.told).toEqual({ active: ALL_TASKS, standby: [] });
  });
});

describe("a commit with an older member epoch", () => {
  /** Ordinary, and within a transaction. */
  async function commitBoth({ api }: StreamsWorld, memberId: string, generationIdOrMemberEpoch: number, partitions: number[], name = "t") {
    const offsets = partitions.map((partitionIndex) => ({
      partitionIndex,
      committedOffset: 1n,
      committedLeaderEpoch: -1,
      committedMetadata: "",
    }));
    const fields = { groupId: "g", memberId, generationIdOrMemberEpoch, topics: [{ name, topicId: ZERO_UUID, partitions: offsets }] };
    const answers = [
      await api.callOverWire(offsetCommitApi, 9, commitRequest(1n, fields)),
      await api.callOverWire(txnOffsetCommitApi, 4, newTxnOffsetCommitRequest({ ...fields, transactionalId: "x", producerId: 7n })),
    ];
    return answers.map(({ topics }) => topics[0]?.partitions[0]?.errorCode);
  }
  const UNVERIFIED = { "transaction.partition.verification.enable": "false" };
  const STALE = [ErrorCodes.STALE_MEMBER_EPOCH, ErrorCodes.ILLEGAL_GENERATION];

  test("counts for tasks that the member has had since then, also after a load", async () => {
    const { world, a, b } = await handingOver(UNVERIFIED);
    const old = a.epoch;
    await world.settle(a, b);
    await b.leave();
    await world.settle(a);
    await world.restart();
    expect(await commitBoth(world, "a", old, [0, 1])).toEqual([0, 0]);
    expect(await commitBoth(world, "a", old, [0, 2])).toEqual(STALE);
    expect(await commitBoth(world, "a", old, [0], "log")).toEqual(STALE);
    expect(await commitBoth(world, "a", a.epoch, [2])).toEqual([0, 0]);
    expect(await commitBoth(world, "a", a.epoch + 1, [0])).toEqual(STALE);
    expect(await commitBoth(world, "b", a.epoch, [2])).toEqual([ErrorCodes.UNKNOWN_MEMBER_ID, ErrorCodes.UNKNOWN_MEMBER_ID]);
  });

  test("counts for a task that is being revoked, and not for it as a standby", async () => {
    const { world, a, b } = await handingOver({ ...UNVERIFIED, ...ONE_STANDBY });
    const old = a.epoch;
    await world.settle(a, b);
    expect(await commitBoth(world, "a", old, [3])).toEqual(STALE);
    for (const id of ["c", "d"]) await world.member(id).beat();
    await a.beat();
    expect({ activeCount: a.told.active.length, hasEpochRisen: a.epoch > old }).toEqual({ activeCount: 1, hasEpochRisen: true });
    expect(await commitBoth(world, "a", old, [0, 1])).toEqual([0, 0]);
  });
});

test("offsets: a tool commits only to an empty group, old versions are refused, and a member reads only in its epoch", async () => {
  const world = await StreamsWorld.start();
  const { api } = world;
  const a = world.member("a");
  await a.beat();
  expect(await commit(api, 5n)).toBe(ErrorCodes.UNKNOWN_MEMBER_ID);
  const old = await api.callOverWire(offsetCommitApi, 8, commitRequest(5n, { memberId: "a", generationIdOrMemberEpoch: a.epoch }));
  expect(old.topics[0]?.partitions[0]?.errorCode).toBe(ErrorCodes.UNSUPPORTED_VERSION);
  const read = async (memberEpoch: number) => {
    const groups = [{ ...fetchRequest().groups[0]!, memberId: "a", memberEpoch }];
    return (await api.callOverWire(offsetFetchApi, 9, { ...fetchRequest(), groups })).groups[0]?.errorCode;
  };
  expect([await read(a.epoch), await read(a.epoch - 1)]).toEqual([0, ErrorCodes.STALE_MEMBER_EPOCH]);
  await a.leave();
  expect(await commit(api, 5n)).toBe(0);
});

describe("the topology", () => {
  test("of the first member stays, and a member with a lower epoch is told so", async () => {
    const world = await StreamsWorld.start();
    await world.member("a").beat();
    const other = topologyOf({ sourceTopics: ["log"] });
    for (const topology of [other, { ...other, epoch: 2 }, { ...COUNTING, epoch: 2 }]) {
      const refused = { errorCode: ErrorCodes.INVALID_REQUEST, errorMessage: "Topology updates are not supported yet." };
      expect(await world.member("b", { topology }).beat()).toMatchObject(refused);
    }
    expect(codesOf(await world.member("c", { topology: { ...other, epoch: 0 } }).beat())).toEqual([0]);
    await world.restart();
    expect(codesOf(await world.member("d").beat())).toEqual([]);
    expect((await world.describe()).topology?.subtopologies).toMatchObject([{ sourceTopics: ["t"] }]);
    expect(await memberIdsOf(world)).toEqual(["a", "c", "d"]);
  });

  test("has no source pattern, and no other tasks than its own", async () => {
    const world = await StreamsWorld.start();
    const a = world.member("a");
    expect((await a.beat({ topology: topologyOf({ sourceTopicRegex: ["t.*"] }) })).errorCode).toBe(ErrorCodes.INVALID_REQUEST);
    await a.beat();
    const unknown = await a.beat({ standbyTasks: [{ subtopologyId: "9", partitions: [0] }] });
    const beyond = await a.beat({ warmupTasks: [{ subtopologyId: "0", partitions: [4] }] });
    expect({ unknownSubtopology: unknown.errorMessage, unknownTask: beyond.errorMessage }).toEqual({
      unknownSubtopology: "Subtopology 9 does not exist in the topology.",
      unknownTask: "Task 4 for subtopology 0 is invalid. Number of tasks for this subtopology: 4",
    });
  });

  test("loses its tasks when a source is deleted, and has them again when it is back", async () => {
    const world = await StreamsWorld.start();
    const { metadata } = world.api;
    const a = world.member("a");
    await a.beat();
    await metadata.deleteTopics([metadata.topics.get("t")!.topicId]);
    expect({ codes: codesOf(await a.beat()), active: a.told.active }).toEqual({ codes: [1], active: [] });
    for (const statesFilter of [["not_ready"], ["NotReady"]]) {
      const { groups } = await world.api.callOverWire(listGroupsApi, 5, newListGroupsRequest({ statesFilter }));
      expect(groups).toEqual([{ groupId: "g", protocolType: "streams", groupState: "NotReady", groupType: "streams" }]);
    }
    metadata.addTopic("t", 4);
    await world.settle(a);
    expect(a.active).toEqual(ALL_TASKS);
  });
});

describe("a coordinator's load", () => {
  test("finds the streams group that replaced a classic one, with the offsets, and the other way round", async () => {
    const world = await StreamsWorld.start();
    const classic = await joinAndSync(world.api);
    const a = world.member("a");
    expect((await a.beat()).errorCode).toBe(ErrorCodes.GROUP_ID_NOT_FOUND);
    await world.api.callOverWire(leaveGroupApi, 5, leaveRequest(classic.memberId));
    await commit(world.api, 5n);
    await a.beat();
    const before = await world.describe();
    await world.restart();
    expect(await world.describe()).toEqual(before);
    expect(before.topology?.subtopologies?.[0]?.stateChangelogTopics).toMatchObject([{ name: "log", partitions: 4 }]);
    await a.leave();
    await joinAndSync(world.api);
    await world.restart();
    expect((await world.describe()).errorMessage).toBe("Group g is not a streams group.");
    expect(await fetchOffset(world.api)).toBe(5n);
  });

  test("starts no rebalance, and forgets only the reported task offsets", async () => {
    const world = await StreamsWorld.start();
    const a = world.member("a", { clientTags: [{ key: "zone", value: "z" }], rackId: "r", userEndpoint: { host: "h", port: 1 } });
    const taskOffsets = [{ subtopologyId: "0", partition: 2, offset: 9n }];
    await a.beat({ taskOffsets });
    await a.beat();
    const before = await world.describe();
    expect(before.members[0]?.taskOffsets).toEqual(taskOffsets);
    await world.restart();
    await a.beat();
    expect(await world.describe()).toEqual({ ...before, members: [{ ...before.members[0]!, taskOffsets: [] }] });
  });

  test("does not bring back a deleted group or its topology", async () => {
    const world = await StreamsWorld.start();
    const a = world.member("a");
    await a.beat();
    const remove = async () => [
      (await world.api.callOverWire(offsetDeleteApi, 0, { groupId: "g", topics: [{ name: "t", partitions: [{ partitionIndex: 1 }] }] }))
        .topics[0]?.partitions[0]?.errorCode,
      (await world.api.callOverWire(deleteGroupsApi, 2, { groupsNames: ["g"] })).results[0]?.errorCode,
    ];
    expect(await remove()).toEqual([ErrorCodes.GROUP_SUBSCRIBED_TO_TOPIC, ErrorCodes.NON_EMPTY_GROUP]);
    await a.leave();
    expect(await remove()).toEqual([0, 0]);
    await world.restart();
    expect((await world.describe()).errorMessage).toBe("Group g not found.");
    expect((await a.beat({ topology: topologyOf({ sourceTopics: ["log"] }) })).errorCode).toBe(0);
  });
});

describe("time", () => {
  test("members that join within the initial delay share the first assignment", async () => {
    const world = await StreamsWorld.start();
    world.configure({ "streams.initial.rebalance.delay.ms": "3000" });
    const [a, b] = [world.member("a"), world.member("b")];
    expect(codesOf(await a.beat())).toEqual([5]);
    await world.api.clock.advance(2999);
    expect([codesOf(await b.beat()), (await world.describe()).groupState]).toEqual([[5], "Assigning"]);
    await world.api.clock.advance(1);
    expect((await world.describe()).groupState).toBe("Reconciling");
    for (const thread of [a, b]) await thread.beat();
    expect([a.active, b.active]).toEqual([
      ["0_0", "0_2"],
      ["0_1", "0_3"],
    ]);
  });

  test("a second assignment waits for the interval, and a silent member is removed after the group's session", async () => {
    const world = await StreamsWorld.start();
    world.configure({ "streams.assignment.interval.ms": "1000", "streams.session.timeout.ms": "50000" });
    const [a, b] = [world.member("a"), world.member("b")];
    await a.beat();
    expect(codesOf(await b.beat())).toEqual([5]);
    await world.api.clock.advance(1000);
    expect(codesOf(await b.beat())).toEqual([]);
    await world.api.clock.advance(48_999);
    expect(await memberIdsOf(world)).toEqual(["a", "b"]);
    await world.api.clock.advance(1);
    expect(await memberIdsOf(world)).toEqual(["b"]);
  });

  test("offsets of a source expire only once the group is empty, and the group goes with them", async () => {
    const world = await StreamsWorld.start({ "offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "10000" });
    const { api } = world;
    const a = world.member("a");
    await a.beat();
    await commit(api, 5n, { memberId: "a", generationIdOrMemberEpoch: a.epoch });
    for (let round = 0; round < 4; round++) {
      await api.clock.advance(30_000);
      await a.beat();
    }
    expect(await fetchOffset(api)).toBe(5n);
    await a.leave();
    await api.clock.advance(20_000);
    expect([await fetchOffset(api), (await world.describe()).errorCode]).toEqual([-1n, ErrorCodes.GROUP_ID_NOT_FOUND]);
  });
});

test("a static member returns to its tasks without a rebalance, and its former self is fenced", async () => {
  const world = await StreamsWorld.start();
  const same = { instanceId: "i", processId: "p" };
  const [a, b, successor] = [world.member("a", same), world.member("b"), world.member("a2", same)];
  await world.settle(a, b);
  const { active, epoch } = a;
  expect((await successor.beat()).errorCode).toBe(ErrorCodes.UNRELEASED_INSTANCE_ID);
  await a.leave(-2);
  await b.beat();
  await successor.beat();
  expect([successor.active, successor.epoch, b.epoch]).toEqual([active, epoch, epoch]);
  expect((await a.send({ memberEpoch: epoch })).errorCode).toBe(ErrorCodes.FENCED_INSTANCE_ID);
});

test("a request to shut down reaches all members, until the group is empty", async () => {
  const { a, b } = await handingOver();
  await a.leave(-1, { shutdownApplication: true });
  expect((await b.beat()).status).toMatchObject([{ statusCode: 4, statusDetail: expect.stringContaining("member a ") }]);
  expect(codesOf(await a.beat())).toEqual([4]);
  for (const thread of [a, b]) await thread.leave();
  expect(codesOf(await a.beat())).toEqual([]);
});

test("endpoints are sent when they have changed: by tasks, by a member that left, and after a load", async () => {
  const world = await StreamsWorld.start(ONE_STANDBY);
  const userEndpoint = { host: "a", port: 1 };
  const [a, b] = [world.member("a", { userEndpoint }), world.member("b")];
  await a.beat();
  await b.beat();
  await a.beat();
  const endpoints = async () => (await b.beat()).partitionsByUserEndpoint;
  const both = [
    { userEndpoint, activePartitions: [{ topic: "t", partitions: [0, 1] }], standbyPartitions: [{ topic: "t", partitions: [2, 3] }] },
  ];
  expect([await endpoints(), await endpoints()]).toEqual([both, null]);
  await world.restart();
  b.endpointsEpoch = 0;
  expect([await endpoints(), await endpoints()]).toEqual([both, null]);
  await a.leave();
  expect(await endpoints()).toEqual([]);
});

test("a full group takes no further member, and missing client tags are named from version 1 on", async () => {
  const world = await StreamsWorld.start({ "group.streams.max.size": "1" });
  world.configure({ "streams.rack.aware.assignment.tags": "zone, rack" });
  const a = world.member("a", { clientTags: [{ key: "rack", value: "r" }] });
  expect((await a.beat()).status).toMatchObject([{ statusCode: 6, statusDetail: expect.stringContaining(": [zone].") }]);
  expect(codesOf(await a.beat({}, 0))).toEqual([]);
  expect((await world.member("b").beat()).errorCode).toBe(ErrorCodes.GROUP_MAX_SIZE_REACHED);
});
