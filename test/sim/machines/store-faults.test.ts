// Slow: `npm test` leaves this file to CI.
/** Brokers that answer pings, and cannot do some of their work on a bucket. All times are virtual. */

import { expect, test } from "bun:test";
import { listMarks } from "../../../src/metadata/balance/marks.ts";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import { fetchAll } from "../../support/raw-client.ts";
import type { HostSpec, SimHost, WalKindName } from "../world/sim-hosts.ts";
import { isOfLog, isOfSegment, isOfSide, isPut, type StoreFate, type StoreRequest } from "../world/store-rules.ts";
import { awaitTakeover, listEvents, TOPIC } from "./failure-scripts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";
import { SteadyProducer } from "./steady-clients.ts";

const TIMEOUT_MS = 300_000;
const BALANCED = ["auto.leader.rebalance.enable=true"];
const FOLDERS = { all: (_: StoreRequest) => true, wal: isOfSide, data: isOfSegment, meta: isOfLog };

function start(kind: WalKindName, count = 3, settings: readonly string[] = []): ScriptedHosts {
  const hosts = Array.from({ length: count }, (_, index): HostSpec => ({ kind, zone: `zone-${index}` }));
  const cluster = new ScriptedHosts({ hosts, settings, sizes: { uploadIntervalMs: 3_000, snapshotEverySlots: 100 } });
  cluster.faults.storeLatencyMs = 20;
  cluster.createTopic(1, TOPIC, count);
  return cluster;
}

/** Returns the function that ends the fault. */
function failPuts(cluster: ScriptedHosts, hosts: readonly SimHost[], isHit = FOLDERS.all, kind: "refuse" | "hold-request" = "refuse") {
  const isMeant = (request: StoreRequest): boolean => hosts.some(({ address }) => address === request.process.host);
  return cluster.addStoreRule((request): StoreFate | undefined =>
    isPut(request) && isMeant(request) && isHit(request) ? { kind } : undefined,
  );
}

function marksOf(cluster: ScriptedHosts, host: SimHost): readonly string[] {
  const broker = cluster.brokers.tryGetRegistration(host);
  return broker === undefined ? [] : listMarks(cluster.image, broker);
}

const problemsOf = (host: SimHost): string => host.current!.broker!.getReadinessProblems().map(toText).join("\n");
const impairmentsOf = (host: SimHost): string => host.current!.broker!.getImpairments().map(toText).join("\n");
const countTakeovers = (cluster: ScriptedHosts): number =>
  new Set(listEvents(cluster, "takeover.started").map(({ fields }) => fields.peer)).size;

function expectServed(cluster: ScriptedHosts, producer: SteadyProducer): void {
  cluster.runUntil("every partition is served", () => producer.listUnserved().length === 0, 10_000);
  producer.isPaused = true;
  cluster.run(1_000);
  for (const [partition, values] of cluster.fetch(TOPIC).entries())
    expect(values).toEqual(expect.arrayContaining(producer.acknowledged.get(partition)!));
  expect(cluster.history.findings).toEqual([]);
}

function restart(cluster: ScriptedHosts, host: SimHost): void {
  cluster.runUntil("it has ended", () => host.current === undefined);
  cluster.brokers.startBroker(host);
}

test.each([
  ["s3", "all", "refuse", 22_000],
  ["s3", "wal", "hold-request", 25_000],
  ["s3-second", "wal", "refuse", 22_000],
  ["mirror-second", "all", "hold-request", 28_000],
  ["mirror-s3", "data", "refuse", 55_000],
  ["peer", "all", "refuse", 55_000],
] as const)(
  "a broker with %s whose PUTs to %s meet %s is not ready, and is taken over",
  (kind, folder, fate, withinMs) => {
    const cluster = start(kind);
    const producer = new SteadyProducer(cluster, TOPIC);
    const victim = cluster.hosts[1]!;
    cluster.run(3_000);
    failPuts(cluster, [victim], FOLDERS[folder], fate);
    const beganMs = cluster.scheduler.nowMs;
    cluster.runUntil("it is not ready", () => problemsOf(victim).includes("cannot write to the object store"), 20_000);
    expect(cluster.createTopic(1, "later", 6)).not.toContain(2);
    awaitTakeover(cluster, 2);
    expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(withinMs);
    expectServed(cluster, producer);
    expect(["broker.cannot-write", "broker.yields"].map((name) => listEvents(cluster, name).length)).toEqual([1, 1]);
    expect(countTakeovers(cluster)).toBe(1);
  },
  TIMEOUT_MS,
);

