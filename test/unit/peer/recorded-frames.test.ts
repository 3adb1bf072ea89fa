/**
 * Brokers of two releases talk to each other during a rolling upgrade, so the frames of a call must stay as they were released.
 * `recorded-frames.txt` has one frame a line: the call, the length field in hexadecimal, and the JSON text.
 *
 * Add lines for a new call. Change a line only to add an optional field or a new kind.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { decodeMessage, encodeFrame, FRAME_HEADER_BYTES, type PeerMessage } from "../../../src/peer/messages.ts";
import { PEER_CALL_KINDS } from "../../../src/peer/peer-call.ts";
import { CALL_SAMPLES } from "./call-samples.ts";

const LINES = readFileSync(new URL("recorded-frames.txt", import.meta.url), "utf8").split("\n");

function toLine(kind: string, message: PeerMessage): string {
  const frame = Buffer.from(encodeFrame(message));
  return `${kind} ${frame.toString("hex", 0, FRAME_HEADER_BYTES)} ${frame.toString("utf8", FRAME_HEADER_BYTES)}`;
}

test("every call has a sample", () => {
  expect(CALL_SAMPLES.map(({ kind }) => kind)).toEqual([...PEER_CALL_KINDS]);
});

for (const { kind, messages } of CALL_SAMPLES) {
  test(`the call "${kind}" is written and read as its recorded frames`, () => {
    const recorded = LINES.filter((line) => line.startsWith(`${kind} `));
    expect(messages.map((message) => toLine(kind, message))).toEqual(recorded);
    expect(recorded.map((line) => decodeMessage(Buffer.from(line.slice(line.indexOf("{")))))).toEqual([...messages]);
  });
}
