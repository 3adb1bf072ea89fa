import { expect, test } from "bun:test";
import { FrameReader } from "../../../src/peer/framed-stream.ts";
import { decodeMessage, encodeFrame, type PeerMessage } from "../../../src/peer/messages.ts";

const messages: readonly PeerMessage[] = [
  { type: "hello", version: 1 },
  { type: "request", id: 3, kind: "verify", body: { text: "x".repeat(300) } },
  { type: "failure", id: 3, code: "peer-unsupported", message: "no", retryable: false },
];

test("messages are the same however the stream is cut", () => {
  const stream = Buffer.concat(messages.map(encodeFrame));
  for (const size of [1, 3, 4, 5, 64, stream.length]) {
    const reader = new FrameReader(1024);
    const read: PeerMessage[] = [];
    for (let at = 0; at < stream.length; at += size) {
      reader.push(stream.subarray(at, at + size));
      for (let bytes = reader.next(); bytes !== undefined; bytes = reader.next()) read.push(decodeMessage(bytes));
    }
    expect(read).toEqual([...messages]);
  }
});

test("a frame above the limit is refused as soon as its length is known", () => {
  const reader = new FrameReader(1024);
  reader.push(Buffer.from([0x16, 0x03, 0x01, 0x02]));
  expect(() => reader.next()).toThrow("a frame of 369295618 bytes; the limit is 1024");
});

test("what is no message is refused", () => {
  for (const text of [
    "null",
    "1",
    "[]",
    '{"type":"bye"}',
    '{"type":"toString"}',
    '{"type":"hello"}',
    '{"type":"request","id":"1","kind":"ping"}',
  ]) {
    expect(() => decodeMessage(Buffer.from(text))).toThrow();
  }
});
