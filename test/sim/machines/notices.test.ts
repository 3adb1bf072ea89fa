// Slow: `npm test` leaves this file to CI.
/** A cloud announces the end of hosts, in the scripted world. */

import { afterEach, describe, expect, test } from "bun:test";
import { listMarks, type Mark } from "../../../src/metadata/balance/marks.ts";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import { readMetadata } from "../../support/raw-client.ts";
import type { HostSpec, SimHost, WalKindName } from "../world/sim-hosts.ts";
import { ScriptedHosts, type ScriptedHostsOptions } from "./scripted-hosts.ts";

const PARTITIONS = 12;
/** An idle partition has 10 kB of work, so all of them overload one such broker, and not two. */
const SMALL = ["broker.capacity=100000"];

let cluster: ScriptedHosts;
afterEach(() => expect(cluster.history.findings).toEqual([]));

const hostsOf = (kind: WalKindName, count: number): HostSpec[] =>
  Array.from({ length: count }, (_, index) => ({ kind, zone: `z${index}` }));

/** Each partition has one record, which is only in a WAL. */
function begin(hosts: readonly HostSpec[], options: Partial<ScriptedHostsOptions> = {}): readonly [SimHost, SimHost, SimHost] {
  cluster = new ScriptedHosts({ hosts, readsNotices: true, ...options });
  cluster.createTopic(1, "orders", PARTITIONS);
  cluster.produce("orders", "a");
  return cluster.hosts as [SimHost, SimHost, SimHost];
}

const listEvents = ({ address }: SimHost, name: string) =>
  cluster.events.filter(({ process, event }) => process.host === address && event === name);
const runUntilLogged = (host: SimHost, name: string, withinMs: number): void =>
  cluster.runUntil(`${host.name} logs ${name}`, () => listEvents(host, name).length > 0, withinMs);
const getMarks = (host: SimHost): readonly Mark[] => listMarks(cluster.image, cluster.brokers.tryGetRegistration(host)!);
const getProblems = (host: SimHost): readonly string[] => host.current!.broker!.getReadinessProblems().map(toText);
const countOwned = (nodeId: number): number => cluster.listOwners("orders").filter((owner) => owner === nodeId).length;
const isRegistered = (host: SimHost): boolean => cluster.brokers.tryGetRegistration(host) !== undefined;

/** It is empty within that time, and still answers its clients for some seconds. */
function runUntilLeft(host: SimHost, withinMs: number): void {
  const nodeId = cluster.getNodeId(host);
  cluster.runUntil(`${host.name} is empty`, () => countOwned(nodeId) === 0, withinMs);
  cluster.run(5_000);
  expect(listEvents(host, "broker.draining")).toEqual([]);
  runUntilLogged(host, "broker.held", 2_500);
}

function expectRecords(...values: string[]): void {
  cluster.run(500);
  expect(cluster.fetch("orders")).toEqual(Array(PARTITIONS).fill(values));
}

describe("clients keep no address that is about to vanish", () => {
  const listNamed = (host: SimHost) => {
    const { brokers, controllerId } = cluster.ask(host, (connection) => readMetadata(connection, []));
    const nodeIds = brokers.map(({ nodeId }) => nodeId).sort();
    expect(nodeIds).toContain(controllerId);
    return nodeIds;
  };

  test("Metadata names a broker that leaves only while it has partitions", () => {
    const hosts = begin(hostsOf("s3", 3));
    const nodeId = cluster.image.controllerNodeId;
    const leaver = hosts[nodeId - 1]!;
    leaver.cloud.give("spot", 120_000);
    cluster.runUntil("it is marked", () => getMarks(leaver).includes("leaving"));
    cluster.run(500);
    for (const host of hosts) expect(listNamed(host)).toEqual([1, 2, 3]);
    cluster.runUntil("it is empty", () => countOwned(nodeId) === 0);
    cluster.run(500);
    for (const host of hosts) expect(listNamed(host)).toEqual([1, 2, 3].filter((other) => other !== nodeId));
    expect(isRegistered(leaver)).toBe(true);
  });

  test("it names empty brokers if all of them leave", () => {
    cluster = new ScriptedHosts({ hosts: hostsOf("s3", 2), readsNotices: true });
    for (const host of cluster.hosts) host.cloud.give("spot", 120_000);
    cluster.runUntil("both are marked", () => cluster.hosts.every((host) => getMarks(host).includes("leaving")));
    cluster.run(500);
    expect(listNamed(cluster.hosts[0]!)).toEqual([1, 2]);
  });
});

