// Slow: `npm test` leaves this file to CI.
/** The address of broker 1 changes for the clients of zone b, while their connections are healthy. */
import { describe, expect, test } from "bun:test";
import { incrementalAlterConfigsApi } from "../../../src/protocol/messages/incremental-alter-configs.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import { nameAddress } from "../workloads/sim-client.ts";
import { makeConfigRequest } from "../workloads/zones/sim-zones.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import { PlainProducer } from "./plain-producer.ts";
import { listValues, NOT_LEADER, type ScriptedClient, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const readAddress = (cluster: ScriptedZones): string => nameAddress(cluster.readAddresses("b")[0]!);

/** Runs the steps under load. The producer must follow the address that each leaves, and each batch must be stored once. */
function expectEachBatchOnce(cluster: ScriptedZones, library: "librdkafka" | "Java", steps: readonly (() => void)[]): void {
  const producer = new PlainProducer(cluster, "b", library);
  const addresses = [readAddress(cluster)];
  cluster.run(500);
  for (const step of steps) {
    step();
    cluster.run(1_500);
    addresses.push(readAddress(cluster));
  }
  const values = producer.finish();
  expect([producer.used, cluster.listOwners(TOPIC)[0]]).toEqual([addresses, 1]);
  expect(cluster.read(0)).toEqual(values);
  cluster.finish();
}

describe.each(["librdkafka", "Java"] as const)("no batch without a sequence is stored twice or out of order, with %s", (library) => {
  test.each([
    ["lanes", "zone.parcels=false", "Produce lane"],
    ["parcels", "zone.parcels=true", "Produce parcel"],
  ])("when the only relay of a zone is drained and returns, over %s", (_, setting, way) => {
    const cluster = new ScriptedZones({ settings: [setting] });
    const relay = cluster.getHost(2);
    expectEachBatchOnce(cluster, library, [() => cluster.stop(relay), () => cluster.restart(relay)]);
    expect(cluster.listWays()).toContain(way);
  });

  test("when another broker of the zone takes the route of a drained relay", () => {
    const cluster = new ScriptedZones({ zones: ["a", "b", "b"], prices: [] });
    expectEachBatchOnce(cluster, library, [() => cluster.stop(cluster.getHost(cluster.findRelay("b", 1)))]);
  });

  test("when relays are turned off and on", () => {
    const cluster = new ScriptedZones({ prices: [] });
    const steps = ["none", "all"].map((mode) => () => cluster.configure(undefined, "zone.relay", mode));
    expectEachBatchOnce(cluster, library, steps);
  });
});

test("a client at a former address gets its open responses before the close, and its batches are rejected once the new one is known", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const [producer, consumer] = [cluster.connect(1, "b"), cluster.connect(1, "b")];
  expect(producer.produce(0, "before")()).toBe(0);
  cluster.configure(undefined, "zone.relay", "none");
  const poll = consumer.fetch({ 0: 1 }, 3_600_000);
  expect([producer.produce(0, "after")(), listValues(poll())]).toEqual([`error ${NOT_LEADER}`, []]);
  cluster.run(1_000);
  expect([producer.connection.wasDropped, consumer.connection.wasDropped, cluster.read(0)]).toEqual([true, true, ["before"]]);
  cluster.finish();
});

test("until its new address is named, a broker's partitions have no leader for the producers of that zone, but for no other client", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const [inZone, outside] = [cluster.connect(2, "b"), cluster.connect(2, null)];
  const named = [newMetadataRequestTopic({ name: TOPIC })];
  const seen = { producer: new Set<string>(), monitor: new Set<string>(), outside: new Set<string>() };
  const look = (client: ScriptedClient, topics: typeof named | null): string => {
    const answer = client.send(metadataApi, 12, newMetadataRequest({ topics }))()!;
    const leaders = answer.topics.find(({ name }) => name === TOPIC)!.partitions.map(({ leaderId }) => leaderId);
    return `${answer.brokers.find(({ nodeId }) => nodeId === 1)!.port === KAFKA_PORT ? "direct" : "relayed"} ${leaders}`;
  };
  const change = cluster.connect(1).send(incrementalAlterConfigsApi, 1, makeConfigRequest(undefined, "zone.relay", "none"));
  for (let round = 0; round < 40; round++) {
    seen.producer.add(look(inZone, named));
    seen.monitor.add(look(inZone, null));
    seen.outside.add(look(outside, named));
    cluster.run(50);
  }
  expect(change()?.responses[0]?.errorCode).toBe(0);
  expect([...seen.producer]).toEqual(["relayed 1,2,3", "relayed -1,2,-1", "direct 1,2,3"]);
  expect([...seen.monitor]).toEqual(["relayed 1,2,3", "direct 1,2,3"]);
  expect([...seen.outside]).toEqual(["direct 1,2,3"]);
  cluster.finish();
});
