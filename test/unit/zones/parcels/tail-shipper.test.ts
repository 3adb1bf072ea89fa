import { describe, expect, test } from "bun:test";
import type { PartitionLog } from "../../../../src/partition/partition-log.ts";
import type { ParcelPlace } from "../../../../src/zones/parcels/parcel-place.ts";
import { TailShipper } from "../../../../src/zones/parcels/tail-shipper.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

/** Batch N has the offsets 2N and 2N + 1. */
const BATCHES = Array.from({ length: 40 }, (_, at) => {
  const batch = Buffer.from(encodeBatch({ values: ["x".repeat(at), "y"] }));
  batch.writeBigInt64BE(BigInt(2 * at));
  return batch;
});
const bytesOf = (first: number, end: number): Uint8Array => new Uint8Array(Buffer.concat(BATCHES.slice(first, end)));

function setUp() {
  const clock = new ManualClock();
  const state = { committedEnd: 0, leaderEpoch: 1, isFailing: false };
  const parcels: Uint8Array[] = [];
  const add = async (_: number, bytes: Uint8Array): Promise<ParcelPlace | undefined> => {
    if (state.isFailing) return undefined;
    const section = { isInZoneBucket: false, brokerEpoch: 1, sectionAt: 8, sectionBytes: bytes.length, sectionCrc: 0 };
    return { ...section, number: parcels.push(bytes) - 1, at: 0, sizeBytes: bytes.length };
  };
  const shipper = new TailShipper({ clock, ranges: { getCommittedEnd: () => state.committedEnd }, writer: { add } });
  /** What the relay would read. */
  const ship = async (first: number, end: number): Promise<Uint8Array> => {
    const log = { topicId: "t", partition: 0, leaderEpoch: state.leaderEpoch } as PartitionLog;
    const parts = shipper.ship(log, bytesOf(first, end)).map(async ({ bytes, place }) => {
      const found = await place;
      return found === undefined ? bytes : parcels[found.number]!.subarray(found.at, found.at + found.sizeBytes);
    });
    return new Uint8Array(Buffer.concat(await Promise.all(parts)));
  };
  return { clock, state, parcels, ship };
}

describe("the tail for relays", () => {
  test("goes into parcels once for consumers that follow it at their own pace", async () => {
    const random = new SeededRandom(1);
    const { parcels, ship } = setUp();
    const positions = [0, 0, 0];
    while (positions.some((position) => position < BATCHES.length)) {
      const consumer = random.nextInt(positions.length);
      const first = positions[consumer]!;
      const end = Math.min(BATCHES.length, first + 1 + random.nextInt(5));
      if (end > first) expect(await ship(first, end)).toEqual(bytesOf(first, end));
      positions[consumer] = end;
    }
    expect<Uint8Array>(new Uint8Array(Buffer.concat(parcels))).toEqual(bytesOf(0, BATCHES.length));
  });

  test("is exact for any overlap of requests", async () => {
    const random = new SeededRandom(2);
    const { ship } = setUp();
    for (let round = 0; round < 300; round++) {
      const first = random.nextInt(BATCHES.length);
      const end = first + 1 + random.nextInt(Math.min(8, BATCHES.length - first));
      expect(await ship(first, end)).toEqual(bytesOf(first, end));
    }
  });

  test.each([
    ["under another leader epoch", { leaderEpoch: 2 }, 0],
    ["once it is committed, where compaction may change it", { committedEnd: 2 }, 0],
    ["when its parcel is old", {}, 10_000],
  ])("is not shared %s", async (_, change, afterMs) => {
    const { clock, state, parcels, ship } = setUp();
    await ship(0, 3);
    Object.assign(state, change);
    await clock.advance(afterMs);
    await ship(0, 3);
    expect(parcels).toHaveLength(2);
  });

  test("keeps the bytes of a part that has no parcel, and that part is tried again", async () => {
    const { state, parcels, ship } = setUp();
    await ship(0, 2);
    state.isFailing = true;
    expect(await ship(0, 4)).toEqual(bytesOf(0, 4));
    state.isFailing = false;
    await ship(0, 4);
    expect(parcels).toEqual([bytesOf(0, 2), bytesOf(2, 4)]);
  });
});
