/** Brokers without a node id get one each, which stays with the WAL. */
import { expect, test } from "bun:test";
import type { OpenClusterOptions } from "../../../src/controller/open-cluster-metadata.ts";
import { nodeKey } from "../../../src/metadata/log/keys.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { countRequests, drive, openCluster, startBroker } from "./cluster-harness.ts";

class Bucket {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(this.clock);
  #seed = 0;

  async open(nodeId: OpenClusterOptions["nodeId"]): Promise<number> {
    const { store, clock } = this;
    return (await openCluster({ store, clock, nodeId, seed: ++this.#seed })).nodeId;
  }

  start(nodeId: OpenClusterOptions["nodeId"], walId: string): ReturnType<typeof startBroker> {
    const { store, clock } = this;
    return startBroker({ store, clock, nodeId, walId, seed: ++this.#seed });
  }
}

test("brokers that start at once get node ids of their own, and keep them through their registration", async () => {
  const bucket = new Bucket();
  const { clock } = bucket;
  await drive(clock, bucket.start(2, "wal-given"));
  const wals = ["wal-a", "wal-b", "wal-c"];
  const first = await drive(clock, Promise.all(wals.map((ofWal) => bucket.open({ ofWal }))));
  expect(first.toSorted()).toEqual([3, 4, 5]);
  expect(await drive(clock, Promise.all(wals.map((ofWal) => bucket.open({ ofWal }))))).toEqual(first);
  for (const ofWal of wals) await drive(clock, bucket.start({ ofWal }, ofWal));
  expect(await drive(clock, Promise.all(wals.map((ofWal) => bucket.open({ ofWal }))))).toEqual(first);
});

test("a broker that was given the chosen node id meanwhile keeps it", async () => {
  const bucket = new Bucket();
  const { store, clock } = bucket;
  const chosen = await drive(clock, openCluster({ store, clock, nodeId: { ofWal: "wal-a" }, seed: 99 }));
  await drive(clock, bucket.start(chosen.nodeId, "wal-given"));
  const late = chosen.register({ walId: "wal-a", rack: undefined, listeners: [] });
  await expect(drive(clock, late)).rejects.toMatchObject({ code: "node-id-taken" });
  expect(await drive(clock, bucket.open({ ofWal: "wal-a" }))).not.toBe(chosen.nodeId);
});

test("after a given id at the end of the range, the lowest free id is chosen", async () => {
  const bucket = new Bucket();
  await drive(bucket.clock, bucket.start(2 ** 31 - 1, "wal-given"));
  expect(await drive(bucket.clock, bucket.open({ ofWal: "wal-a" }))).toBe(1);
});

test("the claims of a start that failed 500 times cost the next start few requests", async () => {
  const bucket = new Bucket();
  const { clock } = bucket;
  const { image } = await drive(clock, bucket.start(1, "wal-given"));
  for (let nodeId = 2; nodeId <= 501; nodeId++) await bucket.store.put(`${image.clusterId}/${nodeKey(nodeId)}`, new Uint8Array(1));
  const counted = countRequests(bucket.store);
  const { nodeId } = await drive(clock, openCluster({ store: counted.store, clock, nodeId: { ofWal: "wal-a" } }));
  expect(nodeId).toBe(502);
  expect(counted.requests).toBeLessThan(60);
});
