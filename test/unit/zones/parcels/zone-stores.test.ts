import { expect, test } from "bun:test";
import { FORMAT_LEVELS } from "../../../../src/metadata/cluster-format.ts";
import { readParcelBuckets } from "../../../../src/metadata/maps/parcel-buckets.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { ZoneStores } from "../../../../src/zones/parcels/zone-stores.ts";
import { DEADLINE_MS, drive, startBroker } from "../../controller/cluster-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

const OWN = "s3://fast-a/weir";

async function setUp(firstFormat: number) {
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const metadata = await drive(clock, startBroker({ store: new MemoryStore(clock), clock, firstFormat }));
  const opened: string[] = [];
  const openSideStore = async (store: string) => {
    opened.push(store);
    return new MemoryStore(clock);
  };
  const config = { rack: "a", zoneBuckets: [{ zone: "a", store: OWN }] };
  const stores = new ZoneStores({ config, metadata, brokerEpoch: metadata.brokerEpoch, openSideStore, logger, onBug });
  return { clock, logger, metadata, opened, stores };
}

test("below its format the zone's bucket is not used, and the log says why once", async () => {
  const { clock, logger, metadata, opened, stores } = await setUp(FORMAT_LEVELS.zoneParcels - 1);
  for (let count = 0; count < 2; count++) expect(await drive(clock, stores.tryOpenOwn())).toBeUndefined();
  expect([logger.names(), opened, readParcelBuckets(metadata.image).size]).toEqual([["parcels.zone-bucket-unused"], [], 0]);
  await drive(clock, metadata.raiseFormat(FORMAT_LEVELS.zoneParcels, DEADLINE_MS));
  expect(await drive(clock, stores.tryOpenOwn())).toBeDefined();
  expect([...readParcelBuckets(metadata.image)]).toEqual([[metadata.brokerEpoch, OWN]]);
  await drive(clock, metadata.close());
});

test("a reader opens only a bucket that the log notes, and opens it once", async () => {
  const { clock, metadata, opened, stores } = await setUp(FORMAT_LEVELS.zoneParcels);
  const open = () => drive(clock, stores.openOfEpoch(metadata.brokerEpoch, new AbortController().signal));
  await expect(open()).rejects.toThrow("names no zone bucket");
  expect(opened).toEqual([]);
  const own = await drive(clock, stores.tryOpenOwn());
  expect([(await open()) === own, opened]).toEqual([true, [OWN]]);
  await drive(clock, metadata.close());
});
