import { expect, test } from "bun:test";
import { extendPartitions } from "../../../src/backup/extend-partitions.ts";
import { CommitTracker } from "../../../src/backup/transactions/commit-tracker.ts";
import { LaterRanges } from "../../../src/backup/transactions/later-ranges.ts";
import { groupByObject, readBatches } from "../../../src/backup/transactions/range-batches.ts";
import { GROUPS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import { readStoredBatch } from "../../../src/partition/batch/batch-layout.ts";
import { makeMarker, readMarker } from "../../../src/partition/batch/control-batch.ts";
import { viewOf } from "../../../src/protocol/big-endian.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../../src/protocol/record-batch.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { AuditedWorld } from "../audit/audited-world.ts";
import { createTopic } from "../controller/cluster-harness.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";
import { append, applyAll, makeBuilder } from "./commit-samples.ts";
import { Vault } from "./vault.ts";

function describeBatch(bytes: Uint8Array): string {
  const batch = readStoredBatch(viewOf(bytes), 0);
  if ((batch.attributes & CONTROL_BIT) !== 0) return readMarker(bytes, viewOf(bytes), batch)!.isCommit ? "commit" : "abort";
  return batch.recordCount === 0 ? "empty" : "record";
}

// Ordinary batches of the groups' log have later offsets. After a rewrite, they also repeat those of the aborted transaction.
test.each([
  ["events", "record"],
  [GROUPS_TOPIC, "empty"],
])("in %s, a later commit becomes an abort, and an ordinary batch on the way is: %s", async (topic, wanted) => {
  const base = await AuditedWorld.open(0);
  const { store, world } = { store: base.store, world: new Vault(base.clock).world };
  await base.drive(createTopic(base.broker, topic, 1));
  const { image } = base.broker;
  const plain = () => encodeBatch({ values: ["v"] });
  const pending = (producerId: number) =>
    encodeBatch({ values: ["v"], producerId, producerEpoch: 0, baseSequence: 0, attributes: TRANSACTIONAL_BIT });
  const commit = (producerId: number, timeMs: number) =>
    makeMarker({ producerId, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0, transactionVersion: 0 }, timeMs, false, tableCrc32c);
  const later = new LaterRanges(image);
  const batches = [plain(), pending(8), commit(8, 101), plain(), pending(7), commit(7, 99), plain()];
  later.follow(await append(image, store, topic, batches, 101), new Set(["*"]));
  const tracker = new CommitTracker({ pointMs: 100, sinceMs: 0, findNewestMs: () => 0, getUploadedMs: () => 200 });
  tracker.noteMarker({ topic, partition: 0 }, 8, 101, 2, false);
  tracker.noteMarker({ topic, partition: 0 }, 7, 99, 5, false);

  const records = await extendPartitions(
    { store, tracker, later, changelogRanges: [], takesOutput: false, builder: makeBuilder(store, "p1") },
    world,
  );
  const completed = new LaterRanges(image);
  completed.follow(applyAll(image, records), new Set(["*"]));
  const blocks = await Array.fromAsync(readBatches(store, ...groupByObject(completed.ranges)[0]!, world));
  const found = blocks.flatMap(([, block]) => block.map(({ bytes }) => describeBatch(bytes)));
  expect(found).toEqual([wanted, "record", "abort", wanted, "record", "commit"]);
});

test("a bit that flips in transit is read again, and lasting damage is reported", async () => {
  const base = await AuditedWorld.open(0);
  const { store, world } = { store: base.store, world: new Vault(base.clock).world };
  await base.drive(createTopic(base.broker, "t", 1));
  const later = new LaterRanges(base.broker.image);
  later.follow(await append(base.broker.image, store, "t", [encodeBatch({ values: ["v"] })], 101), new Set(["*"]));
  const getTail = store.getTail.bind(store);
  let flips = 2;
  store.getTail = async (...request) => {
    const tail = (await getTail(...request))!;
    return flips-- > 0 ? { ...tail, bytes: tail.bytes.map((byte) => byte ^ 1) } : tail;
  };
  const read = () => Array.fromAsync(readBatches(store, ...groupByObject(later.ranges)[0]!, world));
  expect((await read()).map(([, batches]) => batches.length)).toEqual([1]);
  flips = 3;
  await expect(read()).rejects.toMatchObject({ code: "segment-damaged" });
});
