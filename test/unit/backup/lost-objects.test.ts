// Slow: `npm test` leaves this file to CI.
/** What a forced restore makes of objects that the backup lacks. */
import { expect, test } from "bun:test";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { PagedWorld } from "../audit/paged-world.ts";
import { Vault } from "./vault.ts";

type Paged = Awaited<ReturnType<typeof PagedWorld.open>>;

test.each<[string, (paged: Paged) => string[]]>([
  ["a member of a page within a page", ({ world }) => [world.keys[1]!]],
  ["a page", ({ lower }) => [lower[1]]],
  ["the checkpoint", ({ world }) => [world.keys[8]!]],
  ["several ranges of a partition", ({ world, lower }) => [lower[0], ...[4, 6, 7].map((at) => world.keys[at]!)]],
])("without %s, a topic and its fork get all offsets, and the audit finds nothing", async (_, pick) => {
  const paged = await PagedWorld.open();
  const { world } = paged;
  const { base } = world;
  const forkId = await world.fork("fork", 75);
  const [vault, target] = [new Vault(base.clock), new MemoryStore(base.clock)];
  await base.drive(vault.create(base.bucket));
  await vault.memory.delete(pick(paged));
  expect((await base.drive(vault.restore(target, { isForced: true }))).faults).toHaveLength(pick(paged).length);
  expect((await world.audit(target)).lines).toEqual([]);
  const { image } = (await base.openCluster(target)).log;
  for (const [topicId, end] of [
    [base.topicId, 90],
    [forkId, 75],
  ] as const) {
    const ranges = [...image.getPartitionState(topicId, 0)!.ranges];
    expect(ranges.map(({ baseOffset }) => baseOffset)).toEqual([0, ...ranges.slice(0, -1).map(({ endOffset }) => endOffset)]);
    expect(image.getPartition(topicId, 0)!.gaps).toEqual([[end, end + 2 ** 32]]);
  }
});
