// Slow: `npm test` leaves this file to CI.
/** How a backup and a restore fail. Partial transactions and what comes back need brokers, and are in `sim/restores/` and `nightly/restores/`. */
import { describe, expect, test } from "bun:test";
import { pointKey } from "../../../src/backup/point-format.ts";
import { readOrCreateClusterId } from "../../../src/metadata/log/cluster-id.ts";
import { BACKUP_KEY, CLUSTER_KEY, RESTORE_KEY } from "../../../src/metadata/log/keys.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { storeTrouble } from "../../../src/objectstore/troubles.ts";
import { isPageKey, keyPrefixAt } from "../../../src/storage/upload/object-keys.ts";
import { AuditedWorld } from "../audit/audited-world.ts";
import { PagedWorld } from "../audit/paged-world.ts";
import { createTopic, DEADLINE_MS, startBroker } from "../controller/cluster-harness.ts";
import { fill, isWrite, listKeys, readObjects, Vault, WatchedStore } from "./vault.ts";

const KILLED = storeTrouble("store-unavailable", { store: "memory:", operation: "put", key: "any", detail: "killed" });
const refusal = (code: string, text = "") => ({ code, message: expect.stringContaining(text) });

/** Nine objects, of which the first six are in two levels of pages. */
async function open() {
  const paged = await PagedWorld.open();
  const { base, keys } = paged.world;
  const vault = new Vault(base.clock);
  const create = (options: Parameters<Vault["create"]>[1] = {}, bucket: ObjectStore = base.bucket) =>
    base.drive(vault.create(bucket, options));
  const restore = (...call: Parameters<Vault["restore"]>) => base.drive(vault.restore(...call));
  /** Only the last object is needed afterwards. */
  const trim = () => {
    const { leaderEpoch, committedEndOffset } = base.broker.image.getPartitionState(base.topicId, 0)!;
    const offset = committedEndOffset - 10;
    return base.drive(
      base.broker.advanceLogStarts([{ topicId: base.topicId, partition: 0, leaderEpoch, offset, releaseBelow: offset }], DEADLINE_MS),
    );
  };
  return { ...paged, base, keys, vault, create, restore, trim, target: new MemoryStore(base.clock) };
}

/** After so many writes, no request is made any more. */
function killAfter(writes: number): WatchedStore["before"] {
  let left = writes;
  return (call) => {
    if (left < 0 || (isWrite(call) && --left < 0)) throw KILLED;
  };
}

describe("a command that is killed, or runs twice", () => {
  test("leaves no partial point at any write, and its repetition copies only the rest", async () => {
    const { base } = await open();
    for (let writes = 0; ; writes++) {
      const vault = new Vault(base.clock);
      vault.store.before = killAfter(writes);
      const [outcome] = await Promise.allSettled([base.drive(vault.create(base.bucket))]);
      if (outcome.status === "fulfilled") return expect(writes).toBeGreaterThan(13);
      expect(await listKeys(vault.memory, "points/")).toEqual([]);
      const copied = (await listKeys(vault.memory, "data/")).length;
      vault.store.before = () => {};
      expect((await base.drive(vault.create(base.bucket))).copiedObjects).toBe(12 - copied);
      expect(await vault.listFaults()).toEqual([]);
    }
  });

  test("leaves no cluster at any write of a restore, no broker starts there, and its repetition ends it", async () => {
    const { base, world, vault, create, restore } = await open();
    await create();
    for (let writes = 1; ; writes++) {
      const target = new MemoryStore(base.clock);
      const [outcome] = await Promise.allSettled([restore(new WatchedStore(target, killAfter(writes)))]);
      if (outcome.status === "fulfilled") return expect(writes).toBeGreaterThan(15);
      const starting = readOrCreateClusterId({ ...vault.world, store: target, walClusterId: undefined });
      await expect(starting).rejects.toMatchObject({ code: "restore-unfinished" });
      await restore(target);
      expect((await world.audit(target)).lines).toEqual([]);
    }
  });

  test("begins again if it loses its number", async () => {
    const { base, world, vault, create } = await open();
    vault.store.before = async ({ operation, key }) => {
      if (operation !== "createOnce" || key !== pointKey(1)) return;
      vault.store.before = () => {};
      await world.append(base.topicId, 1);
      await vault.create(base.bucket);
    };
    expect((await create()).point).toMatchObject({ number: 2, objects: 13 });
  });

  test("makes one cluster of two restores", async () => {
    const { base, world, vault, create, target } = await open();
    await create();
    const [first, second] = await base.drive(Promise.all([vault.restore(target), vault.restore(target)]));
    expect(second.clusterId).toBe(first.clusterId);
    expect((await world.audit(target)).lines).toEqual([]);
  });

  test("leaves no second copy beside a restore that has ended meanwhile", async () => {
    const { vault, create, restore, target } = await open();
    await create();
    let keys: readonly string[] | undefined;
    const slow = new WatchedStore(target, async ({ operation }) => {
      if (operation === "createOnce") keys ??= await vault.restore(target).then(() => listKeys(target));
    });
    await expect(restore(slow)).rejects.toMatchObject(refusal("restore-not-empty", "holds a cluster already"));
    expect(await listKeys(target)).toEqual([...keys!]);
  });
});

