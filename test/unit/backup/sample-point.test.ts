import { expect, test } from "bun:test";
import { samplePoint } from "../../../src/backup/sample-point.ts";
import { PagedWorld } from "../audit/paged-world.ts";
import { listKeys, Vault } from "./vault.ts";

/** The point has nine segment objects and three pages. */
async function openPoint() {
  const { world, lower } = await PagedWorld.open();
  const vault = new Vault(world.base.clock);
  const { point } = await world.base.drive(vault.create(world.base.bucket));
  const sample = async (most?: number) => samplePoint(await vault.open(), point, vault.world, most);
  return { keys: world.keys, lower, memory: vault.memory, point, sample };
}

test("each object of a small point is looked for, also below pages", async () => {
  const { keys, lower, memory, point, sample } = await openPoint();
  expect(await sample()).toEqual({ objects: point.objects, fault: undefined });
  for (const key of [...keys, ...lower]) {
    const bytes = (await memory.get(key))!;
    await memory.delete([key]);
    expect((await sample()).fault).toStartWith(`${key} is missing`);
    await memory.put(key, bytes.subarray(1));
    expect((await sample()).fault).toStartWith(key);
    await memory.put(key, bytes);
  }
  await memory.delete(await listKeys(memory, "images/"));
  expect((await sample()).fault).toBe("its metadata is missing or damaged");
});

test("the sample of a large point has its oldest object", async () => {
  const { keys, memory, point, sample } = await openPoint();
  expect((await sample(2)).objects).toBeLessThan(point.objects);
  await memory.delete([keys[0]!]);
  expect((await sample(2)).fault).toBe(`${keys[0]} is missing`);
});
