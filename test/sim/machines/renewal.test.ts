/** Starts that have the former WAL of their node id evacuated first, and meet another process or a stopped cluster. */
import { expect, test } from "bun:test";
import type { SimHost } from "../world/sim-hosts.ts";
import { expectRecords, listEvents, startCluster, TOPIC } from "./failure-scripts.ts";

test("a start that has waited for its device does not format the WAL that another process has begun there meanwhile", () => {
  const cluster = startCluster([{ kind: "mirror-s3" }]);
  const host = cluster.hosts[0]!;
  const { walId } = cluster.getRemoteWal(host);
  cluster.kill(host);
  cluster.brokers.startBroker(host);
  const first = host.current!;
  cluster.runUntil("the former WAL is retired", () => cluster.image.getRemoteWal(walId)?.retiredSlot !== undefined);
  first.process.pause(false);
  // The second process gets the lock, and registers only after the first one has read the log.
  host.current = undefined;
  cluster.brokers.startBroker(host);
  const second = host.current!.process;
  const release = cluster.addStoreRule(({ process }) => (process === second ? { kind: "hold-request" } : undefined));
  cluster.run(500);
  first.process.wake();
  cluster.run(500);
  release();
  cluster.runUntilServing(host);
  cluster.run(500);
  cluster.produce(TOPIC, "b");
  cluster.kill(host);
  cluster.runUntil("the first process serves", () => first.broker !== undefined, 20_000);
  cluster.run(500);
  expect(cluster.fetch(TOPIC)).toEqual([["a", "b"]]);
});

test("partitions of a broker that has stopped cleanly do not wait for the takeover of another one", () => {
  const cluster = startCluster([{ kind: "mirror-s3" }, { kind: "mirror-s3" }]);
  const [killed, stopped] = cluster.hosts as [SimHost, SimHost];
  const { walId } = cluster.getRemoteWal(killed);
  cluster.kill(killed);
  cluster.brokers.drain(stopped);
  cluster.runUntil("the last broker has stopped", () => stopped.current === undefined);
  cluster.brokers.startBroker(killed);
  cluster.runUntil("the takeover has begun", () => cluster.image.getRemoteWal(walId)?.attempt !== undefined);
  cluster.brokers.lose(killed);
  cluster.brokers.startBroker(stopped);
  cluster.runUntilServing(stopped);
  expect(cluster.listOwners(TOPIC)).toEqual([1, 2]);
  cluster.runUntil("the takeover is repeated", () => listEvents(cluster, "broker.ended").length > 0);
  expectRecords(cluster);
});

test("a start waits for an outage of the bucket that begins when its former WAL has been evacuated", () => {
  const cluster = startCluster([{ kind: "mirror-s3" }]);
  const host = cluster.hosts[0]!;
  cluster.kill(host);
  cluster.brokers.startBroker(host);
  cluster.runUntil("the evacuation has begun", () => cluster.evacuators.length > 0);
  const starting = host.current!.process;
  const endOutage = cluster.addStoreRule(({ process }) => (process === starting ? { kind: "refuse" } : undefined));
  cluster.run(90_000);
  endOutage();
  cluster.runUntilServing(host);
  expectRecords(cluster);
});

test("a start does not wait for the evacuator of an earlier start that crashed with its host", () => {
  const cluster = startCluster([{ kind: "mirror-s3" }]);
  const host = cluster.hosts[0]!;
  const { walId } = cluster.getRemoteWal(host);
  cluster.brokers.crash(host);
  cluster.brokers.boot(host);
  cluster.runUntil("the first attempt has begun", () => cluster.image.getRemoteWal(walId)?.attempt !== undefined);
  cluster.brokers.crash(host);
  cluster.brokers.boot(host);
  cluster.runUntil("the host serves", () => host.current?.broker !== undefined, 5_000);
  cluster.run(500);
  expectRecords(cluster);
});
