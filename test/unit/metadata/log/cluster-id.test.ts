/** Founding and joining: one cluster per bucket, and none over the head of a WAL that has seen another. */
import { describe, expect, test } from "bun:test";
import { readOrCreateClusterId } from "../../../../src/metadata/log/cluster-id.ts";
import { CLUSTER_KEY } from "../../../../src/metadata/log/keys.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import type { ObjectStore } from "../../../../src/objectstore/object-store.ts";
import { FaultyStore, NO_FAULTS } from "../../../support/faulty-store.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { CLUSTER_ID, uuid } from "../metadata-harness.ts";

function open(store: ObjectStore, more: { askedId?: string; walClusterId?: string; seed?: number } = {}) {
  const random = new SeededRandom(more.seed ?? 1);
  return readOrCreateClusterId({
    store,
    random,
    crc32c: tableCrc32c,
    askedId: more.askedId,
    walClusterId: more.walClusterId,
  });
}

describe("the cluster's id", () => {
  test("is made once and found ever after", async () => {
    const store = new MemoryStore(new ManualClock());
    const founded = await open(store);
    expect(founded.isNew).toBe(true);
    expect(founded.clusterId).toMatch(/^[A-Za-z0-9_-]{22}$/);
    expect(await open(store, { seed: 2 })).toEqual({ clusterId: founded.clusterId, isNew: false });
    expect((await store.list("")).objects.map((object) => object.key)).toEqual([CLUSTER_KEY]);
  });

  test("is not made again while objects of its cluster are left, unless that very id is asked for", async () => {
    for (const key of ["meta/log/0000000000000007", "meta/snapshot/0000000000000007/manifest", "data/3-abc"]) {
      const store = new MemoryStore(new ManualClock());
      await store.put(`${CLUSTER_ID}/${key}`, new Uint8Array(1));
      for (const more of [{}, { askedId: uuid(9) }, { walClusterId: CLUSTER_ID }]) {
        await expect(open(store, more)).rejects.toMatchObject({ code: "cluster-object-missing", exitCode: 2 });
      }
      await expect(open(store, { askedId: CLUSTER_ID, walClusterId: uuid(9) })).rejects.toMatchObject({ code: "wal-foreign-cluster" });
      expect(await store.head(CLUSTER_KEY)).toBeUndefined();
      expect(await open(store, { askedId: CLUSTER_ID })).toEqual({ clusterId: CLUSTER_ID, isNew: false });
      expect((await open(store)).clusterId).toBe(CLUSTER_ID);
    }
  });

  test("is made beside other objects, and a cluster's remains are found behind any number of them", async () => {
    const store = new MemoryStore(new ManualClock());
    const others = [`${uuid(1)}/probe/abc`, `${uuid(2)}/wal/x/1`, `staging/${uuid(3)}/data/1-a`, "customer-events-backup/data/1-a"];
    const many = Array.from({ length: 60_000 }, (_, index) => `archive/${String(index).padStart(5, "0")}`);
    for (const key of [...many, ...others]) await store.put(key, new Uint8Array(0));
    expect((await open(store)).isNew).toBe(true);
    await store.delete([CLUSTER_KEY]);
    await store.put(`${CLUSTER_ID}/data/1-a`, new Uint8Array(0));
    await expect(open(store)).rejects.toMatchObject({ code: "cluster-object-missing" });
  });

  test("is joined when it was founded between the look for it and the listing", async () => {
    const store = new MemoryStore(new ManualClock());
    const { clusterId } = await open(store);
    await store.put(`${clusterId}/meta/log/0000000000000001`, new Uint8Array(1));
    const found = { clusterId: uuid(9), exists: false };
    const parts = { store, random: new SeededRandom(2), crc32c: tableCrc32c, walClusterId: undefined };
    expect(await readOrCreateClusterId({ ...parts, found })).toEqual({ clusterId, isNew: false });
  });

  test("is the same for two founders at once, whatever replies are lost", async () => {
    for (let seed = 1; seed <= 30; seed++) {
      const clock = new ManualClock();
      const inner = new MemoryStore(clock);
      const rates = { ...NO_FAULTS, lostReply: 0.2, lostRequest: 0.2, duplicate: 0.2 };
      const stores = [1, 2].map((founder) => new FaultyStore(inner, clock, new SeededRandom(seed * 10 + founder), rates));
      const insist = async (store: ObjectStore, own: number): Promise<string> => {
        for (;;) {
          const found = await open(store, { seed: own }).catch(() => undefined);
          if (found !== undefined) return found.clusterId;
        }
      };
      const ids = await Promise.all(stores.map((store, index) => insist(store, seed * 100 + index)));
      expect(new Set(ids).size).toBe(1);
    }
  });

  test("is not founded over a WAL that belongs to a cluster, nor joined with another cluster's WAL", async () => {
    const store = new MemoryStore(new ManualClock());
    await expect(open(store, { walClusterId: CLUSTER_ID })).rejects.toMatchObject({ code: "cluster-missing" });
    expect((await store.list("")).objects).toEqual([]);
    await open(store);
    await expect(open(store, { walClusterId: CLUSTER_ID })).rejects.toMatchObject({ code: "wal-foreign-cluster" });
  });

  test("is refused when damaged, never made anew", async () => {
    const store = new MemoryStore(new ManualClock());
    await open(store);
    const bytes = (await store.get(CLUSTER_KEY))!;
    for (let at = 0; at < bytes.length; at++) {
      const damaged = bytes.slice();
      damaged[at]! ^= 0x10;
      await store.put(CLUSTER_KEY, damaged);
      await expect(open(store)).rejects.toMatchObject({ code: expect.stringMatching(/^metadata-/) });
    }
  });
});
