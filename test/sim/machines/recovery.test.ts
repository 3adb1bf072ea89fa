/** Evacuations that meet trouble: a damaged side, a batch that crashes them, an owner that lives, and an operator who gives a WAL up. */
import { expect, spyOn, test } from "bun:test";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { SKIPPED_OFFSETS } from "../../../src/partition/offset-gap.ts";
import { PartitionRegistry } from "../../../src/partition/partition-registry.ts";
import { abandonWal } from "../../../src/recovery/abandonment.ts";
import { deleteRecordsRaw, produceValues } from "../../support/raw-client.ts";
import type { SimHost } from "../world/sim-hosts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

function finish(cluster: ScriptedHosts, host: SimHost, command: Parameters<ScriptedHosts["runCommand"]>[1]): string | undefined {
  const running = cluster.runCommand(host, command);
  cluster.runUntil("the command has ended", () => running.result !== undefined);
  return running.result;
}

/** As a lifecycle rule would. */
function deleteSecondObject(cluster: ScriptedHosts, host: SimHost, walId: string): void {
  const { bucket }: { bucket: ObjectStore } = cluster.brokers;
  finish(cluster, host, async () => {
    const { objects } = await bucket.list(`${cluster.image.clusterId}/wal/${walId}/`);
    await bucket.delete([objects[1]!.key]);
  });
}

test("a mirror whose bucket side has lost an object is recovered from its device", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "mirror-s3" }] });
  const host = cluster.hosts[0]!;
  cluster.createTopic(1, "orders", 2);
  for (const value of ["a", "b"]) cluster.produce("orders", value);
  deleteSecondObject(cluster, host, cluster.getRemoteWal(host).walId);
  cluster.brokers.crash(host);
  cluster.brokers.boot(host);
  cluster.runUntilServing(host);
  cluster.run(1_000);
  expect(cluster.events.map(({ event }) => event)).toContain("wal.side-incomplete");
  expect(cluster.fetch("orders")).toEqual(Array(2).fill(["a", "b"]));
});

test("a mirror whose bucket side has lost all its commits, but not its header, is recovered from its device", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "mirror-s3" }] });
  const host = cluster.hosts[0]!;
  cluster.createTopic(1, "orders", 2);
  for (const value of ["a", "b"]) cluster.produce("orders", value);
  const { bucket }: { bucket: ObjectStore } = cluster.brokers;
  finish(cluster, host, async () => {
    const { objects } = await bucket.list(`${cluster.image.clusterId}/wal/${cluster.getRemoteWal(host).walId}/`);
    await bucket.delete(objects.map(({ key }) => key).filter((key) => !key.endsWith("/header")));
  });
  cluster.brokers.crash(host);
  cluster.brokers.boot(host);
  cluster.runUntilServing(host);
  cluster.run(1_000);
  expect(cluster.fetch("orders")).toEqual(Array(2).fill(["a", "b"]));
});

test("a device that returns late gets its turn, although a recovering broker keeps failing on the damaged side", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "mirror-s3" }] });
  const host = cluster.hosts[0]!;
  cluster.createTopic(1, "orders", 2);
  for (const value of ["a", "b"]) cluster.produce("orders", value);
  const { walId } = cluster.getRemoteWal(host);
  cluster.brokers.crash(host);
  deleteSecondObject(cluster, cluster.add({ kind: "mirror-s3" }), walId);
  cluster.runUntil("five attempts have failed", () => (cluster.image.getRemoteWal(walId)?.attempt?.count ?? 0) >= 5);
  cluster.brokers.boot(host);
  cluster.runUntilServing(host);
  cluster.run(1_000);
  expect(cluster.fetch("orders")).toEqual(Array(2).fill(["a", "b"]));
});

test("a damaged side without a device holds only the harmed partition, until its WAL is abandoned by force", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "s3" }] });
  cluster.createTopic(1, "orders", 2);
  for (const value of ["a", "b"]) cluster.produce("orders", value);
  const { walId } = cluster.getRemoteWal(cluster.hosts[0]!);
  cluster.brokers.lose(cluster.hosts[0]!);
  const next = cluster.add({ kind: "s3" });
  deleteSecondObject(cluster, next, walId);
  cluster.run(60_000);
  expect(cluster.listOwners("orders")).toEqual([2, 1]);
  const abandon = (isForced: boolean) =>
    finish(cluster, next, (config, world) => abandonWal(config, world, { walId, accept: () => true, isForced }));
  expect(abandon(true)).toBe("done");
  cluster.run(5_000);
  expect(cluster.listOwners("orders")).toEqual([2, 2]);
  expect(cluster.image.getRemoteWal(walId)?.retiredSlot).toBeDefined();
});

test("a partition that crashes every evacuator does not keep the others offline", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "s3" }] });
  cluster.createTopic(1, "orders", 4);
  cluster.produce("orders", "a");
  const { open } = PartitionRegistry.prototype;
  using _crash = spyOn(PartitionRegistry.prototype, "open").mockImplementation(function (this: PartitionRegistry, topicId, partition) {
    return partition === 2 ? Promise.reject(new Error("a bad batch")) : open.call(this, topicId, partition);
  });
  cluster.brokers.lose(cluster.hosts[0]!);
  cluster.add({ kind: "s3" });
  cluster.run(120_000);
  expect(cluster.listOwners("orders")).toEqual([2, 2, 1, 2]);
});

