// Slow: `npm test` leaves this file to CI.
/** Brokers that clients cannot reach, and healthy brokers whose clients stop. All times are virtual. */

import { expect, test } from "bun:test";
import { listMarks } from "../../../src/metadata/balance/marks.ts";
import { MARK_ORDER } from "../../../src/protocol/balance-report.ts";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
} from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { SimHost } from "../world/sim-hosts.ts";
import { describeCluster, listEvents, onBuckets, TOPIC } from "./failure-scripts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";
import { SteadyProducer } from "./steady-clients.ts";

const TIMEOUT_MS = 300_000;

function start(brokerCount: number, partitionCount: number, isBalanced = true): ScriptedHosts {
  const settings = [`auto.leader.rebalance.enable=${isBalanced}`];
  const sizes = { uploadIntervalMs: 10_000, snapshotEverySlots: 100 };
  const cluster = new ScriptedHosts({ hosts: onBuckets(brokerCount), settings, sizes });
  cluster.createTopic(1, TOPIC, partitionCount);
  return cluster;
}

function joinShut(cluster: ScriptedHosts, how: "refuse" | "drop" = "refuse"): SimHost {
  const host = cluster.add({ kind: "s3" });
  cluster.network.shutOutClients(host.address, how);
  cluster.runUntilServing(host);
  return host;
}

const marksOf = (cluster: ScriptedHosts, host: SimHost) => listMarks(cluster.image, cluster.brokers.tryGetRegistration(host)!);
const countOwned = (cluster: ScriptedHosts, nodeId: number, topic = TOPIC): number =>
  cluster.listOwners(topic).filter((owner) => owner === nodeId).length;
const listMarkings = (cluster: ScriptedHosts) => listEvents(cluster, "broker.marked").map(({ fields }) => fields.mark);

function awaitVerdict(cluster: ScriptedHosts, host: SimHost, withinMs: number): void {
  cluster.runUntil("it is unreachable", () => marksOf(cluster, host).includes("unreachable"), withinMs);
  cluster.run(4_000);
}

test.each(["refuse", "drop"] as const)(
  "a broker that joins and whose clients meet %s returns what it got, says why, and gets no more after a second failure",
  (how) => {
    const cluster = start(2, 12);
    const producer = new SteadyProducer(cluster, TOPIC);
    cluster.run(12_000);
    const newcomer = joinShut(cluster, how);
    cluster.runUntil("it has partitions", () => countOwned(cluster, 3) > 0);
    cluster.runUntil("it has given them back", () => countOwned(cluster, 3) === 0, 14_000);
    awaitVerdict(cluster, newcomer, 8_000);
    cluster.runUntil("it has failed twice", () => listEvents(cluster, "broker.unreachable").length === 2, 35_000);
    awaitVerdict(cluster, newcomer, 1_000);
    expect(listEvents(cluster, "broker.unreachable")[0]?.fields).toMatchObject({ addresses: `PLAINTEXT://${newcomer.address}:9092` });
    expect(newcomer.current!.broker!.getReadinessProblems().map(toText).join()).toContain("clients do not reach this broker");
    expect(describeCluster(cluster, 1).brokers).toEqual([1, 2]);
    expect(cluster.createTopic(1, "later", 6)).not.toContain(3);
    expect(cluster.reassign(1, TOPIC, 0, 3)).toBe(ErrorCodes.INVALID_REPLICA_ASSIGNMENT);
    cluster.brokers.drain(cluster.hosts[1]!);
    cluster.run(30_000);
    expect([countOwned(cluster, 1), producer.listUnserved()]).toEqual([12, []]);
    expect(listMarkings(cluster).filter((mark) => mark !== "leaving")).toEqual(["unreachable", "unreachable"]);
  },
  TIMEOUT_MS,
);

test(
  "it is tried again after 10 s, then after 40 s, and at once after undrain",
  () => {
    const cluster = start(1, 4);
    const producer = new SteadyProducer(cluster, TOPIC, { everyMs: 1_500 });
    cluster.run(12_000);
    const newcomer = joinShut(cluster);
    cluster.runUntil("it has failed twice", () => listEvents(cluster, "broker.unreachable").length === 2, 70_000);
    const [first, second] = listEvents(cluster, "broker.unreachable");
    expect(second!.atMs - first!.atMs).toBeGreaterThan(10_000);
    expect(second!.message).toContain("in 40 s");
    cluster.run(2_000);
    cluster.network.admitClients(newcomer.address);
    const unknownTaggedFields = MARK_ORDER.write({ nodeId: 2, isKeptEmpty: false });
    const request = newAlterPartitionReassignmentsRequest({ topics: [], timeoutMs: 4_000, unknownTaggedFields });
    cluster.ask(1, (connection) => connection.request(alterPartitionReassignmentsApi, 0, request));
    cluster.run(25_000);
    expect([countOwned(cluster, 2), marksOf(cluster, newcomer), producer.listUnserved()]).toEqual([2, [], []]);
  },
  TIMEOUT_MS,
);

