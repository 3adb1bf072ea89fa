// Slow: `npm test` leaves this file to CI.
/** Brokers whose WAL replica is in a bucket that works, while they cannot reach the cluster's bucket. */
import { describe, expect, test } from "bun:test";
import { LEASE_MS } from "../../../src/cluster/lease.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { evacuate } from "../../../src/recovery/evacuation.ts";
import { HIGHEST_LSN } from "../../../src/storage/wal/sides/bucket-keys.ts";
import { fetchRecords, listOffset } from "../../support/raw-client.ts";
import { commitRequest, fetchRequest as offsetFetchRequest } from "../../unit/api/groups-harness.ts";
import { NEVER_MS } from "../scripted-world.ts";
import { SimDisk } from "../world/sim-disk.ts";
import { ATTACHED_PATH, type HostSpec, type SimHost } from "../world/sim-hosts.ts";
import { isOfSide, isPut, type StoreFate, type StoreRequest } from "../world/store-rules.ts";
import { BusyProducer } from "./busy-producer.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const { NONE, NOT_LEADER_OR_FOLLOWER } = ErrorCodes;
const MEBIBYTE = 1024 ** 2;
const SIZES = { ringBytes: 48 * MEBIBYTE, diskBytes: 48 * MEBIBYTE, uploadSizeBytes: 8 * MEBIBYTE };
const SETTINGS = ["ring.capacity.bytes=48MiB", "offsets.topic.num.partitions=1"];

/** Each of the first `partitions` brokers leads one partition, with the record "a". */
function start(kind: HostSpec["kind"], partitions = 3): ScriptedHosts {
  const cluster = new ScriptedHosts({ hosts: [..."abc"].map((zone) => ({ kind, zone })), sizes: SIZES, settings: SETTINGS });
  cluster.createTopic(1, "t", partitions);
  cluster.produce("t", "a");
  return cluster;
}

function cutFromClusterBucket(cluster: ScriptedHosts, hosts: readonly SimHost[], fate: StoreFate = { kind: "hold-request" }): () => void {
  const isCut = ({ process }: StoreRequest): boolean => hosts.some(({ address }) => address === process.host);
  return cluster.addStoreRule((request) => (request.isClusterBucket && isCut(request) ? fate : undefined));
}

function listEvents({ events }: ScriptedHosts, ...names: readonly string[]) {
  return events.filter(({ event }) => names.includes(event));
}

const isHighestFence = ({ key }: StoreRequest): boolean => key.endsWith(String(HIGHEST_LSN));

/** Records when the first fence that blocks a PUT is sent. */
function watchSeal(cluster: ScriptedHosts): { atMs?: number } {
  const seal: { atMs?: number } = {};
  cluster.addStoreRule((request) => {
    if (isOfSide(request) && request.bytes?.length === 0 && !isHighestFence(request)) seal.atMs ??= cluster.scheduler.nowMs;
    return undefined;
  });
  return seal;
}

describe.each(["mirror-express", "express", "mirror-second"] as const)("%s", (kind) => {
  test.each<[string, StoreFate]>([
    ["rejects all requests", { kind: "refuse" }],
    ["is silent", { kind: "hold-request" }],
  ])("idle and busy brokers go on serving while the cluster's bucket %s for five minutes", (_, fate) => {
    const cluster = start(kind);
    const request = newFindCoordinatorRequest({ coordinatorKeys: ["g"] });
    const { nodeId } = cluster.ask(1, (connection) => connection.request(findCoordinatorApi, 4, request)).coordinators[0]!;
    cluster.run(3_000);
    const owners = cluster.listOwners("t");
    const heal = cutFromClusterBucket(cluster, cluster.hosts, fate);
    const values = ["a"];
    for (const idleMs of [0, 1_000, 12_000, 100_000, 200_000]) {
      cluster.run(idleMs);
      const ends = owners.map((owner, partition) => cluster.ask(owner, (connection) => listOffset(connection, "t", partition, -1n)));
      expect(ends).toMatchObject(owners.map(() => ({ errorCode: NONE, offset: BigInt(values.length) })));
      values.push(`after ${idleMs}`);
      cluster.produce("t", values.at(-1)!);
      const offset = BigInt(values.length);
      cluster.ask(nodeId, (connection) => connection.request(offsetCommitApi, 9, commitRequest(offset)));
      const { groups } = cluster.ask(nodeId, (connection) => connection.request(offsetFetchApi, 9, offsetFetchRequest()));
      expect(groups[0]).toMatchObject({ errorCode: NONE, topics: [{ partitions: [{ committedOffset: offset }] }] });
    }
    heal();
    cluster.run(30_000);
    expect(listEvents(cluster, "broker.lease-lost", "broker.unconfirmed", "takeover.started")).toEqual([]);
    expect(cluster.fetch("t")).toEqual(owners.map(() => values));
  });

  test.each([
    ["idle", "with"],
    ["busy", "with"],
    ["idle", "without"],
    ["busy", "without"],
  ])("a broker that is cut off from the cluster's bucket alone, and %s, ends soon after its seal %s the highest fence", (load, fence) => {
    const cluster = start(kind);
    const owner = cluster.hosts[1]!;
    const { process } = owner.current!;
    const producer = load === "busy" ? new BusyProducer(cluster, "t", owner) : undefined;
    const seal = watchSeal(cluster);
    if (fence === "without")
      cluster.addStoreRule((request) => (isPut(request) && isHighestFence(request) ? { kind: "refuse" } : undefined));
    const cutMs = cluster.scheduler.nowMs;
    cutFromClusterBucket(cluster, [owner]);
    cluster.runUntil("it is taken over", () => !cluster.listOwners("t").includes(2), 25_000);
    const movedMs = cluster.scheduler.nowMs;
    cluster.run(LEASE_MS);
    const ends = listEvents(cluster, "broker.fenced", "broker.lease-lost").filter((line) => line.process === process);
    expect(ends.map(({ event }) => event)).toEqual(["broker.fenced"]);
    expect(ends[0]!.atMs - seal.atMs!).toBeLessThan(1_500);
    if (producer === undefined) return;
    expect(producer.acknowledgedMs).toBeWithin(cutMs + LEASE_MS, movedMs);
    expect(cluster.fetch("t")[producer.partition]).toEqual(expect.arrayContaining(producer.acknowledged));
  });
});

