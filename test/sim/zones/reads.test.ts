/** Fetch through a relay. */
import { expect, test } from "bun:test";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { deleteRecordsRaw } from "../../support/raw-client.ts";
import { fetchRequest } from "../workloads/transactions/txn-requests.ts";
import { beginTransaction } from "./scripted-transaction.ts";
import { listParts, listValues, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const UPLOAD_MS = 5_000;

test("a relay passes on what the owner answers, for every offset and both isolation levels", () => {
  const cluster = new ScriptedZones({ sizes: { uploadIntervalMs: UPLOAD_MS } });
  const [atOwner, atRelay] = [cluster.connect(1), cluster.connect(1, "b")];
  const expectTheSame = (): void => {
    for (const isCommitted of [false, true]) {
      for (let offset = 0; offset < 9; offset++)
        expect(atRelay.fetch({ 0: offset }, 0, isCommitted)()).toEqual(atOwner.fetch({ 0: offset }, 0, isCommitted)());
    }
  };
  const [aborted, committed, open] = ["aborted", "committed", "open"].map((name) => beginTransaction(cluster, name));
  expect([atOwner.produce(0, "plain")(), aborted!.produce(atRelay, "aborted")(), committed!.produce(atRelay, "committed")()]).toEqual([
    0, 1, 2,
  ]);
  expectTheSame();
  aborted!.end(false);
  committed!.end(true);
  expect(open!.produce(atRelay, "open")()).toBe(5);
  expectTheSame();
  cluster.run(2 * UPLOAD_MS);
  expect(cluster.ask(1, (connection) => deleteRecordsRaw(connection, TOPIC, 1))?.lowWatermark).toBe(1n);
  expectTheSame();
  const [part] = listParts(atRelay.fetch({ 0: 1 }, 0, true)());
  expect([part?.lastStableOffset, part?.abortedTransactions?.map(({ firstOffset }) => firstOffset)]).toEqual([5n, [1n]]);
  expect(cluster.listWays()).toEqual(["Fetch parcel", "Fetch segment", "Produce lane", "Produce parcel"]);
  cluster.finish();
});

test("a fetch session goes on over another connection after its lane was lost", () => {
  const cluster = new ScriptedZones({ prices: [] });
  const request = fetchRequest({
    positions: new Map([[{ topic: TOPIC, partition: 0 }, 0]]),
    isCommitted: false,
    maxBytes: 1 << 20,
    maxWaitMs: 0,
  });
  const former = cluster.connect(1, "b");
  const { sessionId } = former.send(fetchApi, 12, { ...request, sessionEpoch: 0 })()!;
  cluster.network.resetBetween(cluster.getHost(1).address, cluster.getHost(2).address);
  cluster.run(2_000);
  expect([former.connection.wasDropped, cluster.connect(1).produce(0, "one")()]).toEqual([true, 0]);
  expect(listValues(cluster.connect(1, "b").send(fetchApi, 12, { ...request, topics: [], sessionId, sessionEpoch: 1 })())).toEqual(["one"]);
  cluster.finish();
});

test("the long poll of a consumer that has left ends at the owner", () => {
  const cluster = new ScriptedZones();
  const countPolls = () => cluster.getHost(1).current!.world.readGauge("weir_waiting_fetches");
  const consumer = cluster.connect(1, "b");
  consumer.fetch({ 0: 0 }, 3_600_000);
  cluster.run(100);
  expect(countPolls()).toBe(1);
  consumer.connection.close();
  cluster.run(100);
  expect(countPolls()).toBe(0);
  cluster.finish();
});

test("a parcel that is deleted before it is read is replaced by its bytes", () => {
  const cluster = new ScriptedZones();
  cluster.addStoreRule(({ operation, key }) => {
    if (operation === "get" && key.includes("/parcels/")) void cluster.brokers.bucket.delete([key]);
    return undefined;
  });
  const client = cluster.startProducer();
  const answers = [client.produce(0, "first"), client.produce(0, "second")];
  expect(answers.map((answer) => answer())).toEqual([1, 2]);
  expect(listValues(cluster.connect(1, "c").fetch({ 0: 1 }, 5_000)())).toEqual(["first", "second"]);
  expect(cluster.listWays()).toContainValues(["Fetch peer", "Produce peer"]);
  cluster.finish();
});

test("the owner sends the records of a segment object that is deleted before the relay reads it", () => {
  const cluster = new ScriptedZones({ sizes: { uploadIntervalMs: UPLOAD_MS } });
  expect(cluster.connect(1).produce(0, "committed")()).toBe(0);
  cluster.run(2 * UPLOAD_MS);
  const relay = cluster.getHost(2).address;
  let misses = 0;
  // The owner still finds it, as it finds the object that replaces a merged one.
  cluster.addStoreRule(({ process, key }) => {
    if (process.host !== relay || !key.includes("/data/")) return undefined;
    misses++;
    return { kind: "missing" };
  });
  expect(listValues(cluster.connect(1, "b").fetch({ 0: 0 }, 5_000)())).toEqual(["committed"]);
  expect(misses).toBeGreaterThan(0);
  cluster.finish();
});

test("a batch that a merge has trimmed to the log start comes from the owner when the relay cannot read it", () => {
  const cluster = new ScriptedZones({ sizes: { uploadIntervalMs: UPLOAD_MS, checkpointBatches: 1 } });
  const atOwner = cluster.connect(1);
  expect(atOwner.produce(0, "", { values: ["deleted", "kept"] })()).toBe(0);
  expect(cluster.ask(1, (connection) => deleteRecordsRaw(connection, TOPIC, 1))?.lowWatermark).toBe(1n);
  // The owner drops its own copy of the whole batch.
  for (const nodeId of [3, 1]) cluster.move(0, nodeId);
  expect(atOwner.produce(0, "next")()).toBe(2);
  cluster.run(6 * UPLOAD_MS);
  expect(listValues(atOwner.fetch({ 0: 1 })())).toEqual(["kept", "next"]);
  const relay = cluster.getHost(2).address;
  cluster.addStoreRule(({ process, key }) => (process.host === relay && key.includes("/data/") ? { kind: "missing" } : undefined));
  expect(listValues(cluster.connect(1, "b").fetch({ 0: 1 }, 5_000)())).toEqual(["kept", "next"]);
  cluster.finish();
});
