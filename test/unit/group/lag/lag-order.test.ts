// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { listRunningFirst } from "../../../../src/group/group-rank.ts";
import { byUrgency } from "../../../../src/group/lag/watched-group.ts";
import { commit, joinAndSync } from "../../api/groups-harness.ts";
import { LagWorld } from "./lag-world.ts";

/** "abandoned" lags longest, and "one-off" has committed last. */
async function setUp(): Promise<LagWorld> {
  const world = await LagWorld.start({ "offsets.topic.num.partitions": "1" });
  const { h } = world;
  await world.produce(3_600_000);
  await world.produce(0);
  const { memberId, generation } = await joinAndSync(h, "running");
  for (const [groupId, offset] of [
    ["abandoned", 0],
    ["assigning", 0],
    ["assigning", 1],
    ["one-off", 1],
  ] as const) {
    await world.commit(offset, groupId);
    await h.clock.advance(10);
  }
  expect(await commit(h, 1n, { groupId: "running", memberId, generationIdOrMemberEpoch: generation })).toBe(0);
  return world;
}

test("abandoned groups come after running ones in the lag metrics, although they lag longest", async () => {
  const { h, lag } = await setUp();
  await lag.sampler.sample();
  expect(lag.sampler.lags.toSorted(byUrgency).map(({ groupId }) => groupId)).toEqual(["running", "assigning", "one-off", "abandoned"]);
  const listed = Array.from(listRunningFirst([...h.services.groups.listShards()], h.clock.wallMs()), ({ group }) => group.groupId);
  expect(listed).toEqual(["running", "assigning", "abandoned", "one-off"]);
});

test("groups without members are sampled only as far as memory allows, and are still measured on request", async () => {
  const { h, lag } = await setUp();
  const { sampler } = lag;
  const skipped: string[] = [];
  sampler.onSkipped = (groupId) => skipped.push(groupId);
  await sampler.sample();
  Object.assign(h.services.config, { memoryBytes: 1_000 });
  await sampler.sample();
  expect(sampler.lags.map(({ groupId }) => groupId)).toEqual(["running", "assigning"]);
  expect([skipped, sampler.skippedCount]).toEqual([["one-off", "abandoned"], 2]);
  const [measured] = await sampler.measure(["abandoned"], true);
  expect(measured?.topics.get("t")?.positions[0]?.offset).toBe(0);
});
