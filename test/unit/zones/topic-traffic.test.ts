import { expect, test } from "bun:test";
import { makeTraffic } from "./traffic-rig.ts";

const topic = (topicId: string, isInternal = false) => ({ topicId, isInternal });
const from = (clientId: string, rack?: string) => ({ clientId, connection: { listenerName: "PLAINTEXT", host: "10.0.0.9", rack } });
const RELAYED = { clientId: "zone=b", connection: { ...from("zone=b").connection, relayed: {} } };

test("records are local, crossed, relayed or of an unknown zone", () => {
  const { topics } = makeTraffic().traffic;
  topics.countProduced(from("zone=a"), topic("t"), 1);
  topics.countProduced(from("zone=b"), topic("t"), 20);
  topics.countProduced(RELAYED, topic("t"), 300, false, "bucket");
  topics.countProduced(from("zone=nowhere"), topic("t"), 4000);
  topics.countFetched(from("app", "a"), topic("t"), 5);
  topics.countFetched(from("app", "c"), topic("t"), 60);
  topics.countFetched(from("app"), topic("t"), 700);
  expect(topics.find("t")).toMatchObject({
    produced: { local: 1, crossed: 20, relayed: 300, unknown: 4000 },
    fetched: { local: 5, crossed: 60, relayed: 0, unknown: 700 },
  });
});

test("records on a lane have crossed, and so have those that a relay could not read from the bucket", () => {
  const { topics } = makeTraffic().traffic;
  topics.countProduced(RELAYED, topic("t"), 1);
  topics.countFetched(RELAYED, topic("t"), 320, false, "bucket");
  topics.moveToLane(topic("t"), 20);
  expect(topics.find("t")).toMatchObject({
    produced: { crossed: 1, relayed: 0 },
    fetched: { crossed: 20, relayed: 300 },
    onLanes: { produced: 1, fetched: 20 },
  });
  expect(topics.totals).toEqual({ bucketBytes: 300, laneBytes: 21, rackOnlyBytes: 0 });
});

test("the records of share groups take lanes, and no parcels", () => {
  const { topics } = makeTraffic().traffic;
  topics.countFetched(RELAYED, topic("t"), 1, true);
  topics.countFetched(from("zone=b"), topic("t"), 20, true);
  expect(topics.find("t")).toMatchObject({ fetched: { crossed: 0 }, shareFetched: { crossed: 21 }, onLanes: { shareFetched: 1 } });
  expect({ laneBytes: topics.totals.laneBytes, parcels: topics.sharedParcels }).toEqual({ laneBytes: 1, parcels: 0 });
});

test("records that cross for a client whose zone is known only by its rack are counted apart", () => {
  const { topics } = makeTraffic().traffic;
  topics.countFetched(from("app", "b"), topic("t"), 1);
  topics.countFetched(from("app", "a"), topic("t"), 20);
  topics.countFetched(from("zone=b", "b"), topic("t"), 300);
  expect(topics.totals.rackOnlyBytes).toBe(1);
});

test("records within zone.parcel.ms share a parcel, across directions and topics, and local ones need none", async () => {
  const { traffic, clock } = makeTraffic({ "zone.parcel.ms": "200" });
  const { topics } = traffic;
  for (let atMs = 0; atMs < 1000; atMs += 50) {
    topics.countProduced(from("zone=b"), topic("busy"), 100);
    topics.countFetched(from("zone=a"), topic("busy"), 100);
    if (atMs === 500) for (const id of ["busy", "quiet"]) topics.countFetched(from("zone=b"), topic(id), 100);
    await clock.advance(50);
  }
  expect(topics.sharedParcels).toBe(5);
});

test("a parcel is full at 8 MiB", () => {
  const { topics } = makeTraffic().traffic;
  for (let count = 0; count < 17; count++) topics.countProduced(from("zone=b"), topic("t"), 1024 * 1024);
  expect(topics.sharedParcels).toBe(3);
});

test.each([
  ["a=s3://fast", 4],
  ["b=s3://fast", 1],
])("with zone.buckets=%s, the records of 100 ms need %d parcels", async (buckets, count) => {
  const { traffic, clock } = makeTraffic({ "zone.buckets": buckets });
  for (let atMs = 0; atMs < 100; atMs++) {
    traffic.topics.countProduced(from("zone=b"), topic("t"), 100);
    await clock.advance(1);
  }
  expect(traffic.topics.sharedParcels).toBe(count);
});

test("internal topics and brokers without a zone count nothing", () => {
  const [withZone, without] = [makeTraffic().traffic.topics, makeTraffic({ "broker.rack": "" }).traffic.topics];
  withZone.countFetched(from("zone=b"), topic("t", true), 100);
  without.countFetched(from("zone=b"), topic("t"), 100);
  expect([withZone.find("t"), without.find("t")]).toEqual([undefined, undefined]);
});

test("deleted topics are forgotten", () => {
  const { traffic, topicIds } = makeTraffic();
  topicIds.add("1");
  for (let id = 0; id < 1100; id++) traffic.topics.countProduced(from("zone=a"), topic(String(id)), 1);
  expect(["0", "1"].map((id) => traffic.topics.find(id)?.produced.local)).toEqual([undefined, 1]);
});

test("a WAL with express: needs a PUT for each lone batch, 200 a second under load, and one for each 512 KiB", async () => {
  const countPuts = async (bytes: number, pauseMs: number): Promise<number> => {
    const { traffic, clock } = makeTraffic();
    for (let atMs = 0; atMs < 1000; atMs += pauseMs) {
      traffic.topics.countProduced(from("zone=a"), topic("t"), bytes);
      await clock.advance(pauseMs);
    }
    return traffic.topics.expressWal.puts;
  };
  expect(await countPuts(100, 50)).toBe(20);
  expect(await countPuts(100, 2)).toBe(201);
  expect(await countPuts(256 * 1024, 1)).toBe(501);
});
