import { expect, test } from "bun:test";
import { RequestRuns, type RunKind } from "../../../../src/zones/lanes/request-runs.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const KINDS: Record<number, RunKind> = { 0: "produce", 36: "secret" };
const HEAD_BYTES = 6;

/** Splits the bytes in random chunks, and returns the kind of each byte. */
function split(random: SeededRandom, bytes: Buffer): RunKind[] {
  const [runs, parts, kinds] = [new RequestRuns(), [] as Uint8Array[], [] as RunKind[]];
  for (let at = 0, length = 0; at < bytes.length; at += length) {
    length = random.nextInt(random.pick([4, 200]));
    runs.split(bytes.subarray(at, at + length), (kind, run) => {
      if (run.length === 0) expect.unreachable("an empty run");
      parts.push(run);
      kinds.push(...Array<RunKind>(run.length).fill(kind));
    });
  }
  expect(bytes.equals(Buffer.concat(parts))).toBe(true);
  return kinds;
}

test("a request's body has the kind of its API, however the bytes are cut", () => {
  const random = new SeededRandom(1);
  for (let round = 0; round < 200; round++) {
    const keys = Array.from({ length: 8 }, () => random.pick([0, 0, 1, 36, 256]));
    const frames = keys.map((key) => {
      const frame = Buffer.alloc(HEAD_BYTES + random.nextInt(40));
      frame.writeInt32BE(frame.length - 4);
      frame.writeInt16BE(key, 4);
      return frame;
    });
    const kinds = split(random, Buffer.concat(frames));
    const bodies = frames.map(({ length }) => kinds.splice(0, length).slice(HEAD_BYTES));
    expect(bodies).toEqual(bodies.map((body, index) => body.map(() => KINDS[keys[index]!] ?? "other")));
  }
});

test("any bytes are passed on unchanged, also frames without an API key", () => {
  const random = new SeededRandom(2);
  for (let round = 0; round < 500; round++)
    split(random, Buffer.from(Array.from({ length: 60 }, () => (random.chance(80) ? 0 : random.pick([1, 2, 36, 255])))));
});
