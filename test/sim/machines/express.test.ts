// Slow: `npm test` leaves this file to CI.
/** Whole brokers with `express:`: the choice of the fast bucket, its pace, and the loss of buckets and zones. */
import { describe, expect, test } from "bun:test";
import { isInUse } from "../../../src/metadata/takeovers/remote-wals.ts";
import { listWholeFolder } from "../../../src/objectstore/object-store.ts";
import { sidePrefix } from "../../../src/storage/wal/sides/bucket-keys.ts";
import { NEVER_MS } from "../scripted-world.ts";
import type { HostSpec, SimHost } from "../world/sim-hosts.ts";
import { isOfLog, isOfSide, isPut, type StoreFate } from "../world/store-rules.ts";
import { BusyProducer } from "./busy-producer.ts";
import { ScriptedHosts, type ScriptedHostsOptions } from "./scripted-hosts.ts";

const KINDS = ["mirror-express", "express"] as const;
const MEBIBYTE = 1024 ** 2;
/** Nothing forces a tail of thousands of objects out. */
const ROOMY = {
  sizes: { ringBytes: 48 * MEBIBYTE, diskBytes: 48 * MEBIBYTE, uploadSizeBytes: 8 * MEBIBYTE },
  settings: ["ring.capacity.bytes=48MiB"],
};

/** Broker 1 is the controller, and is in zone a. Each broker has a partition with the record "a". */
function start(kind: HostSpec["kind"], more: Partial<ScriptedHostsOptions> = {}): ScriptedHosts {
  const cluster = new ScriptedHosts({ hosts: [..."abc"].map((zone) => ({ kind, zone })), ...more });
  // A request to the cluster's bucket takes 30 ms.
  cluster.faults.storeLatencyMs = 19;
  cluster.createTopic(1, "orders", cluster.hosts.length);
  cluster.produce("orders", "a");
  return cluster;
}

/** By host: the zone of the bucket with its side, or "-" for the cluster's. */
function listSides({ hosts, brokers }: ScriptedHosts): string {
  return hosts.map((host) => brokers.tryFindFastBucket(host)?.zone ?? "-").join("");
}

function listMessages({ events }: ScriptedHosts, name: string): readonly string[] {
  return events.filter(({ event }) => event === name).map(({ message }) => message);
}

function expectRecords(cluster: ScriptedHosts, ...values: readonly string[]): void {
  expect(cluster.fetch("orders")).toEqual(cluster.listOwners("orders").map(() => values));
  expect(cluster.history.findings).toEqual([]);
}

function expectAcknowledged(cluster: ScriptedHosts, ...producers: readonly BusyProducer[]): void {
  for (const producer of producers) producer.stop();
  cluster.run(500);
  const fetched = cluster.fetch("orders");
  for (const { partition, acknowledged } of producers) {
    const kept = new Set(fetched[partition]);
    expect(["a", ...acknowledged].filter((value) => !kept.has(value))).toEqual([]);
    expect(kept.size).toBe(fetched[partition]!.length);
  }
  expect(cluster.history.findings).toEqual([]);
}

function runUntilTakenOver(cluster: ScriptedHosts, nodeId: number, withinMs: number): void {
  cluster.runUntil(`broker ${nodeId} is taken over`, () => !cluster.listOwners("orders").includes(nodeId), withinMs);
}

/** Counts the PUTs of the host's sides from now on. */
function countPuts(cluster: ScriptedHosts, { address }: SimHost): { count: number } {
  const puts = { count: 0 };
  cluster.addStoreRule((request) => {
    if (request.process.host === address && isPut(request) && isOfSide(request)) puts.count++;
    return undefined;
  });
  return puts;
}

