import { expect, test } from "bun:test";
import { sumSteps } from "../../../../src/base/rates/trend.ts";
import { MAX_GROUPS, RecentEvents } from "../../../../src/group/history/recent-events.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { heartbeatApi, newHeartbeatRequest } from "../../../../src/protocol/messages/heartbeat.ts";
import { commit, crash, fetchOffset, joinAndSync, makeHarness } from "../../api/groups-harness.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";
import { World } from "../shard-world.ts";

test("all events of an hour are counted, a few are kept, and the groups are bounded", async () => {
  const clock = new ManualClock();
  const recent = new RecentEvents<number>(clock);
  for (let event = 0; event < 100; event++) recent.add("g", 1, event);
  expect(recent.read("g")).toEqual({ steps: [100], latest: [99, 98, 97, 96, 95] });
  await clock.advance(3_600_000);
  expect(recent.read("g")).toEqual({ steps: [], latest: [] });
  for (let group = 0; group <= MAX_GROUPS; group++) recent.add(`g${group}`, group, 1);
  recent.forgetPartition(2);
  expect(["g0", "g1", "g2"].map((group) => recent.read(group).latest)).toEqual([[], [1], []]);
});

test("a commit below the last one is recorded with its sender, and is not recorded again by a load", async () => {
  const h = await makeHarness();
  for (const offset of [10n, 10n, 20n, 15n]) await commit(h, offset);
  const { memberId, generation } = await joinAndSync(h);
  for (const offset of [30n, 4n]) await commit(h, offset, { memberId, generationIdOrMemberEpoch: generation });
  expect(await commit(h, 1n, { memberId: "stranger", generationIdOrMemberEpoch: generation })).toBe(ErrorCodes.UNKNOWN_MEMBER_ID);
  expect(h.services.groups.history.read("g", 0).rewinds?.latest).toMatchObject([
    { topic: "t", partition: 1, from: "30", to: "4", partitions: 1, by: "member", member: { memberId } },
    { from: "20", to: "15", by: "other", member: null },
  ]);
  const next = crash(h);
  next.storage.isDurableAtOnce = true;
  next.services.groups.loadOwned();
  await settle();
  expect(await fetchOffset(next)).toBe(4n);
  await commit(next, 5n, { memberId, generationIdOrMemberEpoch: generation });
  expect(next.services.groups.history.read("g", 0).rewinds).toEqual({ steps: [], latest: [] });
});

test("a transaction sets an offset back only when it commits", async () => {
  const world = new World(Number.POSITIVE_INFINITY);
  await world.h.shard.load();
  world.commit("g", "t0", 0, 10n, undefined);
  for (const [offset, isCommit] of [
    [2n, false],
    [3n, true],
  ] as const) {
    world.commitInTransaction("g", "t0", 0, offset, 900);
    await settle();
    world.endTransaction(900, isCommit);
    await settle();
  }
  expect(world.h.shard.history.read("g", 0).rewinds?.latest).toMatchObject([{ from: "10", to: "3", by: "transaction" }]);
});

test("static members that replace each other are recorded, also if their heartbeats have no instance id", async () => {
  const h = await makeHarness();
  const { history } = h.services.groups;
  let former = await joinAndSync(h, "g", 9, "pod-1");
  for (let turn = 0; turn < 3; turn++) {
    const { memberId, generation: generationId } = former;
    former = await joinAndSync(h, "g", 9, "pod-1");
    const { errorCode } = await h.callOverWire(heartbeatApi, 1, newHeartbeatRequest({ groupId: "g", memberId, generationId }));
    expect([errorCode, history.findDeparture("g", memberId)]).toEqual([ErrorCodes.UNKNOWN_MEMBER_ID, "replaced"]);
  }
  const { steps, latest } = history.read("g", 0).replacements!;
  expect([sumSteps(steps), latest[0]?.instance]).toEqual([3, "pod-1"]);
  expect(history.listFindings()).toMatchObject([{ pattern: "fencing" }]);
});
