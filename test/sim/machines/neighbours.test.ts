// Slow: `npm test` leaves this file to CI.
/** Three machines in three zones, with several brokers on each. A machine ends or fails as a whole. All times are virtual. */

import { afterEach, describe, expect, test } from "bun:test";
import { listMarks } from "../../../src/metadata/balance/marks.ts";
import type { HostSpec, SimHost, WalKindName } from "../world/sim-hosts.ts";
import { isPut } from "../world/store-rules.ts";
import { listEvents } from "./failure-scripts.ts";
import { ScriptedHosts, type ScriptedHostsOptions } from "./scripted-hosts.ts";
import { SteadyProducer } from "./steady-clients.ts";

const PARTITIONS = 24;
const TIMEOUT_MS = 300_000;

let cluster: ScriptedHosts;
afterEach(() => expect(cluster.history.findings).toEqual([]));

/** Returns the brokers of each machine. Each partition has one record, which is only in a WAL. */
function begin(kind: WalKindName, perMachine: number, options: Partial<ScriptedHostsOptions> = {}): readonly (readonly SimHost[])[] {
  const hosts = Array.from({ length: 3 * perMachine }, (_, index): HostSpec => {
    const machine = Math.floor(index / perMachine);
    return { kind, zone: `z${machine}`, beside: index % perMachine === 0 ? undefined : `host-${machine * perMachine + 1}` };
  });
  cluster = new ScriptedHosts({ hosts, readsNotices: true, settings: [`machine.brokers=${perMachine}`], ...options });
  cluster.createTopic(1, "orders", PARTITIONS);
  cluster.produce("orders", "a");
  return [...Map.groupBy(cluster.hosts, ({ bootId }) => bootId).values()];
}

/** From now on, collects each partition and each WAL replica that moves to one of these brokers. */
function watchArrivals(machine: readonly SimHost[]): readonly string[] {
  // Replicas spread out after the start.
  cluster.run(6_000);
  const nodeIds = machine.map((host) => cluster.getNodeId(host));
  const list = (): string[] => [
    ...cluster.listOwners("orders").flatMap((owner, partition) => (nodeIds.includes(owner) ? [`partition ${partition} on ${owner}`] : [])),
    ...[...cluster.image.remoteWals()].flatMap(({ walId, side: { place } }) =>
      place.kind === "peer" && nodeIds.includes(place.nodeId) ? [`replica ${walId} on ${place.nodeId}`] : [],
    ),
  ];
  const [before, arrivals] = [list(), [] as string[]];
  expect(before.some((each) => each.startsWith("replica"))).toBe(true);
  cluster.brokers.imageListeners.add(() => arrivals.push(...list().filter((each) => !before.includes(each) && !arrivals.includes(each))));
  return arrivals;
}

const hasLeft = (host: SimHost): boolean => cluster.brokers.tryGetRegistration(host) === undefined;
const getMarks = (host: SimHost) => listMarks(cluster.image, cluster.brokers.tryGetRegistration(host)!);

function expectRecords(): void {
  cluster.run(500);
  expect(cluster.fetch("orders")).toEqual(Array(PARTITIONS).fill(["a"]));
}

describe.each([0, 1])("nothing moves to a neighbour on machine %d", (index) => {
  test("when all its brokers drain", () => {
    const machine = begin("peer", 3)[index]!;
    const arrivals = watchArrivals(machine);
    for (const host of machine) cluster.brokers.drain(host);
    cluster.runUntil("all have ended", () => machine.every(({ current }) => current === undefined), 10_000);
    expect([arrivals, machine.map(({ hasStoppedCleanly }) => hasStoppedCleanly), cluster.evacuators]).toEqual([[], [true, true, true], []]);
    expectRecords();
  });

  test("when they read a spot notice a second apart", () => {
    const machine = begin("peer", 2)[index]!;
    const arrivals = watchArrivals(machine);
    machine[0]!.cloud.give("spot", 120_000);
    cluster.runUntil("the first is marked", () => getMarks(machine[0]!).includes("leaving"));
    cluster.run(200);
    machine[1]!.cloud.give("spot", 120_000);
    cluster.runUntil("both have left", () => machine.every(hasLeft), 15_000);
    expect(arrivals).toEqual([]);
    expectRecords();
  });
});

