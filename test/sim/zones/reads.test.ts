/** Fetch through a relay. */
import { expect, test } from "bun:test";
import { deleteRecordsRaw } from "../../support/raw-client.ts";
import { decodeBatches } from "../../support/record-batch.ts";
import { beginTransaction } from "./scripted-transaction.ts";
import { listParts, listValues, NOT_LEADER, type ScriptedClient, ScriptedZones, TOPIC } from "./scripted-zones.ts";

const UPLOAD_MS = 5_000;

/** An answer of a relay ends at the committed end, and the owner's may go on into the tail. So all answers up to the end are joined. */
function readToEnd(client: ScriptedClient, from: number, isCommitted: boolean) {
  const aborted = new Set<bigint>();
  let bytes = "";
  for (let offset = from; ; ) {
    const { records, abortedTransactions, ...rest } = listParts(client.fetch({ 0: offset }, 0, isCommitted)())[0]!;
    if (!(records instanceof Uint8Array) || records.length === 0) return { ...rest, aborted, bytes };
    for (const { firstOffset } of abortedTransactions ?? []) aborted.add(firstOffset);
    bytes += Buffer.from(records).toString("hex");
    offset = decodeBatches(records).at(-1)!.offset + 1;
  }
}

test("a relay passes on what the owner answers, for every offset and both isolation levels", () => {
  const cluster = new ScriptedZones({ sizes: { uploadIntervalMs: UPLOAD_MS } });
  const [atOwner, atRelay] = [cluster.connect(1), cluster.connect(2)];
  const expectTheSame = (): void => {
    for (const isCommitted of [false, true]) {
      for (let offset = 0; offset < 9; offset++)
        expect(readToEnd(atRelay, offset, isCommitted)).toEqual(readToEnd(atOwner, offset, isCommitted));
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
  expect(cluster.ask(2, (connection) => deleteRecordsRaw(connection, TOPIC, 1))?.lowWatermark).toBe(1n);
  expectTheSame();
  const [part] = listParts(atRelay.fetch({ 0: 1 }, 0, true)());
  expect([part?.lastStableOffset, part?.abortedTransactions?.map(({ firstOffset }) => firstOffset)]).toEqual([5n, [1n]]);
  expect(cluster.listWays()).toEqual(["Fetch parcel", "Fetch segment", "Produce parcel"]);
  cluster.finish();
});

test("a relay that is cut off does not call an offset out of range that it has not heard of", () => {
  const cluster = new ScriptedZones();
  const atRelay = cluster.connect(2);
  expect(listValues(atRelay.fetch({ 0: 0 })())).toEqual([]);
  cluster.network.cutBetween(cluster.getHost(1).address, cluster.getHost(2).address, cluster.scheduler.nowMs + 4_500);
  expect(["a", "b"].map((value) => cluster.connect(1).produce(0, value)())).toEqual([0, 1]);
  expect(listValues(atRelay.fetch({ 0: 2 })())).toEqual([`error ${NOT_LEADER}`]);
  cluster.finish();
});

/** Broker 3 relays for the owners of partitions 0 and 1. The first owner has answered the long poll, and then the second gets a record. */
function startLateAnswer() {
  const cluster = new ScriptedZones();
  const client = cluster.connect(3);
  expect(cluster.connect(2).produce(1, "old")()).toBe(0);
  const poll = client.fetch({ 0: 0, 1: 1 }, 20_000);
  cluster.run(100);
  cluster.connect(1).produce(0, "early")();
  expect(listValues(poll())).toEqual(["early"]);
  expect(cluster.connect(2).produce(1, "late")()).toBe(1);
  cluster.run(300);
  return { cluster, client };
}

test("a late answer serves the next Fetch for the same offset", () => {
  const { cluster, client } = startLateAnswer();
  expect(listValues(client.fetch({ 0: 1, 1: 1 }, 20_000)())).toEqual(["late"]);
  cluster.finish();
});

test("a late answer does not serve a Fetch for another offset", () => {
  const { cluster, client } = startLateAnswer();
  expect(listValues(client.fetch({ 0: 1, 1: 0 }, 20_000)())).toEqual(["old", "late"]);
  cluster.finish();
});

test.each([
  ["after a second", (cluster: ScriptedZones) => cluster.run(1_000)],
  ["under another leader epoch", (cluster: ScriptedZones) => [1, 2].map((nodeId) => cluster.move(1, nodeId))],
])("a late answer does not serve a Fetch %s", (_when, change) => {
  const { cluster, client } = startLateAnswer();
  change(cluster);
  expect(cluster.connect(2).produce(1, "newer")()).toBe(2);
  const answer = client.fetch({ 0: 1, 1: 1 }, 20_000)();
  expect([listValues(answer)[0], listParts(answer)[1]?.highWatermark]).toEqual(["late", 3n]);
  cluster.finish();
});

test("after a consumer's pause, a relay does not answer with the ends that it remembers", () => {
  const cluster = new ScriptedZones();
  const client = cluster.connect(2);
  expect(listValues(client.fetch({ 0: 0, 1: 0 })())).toEqual([]);
  expect([0, 1].map((partition) => cluster.connect(partition + 1).produce(partition, "new")())).toEqual([0, 0]);
  cluster.run(5_000);
  // The relay's own partition has a record at once.
  const [relayed] = listParts(client.fetch({ 0: 0, 1: 0 }, 500)());
  expect([relayed?.highWatermark, relayed?.lastStableOffset]).toEqual([1n, 1n]);
  cluster.finish();
});

test("a poll that has waited for seconds does not vouch for the high watermark", () => {
  const cluster = new ScriptedZones();
  const poll = cluster.connect(2).fetch({ 0: 0, 1: 0 }, 20_000, true);
  cluster.run(100);
  expect(beginTransaction(cluster, "open").produce(cluster.connect(1), "open")()).toBe(0);
  cluster.run(5_000);
  cluster.connect(2).produce(1, "own")();
  const answer = poll();
  expect([listValues(answer), listParts(answer)[0]?.highWatermark]).toEqual([["own"], 1n]);
  cluster.finish();
});

test("a parcel that is deleted before it is read is replaced by its bytes", () => {
  const cluster = new ScriptedZones();
  cluster.addStoreRule(({ operation, key }) => {
    if (operation === "get" && key.includes("/parcels/")) void cluster.brokers.bucket.delete([key]);
    return undefined;
  });
  const client = cluster.connect(2);
  const answers = [client.produce(0, "first"), client.produce(0, "second")];
  expect(answers.map((answer) => answer())).toEqual([0, 1]);
  expect(listValues(cluster.connect(3).fetch({ 0: 0 }, 5_000)())).toEqual(["first", "second"]);
  expect(cluster.listWays()).toContainValues(["Fetch peer", "Produce peer"]);
  cluster.finish();
});

test("a relay asks again when a segment object is deleted before it is read", () => {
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
  expect(listValues(cluster.connect(2).fetch({ 0: 0 }, 5_000)())).toEqual(["committed"]);
  expect(misses).toBeGreaterThan(0);
  cluster.finish();
});

test("a committed batch above the partition's limit is not passed over while another partition has records", () => {
  const cluster = new ScriptedZones({ sizes: { uploadIntervalMs: UPLOAD_MS } });
  cluster.move(1, 1);
  const [atOwner, atRelay] = [cluster.connect(1), cluster.connect(2)];
  const large = "x".repeat(1_000);
  for (let count = 0; count < 5; count++) atOwner.produce(0, "small")();
  atOwner.produce(1, large)();
  cluster.run(2 * UPLOAD_MS);
  const values = [0, 1].flatMap((offset) => listValues(atRelay.fetch({ 0: offset, 1: 0 }, 500, false, 100)()));
  expect(values).toContain(large);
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
  expect(listValues(cluster.connect(2).fetch({ 0: 1 }, 5_000)())).toEqual(["kept", "next"]);
  cluster.finish();
});
