/** The block cache's bounds, who holds a block, and the memory leases. */
import { expect, test } from "bun:test";
import { BufferPool, POISON_BYTE } from "../../../../src/base/buffer-pool.ts";
import { BlockCache } from "../../../../src/storage/cache/block-cache.ts";
import { HeldBlock } from "../../../../src/storage/cache/held-block.ts";
import { MemoryBudget } from "../../../../src/storage/cache/memory-budget.ts";
import { DataBlock } from "../../../../src/storage/segment/data-block.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";

test("leases wait in order, give back parts, and leave nothing behind", async () => {
  const budget = new MemoryBudget(100);
  const first = await budget.acquire(80);
  const order: string[] = [];
  const second = budget.acquire(50).then((lease) => {
    order.push("second");
    return lease;
  });
  const third = budget.acquire(10).then((lease) => {
    order.push("third");
    return lease;
  });
  await settle();
  expect(order).toEqual([]);
  expect(budget.tryAcquire(1)).toBeUndefined();
  first.shrinkTo(50);
  await settle();
  expect(order).toEqual(["second"]);
  first.release();
  const leases = [await second, await third];
  expect(order).toEqual(["second", "third"]);
  for (const lease of leases) lease.release();
  expect(budget.usedBytes).toBe(0);
  expect(() => first.release()).toThrow("a lease is released once");
});

test("an aborted wait gives up its place", async () => {
  const budget = new MemoryBudget(100);
  const first = await budget.acquire(100);
  const abort = new AbortController();
  const second = budget.acquire(100, abort.signal);
  const third = budget.acquire(10);
  abort.abort(new Error("left"));
  await expect(second).rejects.toThrow("left");
  first.release();
  (await third).release();
  expect(budget.usedBytes).toBe(0);
});

function heldBlock(pool: BufferPool, fill: number): HeldBlock {
  const memory = pool.take(4096);
  memory.fill(fill);
  return new HeldBlock(DataBlock.create(1, 4000, memory), memory, pool, 1);
}

test("a block's memory is used again when its last holder has released it, not before", () => {
  const pool = new BufferPool({ clock: new ManualClock(), retainedBytes: 1 << 20, idleMs: 100, poisonReleased: true });
  const held = heldBlock(pool, 1).retain();
  const { bytes } = held.block;
  held.release();
  expect(bytes[100]).toBe(1);
  held.release();
  expect(bytes[100]).toBe(POISON_BYTE);
  expect(() => held.release()).toThrow("released once by each holder");
  expect(() => held.retain()).toThrow("nobody's to hand on");
});

test("blocks that a scan has passed fill little of the cache; one that is asked for again stays", () => {
  const pool = new BufferPool({ clock: new ManualClock(), retainedBytes: 1 << 20, idleMs: 100 });
  const size = heldBlock(pool, 0).sizeBytes;
  const cache = new BlockCache(40 * size);
  for (let i = 0; i < 30; i += 1) {
    cache.set(`b${i}`, heldBlock(pool, i));
    cache.notePassed(`b${i}`);
    if (i % 10 === 9) expect(cache.get(`b${i}`)?.block.bytes[100]).toBe(i);
    cache.notePassed(`b${i}`);
  }
  const there = Array.from({ length: 30 }, (_, i) => i).filter((i) => cache.has(`b${i}`));
  // A quarter of the capacity for what was passed last, and the three that were wanted twice.
  expect(there).toEqual([9, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29]);
  expect(cache.usedBytes).toBe(12 * size);
  // Unread blocks have the rest, and push out the oldest.
  for (let i = 0; i < 40; i += 1) cache.set(`c${i}`, heldBlock(pool, i));
  expect(cache.usedBytes).toBe(39 * size);
  expect(cache.has("b9")).toBe(false);
});
