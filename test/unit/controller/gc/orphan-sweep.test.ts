/** Objects that were uploaded and never committed go when their writer's epoch has ended, whoever is the controller then, and without a listing of the whole bucket. */
import { expect, test } from "bun:test";
import type { BrokerMetadata } from "../../../../src/controller/broker-metadata.ts";
import { ImageDraft } from "../../../../src/metadata/image-draft.ts";
import { parcelKey, parcelPrefix } from "../../../../src/metadata/log/keys.ts";
import { MetadataLog } from "../../../../src/metadata/log/metadata-log.ts";
import { readEndedEpochs } from "../../../../src/metadata/maps/ended-epochs.ts";
import type { MetadataRecord } from "../../../../src/metadata/records.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import type { KeptObject, ListPage } from "../../../../src/objectstore/object-store.ts";
import { ScopedStore } from "../../../../src/objectstore/scoped-store.ts";
import { storeTrouble } from "../../../../src/objectstore/troubles.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { drive, type HarnessOptions, LISTENERS, startBroker } from "../cluster-harness.ts";

const GRACE_MS = 60_000;
const HOUR_MS = 3_600_000;

class ListedStore extends MemoryStore {
  /** Prefixes of segment objects and parcels that were listed, without the cluster's folder. */
  readonly listed: string[] = [];
  refusesDeletes = false;

  override list(prefix: string, after?: string): Promise<ListPage> {
    const inCluster = prefix.slice(prefix.indexOf("/") + 1);
    if (/^(data|parcels)\//.test(inCluster)) this.listed.push(inCluster);
    return super.list(prefix, after);
  }

  override async delete(keys: readonly string[]): Promise<readonly KeptObject[]> {
    if (!this.refusesDeletes) return super.delete(keys);
    return keys.map((key) => ({ key, trouble: storeTrouble("store-unavailable", { store: "t", operation: "delete", key, detail: "no" }) }));
  }
}

class World {
  readonly clock = new ManualClock();
  readonly store = new ListedStore(this.clock);
  readonly logger = new RecordingLogger();
  #seed = 0;