test(
  "a healthy broker whose clients stop at the move stays ready, raises no alarm, and is filled again",
  () => {
    const cluster = start(2, 12);
    const producer = new SteadyProducer(cluster, TOPIC);
    cluster.run(12_000);
    const newcomer = joinShut(cluster);
    cluster.runUntil("it has partitions", () => countOwned(cluster, 3) > 0);
    producer.isPaused = true;
    cluster.network.admitClients(newcomer.address);
    const isReady = (): boolean => newcomer.current!.broker!.getReadinessProblems().length === 0;
    cluster.runUntil("it is cleared", () => !isReady() || listEvents(cluster, "broker.clients-quiet").length > 0);
    cluster.run(60_000);
    expect([isReady(), listMarkings(cluster), marksOf(cluster, newcomer)]).toEqual([true, [], []]);
    expect(countOwned(cluster, 3)).toBeGreaterThanOrEqual(3);
  },
  TIMEOUT_MS,
);

test.each([
  ["steady", 500, false],
  ["slow", 14_000, false],
  ["stopped before the move", 500, true],
])(
  "a healthy broker whose clients are %s keeps what it gets",
  (_, everyMs, hasStopped) => {
    const cluster = start(2, 6);
    const producer = new SteadyProducer(cluster, TOPIC, { everyMs });
    cluster.run(45_000);
    producer.isPaused = hasStopped;
    cluster.run(4_000);
    cluster.add({ kind: "s3" });
    cluster.run(60_000);
    expect([countOwned(cluster, 3), listMarkings(cluster)]).toEqual([2, []]);
  },
  TIMEOUT_MS,
);

test(
  "a broker that other clients reach on the same listener is never marked, and keeps its partitions",
  () => {
    const cluster = start(2, 2);
    cluster.createTopic(1, "paused", 2);
    const partition = cluster.listOwners("paused").indexOf(1);
    new SteadyProducer(cluster, TOPIC);
    const paused = new SteadyProducer(cluster, "paused", { partitions: [partition] });
    cluster.run(25_000);
    paused.isPaused = true;
    cluster.reassign(1, "paused", partition, 2);
    cluster.run(20_000);
    paused.isPaused = false;
    cluster.run(30_000);
    expect([cluster.listOwners("paused")[partition], listMarkings(cluster), listEvents(cluster, "broker.misses-clients")]).toEqual([
      2,
      [],
      [],
    ]);
  },
  TIMEOUT_MS,
);

/** Each topic has one partition. The one of broker 3 has no producer. */
function startThreeProducers() {
  const cluster = start(3, 1, false);
  const owners = { moved: 1, other: 1, kept: 2, lost: 3 };
  for (const [topic, owner] of Object.entries(owners)) {
    cluster.createTopic(1, topic, 1);
    cluster.reassign(1, topic, 0, owner);
  }
  const producers = ["moved", "other", "kept"].map((topic) => new SteadyProducer(cluster, topic));
  cluster.run(25_000);
  return { cluster, producers };
}

test(
  "clients that pause because another broker has failed are not taken for the end of the load",
  () => {
    const { cluster, producers } = startThreeProducers();
    const [moved, other] = producers;
    cluster.network.shutOutClients(cluster.hosts[1]!.address, "refuse");
    cluster.reassign(1, "moved", 0, 2);
    other!.isPaused = true;
    cluster.brokers.lose(cluster.hosts[2]!);
    cluster.run(14_000);
    expect(cluster.listOwners("moved")).toEqual([2]);
    other!.isPaused = false;
    cluster.run(20_000);
    expect([cluster.listOwners("moved"), moved!.listUnserved()]).toEqual([[1], []]);
  },
  TIMEOUT_MS,
);

