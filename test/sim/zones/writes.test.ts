/** Produce through a relay. Broker 1 owns partition 0, and broker 2 is its relay in zone b. */
import { expect, test } from "bun:test";
import { initProducerId } from "../../support/raw-client.ts";
import { beginTransaction } from "./scripted-transaction.ts";
import { listParts, NOT_LEADER, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const REFUSED = `error ${NOT_LEADER}`;

test.each(["put", "get"] as const)("a connection keeps its order when the %s of a later parcel ends first", (operation) => {
  const cluster = new ScriptedZones();
  const client = cluster.startProducer();
  const release = cluster.holdParcel(operation);
  const first = client.produce(0, "first");
  cluster.run(300);
  const second = client.produce(0, "second");
  cluster.run(500);
  expect(cluster.read(0)).toEqual(["before"]);
  release();
  expect([first(), second(), cluster.read(0)]).toEqual([1, 2, ["before", "first", "second"]]);
  expect(cluster.listWays()).toEqual(["Produce parcel"]);
  cluster.finish();
});

test("a client causes no parcel until one of its batches was appended", () => {
  const cluster = new ScriptedZones();
  const client = cluster.connect(1, "b");
  expect([client.produce(2, "misdirected")(), client.produce(0, "first")()]).toEqual([REFUSED, 0]);
  expect(cluster.listWays()).toEqual(["Produce lane"]);
  cluster.finish();
});

test("a connection that waits for a parcel does not hold back another one on its lane", () => {
  const cluster = new ScriptedZones();
  const waiting = cluster.startProducer();
  const release = cluster.holdParcel("get");
  const held = waiting.produce(0, "held");
  cluster.run(300);
  expect(cluster.connect(1, "b").produce(0, "other")()).toBe(1);
  release();
  expect(held()).toBe(2);
  cluster.finish();
});

test("a lost lane closes its connections, and nothing that was on it is appended or sent again", () => {
  const cluster = new ScriptedZones();
  const [owner, relay] = [cluster.getHost(1).address, cluster.getHost(2).address];
  const client = cluster.startProducer();
  cluster.network.cutOneWay(relay, owner, cluster.scheduler.nowMs + 500);
  const lost = client.produce(0, "lost");
  cluster.run(300);
  const release = cluster.holdParcel("put");
  const next = client.produce(0, "next");
  cluster.run(150);
  cluster.network.resetBetween(relay, owner);
  cluster.run(1_200);
  release();
  expect([lost(), next(), client.connection.wasDropped]).toEqual([undefined, undefined, true]);
  cluster.run(1_000);
  expect([cluster.connect(1, "b").produce(0, "after")(), cluster.read(0)]).toEqual([1, ["before", "after"]]);
  cluster.finish();
});

test("a silent owner holds back only its own connections, which go on when it is heard again", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const [silent, healthy] = [cluster.connect(1, "b"), cluster.connect(3, "b")];
  const untilMs = cluster.scheduler.nowMs + 3_000;
  cluster.network.cutOneWay(cluster.getHost(1).address, cluster.getHost(2).address, untilMs);
  const late = silent.produce(0, "late");
  expect([healthy.produce(2, "beside")(), cluster.scheduler.nowMs < untilMs]).toEqual([0, true]);
  expect([late(), cluster.read(0)]).toEqual([0, ["late"]]);
  cluster.finish();
});

test.each([
  ["killed", (cluster: ScriptedZones) => cluster.kill(cluster.getHost(3))],
  ["lost with its host", (cluster: ScriptedZones) => cluster.brokers.lose(cluster.getHost(3))],
])("the connections of an owner that is %s are closed before its partitions have a new one, and no others", (_, strike) => {
  const cluster = new ScriptedZones({ prices: [] });
  const [doomed, other] = [cluster.connect(3, "b"), cluster.connect(1, "b")];
  strike(cluster);
  cluster.runUntil("the partition has another owner", () => cluster.listOwners(TOPIC)[2] !== 3);
  expect([doomed.connection.wasDropped, other.produce(0, "beside")()]).toEqual([true, 0]);
  cluster.finish();
});

test("a batch whose relay dies after the append is found as a duplicate", () => {
  const cluster = new ScriptedZones({ zones: ["a", "b", "b"] });
  const identity = cluster.ask(1, initProducerId);
  const batch = (baseSequence: number) => ({ ...identity, baseSequence });
  const relay = cluster.findRelay("b", 1);
  const client = cluster.connect(1, "b");
  expect(client.produce(0, "before", batch(0))()).toBe(0);
  cluster.network.cutOneWay(cluster.getHost(1).address, cluster.getHost(relay).address, cluster.scheduler.nowMs + 600);
  const unanswered = client.produce(0, "once", batch(1));
  cluster.run(400);
  expect(cluster.read(0)).toEqual(["before", "once"]);
  cluster.kill(cluster.getHost(relay));
  expect(unanswered()).toBeUndefined();
  cluster.run(8_000);
  expect(cluster.findRelay("b", 1)).toBe(5 - relay);
  expect([cluster.connect(1, "b").produce(0, "once", batch(1))(), cluster.read(0)]).toEqual([1, ["before", "once"]]);
  cluster.finish();
});

test.each([
  ["away", [3], [REFUSED, REFUSED]],
  ["away and back", [3, 1], [1, 2]],
])("a batch does not overtake one in a parcel while their partition moves %s", (_, owners, answers) => {
  const cluster = new ScriptedZones();
  const client = cluster.startProducer();
  const release = cluster.holdParcel("get");
  const first = client.produce(0, "first");
  cluster.run(100);
  for (const owner of owners) cluster.move(0, owner);
  const second = client.produce(0, "second");
  cluster.run(300);
  release();
  expect([first(), second()]).toEqual([...answers]);
  cluster.finish();
});

test("a batch that arrives after its transaction's marker is refused", () => {
  const cluster = new ScriptedZones();
  const client = cluster.startProducer();
  const transaction = beginTransaction(cluster, "late");
  const release = cluster.holdParcel("get");
  const late = transaction.produce(client, "late");
  cluster.run(200);
  transaction.end(false);
  release();
  const transactionAbortable = 120;
  expect(late()).toBe(`error ${transactionAbortable}`);
  const [part] = listParts(cluster.connect(1).fetch({ 0: 0 })());
  expect([part?.highWatermark, part?.lastStableOffset]).toEqual([2n, 2n]);
  cluster.finish();
});

test.each(["put", "get"] as const)("a batch is appended although its client leaves during the %s of its parcel", (operation) => {
  const cluster = new ScriptedZones();
  const client = cluster.startProducer();
  const release = cluster.holdParcel(operation);
  client.produce(0, "last");
  cluster.run(100);
  client.connection.close();
  cluster.run(500);
  release();
  cluster.run(500);
  expect(cluster.read(0)).toEqual(["before", "last"]);
  cluster.finish();
});
