/** Fetch sessions at a relay, whose idle partitions cost nothing and are still watched. Broker 2 is the relay of zone b. */
import { expect, spyOn, test } from "bun:test";
import { SessionPartitions } from "../../../src/api/fetch/session-partitions.ts";
import { PolledPartitions } from "../../../src/api/relay/polled-partitions.ts";
import { type FetchResponse, fetchApi, newForgottenTopic } from "../../../src/protocol/messages/fetch.ts";
import { fetchRequest } from "../workloads/transactions/txn-requests.ts";
import { listParts, listValues, NOT_LEADER, type Pending, type ScriptedClient, ScriptedZones, TOPIC } from "./scripted-zones.ts";

class Session {
  client: ScriptedClient;
  #id = 0;
  #epoch = 0;

  /** It has all three partitions, and they have all become idle. */
  constructor(client: ScriptedClient) {
    this.client = client;
    this.#id = this.fetch({ 0: 0, 1: 0, 2: 0 })()!.sessionId;
    for (let count = 0; count < 2; count++) expect(listParts(this.fetch({}, 100)())).toEqual([]);
  }

  fetch(offsets: Readonly<Record<number, number>>, maxWaitMs = 0, forgotten: number[] = []): Pending<FetchResponse> {
    const positions = new Map(Object.entries(offsets).map(([at, offset]) => [{ topic: TOPIC, partition: Number(at) }, offset]));
    const request = fetchRequest({ positions, isCommitted: false, maxBytes: 1 << 20, maxWaitMs });
    const forgottenTopicsData = [newForgottenTopic({ topic: TOPIC, partitions: forgotten })];
    return this.client.send(fetchApi, 12, { ...request, sessionId: this.#id, sessionEpoch: this.#epoch++, forgottenTopicsData });
  }
}

function start(mode = "all") {
  const cluster = new ScriptedZones({ prices: [], mode });
  return { cluster, session: new Session(cluster.connect(2)) };
}

const listErrors = (answer: FetchResponse | undefined) => listParts(answer).map((part) => [part.partitionIndex, part.errorCode]);

test("a record of an idle partition ends the wait, whoever leads it", () => {
  const { cluster, session } = start();
  let offsets = {};
  for (const partition of [0, 1, 2]) {
    const waiting = session.fetch(offsets, 60_000);
    cluster.run(3_000);
    expect(cluster.connect(partition + 1).produce(partition, `of ${partition}`)()).toBe(0);
    const beganMs = cluster.scheduler.nowMs;
    expect(listValues(waiting())).toEqual([`of ${partition}`]);
    expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(1_000);
    offsets = { [partition]: 1 };
  }
  cluster.finish();
});

test("neither the relay nor a leader goes through the idle partitions", () => {
  const { cluster, session } = start();
  const producer = cluster.connect(1);
  using want = spyOn(PolledPartitions.prototype, "want");
  using listAwake = spyOn(SessionPartitions.prototype, "listAwake");
  for (let offset = 0; offset < 5; offset++) {
    expect(producer.produce(0, "busy")()).toBe(offset);
    expect(listValues(session.fetch({ 0: offset }, 500)())).toEqual(["busy"]);
    cluster.run(1_500);
  }
  const listed = listAwake.mock.results.flatMap(({ value }) => value as { partition: number }[]);
  expect(new Set([...listed, ...want.mock.calls.map(([{ target }]) => target)].map(({ partition }) => partition))).toEqual(new Set([0]));
  cluster.finish();
});

test("idle partitions get an error when their leader falls silent, and their records when it is back", () => {
  const { cluster, session } = start();
  cluster.network.cutOneWay(cluster.getHost(1).address, cluster.getHost(2).address, cluster.scheduler.nowMs + 4_500);
  cluster.run(1_500);
  expect(listErrors(session.fetch({})())).toEqual([[0, NOT_LEADER]]);
  expect(listErrors(session.fetch({})())).toEqual([[0, NOT_LEADER]]);
  cluster.run(4_000);
  expect(cluster.connect(1).produce(0, "back")()).toBe(0);
  expect(listValues(session.fetch({}, 500)())).toEqual(["back"]);
  cluster.finish();
});

test("a session goes on after its lanes have ended between two requests, and on another connection", () => {
  const { cluster, session } = start();
  cluster.run(1_000);
  cluster.network.resetBetween(cluster.getHost(1).address, cluster.getHost(2).address);
  cluster.run(2_000);
  expect(cluster.connect(1).produce(0, "one")()).toBe(0);
  expect(listValues(session.fetch({}, 500)())).toEqual(["one"]);
  session.client = cluster.connect(2);
  expect(cluster.connect(3).produce(2, "two")()).toBe(0);
  expect(listValues(session.fetch({ 0: 1 }, 500)())).toEqual(["two"]);
  cluster.finish();
});

test("a request without a session on the same connection does not take the session's partitions away", () => {
  const { cluster, session } = start();
  expect(cluster.connect(1).produce(0, "one")()).toBe(0);
  expect(listValues(session.client.fetch({ 0: 1 }, 100)())).toEqual([]);
  expect(listValues(session.fetch({}, 500)())).toEqual(["one"]);
  cluster.finish();
});

test("a forgotten partition is not in the response", () => {
  const { cluster, session } = start();
  expect(cluster.connect(1).produce(0, "one")()).toBe(0);
  expect(listParts(session.fetch({}, 500, [0])())).toEqual([]);
  expect(listValues(session.fetch({ 0: 0 }, 500)())).toEqual(["one"]);
  cluster.finish();
});

test("idle partitions are sent back to their leaders when relaying ends", () => {
  const { cluster, session } = start("reads");
  cluster.setMode("none");
  const replicas = listParts(session.fetch({}, 500)()).map((part) => [part.partitionIndex, part.preferredReadReplica]);
  expect(replicas).toEqual([
    [0, 1],
    [2, 3],
  ]);
  cluster.finish();
});
