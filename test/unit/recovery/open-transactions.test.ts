/** The list of transactions that the recovery commands print, for a bucket of an earlier release with two open transactions. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { makeSystemWorld } from "../../../src/broker/system-world.ts";
import { Undo } from "../../../src/broker/undo.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { findCluster } from "../../../src/recovery/existing-cluster.ts";
import { listOpenTransactions } from "../../../src/recovery/open-transactions.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool } from "../../support/tools.ts";
import { hasAddon } from "../protocol/block-codecs.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

/** Damages the answer to the `damagedRead`-th read of a data object, on its way. */
async function listWithDamage(
  folder: string,
  damagedRead: number,
): Promise<{ readonly topics: readonly string[]; readonly reads: number }> {
  const overrides = [`object.store=file:${join(folder, "store")}`, "wal=memory:", "node.id=1"];
  const { config } = loadConfig({ environment: {}, overrides, inMemory: false, memoryLimitBytes: 2 ** 29, hostName: "localhost" });
  const system = makeSystemWorld(config, new RecordingLogger(), (error) => {
    throw error;
  });
  let reads = 0;
  const openObjectStore = async (): Promise<ObjectStore> => {
    const store = await system.openObjectStore();
    const [get, getTail] = [store.get.bind(store), store.getTail.bind(store)];
    const damage = (key: string, bytes: Uint8Array | undefined) =>
      key.includes("/data/") && ++reads === damagedRead ? bytes?.fill(0xff) : bytes;
    store.get = async (key, range, options) => damage(key, await get(key, range, options));
    store.getTail = async (key, lengthBytes, options) => {
      const tail = await getTail(key, lengthBytes, options);
      damage(key, tail?.bytes);
      return tail;
    };
    return store;
  };
  const world = { ...system, openObjectStore };
  const undo = new Undo();
  try {
    const cluster = await (await findCluster(world, undo))(1);
    const walIds = Array.from(cluster.image.parts.wals.values(), ({ walId }) => walId);
    const transactions = await listOpenTransactions({ config, world, cluster, walIds });
    return { topics: transactions.map(({ topic }) => topic), reads };
  } finally {
    await undo.run();
  }
}

test.skipIf(!hasAddon)("one read that is damaged on its way hides no open transaction", async () => {
  using folder = new TemporaryFolder("open-transactions");
  await mustRunTool(["tar", "-xzf", join(import.meta.dir, "../../fixtures/release-7466fd3/cluster.tar.gz"), "-C", folder.path, "./store"]);
  const { topics, reads } = await listWithDamage(folder.path, 0);
  expect(topics).toEqual(["long", "paid"]);
  expect(reads).toBeGreaterThan(0);
  for (let read = 1; read <= reads; read++) expect((await listWithDamage(folder.path, read)).topics).toEqual(topics);
});