describe("several brokers at once", () => {
  test.each(["s3", "peer", "device"] as const)("two of three with %s hand everything to the third, and nothing to each other", (kind) => {
    const [first, second] = begin(hostsOf(kind, 3));
    const before = cluster.listOwners("orders");
    const strays: number[] = [];
    cluster.brokers.imageListeners.add(() => {
      strays.push(...cluster.listOwners("orders").filter((owner, partition) => owner !== 3 && owner !== before[partition]));
    });
    for (const host of [first, second]) host.cloud.give("spot", 120_000);
    cluster.runUntil("both have left", () => !isRegistered(first) && !isRegistered(second), 10_000);
    expect([countOwned(3), strays]).toEqual([PARTITIONS, []]);
    for (const host of [first, second]) cluster.brokers.lose(host);
    expectRecords("a");
    expect(cluster.evacuators).toEqual([]);
  });

  test("what a broker has received before its own notice leaves with the rest", () => {
    const [first, second] = begin(hostsOf("s3", 3));
    first.cloud.give("spot", 120_000);
    cluster.runUntil("the second has received some", () => countOwned(2) > PARTITIONS / 3, 10_000);
    second.cloud.give("spot", 120_000);
    runUntilLogged(second, "broker.held", 10_000);
    expect(countOwned(3)).toBe(PARTITIONS);
    expectRecords("a");
  });
});

describe("while the others would be overloaded", () => {
  function beginWaiting(): SimHost {
    const [first] = begin(hostsOf("s3", 2), { settings: SMALL });
    cluster.run(15_000);
    first.cloud.give("spot", 120_000);
    cluster.run(20_000);
    expect(listEvents(first, "broker.leave-waits").map(({ fields }) => fields.cause)).toEqual(["overload"]);
    expect([countOwned(1), getMarks(first)]).toEqual([PARTITIONS / 2, ["leaving"]]);
    expect(getProblems(first)).toEqual([expect.stringContaining("the broker is leaving: spot")]);
    cluster.produce("orders", "b");
    return first;
  }

  test("it serves until a new broker has joined", () => {
    const first = beginWaiting();
    cluster.add({ kind: "s3" });
    runUntilLeft(first, 5_000);
    expect([countOwned(1), countOwned(3) > 0]).toEqual([0, true]);
    expectRecords("a", "b");
  });

  test("it leaves when a minute is left", () => {
    const first = beginWaiting();
    cluster.run(35_000);
    expect(countOwned(1)).toBe(PARTITIONS / 2);
    runUntilLeft(first, 8_000);
    expectRecords("a", "b");
  });

  test("SIGTERM ends the wait, and the process", () => {
    const first = beginWaiting();
    cluster.brokers.drain(first);
    cluster.runUntil("it has ended", () => first.current === undefined, 2_000);
    cluster.run(2_000);
    expect([first.current, countOwned(2)]).toEqual([undefined, PARTITIONS]);
    expectRecords("a", "b");
  });

  test("a withdrawn notice makes it an ordinary broker again, also if the bucket is down just then", () => {
    const first = beginWaiting();
    const endOutage = cluster.addStoreRule(() => ({ kind: "refuse" }));
    first.cloud.withdraw();
    cluster.run(8_000);
    endOutage();
    cluster.run(100_000);
    expect([getMarks(first), getProblems(first), countOwned(1)]).toEqual([[], [], PARTITIONS / 2]);
    expect(cluster.createTopic(2, "later", 2)).toContain(1);
    expectRecords("a", "b");
  });
});

describe("if nobody can receive", () => {
  test.each(["s3", "peer", "device"] as const)(
    "all brokers with %s serve until 15 s are left, and a new one continues from zero",
    (kind) => {
      const hosts = begin(hostsOf(kind, 2));
      for (const host of hosts) host.cloud.give("spot", 40_000);
      cluster.run(20_000);
      expect([countOwned(1), countOwned(2)]).toEqual([PARTITIONS / 2, PARTITIONS / 2]);
      cluster.produce("orders", "b");
      for (const host of hosts) runUntilLogged(host, "broker.held", 12_000);
      for (const host of hosts) cluster.brokers.lose(host);
      cluster.run(30_000);
      const next = cluster.add({ kind });
      cluster.runUntil("it owns all", () => isRegistered(next) && countOwned(cluster.getNodeId(next)) === PARTITIONS, 10_000);
      cluster.runUntilServing(next);
      cluster.run(500);
      cluster.produce("orders", "c");
      expectRecords("a", "b", "c");
    },
  );

  test("it leaves as soon as somebody joins", () => {
    const [only] = begin(hostsOf("s3", 1));
    only.cloud.give("spot", 120_000);
    cluster.run(5_000);
    expect(listEvents(only, "broker.leave-waits").map(({ fields }) => fields.cause)).toEqual(["no-receiver"]);
    cluster.add({ kind: "s3" });
    runUntilLeft(only, 5_000);
    expectRecords("a");
  });

  test("a broker that is no cluster stays ready, and uploads everything in time", () => {
    const settings = ["cluster.brokers=one"];
    const [only] = begin([{ kind: "device", settings }]);
    only.current!.process.wallOffsetMs = 0;
    only.cloud.give("spot", 30_000);
    cluster.run(10_000);
    expect([getProblems(only), getMarks(only)]).toEqual([[], []]);
    expect(only.current!.broker!.getWarnings().map(toText)).toEqual([expect.stringContaining("the broker is leaving")]);
    runUntilLogged(only, "broker.held", 8_000);
    cluster.brokers.lose(only);
    cluster.runUntilServing(cluster.add({ kind: "device", settings }));
    expectRecords("a");
  });

  test("a pause of the machine stops no broker", () => {
    const [only] = begin(hostsOf("s3", 1));
    only.cloud.give("pause", 10_000);
    cluster.run(20_000);
    expect([getProblems(only), listEvents(only, "broker.draining")]).toEqual([[], []]);
  });
});

