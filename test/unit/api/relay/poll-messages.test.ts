import { describe, expect, test } from "bun:test";
import {
  decodePoll,
  decodePollAnswer,
  encodePoll,
  encodePollAnswer,
  type Poll,
  type PollNews,
} from "../../../../src/api/relay/poll-messages.ts";
import { DamagedBytes } from "../../../../src/metadata/byte-codec.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const stream = { topicId: "AAAAAAAAAAAAAAAAAAAAAQ", partition: 3 };
const position = { fetchOffset: 2 ** 40, maxBytes: 1 << 20, currentLeaderEpoch: -1, lastFetchedEpoch: 4, ownerReads: true };
const POLL: Poll = {
  isReadCommitted: true,
  isDirect: false,
  minBytes: 1,
  maxBytes: 50 << 20,
  changes: [
    { handle: 0, stream, position },
    { handle: 1, stream: undefined, position: undefined },
  ],
};
const ends = { highWatermark: 90, lastStableOffset: 80, logStartOffset: 5 };
const quiet: PollNews = { handle: 0, errorCode: 0, ends, divergingEpoch: undefined, aborted: [], records: undefined };
const place = {
  isInZoneBucket: false,
  brokerEpoch: 5,
  number: 1000,
  sectionAt: 8,
  sectionBytes: 700_000,
  sectionCrc: 0xfffffffe,
  at: 65_536,
  sizeBytes: 65_536,
};
const range = { objectKey: "data/5-a-1-00", baseOffset: 0, endOffset: 70, maxTimestampMs: -1, sizeBytes: 0 };
const inParcel: PollNews = { ...quiet, records: { firstOffset: 70, nextOffset: 80, content: [place] } };
const ANSWER: readonly PollNews[] = [
  inParcel,
  { ...quiet, records: { firstOffset: 70, nextOffset: 80, content: [{ ...place, isInZoneBucket: true }, place] } },
  { ...quiet, errorCode: -1, ends: undefined },
  { ...quiet, divergingEpoch: { epoch: 2, endOffset: 60 } },
  { ...quiet, aborted: [{ producerId: 9, firstOffset: 71 }], records: { firstOffset: 70, nextOffset: 80, content: Uint8Array.of(1, 2) } },
  {
    ...quiet,
    records: { fromOffset: 6, endOffset: 70, maxBytes: 100, atLeastOneBatch: true, ranges: [range, { ...range, storedAs: stream }] },
  },
];

describe("polls and their answers", () => {
  test("are read as they were written", () => {
    expect(decodePoll(encodePoll(POLL))).toEqual(POLL);
    expect(decodePollAnswer(encodePollAnswer(ANSWER).bytes)).toEqual(ANSWER);
  });

  test("need fewer than 40 bytes to name a batch in a parcel", () => {
    expect(encodePollAnswer([inParcel]).bytes.length).toBeLessThan(40);
  });

  test("keep the meaning of a client's extreme numbers", () => {
    const extreme = { ...position, fetchOffset: Number.MAX_SAFE_INTEGER, maxBytes: -(2 ** 31), lastFetchedEpoch: -7 };
    const read = decodePoll(encodePoll({ ...POLL, minBytes: -1, maxBytes: -1, changes: [{ handle: 0, stream, position: extreme }] }));
    const expected = { fetchOffset: Number.MAX_SAFE_INTEGER - 1, maxBytes: -1, lastFetchedEpoch: -1 };
    expect(read).toMatchObject({ minBytes: 0, maxBytes: 0, changes: [{ position: expected }] });
  });

  test("that are cut or changed at random are read, or refused as damaged", () => {
    const random = new SeededRandom(1);
    let refused = 0;
    for (let round = 0; round < 4_000; round++) {
      const isPoll = round % 2 === 0;
      const bytes = isPoll ? encodePoll(POLL) : encodePollAnswer(ANSWER).bytes;
      bytes[random.nextInt(bytes.length)] = random.nextInt(256);
      try {
        (isPoll ? decodePoll : decodePollAnswer)(random.chance(20) ? bytes.subarray(0, random.nextInt(bytes.length)) : bytes);
      } catch (error) {
        expect(error).toBeInstanceOf(DamagedBytes);
        refused += 1;
      }
    }
    expect(refused).toBeGreaterThan(500);
  });
});
