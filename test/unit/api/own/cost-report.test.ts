import { expect, test } from "bun:test";
import { reportCosts } from "../../../../src/api/own/cost-report.ts";
import { HIDDEN_TOPICS } from "../../../../src/api/own/own-service.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { getZoneBucketPrices, parseZoneBucketPrices } from "../../../../src/config/zones/zone-bucket-prices.ts";
import { parseZoneBuckets } from "../../../../src/config/zones/zone-buckets.ts";
import { EXPRESS_PRICES } from "../../../../src/objectstore/store-usage.ts";
import { SharedParcels } from "../../../../src/zones/parcels/shared-parcels.ts";
import { ApiHarness } from "../../support/api-harness.ts";

test("a broker without a zone reports nothing about zones", async () => {
  expect(await reportCosts(new ApiHarness().services, () => true)).not.toHaveProperty("zones");
});

test("hidden topics are one row of the report on zones, and the parcels are divided by bytes", async () => {
  const harness = new ApiHarness({ "broker.rack": "a", "zone.price": "0.01", "zone.relay": "reads" });
  const { metadata, services } = harness;
  for (const name of ["open", "secret-1", "secret-2", "idle"]) metadata.addTopic(name, 1);
  for (const topic of metadata.image.topics()) {
    if (topic.name !== "idle") services.zoneTraffic.topics.countFetched({ ...harness.context(12), relayed: {} }, topic, 8 << 20);
  }
  expect((await reportCosts(services, (name) => !name.startsWith("secret"))).zones).toMatchObject({
    zone: "a",
    price: 0.01,
    topics: [
      { name: "open", relay: "reads", fetched: { relayed: 8 << 20 }, parcels: { reads: 1, all: 1 } },
      { name: HIDDEN_TOPICS, relay: null, fetched: { relayed: 16 << 20 }, parcels: { reads: 2, all: 2 } },
    ],
  });
});

test.each([
  [{}, { intervalMs: 100, requestsMs: 100 }],
  [{ "zone.parcel.ms": "40" }, { intervalMs: 40, requestsMs: 100 }],
])("with %j, the report has the delay of parcels, and marks the visible topics that allow none", async (settings, parcelDelay) => {
  const harness = new ApiHarness({ "broker.rack": "a", "zone.relay": "all", "zone.parcels": "false", ...settings });
  const { metadata, services } = harness;
  for (const name of ["open", "secret"]) metadata.addTopic(name, 1);
  for (const topic of metadata.image.topics()) services.zoneTraffic.topics.countFetched({ ...harness.context(12), relayed: {} }, topic, 1);
  const { zones } = await reportCosts(services, (name) => name === "open");
  expect({ parcelDelay: zones?.parcelDelay, marks: zones?.topics.map(({ allowsParcels }) => allowsParcels) }).toEqual({
    parcelDelay,
    marks: [false, undefined],
  });
});

test("parcels add less latency at a broker whose zone has a bucket", () => {
  const { config } = new ApiHarness().services;
  const zoneBuckets = parseZoneBuckets("a=s3://fast-a/weir,b=s3://fast-b/weir", "the test", "s3://lake");
  expect(["a", "c"].map((rack) => new SharedParcels({ ...config, rack, zoneBuckets }).delay)).toEqual([
    { intervalMs: 25, requestsMs: 10 },
    { intervalMs: 100, requestsMs: 100 },
  ]);
});

test("cost.zone.buckets changes the prices that it names, and refuses what it does not know", async () => {
  expect(parseZoneBucketPrices(new ApiHarness().services.config.get("cost.zone.buckets"))).toEqual(EXPRESS_PRICES);
  expect(parseZoneBucketPrices("crossed=0.01, put=2")).toEqual({ ...EXPRESS_PRICES, crossedGb: 0.01, writes: 2 });
  for (const text of ["cross=1", "put=-1", "put=", "put=1,put=2", "0.01"])
    expect(() => parseZoneBucketPrices(text)).toThrow("invalid setting cost.zone.buckets");
});

test.each([
  ["s3://lake", "S3", 0.02, true],
  ["gs://lake", "Cloud Storage", 0.01, false],
  ["az://lake?account=weir", "Blob Storage", 0, false],
  ["oss://lake?region=cn-hangzhou", "OSS", 0, false],
])("a broker on %s reports the prices of %s, and compares express: only where it exists", async (store, service, zonePrice, hasExpress) => {
  const { services } = new ApiHarness({ "broker.rack": "a" });
  const objectStore = parseObjectStore(store, "the test");
  const config = Object.create(services.config, { objectStore: { value: objectStore } });
  const { zones, ...report } = await reportCosts({ ...services, config }, () => true);
  expect([report.service, zones?.price, zones?.expressWal !== undefined]).toEqual([service, zonePrice, hasExpress]);
  expect(getZoneBucketPrices(config).writes).toBe(hasExpress ? EXPRESS_PRICES.writes : objectStore.prices.writes);
});
