/** What replaced machines leave in the bucket and in the image is removed, whoever is the controller. Fence objects stay. */
import { expect, test } from "bun:test";
import type { BrokerMetadata } from "../../../../src/controller/broker-metadata.ts";
import { nodeKey } from "../../../../src/metadata/log/keys.ts";
import { readEndedEpochs } from "../../../../src/metadata/maps/ended-epochs.ts";
import { OwnResourceType } from "../../../../src/metadata/own-resources.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { type FolderPage, type KeptObject, listWholeFolder, type PutResult } from "../../../../src/objectstore/object-store.ts";
import { type StoreTroubleCode, storeTrouble } from "../../../../src/objectstore/troubles.ts";
import { commitsKey, sideHeaderKey } from "../../../../src/storage/wal/sides/bucket-keys.ts";
import { rescuedKey } from "../../../../src/storage/wal/sides/rescued-keys.ts";
import { CLUSTER_STORE } from "../../../../src/storage/wal/sides/wal-side.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { createTopic, drive, type HarnessOptions, LISTENERS, MEMBER, openCluster } from "../cluster-harness.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const OTHER_STORE = "s3://other";

class Bucket extends MemoryStore {
  writeCount = 0;
  refusesDeletes = false;
  /** Listings fail with it. */
  failure: StoreTroubleCode | undefined;
  /** Runs before the next claim of a node id. */
  beforeClaim: (() => Promise<void>) | undefined;

  override async createOnce(key: string, bytes: Uint8Array): Promise<PutResult> {
    const before = key.includes("meta/node/") ? this.beforeClaim : undefined;
    if (before !== undefined) this.beforeClaim = undefined;
    await before?.();
    this.writeCount += 1;
    return super.createOnce(key, bytes);
  }

  override async delete(keys: readonly string[]): Promise<readonly KeptObject[]> {
    this.writeCount += 1;
    if (!this.refusesDeletes) return super.delete(keys);
    return keys.map((key) => ({
      key,
      trouble: storeTrouble("store-access-denied", { store: "t", operation: "delete", key, detail: "no" }),
    }));
  }

  override async listFolder(folder: string, token?: string): Promise<FolderPage> {
    if (this.failure !== undefined) throw storeTrouble(this.failure, { store: "t", operation: "list", key: folder, detail: "no" });
    return super.listFolder(folder, token);
  }

  override async close(): Promise<void> {}
}

interface StartOptions {
  readonly nodeId?: number;
  /** Null: a device-only WAL. */
  readonly store?: string | null;
  readonly walPlace?: string;
}

class World {
  readonly clock = new ManualClock();
  readonly store = new Bucket(this.clock);
  readonly other = new Bucket(this.clock);
  readonly logger = new RecordingLogger();
  #clusterId = "";
  readonly sideStores: string[] = [];
  #seed = 0;

  open(nodeId: HarnessOptions["nodeId"] & {}) {
    const { clock, store, logger } = this;
    return openCluster({
      store,
      clock,
      logger,
      nodeId,
      seed: ++this.#seed,
      openSideStore: async () => this.other,
      more: { sideStores: this.sideStores },
    });
  }

  async start(walId: string, { nodeId, store = CLUSTER_STORE, walPlace = "memory:" }: StartOptions = {}): Promise<BrokerMetadata> {
    const opened = await this.run(this.open(nodeId ?? { ofWal: walId }));
    const side = store === null ? undefined : { number: 1, place: { kind: "bucket" as const, store } };
    const broker = await this.run(opened.register({ walId, rack: undefined, listeners: LISTENERS, member: { ...MEMBER, walPlace }, side }));
    await this.run(broker.recordWalOpened(1, 0));
    this.#clusterId = broker.image.clusterId;
    return broker;
  }

  async leave(broker: BrokerMetadata): Promise<void> {
    expect(await this.run(broker.leave("drained"))).toBeUndefined();
    await this.run(broker.close());
  }

  put(key: string, sizeBytes = 1, store = this.store): Promise<void> {
    return store.put(`${this.#clusterId}/${key}`, new Uint8Array(sizeBytes));
  }