test("a second process with the node id of a living broker that it cannot reach fences nobody", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "s3", nodeId: 7 }] });
  const owner = cluster.hosts[0]!;
  cluster.createTopic(7, "orders", 1);
  const { brokerEpoch } = cluster.image.getBroker(7)!;
  cluster.cutFromPeers(cluster.add({ kind: "s3", nodeId: 7 }), 60_000);
  cluster.run(30_000);
  expect(cluster.events.map(({ event }) => event)).toContain("takeover.waiting");
  expect(cluster.image.getBroker(7)?.brokerEpoch).toBe(brokerEpoch);
  expect(cluster.ask(owner, (connection) => produceValues(connection, "orders", 0, ["a"])).errorCode).toBe(0);
});

test("the WAL of an idle broker that is only cut off from the operator is not abandoned", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "device" }, { kind: "device" }, { kind: "device" }] });
  const [owner, , other] = cluster.hosts as [SimHost, SimHost, SimHost];
  cluster.brokers.drain(other);
  cluster.run(5_000);
  cluster.createTopic(1, "orders", 2);
  const { walId, brokerEpoch } = cluster.image.getBroker(1)!;
  cluster.run(30_000);
  cluster.network.cutBetween(owner.address, other.address, cluster.scheduler.nowMs + 600_000);
  expect(finish(cluster, other, (config, world) => abandonWal(config, world, { walId, accept: () => true }))).toBe("broker-alive");
  expect(cluster.image.getBroker(1)?.brokerEpoch).toBe(brokerEpoch);
});

test("a WAL is abandoned although DeleteRecords has moved the log start into its lost records", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "device" }, { kind: "device" }] });
  const [owner, other] = cluster.hosts as [SimHost, SimHost];
  cluster.createTopic(1, "orders", 1);
  expect(cluster.reassign(1, "orders", 0, 1)).toBe(0);
  cluster.run(3_000);
  for (const value of ["a", "b"]) cluster.produce("orders", value);
  expect(cluster.ask(owner, (connection) => deleteRecordsRaw(connection, "orders", -1))?.errorCode).toBe(0);
  expect(cluster.image.getPartition(cluster.image.getTopic("orders")!.topicId, 0)).toMatchObject({
    logStartOffset: 2,
    committedEndOffset: 0,
  });
  const { walId } = cluster.image.getBroker(1)!;
  cluster.brokers.lose(owner);
  cluster.run(30_000);
  expect(finish(cluster, other, (config, world) => abandonWal(config, world, { walId, accept: () => true, isForced: true }))).toBe("done");
  cluster.run(5_000);
  const answer = cluster.ask(other, (connection) => produceValues(connection, "orders", 0, ["c"]));
  expect(answer).toEqual({ errorCode: 0, baseOffset: SKIPPED_OFFSETS });
});

test("an evacuator sends its changes to the living controller, and does not compete with it", () => {
  const cluster = new ScriptedHosts({ hosts: [{ kind: "s3" }, { kind: "s3" }, { kind: "s3" }] });
  cluster.createTopic(1, "orders", 6);
  cluster.produce("orders", "a");
  const { controllerNodeId, controllerEpoch } = cluster.image;
  const lost = cluster.hosts.find((host) => cluster.getNodeId(host) !== controllerNodeId)!;
  const lostId = cluster.getNodeId(lost);
  cluster.brokers.lose(lost);
  cluster.runUntil("its partitions have moved", () => !cluster.listOwners("orders").includes(lostId));
  cluster.run(500);
  expect(cluster.image.controllerEpoch).toBe(controllerEpoch);
  expect(cluster.fetch("orders")).toEqual(Array(6).fill(["a"]));
});

test("a WAL without partitions is retired although its broker and its holder are both lost", () => {
  const cluster = new ScriptedHosts({ hosts: ["a", "b", "c"].map((zone) => ({ kind: "peer", zone })) });
  const owner = cluster.hosts[2]!;
  cluster.createTopic(1, "orders", 3);
  cluster.produce("orders", "a");
  const { walId, side } = cluster.getRemoteWal(owner);
  const holderId = side.place.kind === "peer" ? side.place.nodeId : -1;
  const survivorId = 3 - holderId;
  for (const partition of [0, 1, 2]) cluster.reassign(1, "orders", partition, survivorId);
  cluster.run(3_000);
  for (const host of [owner, cluster.hosts[holderId - 1]!]) cluster.brokers.lose(host);
  cluster.runUntil("the WAL is retired", () => cluster.image.getRemoteWal(walId)?.retiredSlot !== undefined, 30_000);
  expect(cluster.fetch("orders")).toEqual([["a"], ["a"], ["a"]]);
  expect(cluster.history.findings).toEqual([]);
});
