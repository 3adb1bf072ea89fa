/** What the restore of one topic reads from a backup. */
import { expect, test } from "bun:test";
import { listRanges, readTopic } from "../../../src/backup/restore/topic-reader.ts";
import { PagedWorld } from "../audit/paged-world.ts";
import { Vault } from "./vault.ts";

async function open() {
  const { world, lower } = await PagedWorld.open();
  const { base } = world;
  await world.append(await world.fork("fork", 50), 1);
  const vault = new Vault(base.clock);
  await base.drive(vault.create(base.bucket));
  const backup = await vault.open();
  const point = await backup.find(undefined);
  const topics = [...(await backup.loadImage(point)).topics()];
  const readEnds = async (name: string, fromOffset: number): Promise<readonly number[]> => {
    const source = { backup, point, world: vault.world, topic: topics.find((topic) => topic.name === name)! };
    const blocks = await Array.fromAsync(readTopic(source, [await listRanges(source, 0, fromOffset)]));
    return blocks.flat().map(({ endOffset }) => endOffset);
  };
  return { keys: world.keys, lower, vault, read: (name: string, fromOffset: number) => base.drive(readEnds(name, fromOffset)) };
}

test("batches come in order through pages, and a fork has only its part of its source", async () => {
  const { read } = await open();
  expect(await read("orders", 0)).toEqual([10, 20, 30, 40, 50, 60, 70, 80, 90]);
  expect(await read("fork", 0)).toEqual([10, 20, 30, 40, 50, 60]);
});

test("an object or a page is needed only if it has wanted offsets, and a missing one is never taken for a gap", async () => {
  const { keys, lower, vault, read } = await open();
  await vault.memory.delete([lower[0], keys[3]!]);
  expect(await read("orders", 45)).toEqual([50, 60, 70, 80, 90]);
  await expect(read("orders", 35)).rejects.toThrow(`${keys[3]} is missing`);
  await expect(read("orders", 0)).rejects.toThrow(`${lower[0]} is missing`);
});