test(
  "a mirror whose uploads fail yields as soon as its WAL is full",
  () => {
    const cluster = start("peer");
    failPuts(cluster, [cluster.hosts[1]!], isOfSegment);
    const partitions = [cluster.listOwners(TOPIC).indexOf(2)];
    new SteadyProducer(cluster, TOPIC, { partitions, everyMs: 100, valueBytes: 40_000 });
    expect(awaitTakeover(cluster, 2)).toBeLessThan(25_000);
    expect(listEvents(cluster, "wal.full").length).toBeGreaterThan(0);
  },
  TIMEOUT_MS,
);

test.each([
  ["s3", "all", "refuse"],
  ["s3", "wal", "hold-request"],
  ["peer", "data", "hold-request"],
] as const)(
  "with %s, PUTs to %s that meet %s on all brokers fence nobody, although one is idle and they recover 6 s apart",
  (kind, folder, fate) => {
    const cluster = start(kind);
    const producer = new SteadyProducer(cluster, TOPIC, { partitions: [0, 1] });
    const idle = cluster.hosts[cluster.listOwners(TOPIC)[2]! - 1]!;
    const busy = cluster.hosts.filter((host) => host !== idle);
    const ends = [[idle], busy].map((hosts) => failPuts(cluster, hosts, FOLDERS[folder], fate));
    cluster.run(50_000);
    expect(cluster.hosts.flatMap((host) => marksOf(cluster, host))).toEqual([]);
    // With its replica on a peer, a broker goes on acknowledging.
    for (const host of busy) expect(kind === "peer" ? impairmentsOf(host) : problemsOf(host)).toMatch(/has succeeded for|uploads wait/);
    if (kind === "peer") expect(busy.map(problemsOf)).toEqual(["", ""]);
    expect(listEvents(cluster, "work.stalled").length).toBeGreaterThanOrEqual(2);
    ends[0]!();
    cluster.run(6_000);
    ends[1]!();
    cluster.run(40_000);
    expect(countTakeovers(cluster)).toBe(0);
    expect([producer.listUnserved(), ...cluster.hosts.map(problemsOf)]).toEqual([[], "", "", ""]);
    expect(cluster.hosts.map(impairmentsOf)).toEqual(["", "", ""]);
  },
  TIMEOUT_MS,
);

test.each([
  [3_000, 1],
  [30_000, 0],
])(
  "if the others cannot write either for %d ms after a broker has yielded, there are %d takeovers",
  (forMs, count) => {
    const cluster = start("s3");
    const [first, victim, third] = cluster.hosts;
    new SteadyProducer(cluster, TOPIC, { partitions: [cluster.listOwners(TOPIC).indexOf(2)] });
    failPuts(cluster, [victim!], isOfSide);
    cluster.runUntil("it yields", () => listEvents(cluster, "broker.yields").length > 0);
    const end = failPuts(cluster, [first!, third!], isOfSide);
    cluster.run(forMs);
    end();
    cluster.run(Math.max(0, 12_000 - forMs));
    expect(countTakeovers(cluster)).toBe(count);
  },
  TIMEOUT_MS,
);

