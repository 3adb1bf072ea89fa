/** Relaying through the buckets of `zone.buckets`. */
import { expect, test } from "bun:test";
import { readParcelBuckets } from "../../../src/metadata/maps/parcel-buckets.ts";
import { isOfParcel, isPut } from "../world/store-rules.ts";
import { listValues, ScriptedZones, type ZonesOptions } from "./scripted-zones.ts";

const SWEEP_INTERVAL_MS = 20_000;

function start(options: ZonesOptions = {}) {
  const cluster = new ScriptedZones({ fastZones: ["a", "b", "c"], settings: [`sweep.interval.ms=${SWEEP_INTERVAL_MS}`], ...options });
  /** The zone of each bucket that has received a parcel with records. */
  const written: string[] = [];
  cluster.addStoreRule((request) => {
    if (isOfParcel(request) && isPut(request) && request.bytes!.length > 8) written.push(request.bucketZone ?? "cluster");
    return undefined;
  });
  const [producer, consumer] = [cluster.startProducer(), cluster.connect(1, "c")];
  const values = ["before"];
  /** A record goes from zone b to its owner in zone a, and on to zone c. Returns the buckets that it went through. */
  const relay = (): readonly string[] => {
    written.length = 0;
    const offset = values.push(`record ${values.length}`) - 1;
    expect(producer.produce(0, values[offset]!)()).toBe(offset);
    expect(listValues(consumer.fetch({ 0: offset }, 5_000)())).toEqual([values[offset]!]);
    return [...new Set(written)];
  };
  const listEvents = (): readonly string[] => cluster.events.flatMap(({ event }) => (event.startsWith("parcels.") ? event : []));
  return { cluster, values, relay, listEvents };
}

function countParcels(cluster: ScriptedZones, zone: string): number {
  const bucket = cluster.brokers.fastBuckets.find((fast) => fast.zone === zone)!;
  return cluster.start(bucket.list(`${cluster.image.clusterId}/parcels/`))()!.objects.length;
}

test("parcels go to the bucket of the writer's zone, and to the cluster's bucket while that is down", () => {
  const { cluster, values, relay, listEvents } = start();
  expect(relay()).toEqual(["b", "a"]);
  expect(cluster.listWays()).toEqual(["Fetch parcel", "Produce parcel"]);
  const endOutage = cluster.failFastBucket("b");
  relay();
  expect(relay()).toEqual(["cluster", "a"]);
  endOutage();
  cluster.run(3_000);
  relay();
  expect(relay()).toEqual(["b", "a"]);
  expect(listEvents()).toEqual(["parcels.zone-bucket-failing", "parcels.zone-bucket-working"]);
  expect(cluster.read(0)).toEqual(values);
  cluster.finish();
});

test("records that a reader cannot get from a zone's bucket arrive once, and later ones go through it again", () => {
  const { cluster, values, relay } = start();
  const endRule = cluster.addStoreRule(({ bucketZone, operation }) =>
    bucketZone && operation === "get" ? { kind: "hold-request" } : undefined,
  );
  relay();
  relay();
  expect(cluster.listWays()).toContainValues(["Fetch peer", "Produce peer"]);
  endRule();
  cluster.run(6_000);
  cluster.brokers.launcher.relayedBytes.clear();
  expect(relay()).toEqual(["b", "a"]);
  expect(cluster.listWays()).toEqual(["Fetch parcel", "Produce parcel"]);
  expect(cluster.read(0)).toEqual(values);
  cluster.finish();
});

test("brokers that disagree about zone.buckets read each other's parcels", () => {
  const hostSettings = [["zone.buckets="], ["zone.buckets=b=s3://fast-c/weir"], ["zone.buckets=a=s3://fast-b/weir"]];
  const { cluster, relay, listEvents } = start({ hostSettings });
  expect(relay()).toEqual(["c", "cluster"]);
  expect(cluster.listWays()).toEqual(["Fetch parcel", "Produce parcel"]);
  expect(listEvents()).toEqual(["parcels.zone-bucket-unused"]);
  cluster.finish();
});

test("the parcels of killed writers are swept, also while the bucket of one of them is down", () => {
  const { cluster, relay } = start();
  relay();
  const endOutage = cluster.failFastBucket("a");
  const listNoted = (): readonly string[] => [...readParcelBuckets(cluster.image).values()].sort();
  for (const nodeId of [1, 2]) cluster.kill(cluster.getHost(nodeId));
  expect(["a", "b"].map((zone) => countParcels(cluster, zone) > 0)).toEqual([true, true]);
  cluster.runUntil("the note of zone b is removed", () => listNoted().length === 2);
  expect([listNoted(), countParcels(cluster, "b")]).toEqual([["s3://fast-a/weir", "s3://fast-c/weir"], 0]);
  endOutage();
  cluster.runUntil("the note of zone a is removed", () => listNoted().length === 1);
  expect([listNoted(), countParcels(cluster, "a")]).toEqual([["s3://fast-c/weir"], 0]);
  cluster.finish();
});
