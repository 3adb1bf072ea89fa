// Slow: `npm test` leaves this file to CI.
/** What release 0.5.0 has stored for the first time is read from its cluster in `test/fixtures`. */
import { expect, test } from "bun:test";
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { findLargestRegion } from "../../../src/cluster/sides/possible-holders.ts";
import { HTTP_NOTES, REGION_NOTES } from "../../../src/metadata/maps/broker-notes.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { describeProducersApi } from "../../../src/protocol/messages/describe-producers.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import expected from "../../fixtures/release-f647b2c6/expected.json";
import { encodeOnlyBatch, TOPIC } from "../../fixtures/release-f647b2c6/questions.ts";
import { readBucket } from "../../support/fixture-archive.ts";
import { produceRequest, produceVersion } from "../../support/raw-client.ts";
import { fill } from "../../unit/backup/vault.ts";
import { expectSound, Operator, read, startRegion } from "./restored-region.ts";

const MIB = 1024 * 1024;
const objects = await readBucket("release-f647b2c6");
const operator = new Operator(startRegion());
const bucket = fill(new MemoryStore(operator.vault.world.clock), objects);
const { image } = operator.run(({ world }) => openAuditedCluster(bucket, world)).log;
const getPartition = (topic: string) => [...image.topics()].find(({ name }) => name === topic)!.partitions[0]!;

test("each broker's note has the size of its regions, and limits the WAL of the other", () => {
  expect([1, 2].map((nodeId) => REGION_NOTES.get(image, nodeId))).toEqual([
    { brokerEpoch: image.getBroker(1)!.brokerEpoch, regionBytes: 16 * MIB },
    { brokerEpoch: image.getBroker(2)!.brokerEpoch, regionBytes: 32 * MIB },
  ]);
  expect(findLargestRegion(image, { nodeId: 2, rack: "rack-2", machineId: "" })).toBe(16 * MIB);
});

test("the HTTP address of each broker is noted, also that of the lost one", () => {
  const note = { host: "127.0.25.3", machine: "127.0.25.3", port: expect.any(Number), brokerEpoch: expect.any(Number) };
  expect([1, 2, 3].map((nodeId) => HTTP_NOTES.get(image, nodeId))).toEqual([note, note, note]);
});

test("the last record of the fitted WAL is in no object", () => {
  expect({ committedEndOffset: getPartition("fitted").committedEndOffset }).toEqual({ committedEndOffset: 1 });
});

test("the evacuated records lie above a checkpoint with aborted transactions", () => {
  const { checkpoint, committedEndOffset } = getPartition(TOPIC);
  expect({ checkpointEnd: checkpoint!.endOffset, committedEndOffset }).toEqual({ checkpointEnd: 509, committedEndOffset: 515 });
  // The header is read by its stored layout, so that the fixture is not judged by the decoder that it tests.
  const object = Buffer.from(objects.find(([key]) => key.endsWith(`/${checkpoint!.object.key}`))![1]);
  const header = object.subarray(object.indexOf("WPCK\0\x02"));
  const stored = { endOffset: header.readBigInt64BE(8), producers: header.readUInt32BE(20), aborted: header.readUInt32BE(24) };
  expect(stored).toEqual({ endOffset: 509n, producers: 505, aborted: 3 });
});

// The simulated clock is earlier than the fixture, so no producer has expired.
test("a new leader knows the producers and transactions of the checkpoint, and those of the records above it", () => {
  operator.beginPoint(bucket)();
  const restored = operator.restore();
  restored.run(5_000);
  const { "beside it": _, ...committed } = expected.beforeKill.committed;
  const counts = [...Map.groupBy(read(restored, TOPIC), String)].map(([value, { length }]) => [value, length]);
  expect(Object.fromEntries(counts)).toEqual(committed);

  const topics = [{ name: TOPIC, partitionIndexes: [0] }];
  const described = restored.ask(1, (connection) => connection.request(describeProducersApi, 0, { topics }));
  expect(described.topics[0]!.partitions[0]!.activeProducers).toHaveLength(508);
  for (const { producerId, offset } of expected.batches) {
    const retry = produceRequest(TOPIC, 0, encodeOnlyBatch(producerId));
    const { responses } = restored.ask(1, (connection) => connection.request(produceApi, produceVersion, retry));
    expect(responses[0]!.partitionResponses[0]).toMatchObject({ errorCode: 0, baseOffset: BigInt(offset) });
  }
  expectSound(restored);
});
