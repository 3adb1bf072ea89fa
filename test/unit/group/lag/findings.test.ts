// Slow: `npm test` leaves this file to CI.

import { expect, test } from "bun:test";
import { judgeLag, readLagAttention } from "../../../../src/client/admin/lag-attention.ts";
import type { KafkaClient } from "../../../../src/client/kafka-client.ts";
import { LAST_COMMITS_CALL } from "../../../../src/protocol/groups/last-commits-call.ts";
import {
  type GroupFindingFields,
  groupTransactions,
  LAG_FINDINGS_CALL,
  OPEN_TRANSACTIONS_CALL,
} from "../../../../src/protocol/lag/lag-report.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { newDescribeClusterResponse } from "../../../../src/protocol/messages/describe-cluster.ts";
import { leaveGroupApi } from "../../../../src/protocol/messages/leave-group.ts";
import type { OpenTransactionFields } from "../../../../src/protocol/open-transaction.ts";
import { commit, joinAndSync, leaveRequest } from "../../api/groups-harness.ts";
import { NO_PEERS } from "../../support/api-harness.ts";
import { end, init, rounds } from "../../support/transaction-world.ts";
import { LagWorld, MINUTE_MS } from "./lag-world.ts";

const LONG_SESSIONS = { "group.consumer.session.timeout.ms": "3600000", "group.consumer.max.session.timeout.ms": "3600000" };

const findAll = async (world: LagWorld, ...hidden: string[]) => judgeLag([await world.ask(LAG_FINDINGS_CALL, {}, hidden)]);
const findCodes = async (world: LagWorld, ...hidden: string[]) => (await findAll(world, ...hidden)).map(({ code }) => code);

/** Returns what commits as that member. */
async function join(world: LagWorld, topic = "t"): Promise<(offset: number) => Promise<void>> {
  const member = { groupId: "g", memberId: "m", rebalanceTimeoutMs: 60_000, subscribedTopicNames: [topic], topicPartitions: [] };
  const { errorCode, memberEpoch } = await world.h.callOverWire(consumerGroupHeartbeatApi, 1, newConsumerGroupHeartbeatRequest(member));
  expect(errorCode).toBe(0);
  return async (offset) => expect(await commit(world.h, BigInt(offset), { memberId: "m", generationIdOrMemberEpoch: memberEpoch })).toBe(0);
}

test("a group with members is stuck after five minutes at one record, also if it keeps committing", async () => {
  const world = await LagWorld.start(LONG_SESSIONS);
  for (const _ of [0, 1, 2]) await world.produce(0);
  await world.commit(0, "abandoned");
  const commitAsMember = await join(world);
  await world.run(5 * MINUTE_MS, () => commitAsMember(1));
  expect(await findAll(world)).toEqual([]);
  await world.run(10_000);
  const message =
    'Group "g" has members, but has not got past record 1 of t, partition 1, for 5 min. Its client "test" has that partition, but no open connection of it has fetched there.';
  expect(await findAll(world)).toMatchObject([{ code: "group-stuck", group: "g", topic: "t", partition: 1, message }]);
  expect([await findAll(world, "t"), await findAll(world, "g")]).toEqual([[], []]);
  await world.run(10_000, () => commitAsMember(2));
  expect(await findAll(world)).toEqual([]);
});

test("a group stands after a minute without progress, unless it has given up the topic or the user may not see it", async () => {
  const world = await LagWorld.start(LONG_SESSIONS);
  const findStanding = async (...hidden: string[]) => (await world.ask(LAST_COMMITS_CALL, null, hidden)).standing;
  for (const _ of [0, 1, 2]) await world.produce(0);
  await world.commit(0, "left");
  await world.commit(3, "caught-up");
  const commitAsMember = await join(world);
  await world.run(50_000, () => commitAsMember(1));
  expect(await findStanding()).toEqual([]);
  await world.run(30_000, () => commitAsMember(1));
  expect([await findStanding(), await findStanding("t"), await findStanding("g")]).toEqual([["g", "left"], [], ["left"]]);
  await world.run(10_000, () => commitAsMember(2));
  expect(await findStanding()).toEqual(["left"]);
  await world.h.clock.advance(24 * 60 * MINUTE_MS);
  await world.sample();
  expect(await findStanding()).not.toContain("left");
});