describe("objects that vanish", () => {
  /** Before the first so many reads of an object, the cluster writes two and deletes the others. */
  async function race(rounds: number) {
    const { base, world, keys, vault, create, trim } = await open();
    await trim();
    let left = rounds;
    const hasty = new WatchedStore(base.bucket, async ({ key }) => {
      const gone = keys.at(-1)!;
      if (!key.endsWith(gone) || left-- <= 0) return;
      await world.append(base.topicId, 1);
      await trim();
      await base.store.delete([gone]);
    });
    return { vault, creating: create({}, hasty) };
  }

  test("are left out by the next pass", async () => {
    const { vault, creating } = await race(2);
    expect((await creating).point.objects).toBe(1);
    expect(await vault.listFaults()).toEqual([]);
  });

  test("faster than they are copied end the command, which names both rates", async () => {
    const { vault, creating } = await race(50);
    await expect(creating).rejects.toMatchObject({
      code: "backup-too-slow",
      message: expect.stringMatching(/writes at least .*\/s.* copies .*\/s/),
    });
    expect(await vault.listNumbers()).toEqual([]);
  });
});

test.each(["missing", "damaged", "short"])("a %s object is named with its offsets, and no point is added or pruned", async (state) => {
  const { base, world, keys, vault, create } = await open();
  await create();
  await world.append(base.topicId, 1);
  const key = keys.at(-1)!;
  if (state === "missing") await base.store.delete([key]);
  else await base.change(key, (bytes) => (state === "short" ? bytes.subarray(1) : bytes.with(20, bytes[20]! ^ 1)));
  await base.clock.advance(1_000);
  await expect(create({ keepMs: 0 })).rejects.toMatchObject({
    code: "backup-source-damaged",
    message: expect.stringMatching(/orders-0.*90.*99/),
  });
  expect([await vault.prune(), await vault.listNumbers()]).toEqual([undefined, [1]]);
});

test("the restored cluster misses no page of a deleted topic, and has none of its records", async () => {
  const { base, world, create, restore, target } = await open();
  await base.drive(base.broker.deleteTopics([base.topicId], DEADLINE_MS));
  await create();
  await restore(target);
  const { lines, summary } = await world.audit(target);
  expect([lines, summary.all.objects]).toEqual([[], 0]);
});

test("a backup of another cluster and a store that is not empty are refused, and not written", async () => {
  const { base, vault, create, restore, target } = await open();
  await vault.memory.put("notes.txt", new Uint8Array(1));
  await expect(create()).rejects.toMatchObject(refusal("backup-not-empty", "notes.txt"));
  await vault.memory.delete(["notes.txt"]);
  await create();
  await restore(target);
  const other = new WatchedStore(fill(new MemoryStore(base.clock), [["notes.txt", new Uint8Array(1)]]));
  const original = new WatchedStore(base.bucket);
  vault.store.calls.length = 0;
  await expect(create({}, target)).rejects.toMatchObject({ code: "backup-foreign" });
  await expect(restore(other)).rejects.toMatchObject(refusal("restore-not-empty", "notes.txt"));
  await expect(restore(original)).rejects.toMatchObject(refusal("restore-not-empty", "holds a cluster"));
  const starting = readOrCreateClusterId({ ...vault.world, store: vault.store, walClusterId: undefined });
  await expect(starting).rejects.toMatchObject({ code: "store-is-backup" });
  expect([vault.store, other, original].flatMap(({ writtenKeys }) => writtenKeys)).toEqual([]);
});

