import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { writeUuidBytes } from "../../../src/base/uuid-bytes.ts";

test("an id gives the bytes that it was printed from, and nothing beside them is written", () => {
  for (let seed = 0; seed < 2000; seed++) {
    const bytes = createHash("md5").update(String(seed)).digest();
    const target = new Uint8Array(18).fill(7);
    expect(writeUuidBytes(target, 1, bytes.toString("base64url"))).toBe(true);
    expect([...target]).toEqual([7, ...bytes, 7]);
  }
});

test("a wrong length or a wrong character at any place is no id", () => {
  const target = new Uint8Array(16);
  for (const length of [0, 21, 23]) expect(writeUuidBytes(target, 0, "A".repeat(length))).toBe(false);
  for (let place = 0; place < 22; place++) {
    for (const wrong of ["=", " ", "é", "\u{141}"]) {
      expect(writeUuidBytes(target, 0, "A".repeat(place) + wrong + "A".repeat(21 - place))).toBe(false);
    }
  }
});
