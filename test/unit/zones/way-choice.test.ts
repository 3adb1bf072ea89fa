/** A broker relays for one owner, through a zone bucket with AWS's prices. Parcels pay from about 2.6 MB/s that do not compress. */
import { expect, test } from "bun:test";
import { S3_PRICES } from "../../../src/objectstore/store-usage.ts";
import { ParcelBill } from "../../../src/zones/parcels/parcel-bill.ts";
import { ZONE_TIMING } from "../../../src/zones/parcels/parcel-timing.ts";
import { WayChoice } from "../../../src/zones/way-choice.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

class Broker {
  nowMs = 0;
  sentShare = 1;
  /** The seconds at which the way has changed. */
  readonly changes: number[] = [];
  readonly choice: WayChoice;

  constructor(zonePrice = 0.02) {
    this.choice = new WayChoice({
      clock: { monotonicMs: () => this.nowMs },
      logger: new RecordingLogger(),
      zonePrice,
      bill: new ParcelBill(fakeConfig({ "cost.zone.buckets": "put=0.00113,get=0.00003,written=0.0032,read=0.0006" }), S3_PRICES),
      writer: { bucketInUse: { timing: ZONE_TIMING, isInZone: true } },
      getSentShare: () => this.sentShare,
    });
  }

  run(seconds: number, mbPerSecond: number, note = (bytes: number) => this.choice.noteProduced(1, bytes)): this {
    for (const endMs = this.nowMs + 1_000 * seconds; this.nowMs < endMs; this.nowMs += 5) {
      const before = this.choice.usesParcels;
      note(5_000 * mbPerSecond);
      if (this.choice.usesParcels !== before) this.changes.push(this.nowMs / 1_000);
    }
    return this;
  }
}

test.each([
  [3.5, 1, false],
  [4, 1, true],
  [100, 0.25, false],
  [100, 0.5, true],
])("%d MB/s of which lanes send a share of %d: parcels are %p", (rate, sentShare, usesParcels) => {
  const broker = Object.assign(new Broker(), { sentShare }).run(120, rate);
  expect([broker.choice.usesParcels, broker.changes.length]).toEqual([usesParcels, Number(usesParcels)]);
});

test("parcels are kept only while they cost no more than the lane", () => {
  const broker = new Broker().run(30, 10).run(120, 3);
  expect(broker.choice.usesParcels).toBe(true);
  expect(broker.run(30, 2.7).choice.usesParcels).toBe(false);
});

test("a load that swings around the break-even stays on the lane for a minute each time", () => {
  const broker = new Broker();
  for (let round = 0; round < 20; round++) broker.run(10, 8).run(20, 0.1);
  const laneSeconds = broker.changes.flatMap((at, index) => (index > 0 && index % 2 === 0 ? at - broker.changes[index - 1]! : []));
  expect(laneSeconds.length).toBeGreaterThan(3);
  expect(Math.min(...laneSeconds)).toBeGreaterThanOrEqual(60);
});

test("a record for two zones is written once, so its parcel pays earlier", () => {
  const broker = new Broker();
  const fetchTwice = (bytes: number): void => {
    broker.choice.noteFetched(1, { written: bytes, read: bytes, onLane: bytes });
    broker.choice.noteFetched(2, { written: 0, read: bytes, onLane: bytes });
  };
  expect(broker.run(60, 2, fetchTwice).choice.usesParcels).toBe(true);
});

test("a free network is always taken", () => {
  expect(new Broker(0).run(30, 500).choice.usesParcels).toBe(false);
});
