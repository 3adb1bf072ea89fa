// Slow: `npm test` leaves this file to CI.
/** Which addresses clients get for the brokers of other zones. */
import { expect, test } from "bun:test";
import { FORMAT_FEATURE, FORMAT_LEVELS } from "../../../src/metadata/cluster-format.ts";
import { RELAY_ROUTES } from "../../../src/metadata/maps/relay-routes.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { newFeatureUpdateKey, newUpdateFeaturesRequest, updateFeaturesApi } from "../../../src/protocol/messages/update-features.ts";
import { produceRequest } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { lowerFormat } from "../../unit/support/lower-format.ts";
import { nameAddress } from "../workloads/sim-client.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import { isRelayPort, RELAY_PORTS, WITH_RELAYS } from "../world/relay-ports.ts";
import { listParts, listValues, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const ZONES = ["a", "b", "c"];
/** A port is reserved for its former broker for this long. */
const RESERVED_MS = 600_000;

const listRelayed = (cluster: ScriptedZones, zone: string): number[] =>
  cluster.readAddresses(zone).flatMap(({ nodeId, port }) => (isRelayPort(port) ? nodeId : []));

test("all brokers give a client the same addresses, each in its zone and each for one broker", () => {
  const zones = ["a", "a", "b", "b", "c"];
  const cluster = new ScriptedZones({ zones });
  for (const zone of ZONES) {
    const addresses = cluster.readAddresses(zone);
    for (const nodeId of [2, 3, 4, 5]) expect(cluster.readAddresses(zone, nodeId)).toEqual(addresses);
    expect(new Set(addresses.map(nameAddress)).size).toBe(5);
    for (const { nodeId, port } of addresses) {
      expect([zones[cluster.findRelay(zone, nodeId) - 1], isRelayPort(port)]).toEqual([zone, zones[nodeId - 1] !== zone]);
      expect(cluster.connect(nodeId, zone).connection.host).toBe(cluster.getHost(nodeId).address);
    }
  }
  cluster.finish();
});

test("every response that names a broker has the relay's address, and nothing else differs", () => {
  const cluster = new ScriptedZones();
  const [client, outsider] = [cluster.connect(2, "b"), cluster.connect(2, null)];
  const addresses = cluster.readAddresses("b");
  const [told, direct] = [client, outsider].map((each) => each.send(metadataApi, 12, newMetadataRequest({ topics: null }))()!);
  expect({ ...direct, brokers: direct!.brokers.map((broker, at) => ({ ...broker, ...addresses[at] })) }).toEqual(told!);
  const { brokers } = client.send(describeClusterApi, 0, newDescribeClusterRequest({}))()!;
  expect(brokers.map(({ brokerId, host, port }) => ({ nodeId: brokerId, host, port }))).toEqual([...addresses]);

  const search = newFindCoordinatorRequest({ coordinatorKeys: ["one", "two", "three", "four"] });
  client.send(findCoordinatorApi, 4, search)();
  cluster.run(1_000);
  const { coordinators } = client.send(findCoordinatorApi, 4, search)()!;
  expect(coordinators).toMatchObject(coordinators.map(({ nodeId }) => addresses[nodeId - 1]!));
  expect(coordinators.some(({ port }) => isRelayPort(port))).toBe(true);

  const misdirected = produceRequest(TOPIC, 0, encodeBatch({ values: ["one"] }));
  expect(client.send(produceApi, 12, misdirected)()!.nodeEndpoints).toMatchObject([addresses[0]!]);
  cluster.finish();
});

test("a client without a zone, or in a zone without brokers, gets the brokers' own addresses and no read replica", () => {
  const cluster = new ScriptedZones();
  const own = [1, 2, 3].map((nodeId) => ({ nodeId, host: cluster.getHost(nodeId).address, port: KAFKA_PORT }));
  expect([cluster.readAddresses(null), cluster.readAddresses("elsewhere")]).toEqual([own, own]);
  const consumer = cluster.connect(1, null);
  consumer.connection.naming = { zone: "b", by: "rack" };
  expect(consumer.produce(0, "one")()).toBe(0);
  const answer = consumer.fetch({ 0: 0 })();
  expect([listValues(answer), listParts(answer)[0]!.preferredReadReplica, cluster.listWays()]).toEqual([["one"], -1, []]);
  cluster.finish();
});

test("a client that was never told of a relay is served at any address of the broker, whatever its zone", () => {
  const cluster = new ScriptedZones();
  cluster.run(6_000);
  let offset = 0;
  for (const address of ZONES.map((zone) => cluster.readAddresses(zone)[0]!)) {
    for (const zone of [null, ...ZONES, "elsewhere"]) {
      const client = cluster.dial(address, zone);
      expect(client.produce(0, `${zone}`)()).toBe(offset);
      expect(listValues(client.fetch({ 0: offset++ }, 1_000)())).toEqual([`${zone}`]);
    }
  }
  cluster.finish();
});

test("adding a broker moves no other broker's address", () => {
  const cluster = new ScriptedZones();
  const readAll = () => ZONES.map((zone) => [...cluster.readAddresses(zone)]);
  const producer = cluster.connect(1, "b");
  for (const [offset, zone] of ["b", "b", "d"].entries()) {
    const before = readAll();
    cluster.runUntilServing(cluster.add({ kind: "s3", zone }));
    cluster.runUntilRouted();
    cluster.run(5_000);
    expect(readAll().map((addresses) => addresses.slice(0, -1))).toEqual(before);
    expect(producer.produce(0, "same connection")()).toBe(offset);
  }
  cluster.finish();
});

test("a port is not given to another broker, also after its relay has restarted, and its own broker gets it back", () => {
  const cluster = new ScriptedZones();
  const before = cluster.readAddresses("b");
  const [leaving, relay] = [cluster.getHost(1), cluster.getHost(2)];
  for (const host of [leaving, relay]) cluster.stop(host);
  cluster.runUntilServing(cluster.add({ kind: "s3", zone: "a" }));
  cluster.restart(relay);
  const after = cluster.readAddresses("b", 3);
  expect(after.map(({ nodeId }) => nodeId)).toEqual([2, 3, 4]);
  expect([after[1], isRelayPort(after[2]!.port)]).toEqual([before[2]!, true]);
  expect(before.map(nameAddress)).not.toContain(nameAddress(after[2]!));
  cluster.restart(leaving);
  expect(cluster.readAddresses("b")[0]).toEqual(before[0]!);
  cluster.finish();
});

test("without a free port, clients get the broker's own address, until a port has been unused for ten minutes", () => {
  const twoPorts = `zone.relay.ports=${RELAY_PORTS.from}-${RELAY_PORTS.from + 1}`;
  const cluster = new ScriptedZones({ zones: ["a", "b"], settings: [twoPorts] });
  const [served, waiting] = [3, 4];
  for (const nodeId of [served, waiting]) cluster.runUntilServing(cluster.add({ kind: "s3", zone: "a", nodeId }));
  cluster.run(5_000);
  expect(listRelayed(cluster, "b")).toEqual([1, served]);
  expect(cluster.connect(waiting, "b").connection.address).toMatchObject({ host: cluster.getHost(waiting).address, port: KAFKA_PORT });
  expect(cluster.events.filter(({ event }) => event === "relay.no-port").map(({ fields }) => fields.peers)).toEqual([`${waiting}`]);
  cluster.stop(cluster.getHost(served));
  cluster.run(RESERVED_MS - 10_000);
  expect(listRelayed(cluster, "b")).toEqual([1]);
  cluster.run(30_000);
  expect(listRelayed(cluster, "b")).toEqual([1, waiting]);
  cluster.finish();
});

test("two brokers of one machine share its range, and one takes over the ports of the other", () => {
  const cluster = new ScriptedZones({ zones: ["a", "b"] });
  const { address } = cluster.getHost(2);
  const { launcher, bucket, machines } = cluster.brokers;
  const process = launcher.makeProcess("companion", address);
  const boot = { machineId: cluster.getHost(2).bootId, tryFindDisk: () => undefined, makeConfig: () => expect.unreachable() };
  const settings = [`listeners=PLAINTEXT://${address}:${KAFKA_PORT + 1}`, "wal=s3:", "cluster.brokers=many", "broker.rack=b"];
  const step = { process, nodeId: 10, bucket, disk: undefined, machine: machines.join(process, boot), settings };
  const companion = launcher.launch({ ...step, onTrouble: ({ message }) => expect.unreachable(message) });
  cluster.runUntil("the second broker serves", () => companion.broker !== undefined);
  for (const nodeId of [3, 4]) cluster.runUntilServing(cluster.add({ kind: "s3", zone: "c", nodeId }));
  cluster.runUntilRouted();
  const before = cluster.readAddresses("b");
  expect(companion.world.readGauge("weir_relay_routes")).toBe(1);
  expect([new Set(before.map(({ host }) => host)).size, new Set(before.map(({ port }) => port)).size]).toEqual([1, 5]);
  process.kill("by the test");
  cluster.run(15_000);
  expect(cluster.readAddresses("b")).toEqual(before.slice(0, -1));
  for (const nodeId of [1, 3, 4]) expect(cluster.connect(nodeId, "b").connection.host).toBe(cluster.getHost(nodeId).address);
  cluster.finish();
});

test.each([
  ["another broker of the zone", ["a", "b", "b", "c"]],
  ["the owner", ["a", "b", "c"]],
])("a relay that cannot reach an owner is replaced by %s", (successor, zones) => {
  const cluster = new ScriptedZones({ zones });
  const relay = cluster.findRelay("b", 1);
  const stranded = cluster.connect(1, "b");
  cluster.network.cutBetween(cluster.getHost(1).address, cluster.getHost(relay).address, cluster.scheduler.nowMs + 20_000);
  const lost = stranded.produce(0, "lost");
  cluster.run(12_000);
  const expected = successor === "the owner" ? 1 : 5 - relay;
  expect(zones.map((_, index) => cluster.findRelay("b", 1, index + 1))).toEqual(zones.map(() => expected));
  expect([lost(), cluster.connect(1, "b").produce(0, "meanwhile")()]).toEqual([undefined, 0]);
  cluster.run(20_000);
  expect(cluster.findRelay("b", 1)).toBe(successor === "the owner" ? relay : expected);
  expect([cluster.connect(1, "b").produce(0, "after")(), cluster.read(0)]).toEqual([1, ["meanwhile", "after"]]);
  cluster.finish();
});

test("a relay refuses the clients of a crashed owner at once, also before its takeover", () => {
  const cluster = new ScriptedZones();
  const address = cluster.readAddresses("b").find(({ nodeId }) => nodeId === 1)!;
  const [owner, relay] = [cluster.getHost(1), cluster.getHost(2)];
  cluster.kill(owner);
  cluster.run(20);
  // A lane could now neither be opened nor fail.
  cluster.network.cutBetween(owner.address, relay.address, cluster.scheduler.nowMs + 20_000);
  const beganMs = cluster.scheduler.nowMs;
  expect(cluster.tryOpen(address)).toBeUndefined();
  expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(100);
  cluster.run(20_000);
  cluster.finish();
});

test("a broker whose address does not work is no relay", () => {
  const cluster = new ScriptedZones();
  const host = cluster.add({ kind: "s3", zone: "d" });
  const mend = cluster.network.breakAddress(host.address, KAFKA_PORT, "refuse");
  cluster.run(10_000);
  expect(listRelayed(cluster, "d")).toEqual([]);
  mend();
  cluster.run(3_000);
  expect(listRelayed(cluster, "d")).toEqual([1, 2, 3]);
  cluster.finish();
});

test("an upgraded cluster has no routes until its format is raised", () => {
  const cluster = new ScriptedZones({ zones: ["a", "b"], kind: "device", hasRelays: false });
  const { hosts, brokers } = cluster;
  for (const host of hosts) cluster.kill(host);
  cluster.start(lowerFormat(brokers.bucket, cluster.image.clusterId, brokers.makeProcess("upgrade", "operator").clock))();
  for (const host of hosts) {
    host.settings = [WITH_RELAYS];
    brokers.startBroker(host);
  }
  for (const host of hosts) cluster.runUntilServing(host);
  cluster.run(10_000);
  expect([cluster.image.formatLevel, [...RELAY_ROUTES.getTexts(cluster.image, "")]]).toEqual([FORMAT_LEVELS.relays - 1, []]);
  const featureUpdates = [newFeatureUpdateKey({ feature: FORMAT_FEATURE, maxVersionLevel: FORMAT_LEVELS.relays, upgradeType: 1 })];
  expect(cluster.connect(1).send(updateFeaturesApi, 2, newUpdateFeaturesRequest({ featureUpdates }))()?.errorCode).toBe(0);
  cluster.runUntilRouted();
  expect([listRelayed(cluster, "a"), listRelayed(cluster, "b")]).toEqual([[2], [1]]);
  cluster.finish();
});
