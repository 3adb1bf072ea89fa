import { expect, test } from "bun:test";
import { decodeTextFile, toUtf8 } from "../../../../src/base/text/text-file.ts";

async function* inChunks(bytes: Buffer, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}
const fail = (problem: string) => new Error(problem);
const convert = async (bytes: Buffer, size: number) => Buffer.concat(await Array.fromAsync(toUtf8(inChunks(bytes, size), fail)));
const utf16 = (text: string) => Buffer.from(text, "utf16le");

test("a byte order mark selects the encoding of a file or a stream, wherever the stream is cut", async () => {
  for (const text of ['"ü𝄞\uFFFD"\n', "上:1\r\n上:2", "one line", "1", ""]) {
    const marked = `\uFEFF${text}`;
    for (const bytes of [Buffer.from(text), Buffer.from(marked), utf16(marked), utf16(marked).swap16()]) {
      expect(decodeTextFile(bytes, fail)).toBe(text);
      for (const size of [1, 2, 3, 100]) expect(String(await convert(bytes, size))).toBe(text);
    }
  }
});

test("a doubled byte order mark is removed too", async () => {
  for (const bytes of [Buffer.from("\uFEFF\uFEFFa"), utf16("\uFEFF\uFEFFa")])
    expect({ file: decodeTextFile(bytes, fail), stream: String(await convert(bytes, 100)) }).toEqual({ file: "a", stream: "a" });
});

test("the error for invalid bytes names the encoding and the line, and shows no content", () => {
  expect(() => decodeTextFile(Buffer.from("a=1\r\n\r\npassword=Grüße\r\n", "latin1"), fail)).toThrow(/^is not valid UTF-8 in line 3$/);
  expect(() => decodeTextFile(utf16("\uFEFFa\n\ud800x"), fail)).toThrow("is not valid UTF-16LE in line 2");
});

test("UTF-32, and UTF-16 without a byte order mark, are errors", async () => {
  const utf32 = Buffer.from(Uint32Array.of(0xfeff, 0x61, 0x0a).buffer);
  for (const bytes of [utf32, ...["k:1\r\nk:2\n", "one line"].flatMap((text) => [utf16(text), utf16(text).swap16()])]) {
    expect(() => decodeTextFile(bytes, fail)).toThrow("has zero bytes");
    await expect(convert(bytes, 100)).rejects.toThrow("has zero bytes");
  }
});

test.each([
  "\xff\xfe\n",
  "\xff\xfeabc\n",
  "\xff\xfe\x00\x01\n\x80\n",
  "\xfe\xffa",
  "a\0b\0c\0d\0\n",
  "a\0b\n",
  "a\0",
  "a\0b\0\nc",
  "\0\0\0\0\x01\n\0",
  "caf\xe9\n",
  "\xef\xbb",
])("the binary stream %j stays as it is", async (text) => {
  for (const size of [1, 100]) expect((await convert(Buffer.from(text, "latin1"), size)).toString("latin1")).toBe(text);
});

test("a short line is passed on before more input comes", async () => {
  for (const line of ["a\n", "\n"]) {
    const typed = async function* () {
      yield Buffer.from(line);
      await new Promise(() => {});
    };
    expect(String((await toUtf8(typed(), fail).next()).value)).toBe(line);
  }
});

test("damaged UTF-16 ends a stream after its last good chunk", async () => {
  for (const rest of [utf16("\ud800x\n"), Buffer.from("x")]) {
    const chunks = toUtf8(inChunks(Buffer.concat([utf16("\uFEFFa\n"), rest]), 6), fail);
    expect(Buffer.from((await chunks.next()).value).toString()).toBe("a\n");
    await expect(Array.fromAsync(chunks)).rejects.toThrow("invalid bytes follow");
  }
});
