import { expect, test } from "bun:test";
import { type Random, randomUuid, randomUuidBytes } from "../../../src/base/random.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";

test("a UUID is one of version 4, and its text is Kafka's", () => {
  const bytes = randomUuidBytes(new SystemRandom());
  expect([bytes.length, bytes[6]! >> 4, bytes[8]! >> 6]).toEqual([16, 4, 2]);
  expect(randomUuid(new SystemRandom())).toMatch(/^[\w][\w-]{21}$/);
});

test("a UUID whose text would begin with '-' is drawn again", () => {
  const firstBytes = [0xf8, 0xfb, 0x04];
  const random = { fillBytes: (target: Uint8Array) => target.fill(firstBytes.shift()!) } as unknown as Random;
  expect(randomUuid(random)).toBe("BAQEBAQERASEBAQEBAQEBA");
  expect(firstBytes).toEqual([]);
});
