/** The owner of a side in a bucket: when it sends, how it meets failures, and what it deletes. */
import { expect, test } from "bun:test";
import { ZONE_BUCKET_TIMING } from "../../../../../src/config/zones/zone-buckets.ts";
import type { Lsn } from "../../../../../src/storage/types.ts";
import { SIDE_SEALED } from "../../../../../src/storage/wal/sides/wal-side.ts";
import { entryOf, makePayload, tryAppend } from "../wal-harness.ts";
import { atFirst, BucketWorld, INTERVAL_MS, LATENCY_MS, offsetsOf, STREAM, type StoreRequest, upTo } from "./bucket-harness.ts";

const isPut = ({ operation }: StoreRequest): boolean => operation === "createOnce";

function listPutTimes({ bucket }: BucketWorld): readonly number[] {
  const puts = bucket.of("createOnce");
  return puts.map(({ atMs }) => atMs - puts[0]!.atMs);
}

test("an idle side sends at once and without padding, later commits share an object in each interval, and silence costs nothing", async () => {
  const world = await BucketWorld.open();
  for (let step = 0; step < 20; step++) {
    world.append(100);
    await world.pass(5);
  }
  await world.pass(60_000, 1_000);
  expect(listPutTimes(world)).toEqual([0, INTERVAL_MS, 2 * INTERVAL_MS]);
  expect(world.bucket.requests).toHaveLength(3);
  expect(world.bucket.requests[0]!.sizeBytes).toBe(36 + 80 + 64 + 100);
  expect(world.acknowledged).toEqual(upTo(20));
});

test.each([5, 1])("at a fast pace of %d ms, timers of whole milliseconds do not lower the rate of objects", async (intervalMs) => {
  const world = await BucketWorld.open({ pace: { intervalMs, keepsRate: true } });
  world.bucket.decide = () => 4;
  for (let step = 0; step < 1_000; step++) {
    world.append(100);
    await world.pass(0.3);
  }
  expect(Math.abs(listPutTimes(world).length - 300 / intervalMs)).toBeLessThanOrEqual(300 / intervalMs / 20);
});

test("at a fast pace, 512 KiB leave before the interval ends, and PUTs overlap", async () => {
  const world = await BucketWorld.open({ pace: { ...ZONE_BUCKET_TIMING, keepsRate: true } });
  world.append(100);
  await world.pass(1);
  for (let count = 0; count < 10; count++) world.append(60_000);
  await world.pass(1, 0.25);
  expect([listPutTimes(world).length, world.acknowledged]).toEqual([2, []]);
  expect(world.bucket.requests[1]!.sizeBytes).toBeGreaterThanOrEqual(ZONE_BUCKET_TIMING.sendBytes);
});

test("a cut begins an object, which does not wait for another interval", async () => {
  const world = await BucketWorld.open();
  world.append();
  await world.pass(10);
  world.append();
  const cut = world.wal.cut();
  await world.pass(10);
  world.append();
  await world.pass(200);
  expect(listPutTimes(world)).toEqual([0, INTERVAL_MS, INTERVAL_MS]);
  expect(offsetsOf(await world.run(world.takeOver(await cut.durable)))).toEqual([2]);
});

test("a PUT on a dead connection is hedged after 250 ms, at most one in ten, and the others are repeated after a second", async () => {
  const world = await BucketWorld.open();
  const seen = new Set<string>();
  world.bucket.decide = ({ key }) => (seen.size < seen.add(key).size ? "silent" : undefined);
  await world.write(15);
  await world.pass(2_000);
  const waits = Array.from(Map.groupBy(world.bucket.requests, ({ key }) => key).values(), ([first, second]) => second!.atMs - first!.atMs);
  expect(waits.toSorted((left, right) => left - right)).toEqual([250, 250, ...Array<number>(13).fill(1_000)]);
  expect(world.acknowledged).toEqual(upTo(15));
});

test("no hedge is sent to a store that allows one write a second to a key", async () => {
  const world = await BucketWorld.open();
  Object.assign(world.bucket, { limitsKeyWrites: true });
  world.bucket.decide = () => 900;
  await world.write(1);
  await world.pass(2_000);
  expect({ requests: world.bucket.requests.length, acknowledged: world.acknowledged }).toEqual({ requests: 1, acknowledged: [0] });
});

test("no hedge is sent within 10 s of a 503", async () => {
  const world = await BucketWorld.open();
  world.bucket.decide = atFirst(1, isPut, "store-unavailable");
  await world.write(1);
  const countSlowPuts = async (): Promise<number> => {
    world.bucket.requests.length = 0;
    world.bucket.decide = atFirst(1, isPut, 600);
    await world.write(1);
    await world.pass(1_000, 50);
    return world.bucket.of("createOnce").length;
  };
  expect(await countSlowPuts()).toBe(1);
  await world.pass(10_000, 1_000);
  expect(await countSlowPuts()).toBe(2);
});

test.each(["lost-reply", "store-conflict", "store-outcome-unknown"] as const)("after %s the same bytes are sent again", async (fate) => {
  const world = await BucketWorld.open();
  world.bucket.decide = atFirst(2, isPut, fate);
  await world.write(1);
  await world.pass(300);
  expect([world.acknowledged, world.wal.state.kind]).toEqual([[0], "serving"]);
  expect(offsetsOf(await world.run(world.takeOver()))).toEqual([0]);
});

