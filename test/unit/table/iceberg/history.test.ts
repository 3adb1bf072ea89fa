// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { MAX_MAINTAINED_SNAPSHOTS, MAX_SNAPSHOTS, MIN_KEPT_MS } from "../../../../src/table/iceberg/history.ts";
import { HOUR, LATER, Lake, MINUTE, troubleOf } from "./lake.ts";

const listSequenceNumbers = (lake: Lake) => lake.metadata.snapshots.map((snapshot) => snapshot["sequence-number"]);

test("a snapshot expires by the time since it was replaced, not since it was committed", async () => {
  const lake = await Lake.create();
  const small = [await lake.append(), await lake.append()];
  lake.clock.standStill(100 * HOUR);
  const merged = await lake.merge(small);
  expect(listSequenceNumbers(lake)).toEqual([2, 3]);
  await lake.maintain(HOUR - 1);
  expect(small.map((file) => lake.has(file))).toEqual([true, true]);

  await lake.maintain(1);
  expect(listSequenceNumbers(lake)).toEqual([3, 4]);
  expect([...small, merged].map((file) => lake.has(file))).toEqual([false, false, true]);
  expect(lake.metadata["snapshot-log"].length).toBe(2);
});

test("a paused committer cannot add a file that may have been swept", async () => {
  const lake = await Lake.create();
  await lake.append();
  const late = lake.upload();
  await lake.append();
  await lake.append({}, LATER);
  expect(lake.version.floor).toBe(2);
  await lake.maintain();
  expect(lake.has(late)).toBe(false);
  expect((await troubleOf(lake.commit({ offsets: new Map(), added: [late] }))).message).toContain("below the floor 2");
});

test("a job of a few minutes is accepted even without any history", async () => {
  const lake = await Lake.create();
  lake.lifetimes = { historyMs: 0, retentionMs: -1 };
  await lake.append();
  const slow = lake.upload();
  for (let count = 0; count < 4; count++) await lake.append({}, MINUTE);
  await lake.maintain();
  expect(listSequenceNumbers(lake)).toEqual([4, 5]);
  await lake.commit({ offsets: new Map(), added: [slow] });
  expect(await lake.audit()).toEqual([]);
  expect((await lake.append({}, 2 * MIN_KEPT_MS).then(() => lake.version)).floor).toBe(6);
});

test("the limit on snapshots does not take the files of a running query", async () => {
  const lake = await Lake.create();
  lake.catalog.after = () => void lake.files.stored.delete(lake.metadata["metadata-log"][0]!["metadata-file"]);
  const small = [await lake.append(), await lake.append()];
  const queried = lake.head;
  await lake.merge(small);
  for (let count = 0; count < MAX_SNAPSHOTS; count++) {
    lake.clock.standStill(1_000);
    await lake.commit({ offsets: new Map([[0, 20 + count]]) });
  }
  expect(lake.metadata.snapshots.length).toBe(MAX_SNAPSHOTS);
  expect(lake.metadata.snapshots).not.toContain(queried);
  await lake.maintain(40 * MINUTE);
  expect((await lake.readPaths(queried)).map((path) => lake.has({ path }))).toEqual([true, true]);

  await lake.maintain(LATER);
  expect(small.map((file) => lake.has(file))).toEqual([false, false]);
});

test("a file with a name below the floor stays if only snapshots between two kept ones have it", async () => {
  const lake = await Lake.create();
  lake.lifetimes = { historyMs: 0, retentionMs: -1 };
  await lake.append();
  const slow = lake.upload();
  await lake.append();
  await lake.append({}, MINUTE);
  await lake.append({}, MINUTE);
  await lake.commit({ offsets: new Map(), added: [slow] });
  const queried = lake.head;
  await lake.merge([slow]);
  await lake.append({}, 1_000);
  await lake.append({}, MIN_KEPT_MS - 10_000);
  await lake.maintain();
  expect(lake.version.floor).toBeGreaterThan(1);
  expect((await lake.readPaths(queried)).filter((path) => !lake.has({ path }))).toEqual([]);
  await lake.maintain(LATER);
  expect(lake.has(slow)).toBe(false);
});

