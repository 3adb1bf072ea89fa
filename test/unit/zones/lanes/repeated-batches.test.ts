import { expect, test } from "bun:test";
import { DamagedBytes } from "../../../../src/metadata/byte-codec.ts";
import { ReceivedBatches, SentBatches, WINDOW_BYTES } from "../../../../src/zones/lanes/repeated-batches.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const NOISE = new SeededRandom(1).fillBytes(new Uint8Array(1 << 20));

/** Only its offset, its length and its noise matter. */
function makeBatch(baseOffset: number, length: number): Buffer {
  const batch = Buffer.alloc(length, NOISE.subarray(baseOffset % 100_000));
  batch.writeBigInt64BE(BigInt(baseOffset));
  batch.writeInt32BE(length - 12, 8);
  return batch;
}

function setUp() {
  const [sent, received] = [new SentBatches(), new ReceivedBatches()];
  /** Each list is the batches of one partition, behind three other bytes. Returns how many bytes of batches were sent. */
  return (...partitions: (readonly Uint8Array[])[]): number => {
    const parts = partitions.map((batches) => Buffer.concat([Buffer.from("abc"), ...batches]));
    let end = 0;
    const spans = parts.map(({ length }) => {
      end += length;
      return { start: end - length + 3, end };
    });
    const answer = Buffer.concat(parts);
    const packed = sent.pack(answer, spans);
    expect(answer.equals(received.unpack(packed))).toBe(true);
    return packed.bytes.length - 3 * partitions.length;
  };
}

test("a batch is sent once, however the fetches are cut", () => {
  const send = setUp();
  const log = [0, 1, 2, 3, 4].map((offset) => makeBatch(offset, 100));
  expect([send(log.slice(0, 2)), send(log.slice(1, 4)), send(log.slice(0, 1), log.slice(2)), send(log)]).toEqual([200, 200, 100, 0]);
});

test("a batch with the same offset and checksum field but another byte is sent", () => {
  const send = setUp();
  expect([send([makeBatch(7, 100)]), send([makeBatch(7, 100).fill(0, 99)])]).toEqual([100, 100]);
});

test("a batch is sent again when it has left the window", () => {
  const send = setUp();
  const first = makeBatch(0, 1_000);
  send([first]);
  send([makeBatch(1, WINDOW_BYTES - 2_000)]);
  expect(send([first])).toBe(0);
  send([makeBatch(2, 2_000)]);
  expect(send([first])).toBe(1_000);
});

test.each([1, 2])("consumers at random positions get their bytes while the window wraps, seed %d", (seed) => {
  const [random, send] = [new SeededRandom(seed), setUp()];
  const lengths = Array.from({ length: 400 }, (_, offset) =>
    offset === 200 ? WINDOW_BYTES + 99 : 61 + random.nextInt(random.pick([50, 200_000])),
  );
  const log = lengths.map((length, offset) => makeBatch(offset, length));
  const positions = [0, 0, 0];
  let sentBytes = 0;
  while (positions.some((position) => position < log.length)) {
    const consumer = random.nextInt(positions.length);
    const from = positions[consumer]!;
    positions[consumer] = from + 1 + random.nextInt(4);
    sentBytes += send(log.slice(from, positions[consumer]));
  }
  expect(sentBytes).toBeLessThan(2.5 * lengths.reduce((sum, length) => sum + length));
});

test.each([
  ["before the stream", [{ at: 0, distance: 101, length: 10 }]],
  ["beyond the window's end", [{ at: 0, distance: 10, length: 11 }]],
  ["beyond the response", [{ at: 6, distance: 10, length: 10 }]],
  ["out of order", [3, 2].map((at) => ({ at, distance: 10, length: 10 }))],
  ["larger than the window", Array(50_000).fill({ at: 0, distance: 100, length: 100 })],
])("repeats %s are damage", (_, repeats) => {
  const received = new ReceivedBatches();
  received.unpack({ bytes: new Uint8Array(100), repeats: [] });
  expect(() => received.unpack({ bytes: new Uint8Array(5), repeats })).toThrow(DamagedBytes);
});
