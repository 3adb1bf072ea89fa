import { expect, test } from "bun:test";
import { readLines } from "../../../../../src/cli/remote/records/input-lines.ts";

async function* inChunks(bytes: Buffer, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

test("lines are found across reads, whatever ends them", async () => {
  const read = async (isRaw: boolean) =>
    (await Array.fromAsync(readLines(inChunks(Buffer.from("a\r\nbb\n\nlast"), 4), isRaw))).flat().map(String);
  expect(await read(false)).toEqual(["a", "bb", "", "last"]);
  expect(await read(true)).toEqual(["a\r", "bb", "", "last"]);
});

test("the lines of plain chunks are Buffers, so that the parsers need not convert each one", async () => {
  const chunks = new Blob(["a\nb\n"]).stream();
  expect((await Array.fromAsync(readLines(chunks))).flat().map(Buffer.isBuffer)).toEqual([true, true]);
});
