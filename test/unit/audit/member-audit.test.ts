/** Members of pages are no orphans, and are checked like the objects of the image. */
import { expect, test } from "bun:test";
import { countLiveBytes } from "../../../src/audit/live-bytes.ts";
import { reportObject } from "../../../src/audit/object-report.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { crc32c } from "../storage/storage-harness.ts";
import { PagedWorld } from "./paged-world.ts";

/** Runs `change` once, before the first call of the method with such a key. */
function interrupt(bucket: ObjectStore, method: "get" | "list", keyPart: string, change: () => Promise<void>): ObjectStore {
  let isDone = false;
  return new Proxy(bucket, {
    get(target, name) {
      const value = Reflect.get(target, name);
      if (typeof value !== "function") return value;
      return async (key: string, ...rest: unknown[]) => {
        if (name === method && key.includes(keyPart) && !isDone) {
          isDone = true;
          await change();
        }
        return value.call(target, key, ...rest);
      };
    },
  });
}

test("a sound bucket has no findings, and its members are referenced, verified and live", async () => {
  const { world } = await PagedWorld.open();
  const { findings, summary, verified } = await world.audit();
  expect(findings).toEqual([]);
  expect(summary.all.objects).toBe(12);
  expect([summary.referenced, verified]).toEqual([summary.all, summary.all]);
  const { liveBytes, deadBytes } = await countLiveBytes({ cluster: await world.base.openCluster(), crc32c, onProgress: () => {} });
  expect(liveBytes + deadBytes).toBe(summary.all.bytes);
});

test("a member that is missing, shorter or changed is reported with its offsets in each fork", async () => {
  const { world } = await PagedWorld.open();
  await world.fork("copy", 15);
  const [, missing, short, flipped] = world.keys as [string, string, string, string];
  await world.base.store.delete([missing]);
  await world.base.change(short, (bytes) => bytes.subarray(1));
  await world.base.change(flipped, (bytes) => bytes.with(40, bytes[40]! ^ 1));
  const { findings } = await world.audit();
  const told = findings.map(({ finding, key, unreadable }) => [
    finding,
    key,
    unreadable.map((each) => `${each.topic} ${each.baseOffset} ${each.endOffset}`).sort(),
  ]);
  expect(told.sort()).toEqual([
    ["corrupt", short, ["orders 20 30"]],
    ["corrupt", flipped, ["orders 30 40"]],
    ["missing", missing, ["copy 10 15", "orders 10 20"]],
  ]);
});

test.each(["missing", "corrupt"])("a %s page is named, and nobody is told to delete its members", async (kind) => {
  const { world, lower } = await PagedWorld.open();
  if (kind === "missing") await world.base.store.delete([lower[1]]);
  else await world.base.change(lower[1], (bytes) => bytes.with(30, bytes[30]! ^ 1));
  const { lines } = await world.audit();
  expect(lines[0]).toStartWith(`${kind} ${lower[1]}: `);
  expect(lines[0]).toEndWith("lists 3 objects; restore it, or run `weir object repair`; cannot be read: orders-0 offsets 30 to 59");
  const doubt = "it may be listed in a page that cannot be read; do not delete it";
  expect(lines.slice(1)).toEqual(world.keys.slice(3, 6).map((key) => `orphaned ${key}: ${doubt}`));
});

test("a page that is paged in and deleted during the walk is no finding", async () => {
  const { world, top } = await PagedWorld.open();
  const bucket = interrupt(world.base.bucket, "get", top, async () => {
    await world.pageIn(top);
    await world.base.store.delete([top]);
  });
  expect((await world.audit(bucket)).lines).toEqual([]);
});

test("objects that are committed and paged out between the walk and the listing are no orphans", async () => {
  const { world } = await PagedWorld.open();
  const bucket = interrupt(world.base.bucket, "list", "data/", async () => {
    await world.append(world.base.topicId, 3);
    await world.pageOut(90, 110);
  });
  const { lines, summary } = await world.audit(bucket);
  expect(lines).toEqual([]);
  expect(summary.referenced).toEqual(summary.all);
});

test("an inspection finds the page of a member, and shows the members of a page", async () => {
  const { world, lower, top } = await PagedWorld.open();
  const cluster = await world.base.openCluster();
  const member = await reportObject(world.keys[4]!, cluster, world.base.world);
  expect(member).toMatchObject({
    use: "referenced",
    page: lower[1],
    parts: [{ baseOffset: 40, isReferenced: true }, { part: "checkpoint" }],
  });
  const page = await reportObject(lower[0], cluster, world.base.world);
  expect(page).toMatchObject({ kind: "page", use: "referenced", page: top, usedBy: ["orders-0 offsets 0 to 29"], damage: [] });
  expect(page.members?.map(({ key }) => key)).toEqual(world.keys.slice(0, 3));
  await world.base.store.delete([world.keys[4]!, lower[0]]);
  await expect(reportObject(world.keys[4]!, cluster, world.base.world)).rejects.toThrow("orders-0 offsets 40 to 49");
  expect((await reportObject(world.keys[0]!, cluster, world.base.world)).use).toBe("unknown, because a page cannot be read");
});
