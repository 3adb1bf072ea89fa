import { expect, test } from "bun:test";
import { readParcelBuckets } from "../../../../src/metadata/maps/parcel-buckets.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { ZoneStores } from "../../../../src/zones/parcels/zone-stores.ts";
import { drive, startBroker } from "../../controller/cluster-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

const OWN = "s3://fast-a/weir";

async function setUp() {
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const metadata = await drive(clock, startBroker({ store: new MemoryStore(clock), clock }));
  const opened: string[] = [];
  const openSideStore = async (store: string) => {
    opened.push(store);
    return new MemoryStore(clock);
  };
  const config = { rack: "a", zoneBuckets: [{ zone: "a", store: OWN }] };
  const stores = new ZoneStores({ config, metadata, brokerEpoch: metadata.brokerEpoch, openSideStore, logger, onBug });
  return { clock, metadata, opened, stores };
}

test("a broker notes its zone's bucket in the log", async () => {
  const { clock, metadata, stores } = await setUp();
  expect(await drive(clock, stores.tryOpenOwn())).toBeDefined();
  expect([...readParcelBuckets(metadata.image)]).toEqual([[metadata.brokerEpoch, OWN]]);
  await drive(clock, metadata.close());
});

test("a reader opens only a bucket that the log notes, and opens it once", async () => {
  const { clock, metadata, opened, stores } = await setUp();
  const open = () => drive(clock, stores.openOfEpoch(metadata.brokerEpoch, new AbortController().signal));
  await expect(open()).rejects.toThrow("names no zone bucket");
  expect(opened).toEqual([]);
  const own = await drive(clock, stores.tryOpenOwn());
  expect([(await open()) === own, opened]).toEqual([true, [OWN]]);
  await drive(clock, metadata.close());
});
