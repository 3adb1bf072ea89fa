import { expect, test } from "bun:test";
import { BatchWindow, SentBatches, WINDOW_BYTES } from "../../../../src/zones/lanes/repeated-batches.ts";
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
  const [sent, window] = [new SentBatches(), new BatchWindow()];
  /** Returns how many bytes of the batches were sent. */
  return (batches: readonly Uint8Array[], tenant = ""): number => {
    const [bytes, startBytes] = [Buffer.concat(batches), window.end];
    const parts = sent.pack(bytes, tenant).map((message) => {
      if (message.type === "repeat") return window.tryCopy(message.distance, message.sizeBytes)!;
      if (message.type !== "records") throw new Error(`a message of the type ${message.type}`);
      window.add(message.bytes);
      return message.bytes;
    });
    expect(bytes.equals(Buffer.concat(parts))).toBe(true);
    return window.end - startBytes;
  };
}

test("a batch is sent once, however the fetches are cut", () => {
  const send = setUp();
  const log = [0, 1, 2, 3, 4].map((offset) => makeBatch(offset, 100));
  expect([send(log.slice(0, 2)), send(log.slice(1, 4)), send(log.toSpliced(1, 1)), send(log)]).toEqual([200, 200, 100, 0]);
});

test("a batch with the same offset and checksum field but another byte is sent", () => {
  const send = setUp();
  expect([send([makeBatch(7, 100)]), send([makeBatch(7, 100).fill(0, 99)])]).toEqual([100, 100]);
});

test("a batch is never a repeat of what another tenant has fetched", () => {
  const [send, batches] = [setUp(), [makeBatch(7, 100)]];
  expect(["shop", "bank", "bank", ""].map((tenant) => send(batches, tenant))).toEqual([100, 100, 0, 100]);
});

test("a batch is sent again if the new ones before it push it out of the window", () => {
  const [send, first] = [setUp(), makeBatch(0, 1_000)];
  send([first]);
  expect(send([makeBatch(1, WINDOW_BYTES - 999), first])).toBe(WINDOW_BYTES + 1);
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
  ["before the stream", 100, 101, 10],
  ["beyond the window's end", 100, 10, 11],
  ["that have left the window", WINDOW_BYTES + 1, WINDOW_BYTES + 1, 10],
])("a repeat of bytes %s is rejected", (_, sentBytes, distance, length) => {
  const window = new BatchWindow();
  window.add(new Uint8Array(sentBytes));
  expect(window.tryCopy(distance, length)).toBeUndefined();
});