describe("the process after a notice", () => {
  test("it is held, also after a restart, until the notice has been gone for 60 s", () => {
    const [first] = begin(hostsOf("s3", 2));
    first.cloud.give("scale-in", 60_000);
    runUntilLogged(first, "broker.held", 10_000);
    cluster.kill(first);
    cluster.brokers.startBroker(first);
    cluster.run(70_000);
    expect([listEvents(first, "broker.held").length, isRegistered(first)]).toEqual([2, false]);
    first.cloud.withdraw();
    cluster.run(59_000);
    expect(isRegistered(first)).toBe(false);
    cluster.runUntil("it serves again", () => first.current?.broker !== undefined, 6_000);
    // Another broker tries its address first.
    cluster.run(200);
    expect([getMarks(first), getProblems(first)]).toEqual([[], []]);
  });

  test("it is held although the metadata service has stopped answering", () => {
    const [first] = begin(hostsOf("s3", 2));
    first.cloud.give("spot", 120_000);
    runUntilLogged(first, "broker.leaving", 2_000);
    first.cloud.hangs = true;
    runUntilLogged(first, "broker.held", 10_000);
    cluster.run(30_000);
    expect(isRegistered(first)).toBe(false);
  });

  test("a start waits for a hanging metadata service for a second at most", () => {
    begin(hostsOf("s3", 1));
    const next = cluster.add({ kind: "s3" });
    next.cloud.hangs = true;
    cluster.runUntil("it is registered", () => isRegistered(next), 1_900);
  });
});

describe("other notices", () => {
  test("a recommendation makes a broker avoided, and nothing moves", () => {
    const [first] = begin(hostsOf("s3", 2));
    first.cloud.give("rebalance", 20_000);
    cluster.run(3_000);
    expect([getMarks(first), getProblems(first), countOwned(1)]).toEqual([["notice"], [], PARTITIONS / 2]);
    expect(cluster.createTopic(1, "later", 2)).toEqual([2, 2]);
    cluster.run(30_000);
    expect(getMarks(first)).toEqual([]);
  });

  test.each(["maintenance", "pause"] as const)("a broker leaves a minute before %s", (kind) => {
    const [first] = begin(hostsOf("s3", 2));
    first.cloud.give(kind, 80_000);
    cluster.run(18_000);
    expect([getMarks(first), getProblems(first)]).toEqual([[], []]);
    runUntilLeft(first, 10_000);
    expectRecords("a");
  });

  test("SIGTERM sets the mark too", () => {
    const [first] = begin(hostsOf("s3", 2));
    cluster.brokers.drain(first);
    cluster.runUntil("it is marked", () => isRegistered(first) && getMarks(first).includes("leaving"), 2_000);
  });
});

describe("no safety rule rests on a notice", () => {
  test.each(["s3", "peer"] as const)("a host with %s is lost while its metadata service hangs", (kind) => {
    const [first] = begin(hostsOf(kind, 3));
    first.cloud.hangs = true;
    first.cloud.give("spot", 5_000);
    cluster.run(5_000);
    expect([listEvents(first, "cloud.unreadable").length, getMarks(first)]).toEqual([1, []]);
    cluster.brokers.lose(first);
    cluster.runUntil("it is taken over", () => countOwned(1) === 0, 15_000);
    expectRecords("a");
  });

  test.each(["s3", "peer"] as const)("the bucket is down from the notice until a host with %s is lost", (kind) => {
    const [first] = begin(hostsOf(kind, 3));
    const endOutage = cluster.addStoreRule(() => ({ kind: "refuse" }));
    first.cloud.give("spot", 30_000);
    cluster.run(30_000);
    cluster.brokers.lose(first);
    expect(countOwned(1)).toBe(PARTITIONS / 3);
    endOutage();
    cluster.runUntil("it is taken over", () => countOwned(1) === 0, 60_000);
    expectRecords("a");
  });

  test("a broker leaves when the bucket returns in time", () => {
    const [first] = begin(hostsOf("peer", 3));
    const endOutage = cluster.addStoreRule(() => ({ kind: "refuse" }));
    first.cloud.give("spot", 120_000);
    cluster.run(30_000);
    cluster.produce("orders", "b");
    endOutage();
    runUntilLogged(first, "broker.held", 30_000);
    expect([countOwned(1), cluster.evacuators]).toEqual([0, []]);
    expectRecords("a", "b");
  });
});
