// Slow: `npm test` leaves this file to CI.
/** Produce through a relay. Broker 1 owns partition 0, and broker 2 is its relay in zone b. */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { alterClientQuotasApi } from "../../../src/protocol/messages/alter-client-quotas.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";
import { listOffsetsApi, newListOffsetsPartition, newListOffsetsRequest } from "../../../src/protocol/messages/list-offsets.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { initProducerId, produceRequest } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { beginTransaction } from "./scripted-transaction.ts";
import { describeAppend, FIRST_BATCHES_MS, listParts, NOT_LEADER, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const REFUSED = `error ${NOT_LEADER}`;
const UNKNOWN = `error ${ErrorCodes.REQUEST_TIMED_OUT}`;

function connectLibrdkafka(cluster: ScriptedZones) {
  const client = cluster.connect(2);
  const software = { clientSoftwareName: "librdkafka", clientSoftwareVersion: "2.3.0" };
  expect(client.send(apiVersionsApi, 3, newApiVersionsRequest(software))()?.errorCode).toBe(0);
  return client;
}

/** The options of a batch, by its sequence. */
function makeProducer(cluster: ScriptedZones) {
  const identity = cluster.ask(1, initProducerId);
  return (baseSequence: number) => ({ ...identity, baseSequence });
}

test.each(["put", "get"] as const)("a lane keeps the order when the %s of a later parcel ends first", (operation) => {
  const cluster = new ScriptedZones();
  const client = cluster.connect(2);
  const release = cluster.holdParcel(operation);
  const first = client.produce(0, "first");
  cluster.run(300);
  const second = client.produce(0, "second");
  cluster.run(500);
  expect(cluster.read(0)).toEqual([]);
  release();
  expect([first(), second(), cluster.read(0)]).toEqual([0, 1, ["first", "second"]]);
  expect(cluster.listWays()).toEqual(["Produce parcel"]);
  cluster.finish();
});

test("a request with an unknown outcome says so, and the next one is not appended", () => {
  const cluster = new ScriptedZones();
  const [owner, relay] = [cluster.getHost(1).address, cluster.getHost(2).address];
  const client = cluster.connect(2);
  expect(client.produce(0, "before")()).toBe(0);
  cluster.network.cutOneWay(relay, owner, cluster.scheduler.nowMs + 500);
  const lost = client.produce(0, "lost");
  cluster.run(300);
  const release = cluster.holdParcel("put");
  const next = client.produce(0, "next");
  cluster.run(150);
  cluster.network.resetBetween(relay, owner);
  cluster.run(1_200);
  release();
  expect([lost(), next(), client.connection.wasDropped]).toEqual([UNKNOWN, REFUSED, false]);
  cluster.run(1_000);
  expect([client.produce(0, "after")(), cluster.read(0)]).toEqual([1, ["before", "after"]]);
  cluster.finish();
});

/** Broker 2 hears nothing from broker 1 for a while. */
function silenceOwner(cluster: ScriptedZones, forMs: number): void {
  cluster.network.cutOneWay(cluster.getHost(1).address, cluster.getHost(2).address, cluster.scheduler.nowMs + forMs);
}

test("a silent owner fails only its own batches, and the client gets the responses of the others", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const client = cluster.connect(2);
  expect(client.produce(0, "before")()).toBe(0);
  silenceOwner(cluster, 4_000);
  const answers = [0, 1, 2, 1].map((partition) => client.produce(partition, "beside"));
  expect(answers.map((answer) => answer())).toEqual([UNKNOWN, 0, 0, 1]);
  expect(client.connection.wasDropped).toBe(false);
  cluster.finish();
});

test("during a takeover, no response names the lost owner as the leader", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const [client, batch] = [cluster.connect(2), makeProducer(cluster)];
  expect(client.produce(0, "before")()).toBe(0);
  cluster.kill(cluster.getHost(1));
  const named = new Set<number>();
  for (let errorCode = NOT_LEADER; errorCode !== 0; cluster.run(20)) {
    const request = produceRequest(TOPIC, 0, encodeBatch({ values: ["after"], ...batch(0) }));
    const written = client.send(produceApi, 12, request)()!.responses[0]!.partitionResponses[0]!;
    for (const { currentLeader } of [written, ...listParts(client.fetch({ 0: 0 })())]) named.add(currentLeader.leaderId);
    ({ errorCode } = written);
  }
  expect(named).not.toContain(1);
  cluster.finish();
});