test("a deletion that Object Lock refuses is reported, and the next pruning retries it", async () => {
  const { base, keys, vault, create, trim } = await open();
  await create();
  await trim();
  await base.clock.advance(1_000);
  await create({ keepMs: 0 });
  const trouble = storeTrouble("store-unavailable", { store: "memory:", operation: "delete", key: "any", detail: "object is locked" });
  Object.assign(vault.store, { delete: async (locked: readonly string[]) => locked.map((key) => ({ key, trouble })) });
  expect(await vault.prune()).toMatchObject({ points: 0, objects: 0, refused: { reason: expect.stringContaining("locked") } });
  expect(await vault.listNumbers()).toEqual([1, 2]);
  Reflect.deleteProperty(vault.store, "delete");
  expect(await vault.prune()).toMatchObject({ points: 1, refused: undefined });
  expect(await listKeys(vault.memory, "data/")).not.toContain(keys[0]);
  expect(await vault.listFaults()).toEqual([]);
});

test("pruning keeps the objects of a broker that registers in the slot after the oldest point", async () => {
  const { base, vault, create, trim } = await open();
  await create();
  await trim();
  await base.clock.advance(1_000);
  const { point } = await create({ keepMs: 0 });
  const key = `${keyPrefixAt(point.source.slot + 1, "newcomer", 1)}-0123456789abcdef`;
  await vault.memory.put(key, new Uint8Array(1));
  expect(await vault.prune()).toMatchObject({ points: 1 });
  expect(await listKeys(vault.memory, "data/")).toContain(key);
});

test("a pruning that another one overtakes does not call the backup damaged", async () => {
  const { base, vault, create } = await open();
  await create();
  await base.clock.advance(1_000);
  await create({ keepMs: 0 });
  vault.store.before = async ({ operation, key }) => {
    if (operation !== "get" || !key.endsWith("-page")) return;
    vault.store.before = () => {};
    await create({ keepMs: 0 });
    await vault.memory.delete([pointKey(2), key]);
  };
  await expect(vault.prune()).rejects.toMatchObject({ code: "backup-point-pruned" });
});

test.each([false, true])("a restore whose point is pruned meanwhile makes no cluster (forced: %p)", async (isForced) => {
  const { base, vault, create, restore, trim, target } = await open();
  await create();
  await trim();
  await base.clock.advance(1_000);
  const slow = new WatchedStore(target, async ({ operation, key }) => {
    if (operation === "createOnce" && key === RESTORE_KEY) await vault.create(base.bucket, { keepMs: 0 }).then(() => vault.prune());
  });
  await expect(restore(slow, { isForced })).rejects.toMatchObject({ code: "backup-point-pruned" });
  expect(await target.head(CLUSTER_KEY)).toBeUndefined();
});

