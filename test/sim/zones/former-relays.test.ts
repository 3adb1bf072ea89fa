/** Consumers that were sent to a relay as their preferred read replica, when that relay is withdrawn or lost. */
import { describe, expect, test } from "bun:test";
import { readUnreached } from "../../../src/metadata/balance/unreached.ts";
import { listParts, listValues, NOT_LEADER, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const leaderEpochOf = (cluster: ScriptedZones, partition: number): number =>
  cluster.image.getPartition(cluster.image.getTopic(TOPIC)!.topicId, partition)!.leaderEpoch;

describe("a former relay", () => {
  test("names the owner as the replica to read from, because some clients ignore its error", () => {
    const cluster = new ScriptedZones({ mode: "reads" });
    expect(cluster.connect(1).produce(0, "one")()).toBe(0);
    const consumer = cluster.connect(2);
    expect(listValues(consumer.fetch({ 0: 0 })())).toEqual(["one"]);
    cluster.setMode("none");
    expect(listParts(consumer.fetch({ 0: 1 }, 500)())).toMatchObject([{ errorCode: 0, preferredReadReplica: 1 }]);
    expect(listParts(cluster.connect(2, null).fetch({ 0: 1 })())).toMatchObject([{ errorCode: NOT_LEADER }]);
    cluster.finish();
  });

  test("is not taken for one by a topic that was never relayed", () => {
    const cluster = new ScriptedZones({ mode: "none" });
    expect(listParts(cluster.connect(2).fetch({ 0: 0 })())).toMatchObject([{ errorCode: NOT_LEADER, preferredReadReplica: -1 }]);
    cluster.finish();
  });
});

test("when a relay is lost, only the partitions whose consumers were sent there get a new leader epoch, and keep owner and records", () => {
  const cluster = new ScriptedZones({ mode: "reads" });
  expect(cluster.connect(1).produce(0, "one")()).toBe(0);
  expect(listParts(cluster.connect(1, "b").fetch({ 0: 0 })())).toMatchObject([{ errorCode: 0, preferredReadReplica: 2 }]);
  const [redirected, other] = [leaderEpochOf(cluster, 0), leaderEpochOf(cluster, 2)];
  cluster.brokers.lose(cluster.getHost(2));
  cluster.run(30_000);
  expect([leaderEpochOf(cluster, 0), leaderEpochOf(cluster, 2)]).toEqual([redirected + 1, other]);
  expect(cluster.listOwners(TOPIC)[0]).toBe(1);
  expect(cluster.connect(1).produce(0, "two")()).toBe(1);
  const reader = cluster.connect(1);
  expect([0, 1].map((offset) => listValues(reader.fetch({ 0: offset })())[0])).toEqual(["one", "two"]);
  cluster.finish();
});

test("a broker whose address does not work is no relay", () => {
  const cluster = new ScriptedZones({ mode: "all" });
  const host = cluster.add({ kind: "s3", zone: "d" });
  const mend = cluster.network.breakAddress(host.address, 9092, "refuse");
  cluster.brokers.startBroker(host);
  cluster.run(10_000);
  const describe = () => ({ unreached: readUnreached(cluster.image, cluster.image.getBroker(4)!), leader: cluster.findLeader("d", 0) });
  expect(describe()).toEqual({ unreached: [1, 2, 3], leader: 1 });
  mend();
  cluster.run(3_000);
  expect(describe()).toEqual({ unreached: [], leader: 4 });
  cluster.finish();
});
