import { expect, test } from "bun:test";
import { OutputQueue, STAGING_BYTES } from "../../../src/server/output-queue.ts";

test("a long answer leaves in several turns, also when the socket takes everything", () => {
  const answer = Uint8Array.from({ length: 5_000_000 }, (_, index) => index % 251);
  const written: Uint8Array[] = [];
  const write = (bytes: Uint8Array): number => {
    written.push(bytes.slice());
    return bytes.length;
  };
  const queue = new OutputQueue({ write }, new Uint8Array(STAGING_BYTES), () => {});
  queue.push([answer.subarray(0, 50), answer.subarray(50, -1), answer.subarray(-1)]);
  const outcomes = Array.from({ length: 5 }, () => queue.flush(1024 * 1024).outcome);
  expect(outcomes).toEqual(["paused", "paused", "paused", "paused", "empty"]);
  expect(Buffer.concat(written).equals(answer)).toBe(true);
});
