/** `weir cluster cost` against the executable, with an operator's prices. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ZoneCosts } from "../../../../src/client/admin/zones/zone-costs.ts";
import { fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import { waitUntil } from "../../../chaos/cluster/stage.ts";
import { FakeS3 } from "../../../support/fake-s3.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { sumSamples } from "../../../support/metric-samples.ts";
import { canOwnMachines } from "../../../support/own-machine.ts";
import { createTopicRaw, fetchRequest, fetchVersion, produceValues } from "../../../support/raw-client.ts";
import { basicLogin } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";
import { ZonedBrokers } from "../../support/zoned-brokers.ts";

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
  expect(zones.topics).toMatchObject([{ name: "orders", laneBytes: 0 }]);
  expect(zones.direct.bytes).toBe(3 * bytes);
  const steps = ["set zone.relay.ports on the brokers in a, b", "known only by client.rack", "zone is unknown"];
  expect(zones.relayAdvice).toEqual(steps.map((step) => expect.stringContaining(step)));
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

const testOnMachines = testIf(hasWeir && canOwnMachines, "needs dist/weir, root and unshare");

testOnMachines("the first tenant leaves lanes compressed, and each interface says what its WAL replicas cost", async () => {
  using folder = new TemporaryFolder("cost");
  const settings = { "zone.subnets": "a=127.0.0.0/8", "zone.price": "1000" };
  await using cluster = await ZonedBrokers.start(["a", "b"], { users: ["admin"], settings, hasReplicas: true });
  const login = join(folder.path, "admin.properties");
  writeFileSync(login, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=admin\n");
  const weir = async (line: string) => {
    const result = await runTool([
      weirExecutable,
      ...line.split(" "),
      "--bootstrap-server",
      cluster.get(1).bootstrap,
      "--command-config",
      login,
    ]);
    expect(result).toMatchObject({ exitCode: 0 });
    return result;
  };
  // HTTP takes only stored passwords.
  writeFileSync(join(folder.path, "password"), "admin", { mode: 0o600 });
  await weir(`user create admin --password-file ${join(folder.path, "password")}`);
  const authorization = basicLogin("admin", "admin");
  const post = async (body: object): Promise<unknown> => {
    const headers = { authorization, "content-type": "application/json" };
    const url = `http://127.0.0.1:${cluster.get(1).httpPort}/api/v1/tenants`;
    return (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).json();
  };
  const readCosts = async (): Promise<ZoneCosts> => JSON.parse((await weir("cluster cost --output json")).stdout).zones;
  await cluster.createTopic("orders", [2]);
  const values = Array.from({ length: 1_000 }, (_, order) => JSON.stringify({ order, customer: "a customer of the shop", state: "paid" }));
  const produce = () => cluster.askLeader("orders", 0, {}, (leader) => produceValues(leader, "orders", 0, values));
  // A busy broker skips the compression.
  await waitUntil(
    "the replica is compressed",
    async () => (await produce()).errorCode === 0 && (await readCosts()).walStreams !== undefined,
  );
  expect(await readCosts()).not.toHaveProperty("plainWals");

  const priced = /costs about \$[\d.]+ more a month/;
  const warnings = [
    { code: "wal-compression-ends", message: expect.stringMatching(priced), remedy: expect.stringContaining("zone.compression=on") },
  ];
  expect(await post({ name: "risk", dryRun: true })).toMatchObject({ warnings });
  expect(JSON.parse((await weir("tenant create risk --dry-run --output json")).stdout)).toMatchObject({ warnings });
  expect(await post({ name: "trial" })).toMatchObject({ name: "trial", warnings });
  await weir("tenant delete trial");
  const { stderr } = await weir("tenant create risk");
  expect(stderr).toMatch(priced);
  expect(stderr).toContain("zone.compression=on");
  expect(await post({ name: "second" })).toMatchObject({ name: "second", warnings: [] });
  expect((await weir("cluster cost")).stdout).toMatch(
    /^WAL replicas not compressed .*tenants; zone\.compression=on would save about \$[1-9]/m,
  );

  const readSent = async (): Promise<number> =>
    sumSamples(await cluster.get(1).metrics({ headers: { authorization } }), "weir_zone_stream_sent_bytes_total", { kind: "relay" });
  await waitUntil("the lane is still compressed", async () => {
    const before = await readSent();
    expect((await produce()).errorCode).toBe(0);
    const sentBytes = (await readSent()) - before;
    return sentBytes > 0 && sentBytes < values.join("").length / 2;
  });
});
