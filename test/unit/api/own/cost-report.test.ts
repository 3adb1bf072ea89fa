import { expect, test } from "bun:test";
import { reportCosts } from "../../../../src/api/own/cost-report.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { getZoneBucketPrices, parseZoneBucketPrices } from "../../../../src/config/zones/zone-bucket-prices.ts";
import { parseZoneBuckets } from "../../../../src/config/zones/zone-buckets.ts";
import { EXPRESS_PRICES } from "../../../../src/objectstore/store-usage.ts";
import { HIDDEN_TOPICS } from "../../../../src/protocol/cost-report.ts";
import { SharedParcels } from "../../../../src/zones/parcels/shared-parcels.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { ApiHarness } from "../../support/api-harness.ts";

test("a broker without a zone reports nothing about zones", async () => {
  expect(await reportCosts(new ApiHarness().services, () => true)).not.toHaveProperty("zones");
});

function makeRelayedRequest(harness: ApiHarness) {
  const context = harness.context(12);
  return { clientId: context.clientId, connection: { ...context.connection, relayed: {} } };
}

test("hidden topics are one row of the report on zones", async () => {
  const harness = new ApiHarness({ "broker.rack": "a", "zone.price": "0.01" });
  const { metadata, services } = harness;
  for (const name of ["open", "secret-1", "secret-2", "idle"]) metadata.addTopic(name, 1);
  for (const topic of metadata.image.topics()) {
    if (topic.name === "idle") continue;
    services.zoneTraffic.topics.countFetched(makeRelayedRequest(harness), topic, 8 << 20, false, "bucket");
    if (topic.name !== "open") services.zoneTraffic.topics.countFetched(makeRelayedRequest(harness), topic, 5, true);
  }
  expect((await reportCosts(services, (name) => !name.startsWith("secret"))).zones).toMatchObject({
    zone: "a",
    price: 0.01,
    parcels: 3,
    topics: [
      { name: "open", fetched: { relayed: 8 << 20 } },
      { name: HIDDEN_TOPICS, fetched: { relayed: 16 << 20 }, shareFetched: { crossed: 10 }, onLanes: { shareFetched: 10 } },
    ],
  });
});

test.each([
  [{}, { intervalMs: 100, requestsMs: 100 }, undefined],
  [{ "zone.parcel.ms": "40", "zone.parcels": "true" }, { intervalMs: 40, requestsMs: 100 }, true],
] as const)(
  "with %j, the report has the delay of parcels, and says which visible topics allow them",
  async (settings, parcelDelay, allows) => {
    const harness = new ApiHarness({ "broker.rack": "a", ...settings });
    const { metadata, services } = harness;
    for (const name of ["open", "secret"]) metadata.addTopic(name, 1);
    for (const topic of metadata.image.topics()) services.zoneTraffic.topics.countFetched(makeRelayedRequest(harness), topic, 1);
    const { zones } = await reportCosts(services, (name) => name === "open");
    expect({ parcelDelay: zones?.parcelDelay, marks: zones?.topics.map(({ allowsParcels }) => allowsParcels) }).toEqual({
      parcelDelay,
      marks: [allows, undefined],
    });
  },
);

test.each([
  [{}, 20, { hasPorts: false, isTurnedOff: false, neededFormat: undefined }],
  [{ "zone.relay.ports": "19100-19199", "zone.relay": "none" }, 19, { hasPorts: true, isTurnedOff: true, neededFormat: 20 }],
])("with %j at format %d, the report says what relays lack", async (settings, formatLevel, expected) => {
  const { metadata, services } = new ApiHarness({ "broker.rack": "a", ...settings });
  metadata.formatLevel = formatLevel;
  metadata.addTopic("orders", 1);
  const reportRelayCosts = () => ({ bytes: 0, sentBytes: 0, repeatedBytes: 0, failedBytes: 0, parcelDollars: 0, laneShare: 1 });
  const { hasPorts, isTurnedOff, neededFormat } = (await reportCosts({ ...services, reportRelayCosts }, () => true)).zones!.relaying!;
  expect({ hasPorts, isTurnedOff, neededFormat }).toEqual(expected);
});

test.each([
  ["auto", 1_000, 250, { compression: "ended-by-tenants", compressedShare: 0.25 }],
  ["auto", 200, 250, { compression: "ended-by-tenants", compressedShare: 0.2 }],
  ["auto", 1_000, 900, { compression: "ended-by-tenants", compressedShare: 1 }],
  ["on", 200, 250, { compression: "on" }],
] as const)(
  "with a tenant and zone.compression=%s, 1,000 bytes were sent as %d and uploaded as %d",
  async (mode, sent, uploaded, state) => {
    const { metadata, services } = new ApiHarness({ "broker.rack": "a", "zone.compression": mode });
    const counts = { bytes: 1_000, sentBytes: sent };
    services.zoneTraffic.walStreams = { counts, getSentShare: () => 1 };
    services.storeUsage.noteUpload(uploaded, [{ topicId: "t", sizeBytes: 1_000 }]);
    const read = async () => (await reportCosts(services, () => true)).zones?.walStream;
    expect((await read())?.compression).toBe(mode === "on" ? mode : undefined);
    await addTenant(metadata, "shop");
    expect(await read()).toEqual({ ...counts, ...state });
  },
);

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