test("a failover that cannot overtake the PUTs of a cut-off broker stops it with the highest fence", () => {
  const cluster = start("mirror-express");
  const owner = cluster.hosts[1]!;
  const producer = new BusyProducer(cluster, "t", owner);
  const delay = (): StoreFate => ({ kind: "hold-request", until: cluster.brokers.makeProcess("delay", "delay").clock.sleep(200) });
  cluster.addStoreRule((request) => (cluster.evacuators.includes(request.process) && !request.isClusterBucket ? delay() : undefined));
  cluster.cutFromPeers(owner, NEVER_MS);
  cutFromClusterBucket(cluster, [owner]);
  cluster.runUntil("it is taken over", () => !cluster.listOwners("t").includes(2), 15_000);
  cluster.run(500);
  expect(cluster.fetch("t")[producer.partition]).toEqual(expect.arrayContaining(producer.acknowledged));
});

test("a cut-off broker without partitions learns of its failover, which reads no replica", () => {
  const cluster = start("mirror-express", 2);
  const empty = cluster.hosts.find((host) => !cluster.listOwners("t").includes(cluster.getNodeId(host)))!;
  const { process } = empty.current!;
  cluster.cutFromPeers(empty, NEVER_MS);
  cutFromClusterBucket(cluster, [empty]);
  cluster.runUntil("it ends", () => listEvents(cluster, "broker.fenced").some((line) => line.process === process), LEASE_MS);
});

test("a cut-off broker without partitions learns that a snapshot of its volume was evacuated", () => {
  const cluster = start("mirror-express", 2);
  const empty = cluster.hosts.find((host) => !cluster.listOwners("t").includes(cluster.getNodeId(host)))!;
  const [nodeId, { process }] = [cluster.getNodeId(empty), empty.current!];
  const others = cluster.hosts.filter((host) => host !== empty);
  const snapshot = new SimDisk(empty.disk.bytes.length, true);
  snapshot.bytes.set(empty.disk.bytes);
  // No running broker may take it over first.
  for (const host of others) cluster.brokers.crash(host);
  cutFromClusterBucket(cluster, [empty]);
  const order = { nodeId, devicePlace: `file:${ATTACHED_PATH}`, doubtsDevice: true, mayLeaveUnassigned: true };
  const running = cluster.runCommand(others[0]!, (config, world) => evacuate(config, world, order), snapshot);
  cluster.runUntil("it is evacuated", () => running.result !== undefined);
  expect(running.result).toBe("done");
  cluster.runUntil("it ends", () => listEvents(cluster, "broker.fenced").some((line) => line.process === process), LEASE_MS);
});

test("the lease ends while both buckets are unavailable, and returns with the bucket of the replica", () => {
  const cluster = start("mirror-second");
  const partition = cluster.listOwners("t").indexOf(1);
  const fetchAtEnd = () => cluster.ask(1, (connection) => fetchRecords(connection, "t", partition, 1)).errorCode;
  cutFromClusterBucket(cluster, cluster.hosts);
  const heal = cluster.addStoreRule(() => ({ kind: "refuse" }));
  cluster.run(LEASE_MS + 100);
  expect(fetchAtEnd()).toBe(NOT_LEADER_OR_FOLLOWER);
  heal();
  cluster.run(3_000);
  expect(fetchAtEnd()).toBe(NONE);
});

test("the log confirms a broker whose zone bucket takes PUTs, but rejects reads", () => {
  const cluster = start("mirror-express");
  const partition = cluster.listOwners("t").indexOf(1);
  cluster.addStoreRule((request) => (request.isClusterBucket || isPut(request) ? undefined : { kind: "refuse" }));
  expect(cluster.ask(1, (connection) => listOffset(connection, "t", partition, -1n))).toMatchObject({ errorCode: NONE, offset: 1n });
});