test(
  "a limit on the size of PUTs fences nobody if it hits all brokers, and is found if it hits one",
  () => {
    const cluster = start("s3");
    const isLarge = ({ bytes }: StoreRequest): boolean => bytes!.length > 20_000;
    const [first, victim, third] = cluster.hosts;
    const endForOthers = failPuts(cluster, [first!, third!], isLarge);
    failPuts(cluster, [victim!], isLarge);
    new SteadyProducer(cluster, TOPIC, { partitions: [cluster.listOwners(TOPIC).indexOf(2)], valueBytes: 30_000 });
    cluster.run(90_000);
    expect([countTakeovers(cluster), marksOf(cluster, victim!)]).toEqual([0, []]);
    endForOthers();
    expect(awaitTakeover(cluster, 2)).toBeLessThan(22_000);
    restart(cluster, victim!);
    cluster.run(45_000);
    expect(marksOf(cluster, victim!)).toEqual(["unwritable"]);
  },
  TIMEOUT_MS,
);

test(
  "a broker whose writes work again before its takeover stays, and loses its mark within 20 s, or after 60 s the second time",
  () => {
    const cluster = start("s3");
    const producer = new SteadyProducer(cluster, TOPIC);
    const victim = cluster.hosts[1]!;
    const measureHold = (): number => {
      const end = failPuts(cluster, [victim]);
      cluster.runUntil("it is suspected", () => cluster.image.getSuspicion(2) !== undefined);
      cluster.run(4_000);
      end();
      const endedMs = cluster.scheduler.nowMs;
      const isHeld = (): boolean => victim.current!.broker!.getWarnings().map(toText).join().includes("receives no partitions for");
      cluster.runUntil("its hold has begun", isHeld, 12_000);
      expect(problemsOf(victim)).toBe("");
      cluster.runUntil("the mark has ended", () => marksOf(cluster, victim).length === 0);
      expect(producer.listUnserved()).toEqual([]);
      return cluster.scheduler.nowMs - endedMs;
    };
    expect(measureHold()).toBeWithin(5_000, 20_000);
    expect(measureHold()).toBeWithin(60_000, 75_000);
    expect(countTakeovers(cluster)).toBe(0);
  },
  TIMEOUT_MS,
);

test.each(["refuse", "hold-request"] as const)(
  "an idle controller whose slots meet %s is replaced, goes on through the next one, and keeps its partitions",
  (fate) => {
    const cluster = start("device");
    const controllerId = cluster.image.controllerNodeId;
    const victim = cluster.hosts[controllerId - 1]!;
    failPuts(cluster, [victim], isOfLog, fate);
    const partition = cluster.listOwners(TOPIC).indexOf(controllerId);
    const producer = new SteadyProducer(cluster, TOPIC, { partitions: [partition] });
    const { topicId } = cluster.image.getTopic(TOPIC)!;
    const getCommitted = (): number => cluster.image.getPartitionState(topicId, partition)!.committedEndOffset;
    cluster.runUntil("its upload is committed", () => getCommitted() > 0, 25_000);
    expect(cluster.createTopic(controllerId, "later", 4)).not.toContain(controllerId);
    expect([problemsOf(victim), producer.listUnserved(), countTakeovers(cluster)]).toEqual(["", [], 0]);
  },
  TIMEOUT_MS,
);

test(
  "a fenced broker that still cannot upload begins marked, and receives nothing until it can",
  () => {
    const cluster = start("s3", 3, BALANCED);
    cluster.createTopic(1, "idle", 12);
    const producer = new SteadyProducer(cluster, TOPIC);
    const victim = cluster.hosts[1]!;
    const end = failPuts(cluster, [victim], isOfSegment);
    awaitTakeover(cluster, 2);
    restart(cluster, victim);
    cluster.runUntil("it has registered", () => cluster.brokers.tryGetRegistration(victim) !== undefined);
    expect(marksOf(cluster, victim)).toEqual(["unwritable"]);
    const { walId } = cluster.brokers.tryGetRegistration(victim)!;
    cluster.run(45_000);
    expect(problemsOf(victim)).toContain("cannot write");
    expect([cluster.image.countPartitionsOf(walId), countTakeovers(cluster)]).toEqual([0, 1]);
    end();
    cluster.runUntil("it is filled", () => cluster.image.hasPartitionsOf(walId), 50_000);
    cluster.brokers.drain(victim);
    restart(cluster, victim);
    cluster.runUntilServing(victim);
    expect(marksOf(cluster, victim)).toEqual([]);
    expectServed(cluster, producer);
  },
  TIMEOUT_MS,
);

