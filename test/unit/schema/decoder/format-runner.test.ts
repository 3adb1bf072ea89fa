import { expect, test } from "bun:test";
import { LENGTH_BYTES } from "../../../../src/machine/child-frames.ts";
import { FormatRunner } from "../../../../src/schema/decoder/format-runner.ts";
import { AnswerReader, decodeSource, encodeRequest, encodeSource } from "../../../../src/schema/decoder/frames.ts";
import { MAX_DECODED_BYTES, MAX_REFERENCES, MAX_SCHEMA_BYTES } from "../../../../src/schema/limits.ts";
import { makeInProcessDecoder } from "../../support/in-process-decoder.ts";
import { makeStandInFormat, source, toPayloads } from "./stand-in-format.ts";

function open() {
  const format = makeStandInFormat();
  return { parsed: format.parsed, decoder: makeInProcessDecoder({ AVRO: format }) };
}

test("each method reaches its format with its arguments", async () => {
  const { decoder } = open();
  expect(await decoder.print(source("größe"), "canonical")).toBe("größe");
  expect(await decoder.listNames(source("a"))).toEqual(["a"]);
  expect(await decoder.compare(source("a"), source("b"), "forward")).toEqual([{ rule: "RULE", path: "a", reason: "b", remedy: "forward" }]);
  expect(await decoder.decode(source("a"), toPayloads("", "invalid", "c"))).toEqual([
    { value: "" },
    { problem: "It is invalid." },
    { value: "c" },
  ]);
  expect(await decoder.encode(source("a"), ["b"], "M")).toEqual([{ value: Uint8Array.of(77, 98) }]);
  expect(await decoder.decode(source("a"), [])).toEqual([]);
  await expect(decoder.decode(source("invalid"), [])).rejects.toMatchObject({ code: "schema-invalid", message: "It is invalid." });
});

test("a source arrives as it was sent, or is refused", async () => {
  const references = ["", "\n", "\ufeffä\n😀"].map((text) => ({ name: `${text}"`, text }));
  const sent = { ...source("\n😀\n"), references };
  expect(decodeSource(String(encodeSource(sent)))).toEqual(sent);
  await expect(open().decoder.listNames(source("\ud83d"))).rejects.toMatchObject({ message: expect.stringMatching(/not valid Unicode/) });
});

test("many records and a transitive check parse each schema once", async () => {
  const { decoder, parsed } = open();
  const texts = Array.from({ length: 1_200 }, (_, index) => `r${index}`);
  expect(await decoder.decode(source("new"), toPayloads(...texts))).toEqual(texts.map((value) => ({ value })));
  const older = texts.slice(0, 300);
  for (const text of older) {
    for (const direction of ["backward", "forward"] as const) await decoder.compare(source("new"), source(text), direction);
  }
  expect(parsed).toEqual(["new", ...older]);
});

test("the cache is bounded in count and size, and tells references apart", async () => {
  const { decoder, parsed } = open();
  const countParses = async (others: readonly string[]): Promise<number> => {
    await decoder.listNames(source("first"));
    parsed.length = 0;
    for (const text of [...others, "first"]) await decoder.listNames(source(text));
    return parsed.filter((text) => text === "first").length;
  };
  expect(await countParses(["a", "b", "c"])).toBe(0);
  expect(await countParses(Array.from({ length: 256 }, (_, index) => `s${index}`))).toBe(1);
  expect(await countParses([..."abcde"].map((letter) => letter.repeat(MAX_SCHEMA_BYTES)))).toBe(1);
  parsed.length = 0;
  await decoder.listNames({ ...source("first"), references: [{ name: "other", text: "" }] });
  expect(parsed).toEqual(["first"]);
});

test("what is too large is refused, and a source does not reach the process then", async () => {
  const { decoder, parsed } = open();
  const refer = (count: number, text: string) => ({ ...source("a"), references: Array(count).fill({ name: "r", text }) });
  for (const large of [source("ä".repeat(MAX_SCHEMA_BYTES / 2 + 1)), refer(MAX_REFERENCES + 1, ""), refer(9, "x".repeat(1e6))]) {
    await expect(decoder.listNames(large)).rejects.toMatchObject({ code: "schema-invalid", message: expect.stringMatching(/limit is/) });
  }
  expect(parsed).toEqual([]);
  const payloads = [new Uint8Array(MAX_DECODED_BYTES + 1), ...toPayloads(`repeat ${MAX_DECODED_BYTES + 1}`, "b")];
  expect(await decoder.decode(source("a"), payloads)).toEqual([
    { problem: `The record has more than ${MAX_DECODED_BYTES} bytes.` },
    { problem: `The result has ${MAX_DECODED_BYTES + 1} bytes. The limit is ${MAX_DECODED_BYTES}.` },
    { value: "b" },
  ]);
});

test("the results of one call are bounded together", async () => {
  const results = await open().decoder.decode(source("a"), toPayloads(...Array(7).fill("repeat 16000000")));
  expect(results.map((result) => "value" in result)).toEqual([true, true, true, true, true, false, false]);
});

test("a request pauses after its turn, and any other exception is reported as a bug", () => {
  let nowMs = 0;
  const reader = new AnswerReader();
  const kinds: string[] = [];
  const runner = new FormatRunner({ AVRO: makeStandInFormat({ wait: () => (nowMs += 30) }) }, { monotonicMs: () => nowMs }, (bytes) => {
    // One byte at a time, as a pipe may deliver them.
    for (const byte of bytes) for (const { kind } of reader.read(Uint8Array.of(byte))) kinds.push(kind);
  });
  const request = encodeRequest({ verb: "decode" }, [encodeSource(source("a"))], toPayloads("bug", "wait", "wait", "late"));
  runner.run(Buffer.concat(request).subarray(LENGTH_BYTES));
  expect(kinds).toEqual(["parsed", "bug", "value", "value", "paused"]);
});

test("only a process's first request has a write for each record", () => {
  let writes = 0;
  const runner = new FormatRunner({ AVRO: makeStandInFormat() }, { monotonicMs: () => 0 }, () => writes++);
  const request = Buffer.concat(encodeRequest({ verb: "decode" }, [encodeSource(source("a"))], toPayloads("a", "b", "c")));
  const run = () => {
    writes = 0;
    runner.run(request.subarray(LENGTH_BYTES));
    return writes;
  };
  expect([run(), run()]).toEqual([4, 1]);
});