test.each([
  ["keeps the partition if the load has ended", false],
  ["returns the partition once if only some clients resume", true],
])(
  "a healthy broker whose clients stop while another one fails is not marked, and %s",
  (_, doOthersResume) => {
    const { cluster, producers } = startThreeProducers();
    for (const producer of producers) producer.isPaused = true;
    cluster.reassign(1, "moved", 0, 2);
    cluster.brokers.lose(cluster.hosts[2]!);
    cluster.run(14_000);
    producers[1]!.isPaused = !doOthersResume;
    cluster.run(60_000);
    const returns = doOthersResume ? 1 : 0;
    expect(["broker.misses-clients", "broker.clients-quiet"].map((name) => listEvents(cluster, name).length)).toEqual([returns, returns]);
    for (const producer of producers) producer.isPaused = false;
    cluster.run(10_000);
    expect([cluster.listOwners("moved"), listMarkings(cluster)]).toEqual([[doOthersResume ? 1 : 2], []]);
    expect(producers.flatMap((producer) => producer.listUnserved())).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "a broker that advertises the address of another one is marked at once, and receives nothing until that one has left",
  () => {
    const cluster = start(2, 6);
    const producer = new SteadyProducer(cluster, TOPIC);
    const [first] = cluster.hosts;
    const twin = cluster.add({ kind: "s3", settings: [`advertised.listeners=PLAINTEXT://${first!.address}:9092`] });
    cluster.runUntilServing(twin);
    cluster.run(30_000);
    expect([countOwned(cluster, 3), listMarkings(cluster), producer.listUnserved()]).toEqual([0, ["unreachable"], []]);
    expect(twin.current!.broker!.getReadinessProblems().map(toText).join()).toContain("has the advertised address of broker 1");
    producer.isPaused = true;
    cluster.brokers.drain(first!);
    cluster.runUntil("its mark has ended", () => listMarks(cluster.image, cluster.image.getBroker(3)!).length === 0, 15_000);
  },
  TIMEOUT_MS,
);

test(
  "a move is checked although the brokers lose their connection when it happens",
  () => {
    const cluster = start(2, 2, false);
    const producer = new SteadyProducer(cluster, TOPIC);
    const [giver, victim] = cluster.hosts;
    const partition = cluster.listOwners(TOPIC).indexOf(1);
    cluster.run(4_000);
    cluster.network.shutOutClients(victim!.address, "refuse");
    cluster.run(10_000);
    cluster.reassign(1, TOPIC, partition, 2);
    cluster.runUntil("it has moved", () => cluster.listOwners(TOPIC)[partition] === 2);
    cluster.network.cutOneWay(giver!.address, victim!.address, cluster.scheduler.nowMs + 600);
    cluster.run(500);
    cluster.network.resetBetween(giver!.address, victim!.address);
    awaitVerdict(cluster, victim!, 30_000);
    expect(producer.listUnserved()).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "clients that came before a move do not prove that the listener still works",
  () => {
    const cluster = start(2, 4, false);
    const producer = new SteadyProducer(cluster, TOPIC);
    const victim = cluster.hosts[1]!;
    cluster.run(12_000);
    cluster.network.shutOutClients(victim.address, "refuse");
    expect(cluster.reassign(1, TOPIC, cluster.listOwners(TOPIC).indexOf(1), 2)).toBe(ErrorCodes.NONE);
    awaitVerdict(cluster, victim, 20_000);
    expect([countOwned(cluster, 2), producer.listUnserved()]).toEqual([0, []]);
  },
  TIMEOUT_MS,
);

test(
  "a move right after the end of all load is not undone",
  () => {
    const cluster = start(2, 4, false);
    const producer = new SteadyProducer(cluster, TOPIC);
    cluster.run(12_000);
    producer.isPaused = true;
    expect(cluster.reassign(1, TOPIC, cluster.listOwners(TOPIC).indexOf(1), 2)).toBe(ErrorCodes.NONE);
    cluster.run(30_000);
    expect([countOwned(cluster, 2), listEvents(cluster, "broker.misses-clients")]).toEqual([3, []]);
  },
  TIMEOUT_MS,
);

/** Broker 2 gets a partition whose producer stops at that moment. It also has a busy partition of TOPIC. */
function moveStopped(isBalanced: boolean) {
  const cluster = start(2, 2, isBalanced);
  cluster.createTopic(1, "stopped", 2);
  const partition = cluster.listOwners("stopped").indexOf(1);
  const producer = new SteadyProducer(cluster, TOPIC);
  const stopped = new SteadyProducer(cluster, "stopped", { partitions: [partition] });
  cluster.run(12_000);
  stopped.isPaused = true;
  cluster.reassign(1, "stopped", partition, 2);
  return { cluster, producer, victim: cluster.hosts[1]! };
}

test(
  "a move after one whose clients have stopped still shows an unreachable broker",
  () => {
    const { cluster, producer, victim } = moveStopped(false);
    cluster.network.shutOutClients(victim.address, "refuse");
    cluster.run(9_000);
    expect(cluster.reassign(1, TOPIC, cluster.listOwners(TOPIC).indexOf(1), 2)).toBe(ErrorCodes.NONE);
    awaitVerdict(cluster, victim, 20_000);
    expect([countOwned(cluster, 2), producer.listUnserved()]).toEqual([0, []]);
  },
  TIMEOUT_MS,
);

test(
  "a listener that breaks after a move whose clients have stopped is found",
  () => {
    const { cluster, producer, victim } = moveStopped(true);
    cluster.run(12_000);
    cluster.network.shutOutClients(victim.address, "refuse");
    awaitVerdict(cluster, victim, 150_000);
    expect([countOwned(cluster, 2), producer.listUnserved()]).toEqual([0, []]);
  },
  TIMEOUT_MS,
);

test(
  "idle partitions that keep arriving do not hide a broken listener",
  () => {
    const cluster = start(2, 4);
    const victim = cluster.hosts[1]!;
    const idle = [...cluster.createTopic(1, "idle", 8).entries()].flatMap(([partition, owner]) => (owner === 1 ? [partition] : []));
    const producer = new SteadyProducer(cluster, TOPIC);
    cluster.run(12_000);
    cluster.network.shutOutClients(victim.address, "refuse");
    for (const partition of idle.slice(0, 3)) {
      expect(cluster.reassign(1, "idle", partition, 2)).toBe(ErrorCodes.NONE);
      cluster.run(8_000);
    }
    awaitVerdict(cluster, victim, 21_000);
    expect({ led: countOwned(cluster, 2), unserved: producer.listUnserved() }).toEqual({ led: 0, unserved: [] });
  },
  TIMEOUT_MS,
);

test(
  "a listener that breaks soon after busy partitions were handed over is found as early as any other",
  () => {
    const cluster = start(1, 4);
    const producer = new SteadyProducer(cluster, TOPIC);
    cluster.run(12_000);
    const victim = cluster.add({ kind: "s3" });
    cluster.runUntil("it has its share", () => countOwned(cluster, 2) === 2);
    cluster.run(6_000);
    cluster.network.shutOutClients(victim.address, "refuse");
    awaitVerdict(cluster, victim, 45_000);
    expect({ led: countOwned(cluster, 2), unserved: producer.listUnserved() }).toEqual({ led: 0, unserved: [] });
  },
  TIMEOUT_MS,
);

test(
  "a broker keeps the partitions of a lost one while their clients still wait for that one",
  () => {
    const cluster = start(3, 4);
    const [healthy, , lost] = cluster.hosts;
    const writeTo = (owners: readonly number[]) =>
      new SteadyProducer(cluster, TOPIC, { partitions: [0, 1, 2, 3].filter((each) => owners.includes(cluster.listOwners(TOPIC)[each]!)) });
    for (const [partition, owner] of [2, 2, 3, 3].entries()) cluster.reassign(1, TOPIC, partition, owner);
    cluster.run(2_000);
    writeTo([2]);
    const waiting = writeTo([3]);
    cluster.run(12_000);
    waiting.isPaused = true;
    cluster.brokers.lose(lost!);
    cluster.runUntil("it has a partition of the lost one", () => countOwned(cluster, 1) > 0);
    cluster.run(80_000);
    expect({ marks: marksOf(cluster, healthy!), returns: listEvents(cluster, "broker.misses-clients") }).toEqual({
      marks: [],
      returns: [],
    });
  },
  TIMEOUT_MS,
);

test.each([
  ["leaves a broker whose listener breaks", true],
  ["stays with a healthy broker if it gets no keys", false],
])(
  "a pinned partition %s",
  (_, isBroken) => {
    const cluster = start(2, 2);
    const victim = cluster.hosts[1]!;
    const owners = cluster.createTopic(1, "pinned", 2, { "weir.balance": "false" });
    const producer = new SteadyProducer(cluster, "pinned", isBroken ? {} : { partitions: [owners.indexOf(1)] });
    cluster.run(15_000);
    if (isBroken) cluster.network.shutOutClients(victim.address, "refuse");
    cluster.run(45_000);
    expect([countOwned(cluster, 2, "pinned"), listMarkings(cluster)]).toEqual(isBroken ? [0, ["unreachable"]] : [1, []]);
    expect(producer.listUnserved()).toEqual([]);
  },
  TIMEOUT_MS,
);

test.each([2, 3])(
  "among %d brokers, a healthy one is not blamed for clients that wait for an unreachable one",
  (brokerCount) => {
    const cluster = start(brokerCount, 2 * brokerCount, false);
    const producer = new SteadyProducer(cluster, TOPIC);
    const [healthy, victim] = cluster.hosts;
    const [toVictim, toHealthy] = [1, brokerCount].map((owner) => cluster.listOwners(TOPIC).indexOf(owner));
    cluster.run(4_000);
    cluster.network.shutOutClients(victim!.address, "refuse");
    cluster.run(9_000);
    // The producer's buffer is full for as long as one partition waits.
    producer.isPaused = true;
    cluster.reassign(1, TOPIC, toHealthy!, 1);
    cluster.run(2_000);
    cluster.reassign(1, TOPIC, toVictim!, 2);
    cluster.runUntil("the other one has returned its partition", () => cluster.listOwners(TOPIC)[toVictim!] !== 2, 20_000);
    cluster.run(3_000);
    producer.isPaused = false;
    cluster.run(60_000);
    expect([marksOf(cluster, healthy!), producer.listUnserved()]).toEqual([[], []]);
  },
  TIMEOUT_MS,
);

test(
  "partitions that a drain has left with an unreachable broker leave it when another one joins",
  () => {
    const cluster = start(1, 4, false);
    const producer = new SteadyProducer(cluster, TOPIC);
    const victim = joinShut(cluster);
    cluster.run(12_000);
    cluster.brokers.drain(cluster.hosts[0]!);
    cluster.run(30_000);
    expect([countOwned(cluster, 2), marksOf(cluster, victim)]).toEqual([4, []]);
    cluster.add({ kind: "s3" });
    awaitVerdict(cluster, victim, 15_000);
    expect(producer.listUnserved()).toEqual([]);
  },
  TIMEOUT_MS,
);

test.each(["a new topic", "a listener that breaks later", "a takeover"])(
  "%s shows an unreachable broker too, because the topic is busy elsewhere",
  (cause) => {
    const cluster = start(cause === "a takeover" ? 3 : 2, 6);
    const victim = cluster.hosts[1]!;
    if (cause === "a new topic") cluster.network.shutOutClients(victim.address, "refuse");
    const producer = new SteadyProducer(cluster, TOPIC);
    cluster.run(cause === "a new topic" ? 0 : 15_000);
    cluster.network.shutOutClients(victim.address, "refuse");
    if (cause === "a takeover") cluster.brokers.lose(cluster.hosts[2]!);
    awaitVerdict(cluster, victim, cause === "a takeover" ? 125_000 : 45_000);
    expect([countOwned(cluster, 2), producer.listUnserved()]).toEqual([0, []]);
  },
  TIMEOUT_MS,
);

test(
  "a broker whose partitions get no keys returns them once in half an hour, and is not marked",
  () => {
    const cluster = start(2, 4);
    const partitions = [...cluster.listOwners(TOPIC).entries()].flatMap(([partition, owner]) => (owner === 1 ? [partition] : []));
    new SteadyProducer(cluster, TOPIC, { partitions, everyMs: 1_500 });
    cluster.run(300_000);
    expect([listMarkings(cluster), listEvents(cluster, "broker.clients-quiet").length]).toEqual([[], 1]);
  },
  TIMEOUT_MS,
);

test(
  "a slow producer that stays with one partition after the other makes no broker unreachable",
  () => {
    const cluster = start(2, 2);
    const isChosen = (partition: number): boolean => Math.floor(cluster.scheduler.nowMs / 50_000) % 2 === partition;
    new SteadyProducer(cluster, TOPIC, { isChosen });
    cluster.run(150_000);
    expect(listMarkings(cluster)).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "100 rounds in which a load starts or ends around a move or a restart mark no broker",
  () => {
    const [cluster, random] = [start(3, 6), new SeededRandom(3)];
    const producer = new SteadyProducer(cluster, TOPIC, { everyMs: 1_000 });
    const toggle = (): void => {
      producer.isPaused = !producer.isPaused;
    };
    for (let round = 0; round < 100; round++) {
      const host = random.pick(cluster.hosts);
      cluster.scheduler.post(undefined, random.nextInt(4_000), "test.toggle", toggle);
      cluster.run(2_000);
      if (random.chance(50)) cluster.reassign(cluster.getNodeId(host), TOPIC, random.nextInt(6), cluster.getNodeId(host));
      else {
        cluster.brokers.drain(host);
        cluster.runUntil("it has ended", () => host.current === undefined);
        cluster.brokers.startBroker(host);
        cluster.runUntilServing(host);
      }
      cluster.run(random.pick([3_000, 11_000, 16_000]));
    }
    expect(new Set(listMarkings(cluster))).toEqual(new Set(["leaving"]));
  },
  TIMEOUT_MS,
);