test(
  "a fenced broker that still cannot write its WAL does not register",
  () => {
    const cluster = start("s3");
    new SteadyProducer(cluster, TOPIC);
    const victim = cluster.hosts[1]!;
    const end = failPuts(cluster, [victim], isOfSide);
    awaitTakeover(cluster, 2);
    restart(cluster, victim);
    cluster.run(15_000);
    expect([cluster.brokers.tryGetRegistration(victim), listEvents(cluster, "start.waiting").length]).toEqual([undefined, 1]);
    end();
    cluster.runUntilServing(victim);
  },
  TIMEOUT_MS,
);

test(
  "a new broker with a device alone that cannot upload is not filled, and a drain avoids it",
  () => {
    const cluster = start("device", 2, BALANCED);
    cluster.createTopic(1, "idle", 12);
    const newcomer = cluster.add({ kind: "device" });
    failPuts(cluster, [newcomer], isOfSegment);
    cluster.run(25_000);
    expect(marksOf(cluster, newcomer)).toEqual(["unwritable"]);
    cluster.brokers.drain(cluster.hosts[1]!);
    cluster.run(5_000);
    expect(new Set(cluster.listOwners("idle"))).toEqual(new Set([1]));
  },
  TIMEOUT_MS,
);

test(
  "a broker with a device alone that cannot upload serves on, and does not stop the balancer",
  () => {
    const cluster = start("device", 3, BALANCED);
    cluster.createTopic(1, "idle", 24);
    const producer = new SteadyProducer(cluster, TOPIC);
    failPuts(cluster, [cluster.hosts[0]!], isOfSegment);
    cluster.run(15_000);
    const count = cluster.listOwners("idle").filter((owner) => owner === 1).length;
    cluster.add({ kind: "device" });
    cluster.run(20_000);
    expect(cluster.listOwners("idle")).toContain(4);
    expect(cluster.listOwners("idle").filter((owner) => owner === 1)).toHaveLength(count);
    expect([producer.listUnserved(), listEvents(cluster, "partition.move-waits")]).toEqual([[], []]);
  },
  TIMEOUT_MS,
);

test(
  "a holder that cannot write loses its copies, so the loss of their owner is still survived",
  () => {
    const cluster = start("peer");
    const owner = cluster.hosts[0]!;
    const holder = cluster.brokers.tryFindHolder(owner)!;
    const producer = new SteadyProducer(cluster, TOPIC);
    failPuts(cluster, [holder], isOfSegment);
    cluster.runUntil("it has another holder", () => ![holder, undefined].includes(cluster.brokers.tryFindHolder(owner)), 20_000);
    cluster.brokers.lose(owner);
    expect(awaitTakeover(cluster, 1)).toBeLessThan(6_000);
    expectServed(cluster, producer);
  },
  TIMEOUT_MS,
);

test.each([1, 2])(
  "idle broker %d cannot write, and a takeover still ends, whichever broker is its first recovering broker",
  (sickId) => {
    const cluster = start("s3");
    const producer = new SteadyProducer(cluster, TOPIC, { partitions: [cluster.listOwners(TOPIC).indexOf(3)] });
    cluster.run(2_000);
    failPuts(cluster, [cluster.hosts[sickId - 1]!], (request) => !isOfLog(request));
    cluster.brokers.lose(cluster.hosts[2]!);
    expect(awaitTakeover(cluster, 3)).toBeLessThan(30_000);
    cluster.run(4_000);
    cluster.runUntil("the partition is served", () => producer.listUnserved().length === 0, 35_000);
  },
  TIMEOUT_MS,
);

