/**
 * The bytes of every record and entity. A field's place in its declaration is its place in the bucket, and a round trip would not notice
 * that it has moved. The fixture is never written again: a new type adds its line.
 */
import { expect, test } from "bun:test";
import { ByteReader, ByteWriter } from "../../../src/metadata/byte-codec.ts";
import { ENTITY, type Entity } from "../../../src/metadata/entities.ts";
import { type MetadataRecord, type RecordBodies, readRecord, writeRecord } from "../../../src/metadata/records.ts";
import RECORDED from "../../fixtures/metadata-layouts.json";

const topicId = "AQEBAQEBAQEBAQEBAQEBAQ";
const incarnation = "AgICAgICAgICAgICAgICAg";
const listeners = [{ name: "n", host: "h", port: 9092, securityProtocol: "SSL" }];
const configs = new Map(Object.entries({ b: "2", a: "1" }));
const placements = [{ nodeId: 1, walId: "w", count: 2 }];
const position = { lsn: 5, predecessorChecksum: 6, walEpoch: 7 };
const member = {
  formatLevel: 3,
  machineId: "m",
  walPlace: "p",
  processId: 4,
  processStart: "s",
  peerHost: "h",
  peerPort: 5,
  fingerprint: "f",
};
const span = { baseOffset: 3, endOffset: 4, maxTimestampMs: -5, sizeBytes: 6 };
const written = { objectKey: "k", sizeBytes: 8, nodeId: 9, walId: "w" };
const accusation = { nodeId: 1, brokerEpoch: 2, senderNodeId: 3, reachedCount: 4 };
const hidden = { cause: "c", hiddenAtMs: 2, slot: 3, sizeBytes: 4, oldestMs: 5 };
const retention = { policy: "p", ms: "1", bytes: "2" };
const recoveringBroker = { nodeId: 7, brokerEpoch: 8 };
const object = { number: 7, key: "k", sizeBytes: 8, nodeId: 9, walId: "w" };
const partition = {
  ownerNodeId: 2,
  ownerWalId: "w",
  leaderEpoch: 3,
  logStartOffset: 4,
  committedEndOffset: 5,
  checkpoint: { object, endOffset: 6 },
};
const side = { number: 2, place: { kind: "peer", nodeId: 3 } } as const;
const note = { depth: 2, hash: "h", objectCount: 3, storedBytes: 4, hasYielded: true };

/** Within a sample the fields have different values, so two that swap places change the bytes. */
const RECORDS: RecordBodies = {
  "controller-elected": { nodeId: 1, epoch: 2, incarnation },
  "broker-registered": { nodeId: 1, incarnation, walId: "w", rack: "r", listeners },
  "wal-opened": { walId: "w", nodeId: 1, walEpoch: 2, sealedLsn: 3 },
  "topic-created": { topicId, name: "t", replicationFactor: 3, isInternal: true, configs, placements },
  "topic-deleted": { topicId },
  "partitions-added": { topicId, placements },
  "partition-owner": { topicId, partition: 1, nodeId: 2, walId: "w", leaderEpoch: 3 },
  "object-committed": {
    ...written,
    walCommitted: position,
    ranges: [{ topicId, partition: 1, leaderEpoch: 2, ...span, hasCheckpoint: false }],
  },
  "objects-removed": { objectKeys: ["a", "b"] },
  "object-written-off": { objectKey: "k", nodeId: 1, walId: "w" },
  "log-start-offset": { topicId, partition: 1, offset: 2 },
  "topic-config": { topicId, name: "n", value: "v" },
  "producer-id-block": { firstId: 1, count: 2, nodeId: 3 },
  "feature-level": { name: "n", level: 1 },
  "change-outcome": { nodeId: 1, brokerEpoch: 2, sequence: 3, outcomes: Uint8Array.of(4) },
  config: { resourceType: 4, resourceName: "r", name: "n", value: undefined },
  "ranges-released": { topicId, partition: 1, offset: 2 },
  "cluster-format": { level: 2 },
  "broker-member": { nodeId: 1, brokerEpoch: 2, member },
  "broker-ended": { nodeId: 1, brokerEpoch: 2, reason: "r" },
  "broker-removed": { nodeId: 1 },
  "ranges-replaced": { ...written, replacedAtMs: 7, replacements: [{ topicId, partition: 2, ...span, hasCheckpoint: true }] },
  "partition-cleaned": { topicId, partition: 1, endOffset: 2 },
  "topic-forked": { topicId, sourceTopicId: incarnation, endOffsets: [3, 4] },
  "fork-limit": { topicId, partition: 1, offset: 2 },
  "uncleaned-kept": { topicId, partition: 1, baseOffset: 2, endOffset: 3, replacedAtMs: 4 },
  "uncleaned-released": { topicId, partition: 1, lastSlot: 2 },
  "topic-restored": { topicId, sourceTopicId: incarnation, endOffsets: [3, 4] },
  "side-listed": { walId: "w", side: { number: 2, place: { kind: "bucket", store: "s" } } },
  "broker-suspected": accusation,
  "suspicion-closed": { nodeId: 1 },
  "takeover-begun": { walId: "w", recoveringBroker },
  "wal-retired": { walId: "w" },
  "wal-removed": { walId: "w" },
  "topic-hidden": { topicId, hidden },
  "hidden-forked": { topicId, sourceTopicId: incarnation, hidden },
  "retention-noted": { topicId, retention },
  "ranges-paged": { ...written, note, topicIds: [topicId], partition: 5, baseOffset: 6, endOffset: 7 },
  "page-repaired": { objectKey: "p", topicIds: [topicId], partition: 2, baseOffset: 3, members: [] },
  "replaced-paged": { ...written, note, memberKeys: ["a", "b"] },
  "paged-in": {
    objectKey: "p",
    topicIds: [topicId],
    partition: 2,
    members: [{ ...span, object: { ...object, page: note }, replacedAtMs: 10 }],
  },
};

