/** `weir cluster cost` against the executable, with an operator's prices. */
import { expect } from "bun:test";
import { join } from "node:path";
import { fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import { FakeS3 } from "../../../support/fake-s3.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, fetchRequest, fetchVersion, produceValues } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir, weirMissing)("weir cluster cost has the prices of the configuration, and each topic's share", async () => {
  using folder = new TemporaryFolder("cost");
  const settings = { "upload.interval.ms": "10", "cost.write.requests": "1000", "cost.read.requests": "0" };
  const weir = await WeirProcess.start({ folder: folder.path, settings });
  const ask = async () =>
    JSON.parse(await mustRunTool([weirExecutable, "cluster", "cost", "--output", "json", "--bootstrap-server", weir.bootstrap]));
  using connection = await KafkaConnection.open(weir.kafkaPort);
  for (const topic of ["orders", "idle"]) await createTopicRaw(connection, topic);
  await produceValues(connection, "orders", 0, ["value"]);
  let costs = await ask();
  while (costs.producedBytes === 0) costs = await ask();
  const { writes, reads } = costs.requests;
  expect(writes.dollars).toBe(writes.count);
  expect(reads).toMatchObject({ dollars: 0 });
  expect(costs.topics).toMatchObject([{ name: "orders" }, { name: "idle", producedBytes: 0, dollarsPerMonth: 0 }]);
  expect(costs).not.toHaveProperty("zones");
  expect(await weir.stop()).toBe(0);
});

testIf(hasWeir, weirMissing)("with two zones it has the bytes of clients and brokers between them, and by topic", async () => {
  using folder = new TemporaryFolder("cost");
  const start = (nodeId: number, zone: string): Promise<WeirProcess> => {
    const wal = `file:${join(folder.path, `wal-${nodeId}`)}?size=256MiB`;
    const settings = { "node.id": `${nodeId}`, "cluster.brokers": "many", "broker.rack": zone, "zone.price": "1000", wal };
    return WeirProcess.start({ folder: folder.path, settings });
  };
  const owner = await start(1, "a");
  using producer = await KafkaConnection.open(owner.kafkaPort);
  await createTopicRaw(producer, "orders", { configs: { "weir.zone": "a" } });
  const other = await start(2, "b");
  const ask = async () =>
    JSON.parse(await mustRunTool([weirExecutable, "cluster", "cost", "--output", "json", "--bootstrap-server", other.bootstrap])).zones;
  const pairOf = (zones: { pairs: { from: string; to: string; clientBytes: number; brokerBytes: number }[] }, from: string, to: string) =>
    zones.pairs.find((pair) => pair.from === from && pair.to === to) ?? { clientBytes: 0, brokerBytes: 0 };
  // The zone b counts by name when the owner knows its broker.
  while ((await owner.readMetric("weir_peer_connected")) !== 1) await Bun.sleep(10);

  producer.clientId = "app,zone=b";
  await produceValues(producer, "orders", 0, ["x".repeat(500_000)]);
  for (const rackId of ["b", "b", "a", "nowhere"]) {
    using consumer = await KafkaConnection.open(owner.kafkaPort);
    await consumer.request(fetchApi, fetchVersion, { ...fetchRequest("orders", 0, 0), rackId });
  }
  const zones = await ask();
  const { crossed: bytes } = zones.topics[0].produced;
  expect(bytes).toBeWithin(500_000, 500_100);
  expect(zones.topics).toMatchObject([{ name: "orders", relay: "none", advice: "all would pay" }]);
  expect(zones.producers).toMatchObject([{ name: "orders", keyedShare: 0, advice: "no keys: use rack-aware producers" }]);
  expect(zones.wal).toMatchObject({ cheaper: "express" });
  expect(zones.topics[0].fetched).toEqual({ local: bytes, crossed: 2 * bytes, relayed: 0, unknown: bytes });
  // The upper bounds leave room for a segment of 64 KiB that the kernel sends again.
  expect(pairOf(zones, "b", "a").clientBytes).toBeWithin(bytes, 1.5 * bytes);
  expect(pairOf(zones, "a", "b").clientBytes).toBeWithin(2 * bytes, 2.5 * bytes);
  expect(pairOf(zones, "a", "b").brokerBytes).toBeGreaterThan(0);

  const run = (line: string) => mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", owner.bootstrap]);
  await run("config set group workers share.auto.offset.reset=earliest");
  await run("consume orders --share-group workers --max-messages 1 --command-property client.id=zone=b");
  expect((await ask()).topics[0]).toMatchObject({ fetched: { crossed: 3 * bytes }, shareFetched: { crossed: bytes } });
  expect(await Promise.all([owner.stop(), other.stop()])).toEqual([0, 0]);
});

testIf(hasWeir, weirMissing)("a WAL in a zone bucket has that bucket's prices, and keys are seen in compressed batches too", async () => {
  using folder = new TemporaryFolder("cost");
  await using stub = new FakeS3();
  const zoneBuckets = `b=s3://fast/weir?region=us-east-1&endpoint=${stub.endpoint}&pathStyle=true`;
  const settings = { wal: "express:", "broker.rack": "a", "zone.buckets": zoneBuckets, "cost.zone.buckets": "put=1000,crossed=1" };
  const environment = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret" };
  const weir = await WeirProcess.start({ folder: folder.path, settings, environment });
  const other = await WeirProcess.start({ folder: folder.path, settings: { "node.id": "2", wal: "s3:", "broker.rack": "b" }, environment });
  const run = (line: string, stdin = "") =>
    mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", weir.bootstrap], { stdin });
  while ((await weir.readMetric("weir_wal_side_fast")) !== 1) await Bun.sleep(10);
  const before = JSON.parse(await run("cluster cost --output json"));
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const flags = { keyed: "--key-separator :", packed: "--key-separator : --compression zstd", plain: "--compression zstd" };
  for (const [topic, flag] of Object.entries(flags)) {
    await createTopicRaw(connection, topic, { configs: { "weir.zone": "a" } });
    await run(`produce ${topic} ${flag}`, "key:value\n");
  }
  const { zoneBuckets: spent, zones } = JSON.parse(await run("cluster cost --output json"));
  expect(spent.walWrites.count).toBeGreaterThanOrEqual(before.zoneBuckets.walWrites.count + 3);
  expect(spent.walWrites.count).toBeLessThan(spent.writes.count);
  expect(spent.writes.dollars).toBeCloseTo(spent.writes.count);
  expect(spent.crossedBytes.count).toBe(spent.sentBytes.count + spent.receivedBytes.count);
  expect(zones.producers).toMatchObject([1, 1, 0].map((keyedShare) => ({ keyedShare })));
  expect(await run("cluster cost")).toMatch(/^ZONE BUCKETS +COUNT/m);
  expect([await weir.stop(), await other.stop()]).toEqual([0, 0]);
});