test("a group is not stuck at a marker, or in a topic that it no longer reads", async () => {
  for (const [offset, topic] of [
    [1, "t"],
    [0, "other"],
  ] as const) {
    const world = await LagWorld.start(LONG_SESSIONS);
    await (await world.beginTransaction())(true);
    await world.commit(offset);
    await join(world, topic);
    await world.run(6 * MINUTE_MS);
    expect([topic, await findAll(world)]).toEqual([topic, []]);
  }
});

test("a group is not stuck at a record whose partition is offline", async () => {
  const world = await LagWorld.start(LONG_SESSIONS);
  await world.produce(0);
  await world.commit(0);
  await join(world);
  await world.sample();
  world.h.metadata.setPartition(world.topicId, 1, { ownerNodeId: 2, leaderEpoch: 1 });
  await world.run(6 * MINUTE_MS);
  expect(await findAll(world)).toEqual([]);
});

test("a broker that reports no findings is named, so the list is not taken for complete", async () => {
  const { h } = await LagWorld.start();
  const earlierRelease = { request: async () => newDescribeClusterResponse() };
  const broker = (nodeId: number) => (nodeId === 2 ? Promise.resolve(earlierRelease) : NO_PEERS.request());
  const kafka = { options: { clock: h.clock }, broker } as unknown as KafkaClient;
  const message = "The groups and transactions of brokers 2, 3 were not checked.";
  expect(await readLagAttention(kafka, [3, 2])).toMatchObject([{ severity: "info", code: "findings-partial", message }]);
});

test("a transaction within its timeout is a note that offers no abort, and the group behind it is no finding", async () => {
  const world = await LagWorld.start(LONG_SESSIONS);
  await world.commit(0);
  await join(world);
  const endTransaction = await world.beginTransaction("pay\nments");
  await world.produce(0);
  await world.run(50_000);
  expect(await findAll(world)).toEqual([]);
  await world.run(310_000);
  const [finding, ...others] = await findAll(world);
  expect([finding, others]).toMatchObject([
    { code: "transaction-old", severity: "info", transactionalId: "pay\nments", topic: "t", partition: 1 },
    [],
  ]);
  expect(finding?.message).toMatch(
    /^Transaction "pay\\nments" of producer \d+ has been open for 6 min. It holds back 2 records .* in 9 min.$/,
  );
  expect(finding?.remedy).not.toContain("abort");
  expect(JSON.stringify(await findAll(world, "pay\nments"))).not.toContain("ments");
  expect(await findAll(world, "t")).toEqual([]);
  await endTransaction(true);
  expect(await findAll(world)).toEqual([]);
});

test("a transaction hangs only if every coordinator has answered", async () => {
  const world = await LagWorld.start();
  await world.beginTransaction();
  const { topicId } = world.h.metadata.image.getTopic("__transaction_state")!;
  const listStates = async () => (await world.ask(OPEN_TRANSACTIONS_CALL, { topics: ["t"] })).transactions.map(({ state }) => state);
  await world.h.clock.advance(2 * MINUTE_MS);
  expect(await listStates()).toEqual(["ongoing"]);
  world.h.metadata.setPartition(topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 });
  expect(await listStates()).toEqual(["unknown"]);
  await world.h.metadata.deleteTopics([topicId]);
  expect([await listStates(), await findCodes(world)]).toEqual([["hanging"], ["transaction-hanging"]]);
  const remedy = expect.stringMatching(/discards the records.* weir transaction abort --topic t --partition 1 --offset 0$/);
  expect(await findAll(world)).toMatchObject([{ severity: "warning", remedy }]);
});

