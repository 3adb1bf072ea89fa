/** A copy of the cluster's bucket is started for a rehearsal, and its backup job runs. */
import { expect, test } from "bun:test";
import { encodePoint, pointKey } from "../../../src/backup/point-format.ts";
import { type BucketIdentity, readBucketIdentity } from "../../../src/metadata/log/bucket-identity.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { AuditedWorld } from "../audit/audited-world.ts";
import { createTopic, startBroker } from "../controller/cluster-harness.ts";
import { fill, HOME, readObjects, Vault } from "./vault.ts";

const COPY: BucketIdentity = { ...HOME, names: ["s3://rehearsal/weir"] };
const OTHER_BUCKET = { code: "backup-other-bucket" };

/** Point 1 is older than the copy. Both clusters have gone on since. */
async function rehearse() {
  const base = await AuditedWorld.open(2);
  const vault = new Vault(base.clock);
  await base.drive(base.broker.close());
  await base.drive(vault.create(base.bucket));
  await base.clock.advance(5_000);
  const copy = fill(new MemoryStore(base.clock), await readObjects(base.bucket));
  let seed = 3;
  const restart = async (store: MemoryStore, topics: number) => {
    await base.clock.advance(1_000);
    const broker = await base.drive(startBroker({ store, clock: base.clock, seed: seed++ }));
    for (let count = 0; count < topics; count++) await base.drive(createTopic(broker, `t${seed}-${count}`, 1));
    await base.drive(broker.close());
  };
  await restart(base.bucket, 1);
  await restart(copy, 8);
  const ofOriginal = (options = {}) => base.drive(vault.create(base.bucket, options));
  const ofCopy = (options = {}) => base.drive(vault.create(copy, { bucket: COPY, ...options }));
  const writeAsEarlier = async (number: number) => {
    const point = (await (await vault.open()).tryRead(number))!;
    const { bucket: _, ...source } = point.source;
    await vault.memory.put(pointKey(number), encodePoint({ ...point, source }, vault.world.crc32c));
  };
  return { base, vault, copy, restart, ofOriginal, ofCopy, writeAsEarlier };
}

test("the copy writes nothing, and the original's backup goes on", async () => {
  const { vault, ofOriginal, ofCopy } = await rehearse();
  vault.store.calls.length = 0;
  for (const repairs of [false, true]) await expect(ofCopy({ repairs })).rejects.toMatchObject(OTHER_BUCKET);
  expect(vault.store.writtenKeys).toEqual([]);
  expect(await ofOriginal()).toMatchObject({ point: { number: 2 }, hasMoved: false });
});

test("a copy under the same name is told by the time of weir.cluster", async () => {
  const { base, copy, ofOriginal, ofCopy } = await rehearse();
  await ofOriginal({ bucket: await readBucketIdentity(base.bucket, HOME.names), movedAfter: 1 });
  await expect(ofCopy({ bucket: await readBucketIdentity(copy, HOME.names) })).rejects.toMatchObject(OTHER_BUCKET);
});

test("a move is accepted only after the point that it names", async () => {
  const { ofOriginal, ofCopy } = await rehearse();
  expect(await ofCopy({ movedAfter: 1 })).toMatchObject({ point: { number: 2 }, hasMoved: true });
  expect((await ofCopy()).point.number).toBe(3);
  await expect(ofOriginal({ movedAfter: 1 })).rejects.toMatchObject(OTHER_BUCKET);
});

test("a backup of an earlier release goes on, also after the copy has left its marker", async () => {
  const { base, restart, ofOriginal, ofCopy, writeAsEarlier } = await rehearse();
  await ofOriginal();
  await writeAsEarlier(2);
  await expect(ofCopy()).rejects.toMatchObject({ code: "backup-set-back" });
  await restart(base.bucket, 0);
  expect((await ofOriginal()).point).toMatchObject({ number: 3, source: { bucket: HOME } });
});

test("the original gets its backup back when the copy's manifests are deleted", async () => {
  const { vault, ofOriginal, ofCopy, writeAsEarlier } = await rehearse();
  await ofCopy({ movedAfter: 1 });
  await writeAsEarlier(2);
  await expect(ofOriginal()).rejects.toMatchObject({ code: "backup-set-back", remedy: expect.stringContaining("points/") });
  await vault.memory.delete([pointKey(2)]);
  await ofOriginal({ repairs: true });
  await vault.prune({ isUrgent: true, isLossAccepted: true });
  expect([await vault.listNumbers(), await vault.listFaults()]).toEqual([[2], []]);
});