  async keys(folder: string, store = this.store): Promise<readonly string[]> {
    const pages = await Array.fromAsync(listWholeFolder(store, `${this.#clusterId}/${folder}`));
    return pages.flatMap((page) => page.map(({ key }) => key.slice(this.#clusterId.length + 1))).sort();
  }

  run<T>(work: Promise<T>): Promise<T> {
    return drive(this.clock, work);
  }

  pass(ms: number): Promise<void> {
    return drive(this.clock, this.clock.sleep(ms), Math.min(ms / 20, MINUTE_MS));
  }
}

function listIds({ image }: BrokerMetadata): { nodeIds: number[]; walIds: string[] } {
  return { nodeIds: image.brokers().map(({ nodeId }) => nodeId), walIds: [...image.wals()].map(({ walId }) => walId) };
}

test("a fence outlasts both sweeps, so an owner that wakes later cannot create its key", async () => {
  const world = new World();
  const stays = await world.start("stays");
  const gone = await world.start("gone");
  for (const key of [sideHeaderKey("gone", 1), commitsKey("gone", 1, 0), commitsKey("gone", 1, 9)]) await world.put(key);
  await world.put(commitsKey("gone", 1, 8), 0);
  await world.leave(gone);
  await world.run(stays.catchUp());
  await world.pass(MINUTE_MS);
  expect(await world.keys("wal/")).toEqual([commitsKey("gone", 1, 8)]);
  expect([listIds(stays).nodeIds, stays.image.isGone(2), stays.image.isGone(1)]).toEqual([[1, 2], true, false]);

  await world.put(commitsKey("gone", 1, 10));
  await world.put("probe/left");
  await world.pass(HOUR_MS - 2 * MINUTE_MS);
  expect(listIds(stays).walIds).toEqual(["stays", "gone"]);
  await world.put("probe/in-use");
  await world.pass(3 * MINUTE_MS);
  expect(await world.keys("wal/")).toEqual([commitsKey("gone", 1, 8)]);
  expect(listIds(stays)).toEqual({ nodeIds: [1], walIds: ["stays"] });
  expect([await world.keys("meta/node/"), await world.keys("probe/")]).toEqual([[nodeKey(1)], ["probe/in-use"]]);
});

test("a sweep spares the listed side, a side that is being filled, and a WAL that its image does not know", async () => {
  const world = new World();
  const owner = await world.start("own", { store: OTHER_STORE });
  const spared = [commitsKey("newer", 1, 0), commitsKey("own", 2, 0), commitsKey("own", 3, 0)];
  for (const store of [world.store, world.other]) for (const key of [...spared, commitsKey("own", 1, 0)]) await world.put(key, 1, store);
  await world.run(owner.setSide({ number: 2, place: { kind: "bucket", store: CLUSTER_STORE } }));
  await world.pass(MINUTE_MS);
  expect([await world.keys("wal/"), await world.keys("wal/", world.other)]).toEqual([spared, spared]);
  await world.put(commitsKey("own", 1, 5), 1, world.other);
  await world.pass(HOUR_MS);
  expect([await world.keys("wal/"), await world.keys("wal/", world.other)]).toEqual([spared, spared]);
  expect(listIds(owner).walIds).toEqual(["own"]);
});

test("a side that was begun in another bucket and never listed is swept", async () => {
  const world = new World();
  world.sideStores.push(OTHER_STORE);
  const stays = await world.start("stays");
  const gone = await world.start("gone");
  for (const key of [sideHeaderKey("gone", 2), commitsKey("gone", 2, 0)]) await world.put(key, 1, world.other);
  await world.leave(gone);
  await world.run(stays.catchUp());
  await world.pass(MINUTE_MS);
  expect(await world.keys("wal/", world.other)).toEqual([]);
});

test("brokers that each live for 10 minutes leave nothing, and the idle cluster then writes nothing", async () => {
  const world = new World();
  let current = await world.start("wal-0");
  for (let round = 1; round <= 9; round++) {
    await world.put(commitsKey(`wal-${round - 1}`, 1, 0));
    await world.put(`data/${current.brokerEpoch}-uncommitted`);
    await world.leave(current);
    current = await world.start(`wal-${round}`);
    await world.pass(10 * MINUTE_MS);
  }
  expect(listIds(current).nodeIds).toEqual([4, 5, 6, 7, 8, 9, 10]);
  expect(readEndedEpochs(current.image)).toHaveLength(6);
  await world.pass(HOUR_MS);
  expect(listIds(current)).toEqual({ nodeIds: [10], walIds: ["wal-9"] });
  expect([await world.keys("wal/"), await world.keys("data/"), await world.keys("meta/node/")]).toEqual([[], [], [nodeKey(10)]]);
  expect([readEndedEpochs(current.image), [...current.image.configuredResources(OwnResourceType.WAL_SWEEP)]]).toEqual([[], []]);
  const { writeCount } = world.store;
  await world.pass(3 * HOUR_MS);
  expect(world.store.writeCount).toBe(writeCount);
});

test("a broker that has signed off stays while it has partitions, and then leaves with its notes", async () => {
  const world = new World();
  const stopping = await world.start("stopped");
  await world.run(createTopic(stopping, "orders"));
  const stays = await world.start("stays");
  await world.run(stopping.close({ signOff: true, isWalEmpty: true }));
  await world.pass(2 * HOUR_MS);
  expect(listIds(stays).nodeIds).toEqual([1, 2]);
  await world.run(stays.deleteTopics([stays.image.getTopic("orders")!.topicId], HOUR_MS));
  await world.pass(MINUTE_MS);
  expect(listIds(stays)).toEqual({ nodeIds: [2], walIds: ["stays"] });
  expect([...stays.image.configuredResources(OwnResourceType.BROKER_NOTE)]).toEqual([]);
});

test("a holder's registration stays while the log lists a copy on it", async () => {
  const world = new World();
  const owner = await world.start("own");
  const holder = await world.start("holder");
  await world.run(owner.setSide({ number: 2, place: { kind: "peer", nodeId: 2 } }));
  await world.run(holder.leave("evacuated"));
  await world.run(holder.close());
  await world.pass(2 * HOUR_MS);
  expect(listIds(owner).nodeIds).toEqual([1, 2]);
  await world.run(owner.setSide({ number: 3, place: { kind: "bucket", store: CLUSTER_STORE } }));
  await world.pass(MINUTE_MS);
  expect(listIds(owner).nodeIds).toEqual([1]);
});

test("a WAL stays in the image while its objects cannot be deleted, and does not hold up the others", async () => {
  const world = new World();
  const stays = await world.start("stays");
  await world.put(commitsKey("stuck", 1, 0), 1, world.other);
  world.other.refusesDeletes = true;
  await world.leave(await world.start("stuck", { store: OTHER_STORE }));
  await world.leave(await world.start("gone"));
  await world.pass(2 * HOUR_MS);
  expect(listIds(stays).walIds).toEqual(["stays", "stuck"]);
  expect(world.logger.names()).toContain("objects.delete-failed");
  world.other.refusesDeletes = false;
  await world.pass(2 * HOUR_MS);
  expect([listIds(stays).walIds, await world.keys("wal/", world.other)]).toEqual([["stays"], []]);
});

test.each([
  ["store-access-denied", 2],
  ["store-unavailable", 25],
] as const)("a bucket with %s that no setting names is given up within %d hours", async (outage, hours) => {
  const world = new World();
  const stays = await world.start("stays");
  world.other.failure = outage;
  await world.leave(await world.start("gone", { store: OTHER_STORE }));
  await world.pass((hours - 1.5) * HOUR_MS);
  expect(listIds(stays).walIds).toEqual(["stays", "gone"]);
  await world.pass(1.5 * HOUR_MS);
  expect(listIds(stays).walIds).toEqual(["stays"]);
  expect(world.logger.names().filter((name) => name === "objects.bucket-given-up")).toHaveLength(1);
});

test("a bucket that the settings name is not given up", async () => {
  const world = new World();
  world.sideStores.push(OTHER_STORE);
  const stays = await world.start("stays");
  world.other.failure = "store-access-denied";
  await world.leave(await world.start("gone", { store: OTHER_STORE }));
  await world.pass(3 * HOUR_MS);
  expect(listIds(stays).walIds).toEqual(["stays", "gone"]);
});

test("rescued records are deleted only when their topic is gone for good", async () => {
  const world = new World();
  const broker = await world.start("own");
  await world.run(createTopic(broker, "orders"));
  const fork = { sourceTopicId: await world.run(createTopic(broker, "renamed")), endOffsets: [0] };
  await world.run(broker.createTopics([{ name: "heir", partitionCount: 1, replicationFactor: 1, configs: new Map(), fork }], MINUTE_MS));
  await world.run(broker.deleteTopics([fork.sourceTopicId], MINUTE_MS));
  await world.run(broker.removeHidden([fork.sourceTopicId], MINUTE_MS));
  const kept = ["rescued/notes.txt", rescuedKey("old", "orders", 0, 7), rescuedKey("old", "renamed", 0, 7)];
  for (const key of [...kept, rescuedKey("old", "purged", 0, 7)]) await world.put(key);
  await world.pass(HOUR_MS + MINUTE_MS);
  expect(await world.keys("rescued/")).toEqual(kept);
});

test("the id of a removed broker is not chosen again, also by a start that has read the log before", async () => {
  const world = new World();
  await world.start("stays");
  const slow = await world.run(world.open({ ofWal: "slow" }));
  const [hasRead, mayClaim] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  world.store.beforeClaim = () => {
    hasRead.resolve();
    return mayClaim.promise;
  };
  const stale = world.open({ ofWal: "stale" });
  await world.run(hasRead.promise);
  await world.leave(await world.start("gone"));
  await world.pass(2 * HOUR_MS);
  expect(await world.keys("meta/node/")).toEqual([nodeKey(1)]);
  mayClaim.resolve();
  expect((await world.run(stale)).nodeId).toBe(4);
  const late = slow.register({ walId: "slow", rack: undefined, listeners: LISTENERS });
  await expect(world.run(late)).rejects.toMatchObject({ code: "node-id-taken" });
});

test.each([
  ["block:/dev/a", ["new"]],
  ["memory:", ["old", "new"]],
])("a device-only WAL is forgotten only when a mirror is formatted over it (new place %s)", async (walPlace, walIds) => {
  const world = new World();
  const before = await world.start("old", { nodeId: 1, store: null, walPlace: "block:/dev/a" });
  await world.run(createTopic(before, "orders"));
  await world.run(before.close({ signOff: true, isWalEmpty: true }));
  const after = await world.start("new", { nodeId: 1, walPlace });
  expect([listIds(after).walIds, after.image.hasPartitionsOf("new")]).toEqual([walIds, true]);
});
