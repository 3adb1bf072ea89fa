/** Whole brokers with mirrors: the choice of sides, and drains. */
import { expect, test } from "bun:test";
import { isInUse } from "../../../src/metadata/takeovers/remote-wals.ts";
import type { HostSpec } from "../world/sim-hosts.ts";
import { isOfSide } from "../world/store-rules.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

function startWithRecords(kind: HostSpec["kind"], zones = "abc"): ScriptedHosts {
  const cluster = new ScriptedHosts({ hosts: [...zones].map((zone) => ({ kind, zone })) });
  cluster.createTopic(1, "orders", zones.length);
  cluster.produce("orders", "a");
  return cluster;
}

function expectRecords(cluster: ScriptedHosts, ...values: readonly string[]): void {
  expect(cluster.fetch("orders")).toEqual(cluster.listOwners("orders").map(() => values));
  expect(cluster.history.findings).toEqual([]);
}

const namesOf = ({ events }: ScriptedHosts): readonly string[] => events.map(({ event }) => event);

test("the owner outlives its holder, and then its new holder has all its records", () => {
  const cluster = startWithRecords("peer");
  const owner = cluster.hosts[2]!;
  const holder = cluster.brokers.tryFindHolder(owner)!;
  cluster.brokers.lose(holder);
  cluster.runUntil("the owner has another holder", () => ![holder, undefined].includes(cluster.brokers.tryFindHolder(owner)), 1_500);
  cluster.brokers.lose(owner);
  cluster.runUntil("one broker owns everything", () => new Set(cluster.listOwners("orders")).size === 1, 30_000);
  cluster.run(500);
  expectRecords(cluster, "a");
});

test("a takeover that a holder has decided on is refused when the owner has changed sides meanwhile", () => {
  const cluster = startWithRecords("peer");
  const owner = cluster.hosts[2]!;
  const [decided, acknowledged] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  cluster.addStoreRule((request) =>
    request.process.host === owner.address && isOfSide(request) ? { kind: "hold-request", until: decided.promise } : undefined,
  );
  cluster.brokers.machines.holdRelay = (evacuator) => {
    decided.resolve();
    return evacuator === cluster.evacuators[0] ? acknowledged.promise : undefined;
  };
  cluster.cutFromPeers(owner, 600_000);
  cluster.runUntil("the owner has changed sides", () => cluster.getRemoteWal(owner).side.place.kind === "bucket");
  cluster.produce("orders", "b");
  const [late] = cluster.evacuators;
  acknowledged.resolve();
  cluster.runUntil("the holder's evacuator has ended", () => late!.isDead);
  cluster.runUntil("the owner is taken over", () => !cluster.listOwners("orders").includes(3));
  cluster.run(1_000);
  expect(namesOf(cluster)).toContain("takeover.overtaken");
  expectRecords(cluster, "a", "b");
});

test("a holder that drains leaves after its owner has moved, to the bucket if no other zone is left", () => {
  const cluster = startWithRecords("peer", "ab");
  const [owner, holder] = cluster.hosts;
  cluster.brokers.drain(holder!);
  cluster.runUntil("the holder has left", () => cluster.image.getBroker(2)?.isFenced === true, 2_000);
  expect(cluster.getRemoteWal(owner!).side.place.kind).toBe("bucket");
  expect(cluster.events.findLast(({ event }) => event === "wal.side-changed")?.fields).toMatchObject({ reason: "its holder drains" });
  cluster.produce("orders", "b");
  cluster.runUntil("the holder has ended", () => holder!.current === undefined);
  cluster.brokers.startBroker(holder!);
  cluster.runUntil("the owner has its holder again", () => cluster.brokers.tryFindHolder(owner!) === holder, 2_000);
  expectRecords(cluster, "a", "b");
});

test("a holder that drains takes over a dead owner before it leaves", () => {
  const cluster = startWithRecords("peer");
  const owner = cluster.hosts[0]!;
  const holder = cluster.brokers.tryFindHolder(owner)!;
  cluster.brokers.lose(owner);
  cluster.brokers.drain(holder);
  cluster.runUntil("the holder has ended", () => holder.current === undefined);
  cluster.run(2_000);
  expect(namesOf(cluster)).not.toContain("broker.keeps-copies");
  expectRecords(cluster, "a");
});

test.each(["peer", "s3", "mirror-second"] as const)("all brokers of kind %s stop at once, and leave no WAL in use", (kind) => {
  const cluster = startWithRecords(kind);
  const keys: string[] = [];
  cluster.addStoreRule(({ key, bytes }) => void (bytes?.length === 0 && key.includes("/wal/") && keys.push(key)));
  for (const host of cluster.hosts) cluster.brokers.drain(host);
  cluster.runUntil("all have ended", () => cluster.hosts.every(({ current }) => current === undefined), 5_000);
  expect([[...cluster.image.remoteWals()].filter(isInUse), keys]).toEqual([[], []]);
  const ends = cluster.events.filter(({ event }) => event === "broker.stopped").map(({ message }) => message);
  expect(ends).toEqual(cluster.hosts.map(() => "all records are in the object store"));
  expect(namesOf(cluster)).not.toContain("broker.fenced");
  cluster.runUntilServing(cluster.add({ kind }));
  cluster.run(2_000);
  expectRecords(cluster, "a");
});

test.each(["peer", "device"] as const)(
  "two brokers of kind %s that stop together give all their partitions to the one that stays",
  (kind) => {
    const cluster = startWithRecords(kind);
    cluster.createTopic(1, "more", 9);
    // The controller is one of them.
    const staying = cluster.hosts.find((host) => cluster.getNodeId(host) !== cluster.image.controllerNodeId)!;
    const stopping = cluster.hosts.filter((host) => host !== staying);
    for (const host of stopping) cluster.brokers.drain(host);
    cluster.runUntil("both have ended", () => stopping.every(({ current }) => current === undefined), 5_000);
    const moved = cluster.events.filter(({ event }) => event === "partition.handed-over").map(({ fields }) => fields.moved);
    expect([moved, new Set(cluster.listOwners("more"))]).toEqual([[4, 4], new Set([cluster.getNodeId(staying)])]);
    expectRecords(cluster, "a");
  },
);

test("while the bucket is down for all, mirrors with peer: go on beyond the time of a lease", () => {
  const cluster = startWithRecords("peer");
  const heal = cluster.addStoreRule(() => ({ kind: "refuse" }));
  cluster.run(20_000);
  cluster.produce("orders", "b");
  heal();
  expectRecords(cluster, "a", "b");
});

test("a mirror leaves a second bucket that fails, and returns to it", () => {
  const cluster = startWithRecords("mirror-second", "a");
  const isInSecond = (): boolean => {
    const { place } = cluster.getRemoteWal(cluster.hosts[0]!).side;
    return place.kind === "bucket" && place.store !== "";
  };
  expect(isInSecond()).toBe(true);
  const heal = cluster.addStoreRule(({ isClusterBucket }) => (isClusterBucket ? undefined : { kind: "hold-request" }));
  cluster.produce("orders", "b");
  expect(isInSecond()).toBe(false);
  heal();
  cluster.runUntil("it has returned", isInSecond, 40_000);
  cluster.brokers.lose(cluster.hosts[0]!);
  cluster.add({ kind: "mirror-second", nodeId: 1 });
  cluster.runUntilServing(cluster.hosts[0]!);
  cluster.run(1_000);
  expectRecords(cluster, "a", "b");
});
