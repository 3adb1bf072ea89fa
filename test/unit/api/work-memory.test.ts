import { expect, test } from "bun:test";
import { FREE_WORK_BYTES, WorkMemory } from "../../../src/api/work-memory.ts";
import { TooLargeError } from "../../../src/protocol/codec-error.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const MEBIBYTE = 1024 ** 2;
const LIMIT = 128 * MEBIBYTE;
const open = () => ({ heldBytes: 0 });

test("a request above the limit is rejected at once", () => {
  expect(() => new WorkMemory(LIMIT).grow(open(), LIMIT + 1)).toThrow(TooLargeError);
});

test("large requests wait for each other, and smaller ones pass them", async () => {
  const memory = new WorkMemory(LIMIT);
  const [first, second] = [open(), open()];
  expect(memory.grow(first, LIMIT)).toBeUndefined();
  const wait = memory.grow(second, LIMIT);
  expect(wait).toBeInstanceOf(Promise);
  expect(memory.grow(open(), 10 * MEBIBYTE)).toBeUndefined();
  memory.release(first);
  await wait;
  expect(memory.usedBytes).toBe(LIMIT + 10 * MEBIBYTE);
});

test("unsent responses make large requests wait, but no small one", async () => {
  const memory = new WorkMemory(LIMIT);
  const unsent = open();
  memory.set(unsent, 2 * LIMIT);
  expect(memory.grow(open(), FREE_WORK_BYTES)).toBeUndefined();
  const wait = memory.grow(open(), MEBIBYTE);
  expect(wait).toBeInstanceOf(Promise);
  memory.set(unsent, 0);
  await wait;
  expect(memory.usedBytes).toBe(MEBIBYTE);
});

test("requests that grow side by side all finish, within twice the limit", async () => {
  const memory = new WorkMemory(LIMIT);
  const random = new SeededRandom(1);
  let peakBytes = 0;
  let finished = 0;
  const serve = async (): Promise<void> => {
    const account = open();
    for (let bytes = 0; bytes <= LIMIT; bytes += Math.ceil(random.nextFloat() * 8 * MEBIBYTE)) {
      await memory.grow(account, bytes);
      peakBytes = Math.max(peakBytes, memory.usedBytes);
    }
    memory.release(account);
    finished++;
  };
  await Promise.all(Array.from({ length: 50 }, serve));
  expect({ finished, usedBytes: memory.usedBytes }).toEqual({ finished: 50, usedBytes: 0 });
  expect(peakBytes).toBeLessThanOrEqual(2 * LIMIT);
});