test("a silent owner fails only its own partitions of a ListOffsets", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const client = cluster.connect(2);
  expect(client.produce(0, "before")()).toBe(0);
  silenceOwner(cluster, 4_000);
  const partitions = [0, 1, 2].map((partitionIndex) => newListOffsetsPartition({ partitionIndex, timestamp: -1n }));
  const answer = client.send(listOffsetsApi, 7, newListOffsetsRequest({ replicaId: -1, topics: [{ name: TOPIC, partitions }] }))();
  expect(answer?.topics[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual([NOT_LEADER, 0, 0]);
  cluster.finish();
});

test("an unreached owner does not cost a producer with acks=0 its connection", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const client = cluster.connect(2);
  expect(client.produce(0, "before")()).toBe(0);
  silenceOwner(cluster, 4_500);
  cluster.run(3_800);
  for (const partition of [0, 2]) {
    client.connection.sendOnly(produceApi, 12, { ...produceRequest(TOPIC, partition, encodeBatch({ values: ["blind"] })), acks: 0 });
    cluster.run(50);
  }
  expect([client.connection.wasDropped, cluster.read(2)]).toEqual([false, ["blind"]]);
  cluster.finish();
});

test("a batch without a sequence does not overtake one whose failure the client has not seen", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const client = connectLibrdkafka(cluster);
  expect([client.produce(0, "before")(), client.produce(2, "before")()]).toEqual([0, 0]);
  const relay = cluster.getHost(2).address;
  // The response to `slow` delays the failure of `first`.
  cluster.network.cutOneWay(cluster.getHost(3).address, relay, cluster.scheduler.nowMs + 2_000);
  cluster.network.cutOneWay(relay, cluster.getHost(1).address, cluster.scheduler.nowMs + 100);
  const [slow, first] = [client.produce(2, "slow"), client.produce(0, "first")];
  cluster.run(50);
  cluster.network.resetBetween(relay, cluster.getHost(1).address);
  cluster.run(1_500);
  const second = client.produce(0, "second");
  expect([slow(), first(), second()]).toEqual([1, UNKNOWN, REFUSED]);
  cluster.run(80);
  expect([client.produce(0, "first")(), client.produce(0, "second")()]).toEqual([1, 2]);
  cluster.finish();
});

test("a batch without a sequence that has waited in the socket does not overtake one that has failed meanwhile", () => {
  const cluster = new ScriptedZones({ prices: [], settings: ["max.pending.requests.per.connection=2"] });
  const client = connectLibrdkafka(cluster);
  expect([client.produce(0, "before")(), client.produce(2, "before")()]).toEqual([0, 0]);
  const relay = cluster.getHost(2).address;
  cluster.network.cutOneWay(cluster.getHost(3).address, relay, cluster.scheduler.nowMs + 2_000);
  cluster.network.cutOneWay(relay, cluster.getHost(1).address, cluster.scheduler.nowMs + 100);
  // The two slow requests fill the connection for 2 s.
  const answers = [client.produce(0, "first"), client.produce(2, "slow"), client.produce(2, "slow"), client.produce(0, "second")];
  cluster.run(50);
  cluster.network.resetBetween(relay, cluster.getHost(1).address);
  expect(answers.map((answer) => answer())).toEqual([UNKNOWN, 1, 2, REFUSED]);
  cluster.run(80);
  expect([client.produce(0, "first")(), client.produce(0, "second")()]).toEqual([1, 2]);
  cluster.finish();
});