test("a retry that meets the fence does not take the 412 for its own earlier PUT", async () => {
  const world = await BucketWorld.open();
  await world.write(2);
  world.bucket.decide = atFirst(1, isPut, "silent");
  await world.write(1);
  expect(offsetsOf(await world.run(world.takeOver()))).toEqual([0, 1]);
  await expect(world.run(world.wal.whenDurable())).rejects.toMatchObject({ code: SIDE_SEALED, exitCode: 70 });
  expect(world.acknowledged).toEqual([0, 1]);
});

test("a key that exists for the PUT and is gone for the GET is sent again", async () => {
  const world = await BucketWorld.open();
  await world.bucket.put(world.keyOf(0), new Uint8Array(1));
  world.append();
  await world.pass(LATENCY_MS + 5);
  await world.bucket.change(world.keyOf(0), () => undefined);
  await world.pass(200);
  expect([world.acknowledged, world.bucket.of("createOnce").length]).toEqual([[0], 2]);
});

test("a denied access ends the start, and later is an error with its remedy until it is granted again", async () => {
  const starting = new BucketWorld();
  starting.bucket.decide = () => "store-access-denied";
  await expect(starting.run(starting.openOwner(64, 256))).rejects.toMatchObject({ code: "store-access-denied" });

  const world = await BucketWorld.open();
  world.bucket.decide = () => "store-access-denied";
  await world.write(1);
  await world.pass(30_000, 100);
  const failures = world.logger.events.filter(({ event }) => event === "wal.bucket-failing");
  expect(failures).toMatchObject([
    { level: "error", fields: { code: "store-access-denied", remedy: expect.stringContaining("PutObject") } },
  ]);
  expect(world.bucket.requests.length).toBeLessThan(100);
  world.bucket.decide = () => undefined;
  await world.pass(1_100, 50);
  expect([world.acknowledged, world.logger.names().at(-1)]).toEqual([[0], "wal.bucket-recovered"]);
});

test("a trim deletes with one request, and the next one deletes a key that a late copy has created again", async () => {
  const world = await BucketWorld.open();
  world.bucket.decide = atFirst(1, isPut, 900);
  await world.write(6);
  const cut = world.wal.cut();
  await world.write(2);
  world.wal.trimTo(await cut.durable);
  await world.pass(50);
  expect([[...(await world.listObjects()).keys()], world.bucket.of("delete").length]).toEqual([[6, 7], 1]);
  await world.pass(1_000, 50);
  expect([[...(await world.listObjects()).keys()], world.wal.state.kind]).toEqual([[0, 6, 7], "serving"]);
  world.wal.trimTo(await world.wal.cut().durable);
  await world.pass(50);
  expect((await world.listObjects()).size).toBe(0);
});

test("keys that a trim could not delete go with the next trim", async () => {
  const world = await BucketWorld.open();
  world.bucket.decide = atFirst(1, ({ operation }) => operation === "delete", "store-unavailable");
  for (const left of [2, 0]) {
    await world.write(2);
    world.wal.trimTo(await world.wal.cut().durable);
    await world.pass(50);
    expect((await world.listObjects()).size).toBe(left);
  }
  expect(world.logger.names()).toContain("objects.delete-failed");
});

test("without a device, the ring keeps every batch until the trim, in every lap", async () => {
  const world = await BucketWorld.open({ ringBlocks: 64, capacityBlocks: 256 });
  const { wal } = world;
  for (let lap = 0, seed = 0; lap < 8; lap++) {
    const kept = [];
    for (;;) {
      const payload = makePayload(++seed, 1_000 + ((seed * 7_919) % 40_000));
      const location = tryAppend(wal, entryOf(STREAM, seed, payload));
      if (location === undefined) break;
      kept.push({ location, payload });
      await world.run(wal.whenDurable());
    }
    expect(kept.length).toBeGreaterThan(2);
    expect(kept.filter(({ location, payload }) => Buffer.compare(wal.tryView(location) ?? new Uint8Array(0), payload) !== 0)).toEqual([]);
    wal.trimTo(await wal.cut().durable);
    expect([wal.isOnDevice(kept.at(-1)!.location.lsn), wal.isOnDevice((wal.headLsn - 64) as Lsn)]).toEqual([true, false]);
  }
});

test("a slow PUT is hedged after the usual p95, and usual ones are not", async () => {
  const world = await BucketWorld.open();
  let count = 0;
  world.bucket.decide = () => (++count % 5 === 0 ? 30 : LATENCY_MS);
  await world.write(60);
  expect(world.bucket.of("createOnce")).toHaveLength(60);
  world.bucket.requests.length = 0;
  world.bucket.decide = atFirst(1, isPut, "silent");
  await world.write(1);
  expect(listPutTimes(world)).toEqual([0, 31]);
  expect(world.acknowledged).toEqual(upTo(61));
});

test("a fast side logs once that it slows down in doubt, and once that it resumes", async () => {
  let isDoubted = true;
  const pace = { ...ZONE_BUCKET_TIMING, mayBeTakenOver: () => isDoubted };
  const world = await BucketWorld.open({ pace });
  for (let step = 0; step < 40; step++) {
    isDoubted = step < 20;
    world.append(100);
    await world.pass(10);
  }
  const logged = world.logger.events.map(({ event }) => event).filter((event) => event.startsWith("wal.side-"));
  expect(logged).toEqual(["wal.side-slowed", "wal.side-resumed"]);
});