const ENTITIES: Record<keyof typeof ENTITY, unknown> = {
  controller: { nodeId: 1, epoch: 2 },
  counters: { nextProducerId: 1, nextObjectNumber: 2 },
  feature: { name: "n", level: 1 },
  broker: {
    nodeId: 1,
    brokerEpoch: 2,
    incarnation,
    walId: "w",
    rack: "r",
    listeners,
    isFenced: false,
    lastSequence: 3,
    lastOutcomes: Uint8Array.of(4),
  },
  wal: { walId: "w", nodeId: 1, walEpoch: 2, sealedLsn: 3, committed: position },
  object: { object, references: 1 },
  topic: { topicId, name: "t", partitionCount: 2, replicationFactor: 3, isInternal: true, configs },
  partition: { topicId, index: 1, value: partition },
  range: { topicId, index: 1, value: { ...span, object } },
  config: { resourceType: 4, resourceName: "r", configs },
  member: { nodeId: 1, brokerEpoch: 2, member },
  replaced: { objectNumber: 1, replacedAtMs: 2 },
  compacted: { topicId, index: 1, value: 2 },
  fork: { topicId, fork: { sources: [{ topicId: incarnation, objectNumber: 1, endOffsets: [3, 4] }] } },
  forkLimit: { topicId, index: 1, value: 2 },
  uncleaned: {
    topicId,
    index: 1,
    value: { slot: 2, replacedAtMs: 8, compactedEndOffset: 9, forkLimitOffset: 10, ranges: [{ ...span, object }] },
  },
  remoteWal: { walId: "w", side, listedSlot: 4, stores: ["s"], attempt: { count: 5, brokerEpoch: 6, recoveringBroker }, retiredSlot: 9 },
  suspicion: { ...accusation, slot: 5 },
  removedNodeId: 1,
  page: { objectNumber: 1, note },
  hidden: { topicId, hidden },
  retention: { topicId, retention },
};

function toHex(write: (writer: ByteWriter) => void): string {
  const writer = new ByteWriter();
  write(writer);
  return writer.finish().toHex();
}

test.each(Object.entries(RECORDED.records))("the record %s has its recorded bytes", (type, hex) => {
  const record = { type, ...RECORDS[type as keyof RecordBodies] } as MetadataRecord;
  expect(toHex((writer) => writeRecord(writer, record))).toBe(hex);
  expect(readRecord(new ByteReader(Uint8Array.fromHex(hex)))).toEqual(record);
});

test("every entity has its recorded kind and bytes", () => {
  const entities = Object.entries<Entity<never>>(ENTITY).map(([name, { kind, write }]) => [
    name,
    Uint8Array.of(kind).toHex() + toHex((writer) => write(writer, ENTITIES[name as keyof typeof ENTITY] as never)),
  ]);
  expect(Object.fromEntries(entities)).toEqual(RECORDED.entities);
});
