// Slow: `npm test` leaves this file to CI.
/** Whole brokers whose volumes have different sizes, as during a resize. */

import { expect, test } from "bun:test";
import { REGION_COUNT } from "../../../src/config/limits.ts";
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { deviceBytesOf } from "../../../src/storage/wal/wal-format.ts";
import { SimDisk } from "../world/sim-disk.ts";
import type { HostSpec, SimHost } from "../world/sim-hosts.ts";
import { readOwnHeader } from "../world/volume-content.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const [SMALL, LARGE] = [2 * 1024 ** 2, 4 * 1024 ** 2];

function host(zone: string, regionBytes: number, ...settings: string[]): HostSpec {
  return { kind: "peer", zone, settings, disk: new SimDisk(REGION_COUNT * regionBytes, true) };
}

function describeWal(cluster: ScriptedHosts, owner: SimHost) {
  const header = readOwnHeader(owner.disk)!;
  const { kind } = cluster.getRemoteWal(owner).side.place;
  return { walBytes: deviceBytesOf(header), regionBytes: header.regionBlocks! * WAL_BLOCK_BYTES, kind };
}

test("a broker with a larger volume fits its WAL to its peers, and its records survive the loss of its machine", () => {
  const cluster = new ScriptedHosts({ hosts: [host("a", SMALL), host("b", SMALL), host("c", LARGE)] });
  const large = cluster.hosts[2]!;
  expect(describeWal(cluster, large)).toEqual({ walBytes: SMALL, regionBytes: LARGE, kind: "peer" });
  cluster.createTopic(1, "orders", 3);
  cluster.produce("orders", "a");
  expect(cluster.listOwners("orders")).toContain(3);
  cluster.brokers.lose(large);
  cluster.runUntil("the others own everything", () => cluster.listOwners("orders").every((nodeId) => nodeId === 1 || nodeId === 2), 60_000);
  cluster.run(1_000);
  expect(cluster.fetch("orders")).toEqual([["a"], ["a"], ["a"]]);
  expect(cluster.history.findings).toEqual([]);
});

test("a WAL keeps its size if one peer can store it, and a broker of the same zone is no such peer", () => {
  const cluster = new ScriptedHosts({ hosts: [host("a", SMALL), host("b", LARGE), host("b", LARGE), host("c", LARGE)] });
  cluster.run(3_000);
  expect(cluster.hosts.map((each) => describeWal(cluster, each))).toMatchObject(
    [SMALL, SMALL, SMALL, LARGE].map((walBytes) => ({ walBytes, kind: "peer" })),
  );
});

test("a WAL of the size that wal.region.bytes demands stays in the cluster's bucket, and the warning names both sizes", () => {
  const cluster = new ScriptedHosts({ hosts: [host("a", SMALL), host("b", LARGE, `wal.region.bytes=${LARGE}`)] });
  cluster.run(3_000);
  expect(describeWal(cluster, cluster.hosts[1]!)).toMatchObject({ walBytes: LARGE, kind: "bucket" });
  const warning = cluster.events.findLast(({ event }) => event === "wal.mirror-degraded");
  expect(warning?.message).toContain(`the WAL has ${LARGE} bytes, and its regions have ${SMALL}`);
});

test.each(["topic", "broker"])("a WAL keeps its size if a smaller one would reject a batch that the %s allows", (level) => {
  const allowed = String(Math.floor(LARGE / 5));
  const cluster = new ScriptedHosts({ hosts: [host("a", SMALL)] });
  cluster.createTopic(1, "orders", 1, level === "topic" ? { "max.message.bytes": allowed } : {});
  const large = cluster.add(host("b", LARGE, ...(level === "broker" ? [`message.max.bytes=${allowed}`] : [])));
  cluster.runUntilServing(large);
  cluster.run(3_000);
  expect(describeWal(cluster, large)).toMatchObject({ walBytes: LARGE, kind: "bucket" });
});
