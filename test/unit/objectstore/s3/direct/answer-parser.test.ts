/** An answer is the same however it is cut into chunks, and damage is an error or another answer within the bounds. */
import { expect, test } from "bun:test";
import { AnswerParser, BadAnswer, type HttpAnswer } from "../../../../../src/objectstore/s3/direct/answer-parser.ts";
import { SeededRandom } from "../../../support/seeded-random.ts";

const MAX_BYTES = 300;
const OK = "HTTP/1.1 200 OK\r\n";

const parse = (text: string, into?: Uint8Array) => new AnswerParser(MAX_BYTES, into).push(Buffer.from(text, "latin1"));

function drawAnswer(random: SeededRandom): { status: number; body: Uint8Array; wire: Buffer } {
  const status = [200, 206, 404, 503][random.nextInt(4)]!;
  const body = Uint8Array.from({ length: random.nextInt(MAX_BYTES + 1) }, () => [13, 10, 48, 255][random.nextInt(4)]!);
  const text = Buffer.from(body).toString("latin1");
  let wire = `${random.chance(20) ? "HTTP/1.1 100 Continue\r\n\r\n" : ""}HTTP/1.1 ${status} Some Reason\r\nDate:  a \r\nx-one: 1\r\ndate:b\r\n`;
  if (random.chance(50)) wire += `Content-Length: ${body.length}\r\n\r\n${text}`;
  else {
    wire += "Transfer-Encoding: chunked\r\n\r\n";
    for (let at = 0; at < text.length;) {
      const part = text.slice(at, at + 1 + random.nextInt(90));
      wire += `${part.length.toString(16)}${random.chance(20) ? ";a=b" : ""}\r\n${part}\r\n`;
      at += part.length;
    }
    wire += `0\r\n${random.chance(30) ? "x-trailer: 1\r\n" : ""}\r\n`;
  }
  return { status, body, wire: Buffer.from(wire, "latin1") };
}

/** Each chunk is overwritten after its turn. */
function feed(wire: Buffer, random: SeededRandom, longest: number): HttpAnswer | "incomplete" | "bad" {
  const parser = new AnswerParser(MAX_BYTES);
  try {
    for (let at = 0; at < wire.length;) {
      const chunk = Buffer.from(wire.subarray(at, at + 1 + random.nextInt(longest)));
      at += chunk.length;
      const answer = parser.push(chunk);
      chunk.fill(0xdb);
      if (answer !== undefined) return { ...answer, isReusable: answer.isReusable && at === wire.length };
    }
    return parser.end() ?? "incomplete";
  } catch (error) {
    if (error instanceof BadAnswer) return "bad";
    throw error;
  }
}

test("an answer is complete with its last byte and not before, in whatever chunks it comes", () => {
  const random = new SeededRandom(1);
  for (let round = 0; round < 1_000; round++) {
    const { status, body, wire } = drawAnswer(random);
    const answer = feed(wire, random, [1, 5, 100, 5_000][round % 4]!) as HttpAnswer;
    expect([answer.status, answer.body, answer.date, answer.isReusable]).toEqual([status, body, "a, b", true]);
    expect(feed(wire.subarray(0, random.nextInt(wire.length)), random, 50)).toBe("incomplete");
  }
});

test("a damaged answer is read in one way only, and within the bound", () => {
  const random = new SeededRandom(2);
  const outcomes = new Set<string>();
  for (let round = 0; round < 3_000; round++) {
    const { wire } = drawAnswer(random);
    for (let count = 1 + random.nextInt(3); count > 0; count--)
      wire[random.nextInt(Math.min(wire.length, 140))] = [13, 10, 58, 57, 32, random.nextInt(256)][random.nextInt(6)]!;
    const answer = feed(wire, random, 7);
    expect(feed(wire, random, 100_000)).toEqual(answer);
    if (typeof answer !== "string") expect(answer.body.length).toBeLessThanOrEqual(MAX_BYTES);
    outcomes.add(typeof answer === "string" ? answer : "answer");
  }
  expect([...outcomes].sort()).toEqual(["answer", "bad", "incomplete"]);
});

test.each([
  ["two lengths", `${OK}content-length: 1\r\ncontent-length: 2\r\n\r\n`],
  ["a length beside chunks", `${OK}content-length: 1\r\ntransfer-encoding: chunked\r\n\r\n`],
  ["a success without a length", `${OK}\r\n`],
  ["a negative length", `${OK}content-length: -1\r\n\r\n`],
  ["a long body", `${OK}content-length: ${MAX_BYTES + 1}\r\n\r\n`],
  ["long chunks", `${OK}transfer-encoding: chunked\r\n\r\n${"1\r\na\r\n".repeat(MAX_BYTES + 1)}`],
  ["a chunk beyond its size", `${OK}transfer-encoding: chunked\r\n\r\n1\r\nab\r\n`],
  ["an endless header", `${OK}a: ${"b".repeat(70_000)}`],
  ["endless interim answers", "HTTP/1.1 100 Continue\r\n\r\n".repeat(3_000)],
  ["a space before a colon", `${OK}content-length : 0\r\n`],
  ["a line without CR", `${OK}content-length: 0\n`],
  ["another protocol", "SSH-2.0\r\n\r\n"],
])("%s is an error", (_, text) => {
  expect(() => parse(text)).toThrow(BadAnswer);
});

test("a connection is not reused after a close, HTTP/1.0 or bytes beyond the answer", () => {
  const end = "content-length: 0\r\n\r\n";
  const texts = [OK + end, `${OK}Connection: Close\r\n${end}`, `HTTP/1.0 200 OK\r\n${end}`, `${OK}${end}H`];
  expect(texts.map((text) => parse(text)?.isReusable)).toEqual([true, false, false, false]);
});

test("the caller's memory gets only the body of a success", () => {
  const into = new Uint8Array(2);
  parse("HTTP/1.1 500 Oops\r\ncontent-length: 2\r\n\r\nno", into);
  expect(into).toEqual(new Uint8Array(2));
  expect(parse(`${OK}content-length: 2\r\n\r\nab`, into)?.body).toBe(into);
});