test("a throttled producer without sequences is not taken for one with a backlog", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const client = connectLibrdkafka(cluster);
  expect(client.produce(0, "before")()).toBe(0);
  const entries = [
    { entity: [{ entityType: "client-id", entityName: null }], ops: [{ key: "producer_byte_rate", value: 1_000, remove: false }] },
  ];
  expect(cluster.connect(1).send(alterClientQuotasApi, 1, { entries, validateOnly: false })()?.entries[0]?.errorCode).toBe(0);
  cluster.run(1_000);
  silenceOwner(cluster, 100);
  const request = produceRequest(TOPIC, 0, encodeBatch({ values: ["x".repeat(12_000)] }));
  const first = client.send(produceApi, 12, request);
  cluster.run(50);
  cluster.network.resetBetween(cluster.getHost(2).address, cluster.getHost(1).address);
  expect([describeAppend(first()!), first()!.throttleTimeMs > 500]).toEqual([UNKNOWN, true]);
  cluster.run(100);
  expect(describeAppend(client.send(produceApi, 12, request)()!)).toBeNumber();
  cluster.finish();
});

test("a client other than librdkafka goes on after a failure without a pause", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const client = cluster.connect(2);
  expect(client.produce(0, "before")()).toBe(0);
  silenceOwner(cluster, 100);
  const first = client.produce(0, "first");
  cluster.run(50);
  cluster.network.resetBetween(cluster.getHost(2).address, cluster.getHost(1).address);
  expect(first()).toBe(UNKNOWN);
  const answers = Array.from({ length: 20 }, () => {
    cluster.run(50);
    return client.produce(0, "later")();
  });
  expect(answers.slice(1).filter((answer) => typeof answer !== "number")).toEqual([]);
  cluster.finish();
});

test("librdkafka is disconnected if it never pauses after a failure, and has the response of each stored batch", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const client = connectLibrdkafka(cluster);
  expect(client.produce(0, "before")()).toBe(0);
  silenceOwner(cluster, 100);
  const first = client.produce(0, "first");
  cluster.run(50);
  cluster.network.resetBetween(cluster.getHost(2).address, cluster.getHost(1).address);
  expect(first()).toBe(UNKNOWN);
  const healthy = [];
  while (client.connection.isOpen && healthy.length < 1_000) {
    client.produce(0, "later");
    healthy.push(client.produce(2, "healthy"));
    cluster.run(30);
  }
  const offsets = healthy.map((answer) => answer()).filter((answer) => typeof answer === "number");
  expect([client.connection.isOpen, cluster.read(0).includes("later"), offsets.length > 300]).toEqual([false, false, true]);
  expect(cluster.connect(2).produce(2, "next")()).toBe(offsets.length);
  cluster.finish();
});

test("a batch whose relay dies after the append is found as a duplicate", () => {
  const cluster = new ScriptedZones({ zones: ["a", "b", "b"] });
  const batch = makeProducer(cluster);
  const relay = cluster.findLeader("b", 0);
  const client = cluster.connect(relay);
  expect(client.produce(0, "before", batch(0))()).toBe(0);
  cluster.network.cutOneWay(cluster.getHost(1).address, cluster.getHost(relay).address, cluster.scheduler.nowMs + 600);
  const unanswered = client.produce(0, "once", batch(1));
  cluster.run(400);
  expect(cluster.read(0)).toEqual(["before", "once"]);
  cluster.kill(cluster.getHost(relay));
  expect(unanswered()).toBeUndefined();
  cluster.run(8_000);
  const successor = cluster.findLeader("b", 0);
  expect(successor).toBe(5 - relay);
  expect([cluster.connect(successor).produce(0, "once", batch(1))(), cluster.read(0)]).toEqual([1, ["before", "once"]]);
  cluster.finish();
});

const ROUTE_CHANGES: readonly (readonly [string, string, (cluster: ScriptedZones) => void])[] = [
  ["its relay has stopped", "all", (cluster) => cluster.brokers.drain(cluster.getHost(cluster.findLeader("b", 0)))],
  ["its relay is lost", "all", (cluster) => cluster.brokers.lose(cluster.getHost(cluster.findLeader("b", 0)))],
  ["relaying has begun", "reads", (cluster) => cluster.setMode("all")],
  ["relaying has ended", "all", (cluster) => cluster.setMode("none")],
];

