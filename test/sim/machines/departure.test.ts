// Slow: `npm test` leaves this file to CI.
/** A broker is stopped while it moves partitions, in the scripted world. */
import { describe, expect, test } from "bun:test";
import { hasLeft } from "../../../src/metadata/broker-status.ts";
import { readMetadata } from "../../support/raw-client.ts";
import { isOfLog, isOfSide } from "../world/store-rules.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

test.each([
  ["succeeds", 1_000],
  ["fails", 2_500],
])("a drain waits for a move that is under way and then %s", (_outcome, heldMs) => {
  const cluster = new ScriptedHosts({ hosts: ["a", "b"].map((zone) => ({ kind: "s3", zone })) });
  const partition = cluster.createTopic(1, "busy", 2).indexOf(1);
  cluster.produce("busy", "a");
  cluster.createTopic(1, "idle", 2);
  const { promise: until, resolve: release } = Promise.withResolvers<void>();
  const endHold = cluster.addStoreRule((request) =>
    request.bytes === undefined || isOfLog(request) || isOfSide(request) ? undefined : { kind: "hold-request", until },
  );
  expect(cluster.reassign(1, "busy", partition, 2)).toBe(0);
  cluster.run(100);
  cluster.brokers.drain(cluster.hosts[0]!);
  cluster.run(heldMs);
  endHold();
  release();
  cluster.runUntil("broker 1 has ended", () => cluster.hosts[0]!.current === undefined);
  expect([...cluster.listOwners("busy"), ...cluster.listOwners("idle")]).toEqual([2, 2, 2, 2]);
  expect(hasLeft(cluster.image.getBroker(1)!)).toBe(true);
  expect([cluster.fetch("busy"), cluster.evacuators, cluster.history.findings]).toEqual([[["a"], ["a"]], [], []]);
});

describe("drain.linger.ms", () => {
  function begin(count: number, ...settings: string[]): ScriptedHosts {
    const hosts = ["a", "b"].slice(0, count).map((zone) => ({ kind: "s3", zone }) as const);
    const cluster = new ScriptedHosts({ hosts, settings: ["drain.linger.ms=8000", ...settings] });
    cluster.createTopic(1, "orders", 4);
    cluster.produce("orders", "a");
    cluster.brokers.drain(cluster.hosts[0]!);
    return cluster;
  }

  function expectEnd(cluster: ScriptedHosts, withinMs: number): void {
    cluster.runUntil("broker 1 has ended", () => cluster.hosts[0]!.current === undefined, withinMs);
    const stopped = cluster.events.filter(({ event }) => event === "broker.stopped");
    expect(stopped[0]?.message).toBe("all records are in the object store");
    expect(cluster.history.findings).toEqual([]);
  }

  test("the empty broker sends its clients to the other one for so long", () => {
    const cluster = begin(2);
    cluster.run(7_500);
    const { brokers, topics } = cluster.ask(cluster.hosts[0]!, (connection) => readMetadata(connection, ["orders"]));
    expect(brokers.map(({ nodeId }) => nodeId)).toEqual([2]);
    expect(topics[0]?.partitions.map(({ leaderId }) => leaderId)).toEqual([2, 2, 2, 2]);
    expectEnd(cluster, 2_000);
    expect(hasLeft(cluster.image.getBroker(1)!)).toBe(true);
  });

  test("it leaves the drain enough time", () => expectEnd(begin(2, "drain.timeout.ms=5000"), 3_000));

  test("a single broker does not wait", () => expectEnd(begin(1), 1_000));

  test("the wait ends when the last other broker drains too", () => {
    const cluster = begin(2);
    cluster.run(2_000);
    cluster.brokers.drain(cluster.hosts[1]!);
    expectEnd(cluster, 1_500);
  });
});
