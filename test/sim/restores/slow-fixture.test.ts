/** What release 0.6.0 has stored for the first time, and its slow partitions, are read from its cluster in `test/fixtures`. */
import { expect, test } from "bun:test";
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import type { PartitionState } from "../../../src/metadata/entities.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import expected from "../../fixtures/release-3575c8fe/expected.json";
import { BACKLOG, encodeSlowBatch, listValues, SLOW, type SlowBatch, TRANSACTIONS } from "../../fixtures/release-3575c8fe/questions.ts";
import { readBucket } from "../../support/fixture-archive.ts";
import { produceRequest, produceVersion } from "../../support/raw-client.ts";
import { fill } from "../../unit/backup/vault.ts";
import { expectSound, makeSizes, Operator, read, startRegion } from "./restored-region.ts";

const INVALID_PRODUCER_EPOCH = 47;
const objects = await readBucket("release-3575c8fe");
const operator = new Operator(startRegion());
const bucket = fill(new MemoryStore(operator.vault.world.clock), objects);
const { image } = operator.run(({ world }) => openAuditedCluster(bucket, world)).log;
const getPartitions = (topic: string) => [...image.topics()].find(({ name }) => name === topic)!.partitions;

/** The keys of the objects that have the partition's records from `fromOffset` on, in the order of those records. */
function listKeys({ ranges }: PartitionState, fromOffset = 0): string[] {
  const entries = Array.from({ length: ranges.count }, (_, index) => ranges.get(index));
  return entries.filter(({ endOffset }) => endOffset > fromOffset).map(({ object }) => object.key);
}

function parseBatch(text: string): SlowBatch {
  const [producerId = -1, producerEpoch = -1, baseSequence = -1] = text.split("/").map(Number);
  return { producerId, producerEpoch, baseSequence };
}

test("the cluster has format 18", () => {
  expect({ format: image.formatLevel }).toEqual({ format: 18 });
});

test("each object of the backlog has all its partitions, and the last one their checkpoints", () => {
  const keys = listKeys(getPartitions(BACKLOG)[0]!);
  expect(new Set(keys).size).toBe(5);
  const stored = getPartitions(BACKLOG).map((partition) => ({ keys: listKeys(partition), checkpoint: partition.checkpoint?.object.key }));
  expect(stored).toEqual(Array(4).fill({ keys, checkpoint: keys.at(-1) }));
});

test("the slow partitions have several objects above their checkpoints", () => {
  const stored = getPartitions(SLOW).map((partition, index) => ({
    checkpointEnd: partition.checkpoint?.endOffset,
    objectsAbove: new Set(listKeys(partition, partition.checkpoint?.endOffset)).size,
    batchesInWal: expected.batches[index]!.split(" ").length - partition.committedEndOffset / 2,
  }));
  expect(stored).toEqual([
    { checkpointEnd: 14, objectsAbove: 5, batchesInWal: 2 },
    { checkpointEnd: 14, objectsAbove: 4, batchesInWal: 0 },
    { checkpointEnd: 14, objectsAbove: 4, batchesInWal: 0 },
    { checkpointEnd: undefined, objectsAbove: 5, batchesInWal: 2 },
  ]);
});

// The simulated clock is earlier than the fixture, so no producer has expired.
test("a new leader knows each producer's epoch and last five batches, and the aborted transactions", () => {
  const region = startRegion(
    { sizes: makeSizes(["merge.interval.ms=-1"]), prepare: (brokers) => Object.assign(fill(brokers.bucket, objects), { image }) },
    "upgraded",
  );
  region.run(5_000);
  for (const [partition, listed] of expected.batches.entries()) {
    const send = (batch: SlowBatch) => {
      const request = produceRequest(SLOW, partition, encodeSlowBatch(batch));
      const { responses } = region.ask(1, (connection) => connection.request(produceApi, produceVersion, request));
      const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!;
      return { partition, batch, errorCode, offset: Number(baseOffset) };
    };
    const batches = listed.split(" ").map(parseBatch);
    for (const own of Map.groupBy(batches, ({ producerId }) => producerId).values()) {
      for (const batch of own.slice(-5)) {
        const isFenced = batch.producerEpoch < own.at(-1)!.producerEpoch;
        const outcome = isFenced ? { errorCode: INVALID_PRODUCER_EPOCH, offset: -1 } : { errorCode: 0, offset: 2 * batches.indexOf(batch) };
        expect(send(batch)).toEqual({ partition, batch, ...outcome });
      }
    }
    expect(read(region, SLOW, partition)).toEqual(batches.flatMap(listValues));
  }
  expect(read(region, TRANSACTIONS)).toEqual(["committed"]);
  expectSound(region);
});
