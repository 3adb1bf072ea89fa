/** Relays must go on working during outages. */
import { expect, test } from "bun:test";
import { listWholeFolder } from "../../../src/objectstore/object-store.ts";
import { listValues, ScriptedZones } from "./scripted-zones.ts";

function listParcels(cluster: ScriptedZones): readonly string[] {
  const listing = cluster.start(Array.fromAsync(listWholeFolder(cluster.brokers.bucket, `${cluster.image.clusterId}/parcels/`)));
  return listing()!
    .flatMap((page) => page.map(({ key }) => key))
    .sort();
}

test.each(["refuse", "hold-request"] as const)("while the bucket fails (%s), records go over the peer connection in order", (kind) => {
  const cluster = new ScriptedZones({ kind: "device" });
  const [writer, reader] = [cluster.startProducer(), cluster.connect(1, "c")];
  const endOutage = cluster.addStoreRule(() => ({ kind }));
  const answers = ["a", "b", "c"].map((value) => {
    const answer = writer.produce(0, value);
    cluster.run(900);
    return answer;
  });
  expect(answers.map((answer) => answer())).toEqual([1, 2, 3]);
  expect(listValues(reader.fetch({ 0: 0 }, 5_000)())).toEqual(["before", "a", "b", "c"]);
  expect(cluster.listWays()).toEqual(["Fetch peer", "Produce peer"]);
  endOutage();
  for (const offset of [4, 5]) {
    cluster.run(6_000);
    cluster.brokers.launcher.relayedBytes.clear();
    expect([writer.produce(0, "after")(), listValues(reader.fetch({ 0: offset }, 5_000)())]).toEqual([offset, ["after"]]);
  }
  expect(cluster.listWays()).toEqual(["Fetch parcel", "Produce parcel"]);
  cluster.finish();
});

test("two brokers that relay for each other go on when both are out of memory", () => {
  const cluster = new ScriptedZones({ zones: ["a", "b"], sizes: { uploadIntervalMs: 500 } });
  // Each broker gets three times its request memory at once, for the other one's partition.
  const value = "x".repeat(60_000);
  const clients = [1, 2].map((nodeId) => Array.from({ length: 10 }, () => cluster.connect(3 - nodeId, cluster.getHost(nodeId).zone)));
  for (const [index, own] of clients.entries()) for (const client of own) client.produce(1 - index, "before")();
  cluster.brokers.launcher.relayedBytes.clear();
  const answers = clients.map((own, index) =>
    own.flatMap((client) => Array.from({ length: 5 }, () => client.produce(1 - index, value, {}, 60_000))),
  );
  const offsets = answers.map((own) => own.map((answer) => answer()));
  const all = Array.from({ length: 50 }, (_, index) => 10 + index);
  for (const own of offsets) expect(own.toSorted((left, right) => Number(left) - Number(right))).toEqual(all);
  expect(cluster.listWays()).toEqual(["Produce parcel"]);
  cluster.finish();
});

test("the writer deletes its parcels after a minute, and when it stops", () => {
  const cluster = new ScriptedZones();
  // The pieces of one request could take two parcels.
  cluster.network.splitsWrites = false;
  const client = cluster.startProducer();
  expect(client.produce(0, "first")()).toBe(1);
  cluster.run(50_000);
  expect(client.produce(0, "second")()).toBe(2);
  const [first, second] = listParcels(cluster);
  expect([first, second]).not.toContain(undefined);
  cluster.run(25_000);
  expect(listParcels(cluster)).toEqual([second!]);
  cluster.stop(cluster.getHost(2));
  expect(listParcels(cluster)).toEqual([]);
  cluster.finish();
});
