/** The age of a queue that no member has fetched since its owner opened the log. */
import { expect, test } from "bun:test";
import { LagSampler, type LagShard } from "../../../src/group/lag/lag-sampler.ts";
import { ShareOwners } from "../../../src/share/share-owners.ts";
import { toLagSources } from "../group/lag/lag-world.ts";
import { NO_PEERS } from "../support/api-harness.ts";
import { onBug } from "../support/on-bug.ts";
import { QueueWorld } from "./queue-world.ts";

const AGE = "weir_share_oldest_unfinished_seconds";

async function start(group: Record<string, string> = {}) {
  const world = await QueueWorld.start({ group });
  const { services, clock } = world.api;
  const common = { ...services, clock, nodeId: services.config.nodeId, peers: NO_PEERS, onBug };
  const index = { initialized: new Map([[world.topicId, { name: "t", partitions: [0] }]]) };
  const groups = () => [{ kind: "share", groupId: "g", index, members: new Map() }];
  const offsets = { getSummary: () => ({ lastCommitMs: 0, isRepeated: false }) };
  const shard = { isServing: true, groups, offsets, pending: { has: () => false } } as unknown as LagShard;
  const sampler = new LagSampler({ ...common, ...toLagSources(services), shareOwners: new ShareOwners(common), listShards: () => [shard] });
  return {
    world,
    produce: (dueInMs = 0) => {
      const headers = [["weir.deliver-at", String(clock.wallMs() + dueInMs)] as const];
      return world.produce({ baseTimestamp: BigInt(clock.wallMs()), records: [{ value: "v", headers }] });
    },
    /** A round of the group coordinator, and ten seconds. Gives the age, and whether a window is open. */
    async round() {
      await world.run(sampler.sample());
      await world.advance(0);
      await world.advance(10_000);
      return [world.scrape(AGE)[0], services.shares.find(world.key()) !== undefined];
    },
  };
}

test("the age of waiting records is known without a fetch, also at the next owner, and keeps no window open", async () => {
  const { world, produce, round } = await start();
  expect(await round()).toEqual([undefined, false]);
  await produce();
  expect([await round(), await round(), await round()]).toEqual([
    [10, true],
    [20, false],
    [30, false],
  ]);
  await world.reopen();
  expect(world.scrape(AGE)).toEqual({});
  await round();
  expect(await round()).toEqual([50, false]);
  expect(await world.member("a").take()).toEqual(["0-0x1"]);
});

test("a delayed record has an age from when it is due", async () => {
  const { produce, round } = await start({ "weir.delayed.delivery": "true" });
  await produce(25_000);
  expect([await round(), await round(), await round(), await round()]).toEqual([
    [0, true],
    [0, true],
    [5, true],
    [15, false],
  ]);
});

test("a window that was opened for the age closes when nobody asks any more", async () => {
  const { world, produce, round } = await start();
  await produce();
  await round();
  await world.advance(120_000);
  expect([world.api.services.shares.find(world.key()), world.scrape(AGE)]).toEqual([undefined, { 0: 130 }]);
});