describe.each([...KINDS])("%s", (kind) => {
  test("a broker never uses the bucket of its own zone, and none without a rack, and says why", () => {
    const cluster = start(kind, { hosts: [{ kind, zone: "a" }, { kind }, { kind, zone: "b" }], fastZones: ["a"] });
    cluster.run(2_000);
    expect(listSides(cluster)).toBe("--a");
    expect(listMessages(cluster, "wal.mirror-degraded")).toEqual([
      expect.stringContaining("in this broker's zone a"),
      expect.stringContaining("broker.rack is not set"),
    ]);
    cluster.loseZone("a");
    runUntilTakenOver(cluster, 1, 8_000);
    cluster.run(500);
    expectRecords(cluster, "a");
  });

  test.each([
    ["another broker", "b"],
    ["the controller", "a"],
  ])("a zone is lost with its bucket and %s, and the others acknowledge again in about 2 s", (_, zone) => {
    const cluster = start(kind);
    expect(listSides(cluster)).toBe("bca");
    const lost = cluster.getNodeId(cluster.hosts.find((host) => host.zone === zone)!);
    const producers = cluster.hosts.map((host) => new BusyProducer(cluster, "orders", host));
    const survivors = producers.filter((_, index) => cluster.hosts[index]!.zone !== zone);
    cluster.run(100);
    cluster.loseZone(zone);
    const lostMs = cluster.scheduler.nowMs;
    cluster.runUntil("the others acknowledge", () => survivors.every(({ acknowledgedMs }) => acknowledgedMs > lostMs + 100), 2_000);
    for (const producer of survivors) producer.stop();
    runUntilTakenOver(cluster, lost, lostMs + 8_000 - cluster.scheduler.nowMs);
    expect(listSides(cluster)).toBe(zone === "a" ? "cb" : "ca");
    expectAcknowledged(cluster, ...producers);
  });

  test("the partitions of a broker that dies while its bucket is down wait for that bucket", () => {
    const cluster = start(kind);
    const { walId } = cluster.getRemoteWal(cluster.hosts[1]!);
    const endOutage = cluster.failFastBucket("c");
    cluster.brokers.lose(cluster.hosts[1]!);
    cluster.run(90_000);
    expect(cluster.listOwners("orders")).toContain(2);
    expect(isInUse(cluster.image.getRemoteWal(walId))).toBe(true);
    endOutage();
    runUntilTakenOver(cluster, 2, 45_000);
    cluster.run(500);
    expectRecords(cluster, "a");
  });

  test.each<[string, StoreFate]>([
    ["errors", { kind: "refuse" }],
    ["lost answers", { kind: "hold-reply" }],
  ])("an owner leaves a bucket with %s, and its new side has the whole tail", (_, fate) => {
    const cluster = start(kind);
    const owner = cluster.hosts[1]!;
    const producer = new BusyProducer(cluster, "orders", owner);
    cluster.run(100);
    cluster.failFastBucket("c", fate);
    cluster.runUntil("it has another bucket", () => listSides(cluster) === "baa", 2_000);
    cluster.run(100);
    cluster.brokers.lose(owner);
    runUntilTakenOver(cluster, 2, 5_000);
    expectAcknowledged(cluster, producer);
  });

  test("the cluster's bucket stands in at its own pace, and the broker returns to a fast one", () => {
    const cluster = start(kind, ROOMY);
    const owner = cluster.hosts[1]!;
    const producer = new BusyProducer(cluster, "orders", owner);
    const countInOneSecond = (): number => {
      const puts = countPuts(cluster, owner);
      cluster.run(1_000);
      return puts.count;
    };
    const fast = countInOneSecond();
    const outages = [..."ac"].map((zone) => cluster.failFastBucket(zone));
    cluster.runUntil("the cluster's bucket stands in", () => listSides(cluster)[1] === "-", 4_000);
    // At the fast pace, a quick bucket would get as many PUTs.
    cluster.faults.storeLatencyMs = 2;
    cluster.run(300);
    const slow = countInOneSecond();
    expect(fast).toBeWithin(150, 225);
    expect(slow).toBeWithin(10, 26);
    producer.stop();
    for (const end of outages) end();
    cluster.runUntil("it has a fast bucket again", () => listSides(cluster)[1] !== "-", 40_000);
    expectAcknowledged(cluster, producer);
  });
});

test.each(["express", "mirror-express", "s3-second"] as const)("%s: a broker whose bucket returns empty can be taken over", (kind) => {
  const cluster = start(kind, { sizes: { uploadIntervalMs: 10_000 } });
  const owner = cluster.hosts[1]!;
  const bucket = cluster.brokers.tryFindFastBucket(owner) ?? cluster.brokers.secondBucket;
  cluster.runCommand(owner, async () => {
    for await (const objects of listWholeFolder(bucket, `${cluster.image.clusterId}/`)) await bucket.delete(objects.map(({ key }) => key));
  });
  cluster.run(2_000);
  cluster.produce("orders", "b");
  cluster.run(kind === "s3-second" ? 13_000 : 1_500);
  cluster.produce("orders", "c");
  cluster.brokers.lose(owner);
  runUntilTakenOver(cluster, 2, 8_000);
  cluster.run(500);
  expectRecords(cluster, "a", "b", "c");
});

test("a mirror whose bucket is down returns with its device, and serves its records", () => {
  const cluster = start("mirror-express");
  const owner = cluster.hosts[1]!;
  cluster.failFastBucket("c");
  cluster.brokers.crash(owner);
  cluster.run(10_000);
  cluster.brokers.boot(owner);
  cluster.runUntil("it has waited for its bucket", () => owner.current?.broker !== undefined, 180_000);
  cluster.run(2_000);
  cluster.produce("orders", "b");
  expectRecords(cluster, "a", "b");
});

test.each(["is lost", "still writes"])("a tail of 2,000 objects is taken over within 5 s if its owner %s", async (fate) => {
  const cluster = start("express", ROOMY);
  const owner = cluster.hosts[1]!;
  const { walId, side } = cluster.getRemoteWal(owner);
  const bucket = cluster.brokers.tryFindFastBucket(owner)!;
  const [producer, puts] = [new BusyProducer(cluster, "orders", owner), countPuts(cluster, owner)];
  cluster.runUntil("the tail is long", () => puts.count >= 2_200);
  expect(cluster.image.getWal(walId)?.committed.lsn).toBeLessThan(10);
  const objects = await Array.fromAsync(listWholeFolder(bucket, `${cluster.image.clusterId}/${sidePrefix(walId, side.number)}`));
  expect(objects.flat().length).toBeGreaterThanOrEqual(2_000);

  if (fate === "is lost") cluster.brokers.lose(owner);
  else {
    cluster.cutFromPeers(owner, NEVER_MS);
    cluster.addStoreRule((request) => (request.process.host === owner.address && isOfLog(request) ? { kind: "hold-request" } : undefined));
  }
  runUntilTakenOver(cluster, 2, 5_000);
  const startedMs = cluster.events.find(({ event }) => event === "takeover.started")?.atMs ?? NEVER_MS;
  expect(producer.acknowledgedMs > startedMs).toBe(fate === "still writes");
  expectAcknowledged(cluster, producer);
});