describe("a damaged backup", () => {
  test("is restored only with --force, which names the loss also when it is repeated", async () => {
    const { keys, vault, create, restore, target } = await open();
    await create();
    await vault.memory.delete([keys[1]!]);
    await expect(restore(target)).rejects.toMatchObject(refusal("backup-damaged", keys[1]));
    const dying = new WatchedStore(target, ({ key }) => key.includes("/meta/") && Promise.reject(new Error("killed")));
    await expect(restore(dying, { isForced: true })).rejects.toThrow("killed");
    await expect(restore(target)).rejects.toMatchObject(refusal("backup-damaged", keys[1]));
    expect((await restore(target, { isForced: true })).faults).toEqual([expect.stringMatching(/is missing; it holds orders-0.*10.*19/)]);
  });

  test("gets a damaged member and a damaged page back by --repair", async () => {
    const { keys, lower, vault, create } = await open();
    await create();
    for (const key of [keys[4]!, lower[0]]) {
      const bytes = (await vault.memory.get(key))!;
      await vault.memory.put(key, bytes.with(20, bytes[20]! ^ 1));
    }
    expect(await vault.listFaults()).toHaveLength(2);
    await create({ repairs: true });
    expect(await vault.listFaults()).toEqual([]);
  });

  test("never gives an older point in the place of the newest, and goes on with the next", async () => {
    const { base, vault, create, restore, target } = await open();
    const { point } = await create();
    await base.clock.advance(1_000);
    await create();
    await vault.memory.put(pointKey(2), new Uint8Array(40));
    await expect(restore(target)).rejects.toMatchObject(refusal("backup-damaged", "newest point"));
    await expect(restore(target, { atMs: point.timeMs - 1 })).rejects.toMatchObject({ code: "backup-point-missing" });
    await restore(target, { atMs: point.timeMs });
    await create();
    expect([await vault.listNumbers(), await vault.listFaults()]).toEqual([[1, 3], []]);
  });

  test("whose image has expired gets a new one", async () => {
    const { vault, create, restore, target } = await open();
    await create();
    await vault.memory.delete(await listKeys(vault.memory, "images/"));
    await expect(restore(target)).rejects.toMatchObject(refusal("backup-damaged", "the image of point 1"));
    await create();
    expect(await vault.listFaults()).toEqual([]);
  });

  test("whose oldest object has expired below a page gets it again", async () => {
    const { keys, vault, create } = await open();
    await create();
    await vault.memory.delete([keys[0]!]);
    await create();
    expect(await vault.listFaults()).toEqual([]);
  });

  test("without weir.backup is still restored, and takes a point only with --repair", async () => {
    const { vault, create, restore, target } = await open();
    await create();
    await vault.memory.delete([BACKUP_KEY]);
    await restore(target);
    await expect(create({ repairs: true }, target)).rejects.toMatchObject({ code: "backup-foreign" });
    await expect(create()).rejects.toMatchObject({ code: "backup-damaged", remedy: expect.stringContaining("lifecycle rule") });
    await create({ repairs: true });
    expect((await create()).point.number).toBe(3);
  });
});

test("a bucket that was set back is refused, also after its log has passed the point", async () => {
  const base = await AuditedWorld.open(2);
  const vault = new Vault(base.clock);
  const copy = fill(new MemoryStore(base.clock), await readObjects(base.bucket));
  await base.drive(base.broker.deleteTopics([base.topicId], DEADLINE_MS));
  const { point } = await base.drive(vault.create(base.bucket));
  await expect(base.drive(vault.create(copy))).rejects.toMatchObject({ code: "backup-set-back" });
  const broker = await base.drive(startBroker({ store: copy, clock: base.clock, seed: 3 }));
  while (broker.image.slot <= point.source.slot) await base.drive(createTopic(broker, `t${broker.image.slot}`, 1));
  await expect(base.drive(vault.create(copy))).rejects.toMatchObject({ code: "backup-set-back" });
});

test("a clock that is a year ahead gives up no point, because the store's time counts", async () => {
  const { base, vault, create } = await open();
  const { point } = await create();
  const yearMs = 365 * 86_400_000;
  base.clock.wallOffsetMs = yearMs;
  Object.assign(vault.memory, { clockSkewMs: -yearMs });
  const { timeMs } = (await create({ keepMs: 86_400_000 })).point;
  expect(timeMs - point.timeMs).toBeLessThan(60_000);
  await vault.prune({ keepMs: 86_400_000, nowMs: timeMs });
  expect(await vault.listNumbers()).toEqual([1, 2]);
});

test.each([
  [undefined, 6],
  [4 * 1024 * 1024, 1],
])("with a buffer of %p bytes, %d objects are written at once", async (bufferBytes, wanted) => {
  const { base, vault, create } = await open();
  Object.assign(vault.world, { bufferBytes });
  let [writing, most] = [0, 0];
  vault.store.before = async (call) => {
    if (!isWrite(call) || isPageKey(call.key)) return;
    most = Math.max(most, ++writing);
    await base.clock.sleep(1_000);
    writing -= 1;
  };
  await create();
  expect(most).toBe(wanted);
});
