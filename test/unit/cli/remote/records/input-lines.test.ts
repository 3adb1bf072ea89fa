import { expect, test } from "bun:test";
import { gatherInput, readLines } from "../../../../../src/cli/remote/records/input-lines.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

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

test("input is read on during a send, up to a limit, and a failure follows the bytes before it", async () => {
  const clock = new ManualClock();
  async function* read() {
    yield Buffer.alloc(1);
    yield* inChunks(Buffer.alloc(6 * 1024 ** 2), 1024 ** 2);
    throw new Error("cut");
  }
  const sizes: number[] = [];
  const send = async () => {
    for await (const { length } of gatherInput(read(), clock, false)) {
      sizes.push(length);
      await new Promise(setImmediate);
    }
  };
  await expect(send()).rejects.toThrow("cut");
  expect(sizes).toEqual([1, 4 * 1024 ** 2, 2 * 1024 ** 2]);
});

test("short lines come in groups of a limited number", async () => {
  const groups = await Array.fromAsync(readLines(inChunks(Buffer.from("a\nb\nc\nd\ne\nlast"), 100), false, 2));
  expect(groups.map((lines) => lines.join())).toEqual(["a,b", "c,d", "e", "last"]);
});
