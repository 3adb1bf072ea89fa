/** A takeover through a bucket: it finds every acknowledged record, its owner acknowledges no other, and damage is never the end. */
import { expect, test } from "bun:test";
import { commitsKey, parseSideKey } from "../../../../../src/storage/wal/sides/bucket-keys.ts";
import { makePayload, readRecovered } from "../wal-harness.ts";
import { atFirst, BucketWorld, type Fate, LATENCY_MS, offsetsOf, STREAM, type StoreRequest, upTo } from "./bucket-harness.ts";

const isFencePut = ({ operation, sizeBytes }: StoreRequest): boolean => operation === "createOnce" && sizeBytes === 0;

async function expectFenced(world: BucketWorld): Promise<void> {
  const acknowledged = [...world.acknowledged];
  await world.write(1);
  await world.pass(100);
  expect([world.acknowledged, world.wal.state.kind]).toEqual([acknowledged, "failed"]);
}

test("a PUT that lands after the listing is not lost, because the fence competes for its key", async () => {
  const world = await BucketWorld.open();
  await world.write(8);
  world.bucket.decide = atFirst(1, isFencePut, 100);
  const taking = world.takeOver();
  await world.pass(4 * LATENCY_MS);
  await world.write(1);
  expect(world.acknowledged).toEqual(upTo(9));
  expect(offsetsOf(await world.run(taking))).toEqual(upTo(9));
  await expectFenced(world);
});

test("the first missing key is the end, although later keys exist", async () => {
  const world = await BucketWorld.open();
  await world.write(8);
  world.bucket.decide = ({ key, sizeBytes }) => (key === world.keyOf(8) && sizeBytes ? 900 : undefined);
  await world.write(3);
  const taken = await world.run(world.takeOver());
  expect([offsetsOf(taken), taken.damage]).toEqual([upTo(8), undefined]);
  await world.pass(2_000, 50);
  expect([world.acknowledged, world.wal.state.kind]).toEqual([upTo(8), "failed"]);
});

test.each([
  ["deleted", () => undefined],
  ["emptied", () => new Uint8Array(0)],
  ["cut inside its head", (bytes: Uint8Array) => bytes.slice(0, 10)],
  ["cut behind its head", (bytes: Uint8Array) => bytes.slice(0, 36)],
  ["changed in its head", (bytes: Uint8Array) => bytes.with(16, 99)],
  ["changed in a record", (bytes: Uint8Array) => bytes.with(200, bytes[200]! ^ 1)],
])("key 5 of 20 that was %s is damage, and the owner is fenced behind key 19", async (_, edit) => {
  const world = await BucketWorld.open();
  await world.write(20);
  await world.bucket.change(world.keyOf(5), edit);
  for (let attempt = 1; attempt <= 2; attempt++) {
    const taken = await world.run(world.takeOver());
    expect(offsetsOf(taken)).toEqual(upTo(20).toSpliced(5, 1));
    expect(taken.damage?.gaps).toMatchObject([{ fromLsn: 5, toLsn: 6 }]);
  }
  await expectFenced(world);
});

test("a last object that has lost its end is damage, although no later commit proves it", async () => {
  const world = await BucketWorld.open();
  await world.write(3);
  await world.bucket.change(world.keyOf(2), (bytes) => bytes.slice(0, -1));
  const taken = await world.run(world.takeOver());
  expect([offsetsOf(taken), taken.damage?.gaps]).toMatchObject([[0, 1], [{ fromLsn: 2, toLsn: 3 }]]);
  await world.bucket.change(world.keyOf(2), (bytes) => bytes.slice(0, 10));
  await expect(world.run(world.takeOver())).rejects.toMatchObject({ code: "wal-damaged" });
});

test("a side without its header is unreachable, and is not fenced", async () => {
  const world = await BucketWorld.open();
  await world.bucket.change(world.keyOf(0).replace(/\d+$/, "header"), () => undefined);
  await expect(world.run(world.takeOver())).rejects.toMatchObject({ code: "wal-not-reachable" });
  expect((await world.listObjects()).size).toBe(0);
});

test("objects of other laps do not cover the tail, which may wrap", async () => {
  const world = await BucketWorld.open({ ringBlocks: 128, capacityBlocks: 64 });
  let from = await world.wal.cut().durable;
  // No trim deletes anything, so the first lap stays in the bucket.
  world.bucket.decide = ({ operation }) => (operation === "delete" ? "store-refused" : undefined);
  for (let round = 0; round < 5; round++) {
    from = await world.wal.cut().durable;
    world.wal.trimTo(from);
    await world.write(5, 9_000);
  }
  const { walId } = parseSideKey(world.keyOf(0))!;
  await world.bucket.put(commitsKey(walId, 1, from.lsn + 64), makePayload(1, 9_000));
  const taken = await world.run(world.takeOver(from));
  expect([from.lsn < 64, world.wal.headLsn > 64]).toEqual([true, true]);
  expect([offsetsOf(taken), taken.damage]).toEqual([upTo(25).slice(20), undefined]);
});

