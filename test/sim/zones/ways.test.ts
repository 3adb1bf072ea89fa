/** The choice between lanes and parcels with AWS's prices, and what `weir cluster cost` learns of it. */
import { expect, test } from "bun:test";
import { sumZoneCosts } from "../../../src/client/admin/zones/zone-costs.ts";
import { COSTS_CALL } from "../../../src/protocol/cost-report.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { createTopicRaw, produceRequest } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { fetchRequest } from "../workloads/transactions/txn-requests.ts";
import { isOfParcel } from "../world/store-rules.ts";
import { describeAppend, listValues, type ScriptedClient, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const random = new SeededRandom(1);
const makeNoise = (length: number): string => random.fillBytes(new Uint8Array(length)).toBase64().slice(0, length);

function readCosts(cluster: ScriptedZones) {
  const request = newDescribeClusterRequest({ unknownTaggedFields: COSTS_CALL.request.write(null) });
  const responses = [1, 2, 3].map((nodeId) => cluster.connect(nodeId).send(describeClusterApi, 0, request)()!);
  return sumZoneCosts(responses.map((response) => COSTS_CALL.answer.read(response)!))!;
}

test("a small load takes lanes and asks no bucket, and a record enters a zone once for three consumers", () => {
  const cluster = new ScriptedZones({ prices: ["zone.compression=off"] });
  const parcelKeys: string[] = [];
  cluster.addStoreRule((request) => void (isOfParcel(request) && parcelKeys.push(request.key)));
  const value = makeNoise(20_000);
  const [waiting, alsoWaiting] = [1, 2].map(() => cluster.connect(1, "c").fetch({ 0: 0 }, 5_000));
  expect(cluster.connect(1, "b").produce(0, value)()).toBe(0);
  const late = cluster.connect(1, "c").fetch({ 0: 0 });
  expect([waiting!(), alsoWaiting!(), late()].map(listValues)).toEqual([[value], [value], [value]]);
  expect([cluster.listWays(), parcelKeys]).toEqual([["Fetch lane", "Produce lane"], []]);
  const { relayed, topics } = readCosts(cluster);
  const batchBytes = topics[0]!.produced.crossed;
  expect(topics[0]).toMatchObject({ produced: { relayed: 0 }, fetched: { crossed: 3 * batchBytes, relayed: 0 } });
  expect(relayed!.sentBytes).toBe(2 * batchBytes);
  cluster.finish();
});

test("a load that pays for parcels takes them, and returns to the lane when it has fallen", () => {
  // A parcel to the cluster's bucket pays from about 20 kB.
  const cluster = new ScriptedZones({ prices: ["zone.price=0.4", "zone.compression=off"] });
  const producer = cluster.connect(1, "b");
  const values: string[] = [];
  const produce = (length: number): void =>
    expect(producer.produce(0, values[values.push(makeNoise(length)) - 1]!)()).toBe(values.length - 1);
  const countChanges = (): number => cluster.events.filter(({ event }) => event === "relay.way-changed").length;
  produce(100);
  expect(cluster.listWays()).toEqual(["Produce lane"]);
  for (let count = 0; count < 3; count++) produce(50_000);
  expect([cluster.listWays(), countChanges()]).toEqual([["Produce lane", "Produce parcel"], 1]);
  for (let count = 0; count < 12; count++) {
    produce(100);
    cluster.run(200);
  }
  expect(countChanges()).toBe(2);
  expect(cluster.read(0)).toEqual(values);
  cluster.finish();
});

test("records whose parcels cannot be read count as crossed, in both directions", () => {
  const cluster = new ScriptedZones();
  cluster.addStoreRule((request) => (isOfParcel(request) && request.operation === "get" ? { kind: "refuse" } : undefined));
  expect(cluster.startProducer().produce(0, makeNoise(10_000))()).toBe(1);
  expect(listValues(cluster.connect(1, "c").fetch({ 0: 0 }, 5_000)())).toHaveLength(2);
  const { relayed, topics } = readCosts(cluster);
  const { produced, fetched } = topics[0]!;
  expect([produced.relayed, fetched.relayed, fetched.crossed]).toEqual([0, 0, produced.crossed]);
  expect(relayed!.failedBytes).toBeGreaterThan(2 * 10_000);
  expect(relayed!.savedFees).toBeLessThan(relayed!.parcels);
  cluster.finish();
});

/** Parcels are cheaper for everything, but only the topic `bulk` allows them. Broker 1 leads its partition. */
function startWithBulk() {
  const cluster = new ScriptedZones();
  cluster.configure(undefined, "zone.parcels", "false");
  const configs = { "weir.zone.parcels": "true" };
  expect(cluster.ask(1, (connection) => createTopicRaw(connection, "bulk", { partitions: 3, configs })).errorCode).toBe(0);
  cluster.run(500);
  const partition = cluster.listOwners("bulk").indexOf(1);
  const produceBulk = (client: ScriptedClient) =>
    cluster.start(client.connection.request(produceApi, 12, produceRequest("bulk", partition, encodeBatch({ values: ["bulk"] }))));
  const producer = cluster.connect(1, "b");
  expect(describeAppend(produceBulk(producer)()!)).toBe(0);
  cluster.brokers.launcher.relayedBytes.clear();
  expect(describeAppend(produceBulk(producer)()!)).toBe(1);
  const positions = new Map([[{ topic: "bulk", partition }, 1]]);
  const read = cluster.connect(1, "c").send(fetchApi, 12, fetchRequest({ positions, isCommitted: false, maxBytes: 1 << 20, maxWaitMs: 0 }));
  expect([listValues(read()), cluster.listWays()]).toEqual([["bulk"], ["Fetch parcel", "Produce parcel"]]);
  const countParcels = (): number[] => ["Produce", "Fetch"].map((api) => cluster.brokers.launcher.relayedBytes.get(`${api} parcel`)!);
  return { cluster, produceBulk, countParcels };
}

test("a topic without parcels is written and read over lanes, while its brokers use parcels for another", () => {
  const { cluster, countParcels } = startWithBulk();
  const [producer, consumer, before] = [cluster.connect(1, "b"), cluster.connect(1, "c"), countParcels()];
  expect([producer.produce(0, "quiet")(), listValues(consumer.fetch({ 0: 0 })())]).toEqual([0, ["quiet"]]);
  expect([countParcels(), cluster.listWays()]).toEqual([before, ["Fetch lane", "Fetch parcel", "Produce lane", "Produce parcel"]]);
  cluster.configure(TOPIC, "weir.zone.parcels", "true");
  // The relay learns of the change with the connection's next batch.
  for (const offset of [1, 2])
    expect([producer.produce(0, "later")(), listValues(consumer.fetch({ 0: offset })())]).toEqual([offset, ["later"]]);
  expect(countParcels().map((bytes, at) => bytes > before[at]!)).toEqual([true, true]);
  cluster.finish();
});

test("a producer of a topic without parcels never waits behind its own parcel for another topic", () => {
  const { cluster, produceBulk, countParcels } = startWithBulk();
  const [producer, before] = [cluster.connect(1, "b"), countParcels()];
  expect([producer.produce(0, "quiet")(), ...[1, 2].map(() => describeAppend(produceBulk(producer)()!))]).toEqual([0, 2, 3]);
  expect(countParcels()).toEqual(before);
  cluster.finish();
});

test("without parcels, a relay reads only those uploaded records from the bucket that their leader does not have in memory", () => {
  const cluster = new ScriptedZones({ settings: ["zone.parcels=false"], sizes: { uploadIntervalMs: 1_000 } });
  expect(cluster.connect(1).produce(0, "one")()).toBe(0);
  cluster.run(3_000);
  expect([cluster.read(0), listValues(cluster.connect(1, "b").fetch({ 0: 0 })()), cluster.listWays()]).toEqual([
    ["one"],
    ["one"],
    ["Fetch lane"],
  ]);
  cluster.move(0, 3);
  expect([listValues(cluster.connect(3, "b").fetch({ 0: 0 })()), cluster.listWays()]).toEqual([["one"], ["Fetch lane", "Fetch segment"]]);
  cluster.finish();
});

test("the costs name a topic without parcels whose load would pay for them, and its brokers take them once it allows that", () => {
  const cluster = new ScriptedZones({ settings: ["zone.parcels=false"], prices: ["zone.price=0.4", "zone.compression=off"] });
  const producer = cluster.connect(1, "b");
  const produce = (): void => {
    for (let count = 0; count < 20; count++) expect(producer.produce(0, makeNoise(50_000))()).toBeGreaterThanOrEqual(0);
  };
  produce();
  expect(cluster.listWays()).toEqual(["Produce lane"]);
  expect(readCosts(cluster).parcelAdvice).toMatchObject([{ name: TOPIC, addedLatencyMs: 200 }]);
  cluster.configure(TOPIC, "weir.zone.parcels", "true");
  produce();
  expect(cluster.listWays()).toContain("Produce parcel");
  expect(readCosts(cluster)).not.toHaveProperty("parcelAdvice");
  cluster.finish();
});
