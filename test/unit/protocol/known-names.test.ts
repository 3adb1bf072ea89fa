import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { findName, findUuid } from "../../../src/protocol/known-names.ts";

test("many more names than the table holds are each read as themselves, twice", () => {
  const names = Array.from({ length: 10_000 }, (_, index) => `topic-${index}`);
  // "Aa" and "BB" have the same hash.
  for (const name of [...names, "", "Aa", "BB", "Aa", "\0", "\0\0", ...names]) {
    const bytes = new TextEncoder().encode(`<${name}>`);
    expect(findName(bytes, 1, bytes.length - 1)).toBe(name);
  }
});

test("a name does not change when the memory of its frame is used again", () => {
  const frame = Buffer.from("orders");
  const name = findName(frame, 0, 6);
  frame.write("ORDERS");
  expect([name, findName(frame, 0, 6)]).toEqual(["orders", "ORDERS"]);
});

test("a name that is not ASCII is left to the caller", () => {
  expect(findName(Buffer.from("café"), 0, 5)).toBeUndefined();
});

test("ids that share a place in the table are told apart by each of their bytes", () => {
  const zero = new Uint8Array(17);
  expect(findUuid(zero, 1)).toBe("A".repeat(22));
  for (let seed = 0; seed < 200; seed++) {
    const bytes = createHash("md5").update(String(seed)).digest();
    for (let place = 0; place < 16; place++) {
      bytes[place]! ^= 1;
      expect([findUuid(bytes, 0), findUuid(bytes, 0)]).toEqual([bytes.toString("base64url"), bytes.toString("base64url")]);
    }
  }
});
