/** Whole brokers: what a holder's start does to the copies on its volume. */
import { expect, test } from "bun:test";
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { DATA_START_BLOCK } from "../../../src/storage/wal/wal-format.ts";
import { readCopyHeaders, readOwnHeader } from "../world/volume-content.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

/** The last host is lost and its holder crashes. The records of that host's partition are then only in the copy. */
function loseOwnerAndCrashHolder(zones: string) {
  const cluster = new ScriptedHosts({ hosts: [...zones].map((zone, index) => ({ kind: "peer", zone, nodeId: index + 1 })) });
  const owner = cluster.hosts.at(-1)!;
  cluster.createTopic(1, "orders", zones.length);
  cluster.produce("orders", "a");
  const { walId } = cluster.getRemoteWal(owner);
  const holder = cluster.brokers.tryFindHolder(owner)!;
  cluster.brokers.lose(owner);
  cluster.brokers.crash(holder);
  return { cluster, holder, walId };
}

test.each([
  ["its former settings", {}],
  ["a bucket as its side", { kind: "mirror-s3" }],
])("a holder that restarts with %s formats only its own region, and takes over its lost owner", (_, change) => {
  const { cluster, holder } = loseOwnerAndCrashHolder("ab");
  const before = readOwnHeader(holder.disk)!;
  cluster.brokers.boot(Object.assign(holder, change));
  // It waits for the lost host once, not once for each WAL.
  cluster.runUntil("the holder owns everything", () => cluster.listOwners("orders").every((nodeId) => nodeId === 1), 150_000);
  cluster.run(1_000);
  expect(readOwnHeader(holder.disk)?.walId).not.toBe(before.walId);
  expect(cluster.fetch("orders")).toEqual([["a"], ["a"]]);
  expect(readCopyHeaders(holder.disk)).toEqual([]);
  expect(cluster.history.findings).toEqual([]);
});

test("a header that has outlived its copy on a formatted volume does not make the lost owner's WAL empty", () => {
  const { cluster, holder, walId } = loseOwnerAndCrashHolder("abc");
  const regionBytes = readOwnHeader(holder.disk)!.regionBlocks! * WAL_BLOCK_BYTES;
  // The volume was formatted and used for something else, which has spared only the headers of the copies.
  const { bytes } = holder.disk;
  bytes.fill(0, 0, regionBytes);
  for (let at = regionBytes; at < bytes.length; at += regionBytes) bytes.fill(0, at + DATA_START_BLOCK * WAL_BLOCK_BYTES, at + regionBytes);
  cluster.brokers.boot(holder);
  cluster.runUntilServing(holder);
  cluster.run(15_000);
  expect(cluster.events.filter(({ event }) => event === "wal.copy-missing").map(({ fields }) => fields.walId)).toContain(walId);
  expect(cluster.image.getRemoteWal(walId)).toMatchObject({ attempt: undefined, retiredSlot: undefined });
});

test("the evacuator that a holder has started during the suspicion is the one that takes over", () => {
  const cluster = new ScriptedHosts({ hosts: [..."ab"].map((zone) => ({ kind: "peer", zone })), hasStandby: true });
  cluster.createTopic(1, "orders", 2);
  cluster.produce("orders", "a");
  cluster.brokers.lose(cluster.hosts[1]!);
  cluster.runUntil("the holder owns everything", () => cluster.listOwners("orders").every((nodeId) => nodeId === 1), 30_000);
  expect(cluster.evacuators.map(({ name }) => name)).toEqual([expect.stringContaining("standby")]);
});
