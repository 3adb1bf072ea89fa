import { expect, test } from "bun:test";
import { ByteWriter, DamagedBytes } from "../../../../src/metadata/byte-codec.ts";
import { decodeLaneFrame, type LaneMessage, writeLaneMessage } from "../../../../src/zones/lanes/lane-messages.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const bytes = Uint8Array.of(1, 2, 3);
const stream = { topicId: "AAAAAAAAAAAAAAAAAAAAAQ", partition: 3 };
const range = { objectKey: "k", baseOffset: 4, endOffset: 2 ** 40, maxTimestampMs: -1, sizeBytes: 0 };
const place = { brokerEpoch: 1, number: 2, sectionAt: 8, sectionBytes: 9, sectionCrc: 2 ** 32 - 1, at: 3, sizeBytes: 4 };
const client = { listenerName: "L", remoteAddress: "a:1" };

const MESSAGES: readonly LaneMessage[] = [
  { type: "open", ...client, isTls: false, peerSubject: undefined },
  { type: "open", ...client, isTls: true, peerSubject: "" },
  { type: "data", bytes },
  { type: "records", bytes },
  { type: "repeat", distance: 300, sizeBytes: 61 },
  { type: "parcel", isInZoneBucket: true, ...place },
  { type: "stored", stream, fromOffset: 5, endOffset: 6, sizeBytes: 61, crc: 2 ** 31, ranges: [range, { ...range, storedAs: stream }] },
  { type: "want", position: 2 ** 45 },
  { type: "wanted", position: 7, bytes },
  { type: "credit", position: 0 },
  { type: "login", tenant: "shop.", allowsParcels: true },
  { type: "ask" },
  { type: "client", state: "awaited" },
  { type: "close", way: "halfClose" },
  { type: "drop" },
  { type: "leave" },
  { type: "full" },
];

function encode(): Buffer {
  const writer = new ByteWriter();
  for (const [number, message] of MESSAGES.entries()) writeLaneMessage(writer, number, message);
  return Buffer.from(writer.view());
}

test("each message is decoded as it was written", () => {
  expect(decodeLaneFrame(new Uint8Array(encode()))).toEqual(MESSAGES.map((message, number) => [number, message]));
});

test("the bytes stay the same, because brokers of two releases share lanes", () => {
  expect(encode().toBase64()).toBe(
    "AQABTANhOjEAAAEBAUwDYToxAQEAAgIDAQIDAwMDAQIDBASsAj0FBQABAggJ/////wMEBgYAAAAAAAAAAAAAAAAAAAABAwUGPQAAAIACAWsEgICAgIAgAAFrBICAgICAIAEAAAAAAAAAAAAAAAAAAAABAwcHgICAgICACAgIBwMBAgMJCQAKCgVzaG9wLgELCwwMAQ0NAg4ODw8QEA==",
  );
});

test("a cut or changed frame is decoded, or is reported as damaged", () => {
  const [random, frame] = [new SeededRandom(1), encode()];
  let damagedCount = 0;
  for (let round = 0; round < 3_000; round++) {
    const changed = Uint8Array.from(frame.subarray(0, 1 + random.nextInt(2 * frame.length)));
    for (let count = random.nextInt(4); count > 0; count--) changed[random.nextInt(changed.length)] = random.pick([0, 255, round]);
    try {
      decodeLaneFrame(changed);
    } catch (error) {
      if (!(error instanceof DamagedBytes)) throw error;
      damagedCount += 1;
    }
  }
  expect(damagedCount).toBeWithin(1_000, 3_000);
});