test.each(ROUTE_CHANGES)("a new producer's second batch does not overtake its first after %s", (_what, mode, change) => {
  const cluster = new ScriptedZones({ zones: ["a", "b", "b"], mode });
  const batch = makeProducer(cluster);
  cluster.run(FIRST_BATCHES_MS);
  const former = cluster.findLeader("b", 0);
  // Without a change, a producer that the partition has forgotten goes on where it was.
  expect(cluster.connect(former, "b").produce(0, "forgotten", makeProducer(cluster)(7))()).toBe(0);
  change(cluster);
  cluster.run(60_000);
  const leader = cluster.findLeader("b", 0);
  expect(leader).not.toBe(former);
  const client = cluster.connect(leader, "b");
  const answers = [1, 0, 1].map((sequence) => client.produce(0, `batch ${sequence}`, batch(sequence))());
  expect(answers).toEqual([REFUSED, 1, 2]);
  cluster.finish();
});

test("a new producer's second batch does not overtake a first one that its relay has refused", () => {
  const cluster = new ScriptedZones();
  const batch = makeProducer(cluster);
  cluster.run(FIRST_BATCHES_MS);
  const client = cluster.connect(2);
  const release = cluster.holdParcel("put");
  const first = client.produce(0, "first", batch(0));
  cluster.run(100);
  cluster.network.resetBetween(cluster.getHost(1).address, cluster.getHost(2).address);
  cluster.run(1_200);
  const second = client.produce(0, "second", batch(1));
  cluster.run(300);
  release();
  first();
  second();
  cluster.run(300);
  const again = cluster.connect(2);
  const answers = [again.produce(0, "first", batch(0))(), again.produce(0, "second", batch(1))()];
  expect([answers, cluster.read(0)]).toEqual([
    [0, 1],
    ["first", "second"],
  ]);
  cluster.finish();
});

test("a batch without a sequence does not overtake one that is open at the former owner", () => {
  const cluster = new ScriptedZones();
  const client = connectLibrdkafka(cluster);
  const release = cluster.holdParcel("get");
  const first = client.produce(0, "first");
  cluster.run(100);
  cluster.move(0, 3);
  const second = client.produce(0, "second");
  cluster.run(300);
  release();
  expect([first(), second(), cluster.read(0)]).toEqual([REFUSED, REFUSED, []]);
  cluster.run(80);
  expect([client.produce(0, "first")(), client.produce(0, "second")()]).toEqual([0, 1]);
  cluster.finish();
});

test("the owner refuses a request of an earlier leader epoch, after the partition has moved away and back", () => {
  const cluster = new ScriptedZones();
  const release = cluster.holdParcel("get");
  const first = cluster.connect(2).produce(0, "first");
  cluster.run(100);
  cluster.move(0, 3);
  const second = cluster.connect(2).produce(0, "second");
  cluster.run(300);
  cluster.move(0, 1);
  release();
  expect([first(), second(), cluster.read(0)]).toEqual([REFUSED, 0, ["second"]]);
  cluster.finish();
});

test("a batch that arrives after its transaction's marker is refused", () => {
  const cluster = new ScriptedZones();
  const transaction = beginTransaction(cluster, "late");
  const release = cluster.holdParcel("get");
  const late = transaction.produce(cluster.connect(2), "late");
  cluster.run(200);
  transaction.end(false);
  release();
  const transactionAbortable = 120;
  expect(late()).toBe(`error ${transactionAbortable}`);
  const [part] = listParts(cluster.connect(1).fetch({ 0: 0 })());
  expect([part?.highWatermark, part?.lastStableOffset]).toEqual([1n, 1n]);
  cluster.finish();
});

test.each(["put", "get"] as const)("a request whose time is over after the %s of its parcel is not appended", (operation) => {
  const cluster = new ScriptedZones();
  const release = cluster.holdParcel(operation);
  const late = cluster.connect(2).produce(0, "late", {}, 500);
  cluster.run(1_500);
  release();
  expect(late()).not.toBeNumber();
  cluster.run(500);
  expect(cluster.read(0)).toEqual([]);
  cluster.finish();
});