test(
  "a fault that follows the partitions leaves the last broker running",
  () => {
    const cluster = start("s3", 2);
    const { topicId } = cluster.image.getTopic(TOPIC)!;
    const isOwners = ({ key }: StoreRequest): boolean =>
      cluster.hosts.some((host) => cluster.brokers.tryFindOwner({ topic: TOPIC, partition: 0 }) === host) &&
      key.includes(`/wal/${cluster.image.getPartitionState(topicId, 0)!.ownerWalId}/`);
    const isOfBroker = ({ process }: StoreRequest): boolean => !cluster.evacuators.includes(process);
    failPuts(cluster, cluster.hosts, (request) => isOfBroker(request) && isOwners(request));
    for (const host of cluster.hosts) host.isHeld = false;
    new SteadyProducer(cluster, TOPIC, { partitions: [0] });
    cluster.run(400_000);
    expect(countTakeovers(cluster)).toBeWithin(1, 5);
  },
  TIMEOUT_MS,
);

test.each([
  ["one broker", 1, 0],
  ["all brokers", 3, 2],
])(
  "when GETs of segment objects fail on %s, only a broker that is alone with that gives its partitions away",
  (_, sickCount, keptCount) => {
    const cluster = start("s3");
    const partition = cluster.listOwners(TOPIC).indexOf(1);
    cluster.produce(TOPIC, "a");
    expect(cluster.reassign(1, TOPIC, partition, 2)).toBe(0);
    const sick = [1, 0, 2].slice(0, sickCount).map((index) => cluster.hosts[index]!);
    const end = cluster.addStoreRule((request) =>
      isOfSegment(request) && request.operation.startsWith("get") && sick.some(({ address }) => address === request.process.host)
        ? { kind: "refuse" }
        : undefined,
    );
    const read = (): unknown =>
      cluster.ask(cluster.listOwners(TOPIC)[partition]!, (connection) =>
        fetchAll(connection, TOPIC, partition).then(
          ({ length }) => length,
          () => 0,
        ),
      );
    cluster.run(1_000);
    const endMs = cluster.scheduler.nowMs + 30_000;
    while (read() === 0 && cluster.scheduler.nowMs < endMs) cluster.run(500);
    expect(cluster.listOwners(TOPIC).filter((owner) => owner === 2)).toHaveLength(keptCount);
    expect(cluster.hosts.map((host) => problemsOf(host).includes("cannot read"))).toEqual([false, sickCount === 1, false]);
    end();
    expect(read()).toBe(1);
    cluster.runUntil("no mark is left", () => marksOf(cluster, sick[0]!).length === 0, 50_000);
  },
  TIMEOUT_MS,
);

test("a broker that is alone is not ready while its WAL cannot be written", () => {
  const cluster = start("s3", 1);
  const producer = new SteadyProducer(cluster, TOPIC);
  const end = failPuts(cluster, cluster.hosts, isOfSide);
  cluster.run(8_000);
  expect(problemsOf(cluster.hosts[0]!)).toMatch(/no write to the WAL's replica in the bucket has succeeded for \d s.*503/);
  end();
  cluster.run(3_000);
  expect(problemsOf(cluster.hosts[0]!)).toBe("");
  expectServed(cluster, producer);
});

test("a healthy cluster probes once for each broker that joins", () => {
  const cluster = start("s3");
  const requests: StoreRequest[] = [];
  cluster.addStoreRule((request) => void requests.push(request));
  new SteadyProducer(cluster, TOPIC);
  cluster.add({ kind: "s3" });
  cluster.run(20_000);
  expect(requests.filter((request) => isPut(request) && request.key.includes("/data/probe-"))).toHaveLength(1);
});