test("a broker that cannot read the notice is cordoned by its neighbour, until the notice is withdrawn", () => {
  const machine = begin("peer", 2)[1]!;
  const [noticed, unaware] = machine as [SimHost, SimHost];
  const [arrivals, nodeId] = [watchArrivals(machine), cluster.getNodeId(noticed)];
  noticed.cloud.give("spot", 120_000);
  cluster.runUntil("it is empty", () => !cluster.listOwners("orders").includes(nodeId), 10_000);
  expect([arrivals, getMarks(unaware)]).toEqual([[], ["notice"]]);
  noticed.cloud.withdraw();
  cluster.runUntil("no mark is left", () => machine.flatMap(getMarks).length === 0, 5_000);
  expectRecords();
});

test.each(["peer", "auto", "s3"] as const)(
  "a lost machine with four brokers and %s is taken over",
  (kind) => {
    const [machine] = begin(kind, 4);
    const nodeIds = machine!.map((host) => cluster.getNodeId(host));
    for (const host of machine!) cluster.brokers.lose(host);
    cluster.runUntil(
      "its partitions have new leaders",
      () => !cluster.listOwners("orders").some((owner) => nodeIds.includes(owner)),
      6_000,
    );
    expectRecords();
  },
  TIMEOUT_MS,
);

test.each(["s3", "peer"] as const)(
  "a machine with four brokers and %s that cannot write to the bucket is taken over",
  (kind) => {
    const machine = begin(kind, 4, { sizes: { uploadIntervalMs: 3_000 } })[1]!;
    const nodeIds = machine.map((host) => cluster.getNodeId(host));
    const producer = new SteadyProducer(cluster, "orders");
    const isHit = (address: string): boolean => machine.some((host) => host.address === address);
    cluster.addStoreRule((request) => (isPut(request) && isHit(request.process.host) ? { kind: "refuse" } : undefined));
    const isEmpty = (): boolean => !cluster.listOwners("orders").some((owner) => nodeIds.includes(owner));
    cluster.runUntil("its partitions have new leaders", isEmpty, kind === "s3" ? 30_000 : 65_000);
    cluster.runUntil("every partition is served", () => producer.listUnserved().length === 0, 10_000);
    expect(new Set(listEvents(cluster, "takeover.started").map(({ fields }) => fields.peer))).toEqual(new Set(nodeIds));
  },
  TIMEOUT_MS,
);

test.each(["peer", "auto"] as const)("with %s, replicas that went to the first broker of a machine spread out", (kind) => {
  begin(kind, 3, { fastZones: [] });
  const holders = () => cluster.hosts.map((host) => cluster.brokers.tryFindHolder(host));
  const isSpread = () => new Set(cluster.hosts.map((host, index) => `${host.bootId} ${holders()[index]?.name}`)).size === 9;
  cluster.runUntil("no holder has two replicas of one machine", isSpread, 15_000);
  cluster.run(500);
  const changes = listEvents(cluster, "wal.side-changed").length;
  cluster.run(20_000);
  expect(listEvents(cluster, "wal.side-changed")).toHaveLength(changes);
  expectRecords();
});

test("a machine is ready when all its brokers are", () => {
  const [first, second] = begin("s3", 2)[1] as [SimHost, SimHost];
  const ask = (): readonly string[] | undefined => {
    let problems: readonly string[] | undefined;
    first.current!.process.post(0, "ask", async () => {
      problems = await first.current!.broker!.machine.listProblems();
    });
    cluster.runUntil("it has responded", () => problems !== undefined);
    return problems;
  };
  const missing = "other brokers of this machine are not ready: 1 of 1";
  expect(ask()).toEqual([]);
  second.cloud.give("spot", 120_000);
  cluster.runUntil("it is marked", () => getMarks(second).includes("leaving"));
  expect(ask()).toEqual([missing, expect.stringMatching(/^broker 4: the broker is leaving/)]);
  cluster.runUntil("it has left", () => hasLeft(second), 15_000);
  cluster.run(500);
  expect(ask()).toEqual([missing]);
});
