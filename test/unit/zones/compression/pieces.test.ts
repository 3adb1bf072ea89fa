import { expect, test } from "bun:test";
import { DamagedBytes } from "../../../../src/metadata/byte-codec.ts";
import {
  CONTENT_BYTES_MAX,
  PIECE_BYTES_MAX,
  PieceReader,
  PieceWriter,
  STORED_BYTES_MAX,
} from "../../../../src/zones/compression/pieces.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { NOISE, TEXT, TOOLS } from "./stream-bytes.ts";

function writePieces(contents: readonly Uint8Array[], isRaw: () => boolean): Buffer[] {
  const [writer, target] = [new PieceWriter(TOOLS), Buffer.alloc(STORED_BYTES_MAX)];
  const pieces = contents.map((bytes) => Buffer.from(target.subarray(0, writer.write(bytes, 0, bytes.length, isRaw(), target, 0))));
  writer.close();
  return pieces;
}

/** Returns what was delivered, and the damage that ended it. */
function read(chunks: readonly Uint8Array[]): { content: Buffer; damage?: DamagedBytes } {
  const reader = new PieceReader(TOOLS, (chunk) => chunk.fill(0xdb));
  const parts: Buffer[] = [];
  try {
    for (const chunk of chunks) {
      reader.push(Uint8Array.from(chunk));
      for (let part = reader.next(); part !== undefined; part = reader.next()) {
        if (part.length > CONTENT_BYTES_MAX) expect.unreachable(`${part.length} bytes at once`);
        parts.push(Buffer.from(part));
        reader.reuse(part.fill(0xdb));
      }
    }
    return { content: Buffer.concat(parts) };
  } catch (error) {
    if (!(error instanceof DamagedBytes)) throw error;
    return { content: Buffer.concat(parts), damage: error };
  } finally {
    reader.close();
  }
}

function makeContents(random: SeededRandom, count: number, lengths: readonly number[]): Uint8Array[] {
  return Array.from({ length: count }, () => {
    const at = random.nextInt(900_000);
    return random.pick([NOISE, TEXT, TEXT]).subarray(at, at + 1 + random.nextInt(random.pick(lengths)));
  });
}

function cut(random: SeededRandom, bytes: Uint8Array, lengths: readonly number[]): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += chunks.at(-1)!.length)
    chunks.push(bytes.subarray(at, at + random.nextInt(random.pick(lengths))));
  return chunks;
}

test("a raw piece has its recorded bytes, and the checksum runs on", () => {
  const pieces = writePieces([Buffer.from("1234"), Buffer.from("56789")], () => true);
  expect(pieces[1]!.toHex()).toBe("05000000839206e33536373839");
});

test.each([1, 2, 3])("raw and compressed pieces arrive whole, wherever the chunks end, seed %d", (seed) => {
  const random = new SeededRandom(seed);
  const contents = [NOISE.subarray(0, PIECE_BYTES_MAX), ...makeContents(random, 200, [10, 2_000, PIECE_BYTES_MAX])];
  const stream = Buffer.concat(writePieces(contents, () => seed > 1 && random.chance(30)));
  const { content, damage } = read(cut(random, stream, [3, 20, 5_000, 500_000]));
  expect([damage, content.equals(Buffer.concat(contents))]).toEqual([undefined, true]);
});

test("a chunk of 2 kB that expands to megabytes is delivered in bounded parts", () => {
  const stream = Buffer.concat(writePieces(Array(100).fill(new Uint8Array(PIECE_BYTES_MAX)), () => false));
  expect(stream.length).toBeLessThan(2_100);
  expect(read([stream]).content.length).toBe(100 * PIECE_BYTES_MAX);
});

test.each([
  ["is missing", [0, 2]],
  ["is repeated", [0, 0]],
  ["comes early", [0, 2, 1]],
])("a piece that %s is damage", (_, order) => {
  const pieces = writePieces(
    [0, 1, 2].map((at) => TEXT.subarray(100 * at, 100 * at + 100)),
    () => true,
  );
  const { content, damage } = read(order.map((at) => pieces[at]!));
  expect([content.length, damage?.message]).toEqual([100, expect.stringContaining("wrong checksum")]);
});

test.each([99, 101, 0, 0xffff])("a compressed piece of 100 bytes that states %d is damage", (length) => {
  const [piece] = writePieces([TEXT.subarray(0, 100)], () => false);
  piece!.writeUInt16LE(length);
  expect(read([piece!]).damage).toBeDefined();
});

test("a stream that is changed at random delivers only a beginning of its content", () => {
  const random = new SeededRandom(1);
  const contents = makeContents(random, 8, [40, 1_500]);
  const [whole, stream] = [Buffer.concat(contents), Buffer.concat(writePieces(contents, () => random.chance(20)))];
  const messages = new Set<string>();
  for (let round = 0; round < 4_000; round++) {
    const [changed, at] = [Buffer.from(stream), random.nextInt(stream.length)];
    if (random.chance(50)) changed[at]! ^= 1 << random.nextInt(8);
    else random.fillBytes(changed.subarray(at, at + 1 + random.nextInt(40)));
    const { content, damage } = read(cut(random, changed, [4_000]));
    if (!content.equals(whole.subarray(0, content.length))) expect.unreachable(`round ${round} has delivered wrong bytes`);
    messages.add(damage?.message.replace(/\d+/, "N") ?? "");
  }
  expect(messages.size).toBeGreaterThan(6);
});