test("a job that keeps coming and going without a commit is no finding", async () => {
  const world = await LagWorld.start();
  await world.run(10 * MINUTE_MS, async () => {
    const { memberId } = await joinAndSync(world.h);
    await world.sample();
    await world.h.callOverWire(leaveGroupApi, 5, leaveRequest(memberId));
    expect(await findCodes(world)).toEqual([]);
  });
});

test("a finding of a later release is dropped", () => {
  const groups = [{ kind: "new", group: "g", forMs: 1 }] as unknown as GroupFindingFields[];
  expect(judgeLag([{ groups, history: [], transactions: [], omitted: {}, isFiltered: true }])).toEqual([]);
});

test("a transaction without a known id is one finding, whatever its partitions", async () => {
  const world = await LagWorld.start();
  await world.beginTransaction();
  const [open] = (await world.ask(OPEN_TRANSACTIONS_CALL, { topics: null }, ["x"])).transactions;
  const inTwoPartitions = (state: OpenTransactionFields["state"]) => [0, 1].map((partition) => ({ ...open!, partition, state }));
  expect((["ongoing", "copied", "hanging"] as const).map((state) => groupTransactions(inTwoPartitions(state)).length)).toEqual([1, 1, 2]);
});

test("deleted unread records are reported, and for an hour after the group has gone on", async () => {
  const world = await LagWorld.start();
  for (let count = 0; count < 6; count++) await world.produce(0);
  await world.commit(1);
  await world.sample();
  for (const start of [2, 4]) {
    world.deleteBelow(start);
    await world.sample();
  }
  const message = '3 records of t were deleted before group "g" had read them.';
  expect(await findAll(world), "the group may have ended").toMatchObject([{ severity: "info", code: "group-records-deleted", message }]);
  const commitAsMember = await join(world);
  await world.sample();
  expect(await findAll(world)).toMatchObject([{ severity: "warning", code: "group-records-deleted", message }]);
  await commitAsMember(6);
  await world.sample();
  await world.h.clock.advance(59 * MINUTE_MS);
  await world.sample();
  expect(await findAll(world)).toMatchObject([{ severity: "info", message: `${message} The group has gone on since.` }]);
  await world.run(2 * MINUTE_MS);
  expect(await findAll(world)).toEqual([]);
});

test("a deleted marker is no loss, and an abandoned group is not reported", async () => {
  const world = await LagWorld.start();
  await world.produce(0);
  await (await world.beginTransaction())(true);
  await world.commit(0, "abandoned");
  world.h.clock.wallOffsetMs += 25 * 60 * MINUTE_MS;
  await world.commit(2);
  world.deleteBelow(3);
  await world.sample();
  expect(await findAll(world)).toEqual([]);
});

test("records that are deleted while their commit waits for its marker are no loss", async () => {
  const world = await LagWorld.start();
  for (const _ of [0, 1, 2]) await world.produce(0);
  await world.commit(0);
  await world.sample();
  world.h.metadata.features.set("transaction.version", 2);
  const who = await init(world.h);
  const offsets = [{ topic: "t", topicId: world.topicId, partition: 1, offset: 3n, leaderEpoch: -1, metadata: "" }];
  const committer = { groupId: "g", memberId: "", groupInstanceId: undefined, generation: -1, transactionalId: "x", ...who };
  await world.h.services.groups.commitTransactional({ ...committer, addsPartition: true, isVerified: true, isNewClient: true, offsets });
  world.deleteBelow(3);
  await world.sample();
  await end(world.h, who, true);
  await rounds(10);
  expect([await world.sample(), await findAll(world)]).toEqual([[0, 0], []]);
});

test("the list is bounded, and counts the rest", async () => {
  const world = await LagWorld.start();
  for (const _ of [0, 1]) await world.produce(0);
  for (let group = 0; group < 60; group++) await world.commit(0, `group-${group}`);
  world.deleteBelow(2);
  await world.sample();
  const findings = await findAll(world, "group-7");
  expect(findings).toHaveLength(4);
  expect(findings[3]?.message).toContain("56 more");
});