test.each<Fate>(["lost-reply", "store-conflict", "store-unavailable", "silent"])(
  "a seal outlasts requests that end as %s",
  async (fate) => {
    const world = await BucketWorld.open();
    await world.write(5);
    const counts = new Map<string, number>();
    world.bucket.decide = ({ operation, key }) => {
      const count = counts.set(operation + key, (counts.get(operation + key) ?? 0) + 1).get(operation + key)!;
      return count <= 2 && !key.endsWith("header") ? fate : undefined;
    };
    const taken = await world.run(world.takeOver());
    expect([offsetsOf(taken), taken.damage]).toEqual([upTo(5), undefined]);
    expect((await world.listObjects()).get(5)).toBe(0);
  },
);

test.each([
  ["is overtaken", LATENCY_MS, true],
  ["stays ahead only until its lease ends", 100, false],
])("an owner that keeps writing %s", async (_, takerLatencyMs, keepsLease) => {
  const world = await BucketWorld.open();
  await world.write(5);
  world.bucket.decide = (request) => (request.operation !== "createOnce" || isFencePut(request) ? takerLatencyMs : undefined);
  let isTaken = false;
  const taking = world.takeOver().finally(() => {
    isTaken = true;
  });
  for (let round = 0; round < 100 && world.wal.state.kind === "serving"; round++) {
    if (round === 40 && !keepsLease) expect(isTaken).toBe(false);
    world.hasLease = keepsLease || round < 40;
    await world.write(1);
  }
  expect(isTaken).toBe(true);
  expect(offsetsOf(await taking)).toEqual(world.acknowledged);
});

test("200 objects are sealed and scanned in nine round trips, and each is read once", async () => {
  const world = await BucketWorld.open();
  await world.write(200);
  world.bucket.requests.length = 0;
  expect(offsetsOf(await world.run(world.takeOver()))).toEqual(upTo(200));
  expect(new Set(world.bucket.requests.map(({ atMs }) => atMs)).size).toBe(9);
  expect(world.bucket.of("get")).toHaveLength(1 + 200);
});

test("a tail that is larger than the cache is scanned with one read of each object, and its batches are then read as ranges", async () => {
  const world = await BucketWorld.open();
  await world.write(40, 30_000);
  const taken = await world.run(world.takeOver(undefined, { sideCacheBytes: 100_000 }));
  expect(offsetsOf(taken)).toEqual(upTo(40));
  expect(world.bucket.of("get").filter(({ sizeBytes }) => sizeBytes === undefined)).toHaveLength(1 + 40);
  world.bucket.requests.length = 0;
  const { location, leaderEpoch, baseOffset } = taken.recovered[7]!;
  expect(await world.run(readRecovered(taken.wal, { location, leaderEpoch, baseOffset, stream: STREAM }))).toEqual(makePayload(7, 30_000));
  expect(world.bucket.requests).toMatchObject([{ operation: "get", sizeBytes: 64 + 30_000 }]);
});

test("a long tail costs two GETs for each object: one for the scan, and one for the upload", async () => {
  const world = await BucketWorld.open();
  await world.write(40, 30_000);
  world.bucket.requests.length = 0;
  const taken = await world.run(world.takeOver(undefined, { sideCacheBytes: 400_000 }));
  // Besides, there are the header and the head of the last object.
  expect(world.bucket.of("get")).toHaveLength(40 + 2);
  world.bucket.requests.length = 0;
  const read: number[] = [];
  await world.run(taken.wal.readAll(taken.recovered.slice(0, 24), (at) => void read.push(at), "upload"));
  expect([read.length, world.bucket.of("get").length]).toEqual([24, 24]);
});

test.each([
  { what: "that a listing has missed is found by its key", isDeleted: false },
  { what: "that was deleted is damage", isDeleted: true },
])("in a long tail, an object $what", async ({ isDeleted }) => {
  const world = await BucketWorld.open();
  await world.write(40, 30_000);
  const keys = [20, 21].map((offset) => world.keyOf(world.locations[offset]!.lsn));
  if (isDeleted) await world.run(world.bucket.delete(keys));
  const listFolder = world.bucket.listFolder.bind(world.bucket);
  world.bucket.listFolder = async (...parameters) => {
    const page = await listFolder(...parameters);
    return { ...page, objects: page.objects.filter(({ key }) => !keys.includes(key)) };
  };
  const taken = await world.run(world.takeOver(undefined, { sideCacheBytes: 100_000 }));
  expect(offsetsOf(taken)).toEqual(upTo(40).filter((offset) => !isDeleted || offset < 20 || offset > 21));
  expect(taken.damage?.streams).toEqual(isDeleted ? [{ stream: STREAM, expectedOffset: 20, foundOffset: 22 }] : undefined);
  world.append();
  await world.pass(500);
  expect(world.acknowledged).toHaveLength(40);
});

test("reading ahead fences nobody, and the seal then reads only what is new", async () => {
  const world = await BucketWorld.open();
  await world.write(10);
  const side = await world.run(world.reach());
  side.readAhead(0);
  await world.write(2);
  const from = await world.run(world.wal.cut().durable);
  await world.write(3);
  side.readAhead(0);
  await world.pass(200);
  await world.write(1);
  world.bucket.requests.length = 0;
  expect(offsetsOf(await world.run(world.scan(side, from)))).toEqual([12, 13, 14, 15]);
  expect(world.bucket.requests.map(({ operation }) => operation)).toEqual(["list", "get", "createOnce", "list"]);
});