  start(options: Partial<HarnessOptions> = {}): Promise<BrokerMetadata> {
    const { clock, store, logger } = this;
    return drive(clock, startBroker({ store, clock, logger, seed: ++this.#seed, garbageGraceMs: GRACE_MS, ...options }));
  }

  /** Ends without a word to the metadata log, as a killed process does. */
  kill(broker: BrokerMetadata): Promise<void> {
    return drive(this.clock, broker.close());
  }

  /** As a writer of that epoch does before it commits. */
  async upload({ image }: BrokerMetadata, epoch: number, name: string): Promise<void> {
    await this.store.put(`${image.clusterId}/data/${epoch}-${name}`, new Uint8Array(1));
  }

  async keys(): Promise<readonly string[]> {
    const { objects } = await this.store.list("");
    return objects.map(({ key }) => key.split("/data/")[1]).filter((name) => name !== undefined);
  }

  pass(ms: number): Promise<void> {
    return drive(this.clock, this.clock.sleep(ms), 1_000);
  }
}

test("orphans of a killed broker go after the grace period, and only its objects are listed", async () => {
  const world = new World();
  const killed = await world.start();
  await world.upload(killed, killed.brokerEpoch, "orphan");
  await world.kill(killed);
  const broker = await world.start();
  await world.upload(broker, broker.brokerEpoch, "pending");
  await world.pass(GRACE_MS + 1_000);
  expect(await world.keys()).toEqual([`${broker.brokerEpoch}-pending`]);
  expect(world.store.listed).toEqual([`data/${killed.brokerEpoch}-`]);
  await world.kill(broker);
});

test("the last upload of a process that does not know its end goes with the second sweep, which is the last", async () => {
  const world = new World();
  const old = await world.start();
  await world.kill(old);
  const broker = await world.start();
  await world.pass(2 * GRACE_MS);
  await world.upload(broker, old.brokerEpoch, "late");
  await world.pass(HOUR_MS);
  expect(await world.keys()).toEqual([]);
  expect(world.store.listed).toEqual([`data/${old.brokerEpoch}-`, `data/${old.brokerEpoch}-`]);
  expect(readEndedEpochs(broker.image)).toEqual([]);
  await world.pass(3 * HOUR_MS);
  expect(world.store.listed.length).toBe(2);
  await world.kill(broker);
});

test("a controller that ends before the sweep leaves it to the next one", async () => {
  const world = new World();
  const lives: number[] = [];
  for (let life = 0; life < 3; life++) {
    const broker = await world.start();
    await world.upload(broker, broker.brokerEpoch, "orphan");
    lives.push(broker.brokerEpoch);
    await world.kill(broker);
  }
  const broker = await world.start();
  expect(readEndedEpochs(broker.image)).toEqual(lives);
  await world.pass(GRACE_MS + 5_000);
  expect(await world.keys()).toEqual([]);
  await world.kill(broker);
});

test("orphans of a broker that leaves the cluster go while the others run", async () => {
  const world = new World();
  const first = await world.start();
  const second = await world.start({ nodeId: 2 });
  await world.upload(second, second.brokerEpoch, "orphan");
  expect(await drive(world.clock, second.leave("drained"))).toBeUndefined();
  // The controller is whoever has written last.
  await world.pass(2 * GRACE_MS);
  expect(await world.keys()).toEqual([]);
  await world.kill(second);
  await world.kill(first);
});

test("after an earlier release, which notes no ends, everything is listed once", async () => {
  const world = new World();
  const killed = await world.start();
  await world.upload(killed, killed.brokerEpoch, "orphan");
  await world.kill(killed);
  await endWithoutNote(world, killed);
  const broker = await world.start();
  await world.pass(GRACE_MS + 1_000);
  expect(await world.keys()).toEqual([]);
  expect(world.store.listed).toContain("data/");
  await world.pass(2 * HOUR_MS);
  expect(world.store.listed.filter((prefix) => prefix === "data/").length).toBe(1);
  await world.kill(broker);
  const next = await world.start();
  await world.pass(GRACE_MS + 1_000);
  expect(world.store.listed.filter((prefix) => prefix === "data/").length).toBe(1);
  await world.kill(next);
});

test("orphans that the store refuses to delete are asked for again, with one line each time", async () => {
  const world = new World();
  const killed = await world.start();
  await world.upload(killed, killed.brokerEpoch, "orphan");
  await world.kill(killed);
  const broker = await world.start();
  world.store.refusesDeletes = true;
  await world.pass(GRACE_MS + 1_000);
  expect((await world.keys()).length).toBe(1);
  world.store.refusesDeletes = false;
  await world.pass(GRACE_MS + 1_000);
  expect(await world.keys()).toEqual([]);
  expect(world.logger.events.filter(({ event }) => event === "objects.delete-failed").length).toBe(1);
  await world.kill(broker);
});

/** What a controller of an earlier release writes when the broker's successor registers. */
async function endWithoutNote({ clock, store }: World, { image, brokerEpoch }: BrokerMetadata): Promise<void> {
  const { clusterId } = image;
  const dependencies = {
    store: new ScopedStore(store, clusterId),
    clock,
    random: new SeededRandom(99),
    logger: new RecordingLogger(),
    crc32c: tableCrc32c,
  };
  const log = await drive(clock, MetadataLog.open(clusterId, false, dependencies));
  const incarnation = "AAAAAAAAAAAAAAAAAAAAAQ";
  const records: MetadataRecord[] = [
    { type: "controller-elected", nodeId: 1, epoch: log.image.controllerEpoch + 1, incarnation },
    { type: "broker-registered", nodeId: 1, incarnation, walId: "wal-1", rack: undefined, listeners: LISTENERS },
  ];
  const draft = new ImageDraft(log.image);
  for (const record of records) draft.apply(record);
  expect(await drive(clock, log.propose({ draft, records, nodeId: 1 }, new AbortController().signal))).toBe("won");
  expect(log.image.getBroker(1)?.brokerEpoch).toBeGreaterThan(brokerEpoch);
}

test("the parcels of a killed broker go with its sweeps, and those of running brokers stay", async () => {
  const world = new World();
  const other = await world.start({ nodeId: 2 });
  const killed = await world.start();
  await world.kill(killed);
  const broker = await world.start();
  const folder = new ScopedStore(world.store, broker.image.clusterId);
  const live = [other, broker].map(({ brokerEpoch }) => parcelKey(brokerEpoch, 1));
  for (const key of [...live, parcelKey(killed.brokerEpoch, 1)]) await folder.put(key, new Uint8Array(1));
  await world.pass(2 * GRACE_MS);
  expect(world.store.listed).toEqual([`data/${killed.brokerEpoch}-`, parcelPrefix(killed.brokerEpoch)]);
  const list = async (): Promise<string[]> => (await folder.list("parcels/")).objects.map(({ key }) => key);
  expect(await list()).toEqual(live);
  await folder.put(parcelKey(killed.brokerEpoch, 2), new Uint8Array(1));
  await world.pass(HOUR_MS);
  expect(await list()).toEqual(live);
  for (const running of [other, broker]) await world.kill(running);
});
