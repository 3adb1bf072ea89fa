// Slow: `npm test` leaves this file to CI.
/** What a point costs while nothing has changed. The pages of the image only claim their many members, and the first point is made by hand. */
import { expect, test } from "bun:test";
import { Backup } from "../../../src/backup/backup.ts";
import { listReferenced, measureImage } from "../../../src/backup/object-copier.ts";
import { writePointImage } from "../../../src/backup/point-image.ts";
import { TRANSACTIONS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { Floor } from "../../../src/metadata/log/floor.ts";
import { ImpatientStore } from "../../../src/metadata/log/impatient-store.ts";
import { Snapshots } from "../../../src/metadata/log/snapshots.ts";
import { encodePage } from "../../../src/metadata/pages/page-format.ts";
import { describePage } from "../../../src/metadata/pages/page-members.ts";
import { buildTransactionBatch, encodeTransaction } from "../../../src/transaction/transaction-records.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { AuditedWorld } from "../audit/audited-world.ts";
import { createTopic } from "../controller/cluster-harness.ts";
import { append, makeFields } from "./commit-samples.ts";
import { Vault, WatchedStore } from "./vault.ts";

const [PAGES, MEMBERS] = [1_000, 1_000];

test.each([0, 1_200])(
  "a million objects and %d of the last day's transaction log cost under 50 requests, and no data is copied",
  async (logged) => {
    const base = await AuditedWorld.open(0);
    if (logged > 0) await base.drive(createTopic(base.broker, TRANSACTIONS_TOPIC, 1));
    await base.drive(base.broker.close());
    const { store, topicId } = base;
    const vault = new Vault(base.clock);
    const { world } = vault;
    const { crc32c } = world;
    const timeMs = base.clock.wallMs();
    let { image } = (await base.openCluster()).log;
    const backup = await Backup.openFor(image.clusterId, vault.store, world);
    for (let offset = 0; offset < PAGES; offset++) {
      image = await append(image, store, "orders", [encodeBatch({ values: ["v"] })], timeMs);
      const members = [image.getPartitionState(topicId, 0)!.ranges.find(offset)!];
      const [objectKey, bytes] = [`data/1-pages-${offset}-0000000000000000`, encodePage(members, crc32c)];
      await store.put(objectKey, bytes);
      const page = {
        objectKey,
        sizeBytes: bytes.length,
        nodeId: 1,
        walId: "pages",
        note: { ...describePage(members), objectCount: MEMBERS },
      };
      const draft = new ImageDraft(image);
      draft.apply({ type: "ranges-paged", ...page, topicIds: [topicId], partition: 0, baseOffset: offset, endOffset: offset + 1 });
      image = draft.done();
      await vault.memory.put(members[0]!.object.key, await base.read(members[0]!.object.key));
    }
    for (let count = 0; count < logged; count++) {
      const { bytes } = buildTransactionBatch([encodeTransaction("x", makeFields(timeMs), 0)], timeMs, 1 << 20, crc32c)!;
      image = await append(image, store, TRANSACTIONS_TOPIC, [bytes], timeMs);
    }
    const floor = new Floor(new ImpatientStore(store, base.clock), crc32c);
    await base.drive(floor.raise(image.slot + 1));
    await base.drive(new Snapshots({ ...world, store, floor }).write(image));
    for (const { key } of listReferenced(image)) await vault.memory.put(key, await base.read(key));
    const { slot, hashText: hash, nextObjectNumber } = image;
    const source = { slot, hash, nextObjectNumber, incarnations: image.brokers().map(({ incarnation }) => incarnation) };
    const snapshot = await writePointImage(image, { store: vault.memory, number: 1, stored: [] }, world);
    await backup.add({ number: 1, floor: 0, timeMs, topics: 1, ...measureImage(image), source, partialTransactions: [], snapshot });

    base.clock.wallOffsetMs = 3_600_000;
    vault.store.calls.length = 0;
    const bucket = new WatchedStore(base.bucket);
    const { point, copiedBytes } = await base.drive(vault.create(bucket));
    expect(point.objects).toBeGreaterThan(PAGES * MEMBERS);
    expect([copiedBytes, vault.store.writtenKeys, bucket.writtenKeys]).toEqual([0, ["points/0000000000000002"], []]);
    expect(bucket.calls.length + vault.store.calls.length).toBeLessThan(50);
  },
);
