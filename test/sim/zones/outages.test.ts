/** Relays must go on working during outages. */
import { expect, test } from "bun:test";
import { listWholeFolder } from "../../../src/objectstore/object-store.ts";
import { listParts, listValues, ScriptedZones } from "./scripted-zones.ts";

function listParcels(cluster: ScriptedZones): readonly string[] {
  const listing = cluster.start(Array.fromAsync(listWholeFolder(cluster.brokers.bucket, `${cluster.image.clusterId}/parcels/`)));
  return listing()!
    .flatMap((page) => page.map(({ key }) => key))
    .sort();
}

test.each(["refuse", "hold-request"] as const)("while the bucket fails (%s), records go over the peer connection in order", (kind) => {
  const cluster = new ScriptedZones({ kind: "device" });
  const [writer, reader] = [cluster.connect(2), cluster.connect(3)];
  expect(writer.produce(0, "before")()).toBe(0);
  const endOutage = cluster.addStoreRule(() => ({ kind }));
  const answers = ["a", "b", "c"].map((value) => {
    const answer = writer.produce(0, value);
    cluster.run(900);
    return answer;
  });
  expect(answers.map((answer) => answer())).toEqual([1, 2, 3]);
  expect(listValues(reader.fetch({ 0: 0 }, 5_000)())).toEqual(["before", "a", "b", "c"]);
  expect(cluster.listWays()).toEqual(["Fetch peer", "Produce parcel", "Produce peer"]);
  endOutage();
  for (const offset of [4, 5]) {
    cluster.run(6_000);
    cluster.brokers.launcher.relayedBytes.clear();
    expect([writer.produce(0, "after")(), listValues(reader.fetch({ 0: offset }, 5_000)())]).toEqual([offset, ["after"]]);
  }
  expect(cluster.listWays()).toEqual(["Fetch parcel", "Produce parcel"]);
  cluster.finish();
});

test("no refusal depends on the client's zone", () => {
  const cluster = new ScriptedZones();
  let offset = 0;
  for (const nodeId of [1, 2, 3]) {
    for (const zone of [null, "a", "b", "c", "elsewhere"]) {
      const client = cluster.connect(nodeId, zone);
      const value = `${zone} at ${nodeId}`;
      expect(client.produce(0, value)()).toBe(offset);
      const answer = client.fetch({ 0: offset }, 1_000)();
      // The owner may name a read replica, which serves the client even if it sees another zone.
      const replica = nodeId === 1 ? listParts(answer)[0]!.preferredReadReplica : -1;
      expect(listValues(replica < 0 ? answer : cluster.connect(replica, "a").fetch({ 0: offset }, 1_000)())).toEqual([value]);
      offset++;
    }
  }
  cluster.finish();
});

test.each([
  ["another broker of the zone", ["a", "b", "b", "c"]],
  ["the owner", ["a", "b", "c"]],
])("a relay that cannot reach its owner is replaced by %s until it can", (successor, zones) => {
  const cluster = new ScriptedZones({ zones });
  const relay = cluster.findLeader("b", 0);
  cluster.network.cutBetween(cluster.getHost(1).address, cluster.getHost(relay).address, cluster.scheduler.nowMs + 20_000);
  cluster.run(10_000);
  const expected = successor === "the owner" ? 1 : 5 - relay;
  expect(zones.map((_, index) => cluster.findLeader("b", 0, index + 1))).toEqual(zones.map(() => expected));
  expect(cluster.connect(expected, "b").produce(0, "meanwhile")()).toBe(0);
  cluster.run(20_000);
  expect([cluster.findLeader("b", 0), cluster.connect(relay).produce(0, "after")()]).toEqual([relay, 1]);
  cluster.finish();
});

test("two brokers that relay for each other go on when both are out of memory", () => {
  const cluster = new ScriptedZones({ zones: ["a", "b"], sizes: { uploadIntervalMs: 500 } });
  // Each broker gets three times its request memory at once, for the other one's partition.
  const value = "x".repeat(60_000);
  const clients = [1, 2].map((nodeId) => Array.from({ length: 10 }, () => cluster.connect(nodeId)));
  const answers = clients.map((own, index) =>
    own.flatMap((client) => Array.from({ length: 5 }, () => client.produce(1 - index, value, {}, 60_000))),
  );
  const offsets = answers.map((own) => own.map((answer) => answer()));
  const all = Array.from({ length: 50 }, (_, offset) => offset);
  for (const own of offsets) expect(own.toSorted((left, right) => Number(left) - Number(right))).toEqual(all);
  expect(cluster.listWays()).toEqual(["Produce parcel"]);
  cluster.finish();
});

test("the writer deletes its parcels after a minute, and when it stops", () => {
  const cluster = new ScriptedZones();
  const client = cluster.connect(2);
  expect(client.produce(0, "first")()).toBe(0);
  cluster.run(50_000);
  expect(client.produce(0, "second")()).toBe(1);
  const [first, second] = listParcels(cluster);
  expect([first, second]).not.toContain(undefined);
  cluster.run(25_000);
  expect(listParcels(cluster)).toEqual([second!]);
  const relay = cluster.getHost(2);
  cluster.brokers.drain(relay);
  cluster.runUntil("the relay has ended", () => relay.current === undefined);
  expect(listParcels(cluster)).toEqual([]);
  cluster.finish();
});
