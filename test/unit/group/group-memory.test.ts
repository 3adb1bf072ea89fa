import { expect, test } from "bun:test";
import { findExplanation, isBudgetRejection } from "../../../src/api/applications/error-notes.ts";
import { GROUPS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import type { ClientStateLimits } from "../../../src/flow/client-state.ts";
import type { Growth } from "../../../src/flow/state/state-limit.ts";
import type { TopicOffsets } from "../../../src/group/group-coordinator.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { LazyList } from "../../../src/protocol/lists/lazy-list.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../src/protocol/messages/join-group.ts";
import { offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { newOffsetFetchRequest, offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../src/protocol/messages/share-group-heartbeat.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../src/protocol/messages/sync-group.ts";
import { commitRequest, crash, SETTINGS } from "../api/groups-harness.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { settle } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { pickStep, World } from "./shard-world.ts";

const LIMIT = 300_000;

async function setUp(stateLimits: Partial<ClientStateLimits> = {}): Promise<ApiHarness> {
  const h = new ApiHarness({ ...SETTINGS, "offsets.topic.num.partitions": "1" }, undefined, undefined, undefined, { stateLimits });
  h.metadata.addTopic("t", 4);
  for (const feature of ["group.version", "share.version"]) h.metadata.features.set(feature, 1);
  await h.services.groups.findCoordinator("g");
  return h;
}

async function ask<Request, Response>(
  h: ApiHarness,
  clientId: string,
  api: ApiDefinition<Request, Response>,
  version: number,
  request: Request,
) {
  const handler = h.handler(api.key);
  if (handler.kind !== "serial") throw new Error("the requests of groups are serial");
  const response: Promise<Response> = handler.handle(request, { ...h.context(version), clientId });
  await settle();
  await h.clock.advance(1);
  return response;
}

type Create = (h: ApiHarness, clientId: string, groupId: string) => Promise<{ readonly errorCode: number }>;

const commit: Create = async (h, clientId, groupId) =>
  (await ask(h, clientId, offsetCommitApi, 9, commitRequest(1n, { groupId }))).topics[0]!.partitions[0]!;

function join(h: ApiHarness, clientId: string, groupId: string, metadataBytes = 10, memberId = "") {
  const protocols = [{ name: "range", metadata: new Uint8Array(metadataBytes) }];
  const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 };
  return ask(h, clientId, joinGroupApi, 3, newJoinGroupRequest({ groupId, memberId, protocolType: "other", protocols, ...timeouts }));
}

const beatConsumer = (h: ApiHarness, clientId: string, groupId: string, memberId = "m") => {
  const joining = { memberId, rebalanceTimeoutMs: 60_000, subscribedTopicNames: ["t"], topicPartitions: [] };
  return ask(h, clientId, consumerGroupHeartbeatApi, 1, newConsumerGroupHeartbeatRequest({ groupId, ...joining }));
};

const beatShare: Create = (h, clientId, groupId) =>
  ask(h, clientId, shareGroupHeartbeatApi, 1, newShareGroupHeartbeatRequest({ groupId, memberId: "m", subscribedTopicNames: ["t"] }));

const { COORDINATOR_LOAD_IN_PROGRESS: WAIT, NOT_COORDINATOR, POLICY_VIOLATION } = ErrorCodes;

test.each([
  ["offsets", "a commit", commit, POLICY_VIOLATION],
  ["groups", "a commit", commit, POLICY_VIOLATION],
  ["groups", "a heartbeat", beatConsumer, WAIT],
  ["members", "a join", join, WAIT],
  ["members", "a heartbeat", beatConsumer, WAIT],
  ["share_state", "a heartbeat", beatShare, WAIT],
] as const)(
  "at the limit of %s, %s that adds state is rejected only for the application that keeps growing",
  async (kind, _, create, code) => {
    const h = await setUp({ [kind]: LIMIT });
    const budget = h.services.clientState.budgets[kind];
    let response = { errorCode: 0 };
    for (let count = 0; count < 1_000 && response.errorCode === 0; count++) response = await create(h, `careless-${count}`, `job-${count}`);
    expect([response.errorCode, isBudgetRejection(response)]).toEqual([code, true]);
    expect(findExplanation(response)?.reason).toContain("is full, and this application has added");
    if ("errorMessage" in response) expect(response.errorMessage).toBe(findExplanation(response)?.reason);
    expect([budget.bytes > LIMIT, budget.bytes < 1.1 * LIMIT]).toEqual([true, true]);
    expect((await create(h, "neighbour", "billing")).errorCode).toBe(0);
    // A second JoinGroup without a member id would be a new member.
    if (create !== join) expect((await create(h, "careless-0", "job-0")).errorCode).toBe(0);
    const named = h.services.clientState.report().find((each) => each.kind === kind)?.application;
    expect(named).toMatchObject({ clientId: "careless-*", isRejected: true });
  },
);

const toTopics = (count: number): string[] => Array.from({ length: count }, (_, index) => `topic-${index}`.padEnd(100, "x"));

/** Each creates small state in the group, and returns a function that changes it to about `bytes`. */
const GROWTHS = {
  async metadata(h: ApiHarness, clientId: string, groupId: string) {
    await commit(h, clientId, groupId);
    return async (bytes: number) => {
      const request = commitRequest(2n, { groupId });
      request.topics[0]!.partitions[0]!.committedMetadata = "x".repeat(bytes);
      return (await ask(h, clientId, offsetCommitApi, 9, request)).topics[0]!.partitions[0]!;
    };
  },
  async "classic subscription"(h: ApiHarness, clientId: string, groupId: string) {
    const { memberId } = await join(h, clientId, groupId);
    return (bytes: number) => join(h, clientId, groupId, bytes, memberId);
  },
  async "classic assignment"(h: ApiHarness, clientId: string, groupId: string) {
    const { memberId, generationId } = await join(h, clientId, groupId);
    return (bytes: number) => {
      const assignments = [{ memberId, assignment: new Uint8Array(bytes) }];
      return ask(h, clientId, syncGroupApi, 3, newSyncGroupRequest({ groupId, memberId, generationId, assignments }));
    };
  },
  async "consumer subscription"(h: ApiHarness, clientId: string, groupId: string) {
    await beatConsumer(h, clientId, groupId);
    const memberEpoch = 2;
    return (bytes: number) => {
      const subscribedTopicNames = toTopics(Math.ceil(bytes / 100));
      const request = newConsumerGroupHeartbeatRequest({ groupId, memberId: "m", memberEpoch, subscribedTopicNames });
      return ask(h, clientId, consumerGroupHeartbeatApi, 1, request);
    };
  },
};

test.each([
  ["metadata", "offsets", POLICY_VIOLATION],
  ["classic subscription", "members", WAIT],
  ["classic assignment", "members", NOT_COORDINATOR],
  ["consumer subscription", "members", WAIT],
] as const)("a growing %s stops above the reserve of %s, but may still vary a little", async (name, kind, code) => {
  const h = await setUp({ [kind]: LIMIT });
  const resizes = [];
  for (let count = 0; count < 90 && h.services.clientState.budgets[kind].bytes < LIMIT / 2; count++)
    resizes.push(await GROWTHS[name](h, "careless", `job-${count}`));
  const codes = [];
  for (const resize of resizes) codes.push((await resize(4_000)).errorCode);
  expect([codes[0], codes.at(-1)]).toEqual([0, code]);
  expect(h.services.clientState.budgets[kind].bytes).toBeWithin(1.1 * LIMIT, 1.14 * LIMIT);
  expect((await resizes.at(-1)!(30)).errorCode).toBe(0);
});

/** Each round is a deployment with a new address, until the reserve is gone. The last one has the address of the test's other requests. */
async function flood(h: ApiHarness, create: Create): Promise<void> {
  const { host } = h.connection;
  let count = 0;
  for (let pod = 100; pod >= 0; pod--) {
    Object.assign(h.connection, { host: pod === 0 ? host : `10.0.0.${pod}`, principal: `User:pod-${pod}` });
    while ((await create(h, "app", `job-${count++}`)).errorCode === 0);
  }
}

const commitTo = async (h: ApiHarness, groupId: string, metadata: readonly string[], member = {}) => {
  const request = commitRequest(7n, { groupId, ...member });
  const [topic] = request.topics;
  topic!.partitions = metadata.map((committedMetadata, partitionIndex) => ({
    ...topic!.partitions[0]!,
    partitionIndex,
    committedMetadata,
  }));
  return (await ask(h, "app", offsetCommitApi, 9, request)).topics[0]!.partitions.map(({ errorCode }) => errorCode);
};

test("after a flood from many addresses, admitted groups commit to new partitions and restart", async () => {
  const h = await setUp({ total: LIMIT });
  await beatConsumer(h, "app", "billing");
  await commit(h, "app", "assigned");
  await flood(h, commit);
  expect(await commitTo(h, "billing", ["", "", "", ""], { memberId: "m", generationIdOrMemberEpoch: 2 })).toEqual([0, 0, 0, 0]);
  expect(await commitTo(h, "assigned", ["", "", "", "x".repeat(1_000)])).toEqual([0, 0, 0, 0]);
  expect((await join(h, "app", "assigned")).errorCode).toBe(0);
});

test("members' offsets stop where the memory would run out, and those that a group has still change", async () => {
  const h = await setUp({ offsets: LIMIT });
  await beatConsumer(h, "app", "billing");
  const member = { memberId: "m", generationIdOrMemberEpoch: 2 };
  await commitTo(h, "billing", [""], member);
  const { clientState } = h.services;
  const [{ offsets }, owner] = [clientState.budgets, clientState.identify(h.connection, "app")];
  while (offsets.hasRoom(owner, 100, "vital")) offsets.add(owner, 1, 100);
  expect(offsets.bytes).toBeWithin(1.43 * LIMIT, 1.44 * LIMIT);
  expect(await commitTo(h, "billing", ["", ""], member)).toEqual([0, WAIT]);
});

test("after a flood, a group whose size the broker has never seen gets its members, but cannot grow for ever", async () => {
  const h = await setUp({ total: 4 * LIMIT });
  await commit(h, "app", "billing");
  await flood(h, commit);
  let count = 0;
  while ((await beatConsumer(h, "app", "billing", `pod-${count}`)).errorCode === 0) count++;
  expect(count).toBeGreaterThan(32);
  expect(h.services.clientState.report().find(({ kind }) => kind === "total")!.bytes).toBeLessThan(1.19 * 4 * LIMIT);
});

test("a member that converts a classic group needs room like any other", async () => {
  const h = await setUp({ members: LIMIT });
  await commit(h, "app", "billing");
  const { clientState } = h.services;
  const [{ members }, owner] = [clientState.budgets, clientState.identify(h.connection, "app")];
  while (members.hasRoom(owner, 100, "usual")) members.add(owner, 1, 100);
  expect((await beatConsumer(h, "app", "billing")).errorCode).toBe(WAIT);
});

test("a group that could not commit is rejected at its join, or at its first OffsetFetch", async () => {
  const h = await setUp({ offsets: LIMIT });
  await commit(h, "app", "old");
  await flood(h, commit);
  for (const create of [join, beatConsumer]) expect((await create(h, "app", "new")).errorCode).toBe(WAIT);
  const fetch = async (groupId: string, topics: object[] | null) =>
    (await ask(h, "app", offsetFetchApi, 7, newOffsetFetchRequest({ groupId, topics } as never))).errorCode;
  const named = [{ name: "t", partitionIndexes: [0] }];
  expect([await fetch("new", named), await fetch("new", null), await fetch("old", named)]).toEqual([WAIT, 0, 0]);
});

/** Unlike encoding, this keeps the objects to which explanations are attached. */
const toArray = <Entry>(list: Entry[]): Entry[] =>
  list instanceof LazyList ? Array.from(list.source, (element) => list.make(element as never) as Entry) : list;

test.each([1, 3, 7, 9])("OffsetFetch v%d makes a new group wait in every place where a client looks, and says why", async (version) => {
  const h = await setUp({ offsets: LIMIT });
  await flood(h, commit);
  const wanted = { groupId: "new", topics: [{ name: "t", partitionIndexes: [0] }] };
  const request = newOffsetFetchRequest({ ...wanted, groups: [{ ...wanted, memberId: null, memberEpoch: -1 }] } as never);
  const response = await ask(h, "app", offsetFetchApi, version, request);
  const partitions = toArray(response.topics).flatMap((topic) => topic.partitions);
  const parts = version >= 8 ? toArray(response.groups) : version >= 2 ? [response, ...partitions] : partitions;
  expect(parts.map((part) => [part.errorCode, isBudgetRejection(part), findExplanation(part)?.reason])).toEqual(
    Array(version === 3 || version === 7 ? 2 : 1).fill([WAIT, true, expect.stringContaining("is full")]),
  );
});

test("when long metadata has no room, only its own partition fails, and a member's offsets go on longest", async () => {
  const h = await setUp({ offsets: LIMIT });
  await beatConsumer(h, "app", "billing");
  await commit(h, "app", "assigned");
  const { clientState } = h.services;
  const fill = (growth: Growth) => {
    const owner = clientState.identify(h.connection, "app");
    while (clientState.budgets.offsets.hasRoom(owner, 100, growth)) clientState.budgets.offsets.add(owner, 1, 100);
  };
  fill("unusual");
  expect(await commitTo(h, "assigned", ["", "x".repeat(1_000), ""])).toEqual([0, POLICY_VIOLATION, 0]);
  const [stored] = (await h.services.groups.fetch("assigned", undefined, false)) as readonly TopicOffsets[];
  expect(stored!.partitions.map(({ partition, committed }) => [partition, committed?.offset])).toEqual([
    [1, 1n],
    [0, 7n],
    [2, 7n],
  ]);
  await beatConsumer(h, "app", "late").then(({ errorCode }) => expect(errorCode).toBe(WAIT));
  fill("usual");
  expect(await commitTo(h, "assigned", ["", "", "", ""])).toEqual([0, 0, 0, POLICY_VIOLATION]);
  expect(await commitTo(h, "billing", ["", "", "", ""], { memberId: "m", generationIdOrMemberEpoch: 2 })).toEqual([0, 0, 0, 0]);
});

test("the state of a share group is charged with its id, which each partition repeats", async () => {
  const h = await setUp();
  await beatShare(h, "app", "g".repeat(10_000));
  expect(h.services.clientState.budgets.share_state.bytes).toBeGreaterThan(4 * 10_000);
});

test("a loaded group is counted, and only what is added to it belongs to an application", async () => {
  const first = await setUp();
  await commit(first, "app", "g");
  const h = crash(first, { "offsets.topic.num.partitions": "1" });
  expect(first.services.clientState.budgets.offsets.bytes).toBe(0);
  h.services.groups.loadOwned();
  await settle();
  await join(h, "app", "g");
  const { budgets } = h.services.clientState;
  const owner = h.services.clientState.identify(h.connection, "app");
  const counts = [budgets.offsets, budgets.members].map(({ items, itemsByOwner }) => [items, itemsByOwner[owner]]);
  expect(counts).toEqual([
    [1, 0],
    [1, 1],
  ]);
});

test.each([1, 2, 3])("every change of a group is charged at once, and a closed shard keeps nothing: seed %d", async (seed) => {
  const [random, world] = [new SeededRandom(seed), new World(Number.MAX_SAFE_INTEGER)];
  await world.h.shard.load();
  const { shard, around } = world.h;
  const { groups, members, offsets } = around.clientState.budgets;
  const read = () => [groups, members, offsets].flatMap(({ items, bytes }) => [items, bytes]);
  for (let number = 0; number < 400; number++) {
    await pickStep(random, BigInt(number), world.openProducers)(world);
    await settle();
    const charged = read();
    for (const { groupId } of shard.groups()) shard.memory.update(groupId);
    expect(read()).toEqual(charged);
    expect([groups.items, offsets.items]).toEqual([shard.groupCount, shard.offsets.count + [...shard.pending.all()].length]);
    if (members.items === 0) expect(members.bytes).toBe(0);
  }
  shard.close();
  expect(read()).toEqual([0, 0, 0, 0, 0, 0]);
});

async function formGroup(h: ApiHarness, metadataBytes: number) {
  const { memberId, generationId } = await join(h, "sink", "g", metadataBytes);
  return ask(h, "sink", syncGroupApi, 3, newSyncGroupRequest({ groupId: "g", memberId, generationId }));
}

test("a classic group above message.max.bytes forms, and is loaded again", async () => {
  const h = await setUp();
  expect((await formGroup(h, 1_200_000)).errorCode).toBe(0);
  const { groups } = crash(h, { "offsets.topic.num.partitions": "1" }).services;
  groups.loadOwned();
  await settle();
  expect(await groups.describe("g")).toMatchObject({ state: "Stable", members: [{ clientId: "sink" }] });
});

test("a large subscription is kept once, also after a load", async () => {
  const first = await setUp();
  await formGroup(first, 100_000);
  const read = ({ services }: ApiHarness) => {
    const group = [...services.groups.listShards()][0]!.getGroup("g");
    const [member] = group?.kind === "classic" ? group.roster.all() : [];
    return [member?.protocols[0]?.metadata.length, Math.floor(services.clientState.budgets.members.bytes / 100_000)];
  };
  expect(read(first)).toEqual([100_000, 1]);
  const h = crash(first, { "offsets.topic.num.partitions": "1" });
  h.services.groups.loadOwned();
  await settle();
  expect(read(h)).toEqual([100_000, 1]);
});

test("a group that is too large even then is told so, with the setting that helps", async () => {
  const response = await formGroup(await setUp(), 5_000_000);
  expect(response.errorCode).toBe(ErrorCodes.UNKNOWN_SERVER_ERROR);
  expect(findExplanation(response)?.remedy).toContain(`weir config set topic ${GROUPS_TOPIC} max.message.bytes=`);
});