test("a doubted clock expires nothing early, and one that was ahead does not stop expiry", async () => {
  const lake = await Lake.create();
  await lake.append();
  [lake.clock.wallOffsetMs, lake.clock.doubtMs] = [-5 * HOUR, 5 * HOUR];
  await lake.append({}, 5 * HOUR);
  [lake.clock.wallOffsetMs, lake.clock.doubtMs] = [1_000 * HOUR, -1_000 * HOUR];
  await lake.maintain();
  [lake.clock.wallOffsetMs, lake.clock.doubtMs] = [0, 0];
  await lake.append({}, HOUR - 1);
  expect(listSequenceNumbers(lake)).toEqual([1, 2, 3]);

  await lake.edit(() => ({ "last-updated-ms": lake.clock.wallMs() + 1_000 * HOUR }));
  await lake.reload();
  await lake.append();
  await lake.append({}, LATER);
  expect(listSequenceNumbers(lake)).toEqual([4, 5]);
});

test("tags and branches keep their files, and do not hold the floor", async () => {
  const lake = await Lake.create();
  const tagged = await lake.append();
  await lake.point("audit", "tag", lake.head);
  await lake.reload();
  const branched = await lake.merge([tagged]);
  await lake.commitOutside("append", [...(await lake.readEntries()), lake.uploadOutside()], "experiment");
  await lake.reload();
  await lake.merge([branched]);
  await lake.maintain(LATER);
  expect(listSequenceNumbers(lake)).toEqual([1, 3, 4, 5]);
  expect(lake.version.floor).toBe(4);
  expect([lake.has(tagged), lake.has(branched), await lake.audit()]).toEqual([true, true, []]);

  await lake.edit(({ refs: { audit, ...refs } }) => ({ refs }));
  await lake.reload();
  await lake.maintain();
  expect([lake.has(tagged), lake.has(branched), await lake.audit()]).toEqual([false, true, []]);
});

test.each(["the catalog maintains it", "gc.enabled is false"])("nothing is expired or deleted if %s", async (reason) => {
  const lake = await Lake.create();
  await lake.merge([await lake.append()]);
  await lake.append({}, LATER);
  expect(lake.version.floor).toBe(2);
  if (reason.startsWith("gc")) await lake.edit(({ properties }) => ({ properties: { ...properties, "gc.enabled": "false" } }));
  else lake.catalog.maintains = true;
  await lake.reload();
  for (let count = 0; count < 30; count++) await lake.append({}, LATER);
  await lake.maintain(LATER);
  expect([lake.metadata.snapshots.length, lake.version.floor, lake.files.calls.delete]).toEqual([32, 2, 0]);
  expect((await lake.readManifests()).length).toBeLessThan(10);
});

test("in a catalog that maintains the table, a history that is set expires snapshots, and no file is deleted", async () => {
  const lake = await Lake.create();
  lake.catalog.maintains = true;
  lake.lifetimes = { ...lake.lifetimes, isHistorySet: true };
  for (let count = 0; count < 5; count++) await lake.append({}, LATER);
  await lake.maintain(LATER);
  expect([lake.metadata.snapshots.length, lake.version.floor, lake.files.calls.delete]).toEqual([2, 0, 0]);
});

test("a history that such a catalog keeps shrinks to its limit, in steps", async () => {
  const lake = await Lake.create();
  lake.catalog.maintains = true;
  await lake.append();
  await lake.edit(({ snapshots: [head] }) => {
    const length = MAX_MAINTAINED_SNAPSHOTS + 150;
    const older = Array.from({ length }, (_, at) => ({ ...head!, "snapshot-id": BigInt(at + 1), "parent-snapshot-id": BigInt(at) }));
    return { snapshots: [...older, { ...head!, "parent-snapshot-id": BigInt(length) }] };
  });
  await lake.reload();
  const counts = [];
  for (let count = 0; count < 3; count++)
    counts.push(await lake.append().then(() => lake.metadata.snapshots.length - MAX_MAINTAINED_SNAPSHOTS));
  expect(counts).toEqual([52, 0, 0]);
});
