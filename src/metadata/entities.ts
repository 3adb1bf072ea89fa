/**
 * The entities of the metadata image, such as brokers, topics and objects, and the binary encoding of each. The encoding has two uses. A
 * snapshot is a list of encoded entities. And the image's hash is the sum of their hashes, so an update rehashes only what has changed.
 *
 * `ENTITY` declares the number of each kind, and its fields in stored order (`layout.ts`). An entity refers to an object by its number.
 *
 * The encoding of a kind never changes, because the hashes in existing logs cover its bytes. New data goes into a new kind, which needs a
 * higher cluster format (`cluster-format.ts`). For example, a partition's compaction progress is kind 13, and not another field of kind 8.
 */

import { tryReadTenantName } from "../config/topics/tenant-names.ts";
import { type ByteReader, ByteWriter } from "./byte-codec.ts";
import type { HiddenState, TopicView } from "./cluster-metadata.ts";
import { BYTES, FLAG, I64, type Layout, list, optional, readList, STRING, struct, UUID, VARINT, type ValueOf } from "./layout.ts";
import { PAGE_NOTE } from "./pages/page-members.ts";
import { type RangeEntry, RangeRun, type SegmentObject } from "./range-run.ts";
import { CONFIGS, HIDDEN, LISTENER, MEMBER, RETENTION, WAL_POSITION } from "./record-parts.ts";
import { REMOTE_WAL, SUSPICION } from "./takeovers/takeover-state.ts";

/**
 * The node id and the controller epoch of the current controller. Before the first election, `nodeId` is -1. That placeholder is not
 * written to metadata snapshots, and does not count in the checksum of the metadata.
 */
export type ControllerState = ValueOf<typeof ENTITY.controller>;
export type CounterState = ValueOf<typeof ENTITY.counters>;
export type BrokerState = ValueOf<typeof ENTITY.broker>;
export type MemberState = ValueOf<typeof ENTITY.member>;
export type WalState = ValueOf<typeof ENTITY.wal>;
export type ResourceConfig = ValueOf<typeof ENTITY.config>;

export interface ObjectState {
  readonly object: SegmentObject;
  /**
   * The number of offset ranges and producer state checkpoints in this segment object that are still in use. Ranges that are kept so that
   * log compaction can be undone count too. An object with 0 references may be garbage-collected.
   */
  readonly references: number;
  /**
   * Is set if the segment object became unused because merging or log compaction copied its data to another object. It is the time of that
   * copy. Such an object is kept for a while before it is deleted. Metadata snapshots store this field separately from the object.
   */
  readonly replacedAtMs?: number;
}

export interface PartitionState {
  readonly ownerNodeId: number;
  /** The id of the WAL that holds the partition's newest records, which are not yet uploaded to segment objects. */
  readonly ownerWalId: string;
  readonly leaderEpoch: number;
  readonly logStartOffset: number;
  readonly committedEndOffset: number;
  readonly ranges: RangeRun;
  readonly checkpoint: { readonly object: SegmentObject; readonly endOffset: number } | undefined;
  /**
   * The offset up to which log compaction has run. Metadata snapshots store this field as an item of its own, not with the rest of the
   * partition.
   */
  readonly compactedEndOffset?: number;
  /**
   * The lowest offset at which a clone of the partition may end. Log compaction removes a record if a later one has the same key, so a
   * clone that ended between the two would have neither. If `compactedEndOffset` is higher, that is the limit instead. Metadata snapshots
   * store this field separately from the partition.
   */
  readonly forkLimitOffset?: number;
  /**
   * The partition's old offset ranges from before log compaction, which are kept so that compaction can be undone. There is one group for
   * each new range that compaction has written, oldest first. The field is absent if there is none. Metadata snapshots store each group as
   * an item of its own.
   */
  readonly uncleaned?: readonly UncleanedStep[];
}

/** Consecutive offset ranges that log compaction has replaced by one range. They are kept to undo the compaction (`uncleaned.ts`). */
export interface UncleanedStep {
  /** The number of the metadata log entry in which log compaction replaced these offset ranges. */
  readonly slot: number;
  readonly replacedAtMs: number;
  /**
   * The partition's `compactedEndOffset` and `forkLimitOffset` as they were before log compaction replaced these records. Both values are
   * kept so that the compaction can be undone.
   */
  readonly compactedEndOffset: number;
  readonly forkLimitOffset: number;
  readonly ranges: readonly RangeEntry[];
}

/**
 * The origin of a fork, which is a topic that began as a clone of another topic and shares its objects. The origin never changes, and stays
 * valid when the source topic is deleted.
 */
export interface ForkState {
  /**
   * The chain of topics that this topic was cloned from, oldest first. The chain tells under which topic id an object stores the records.
   *
   * For example, B is cloned from A when the next object number is 100, and C is cloned from B when it is 250. C's sources are then (A,
   * 100) and (B, 250). Objects below 100 store C's records under A's id, objects 100 to 249 under B's id, and later ones under C's own id.
   */
  readonly sources: readonly ForkSource[];
}

const FORK_SOURCE = struct({
  topicId: UUID,
  objectNumber: VARINT,
  /** For each partition, the offset at which the source topic was cloned. The clone's own records begin there. */
  endOffsets: list(VARINT),
});
export type ForkSource = ValueOf<typeof FORK_SOURCE>;

export interface TopicState extends TopicView {
  readonly partitions: readonly PartitionState[];
  /**
   * The topics that this topic was cloned from. The field is absent if the topic is not a clone. Metadata snapshots store it as an item of
   * its own, not with the rest of the topic.
   */
  readonly fork?: ForkState;
  /**
   * Set only on a topic that is hidden from clients and kept so that an operator can undo a deletion or a shortened retention. It says
   * which of the two happened, and when. Metadata snapshots store the field separately from the topic.
   */
  readonly hidden?: HiddenState;
}

/**
 * Adds to a topic the name of its tenant, which is derived from the topic's name. This runs once for each topic, when a metadata log entry
 * creates the topic or when a snapshot is loaded.
 */
export function resolveTopic<Stored extends { readonly name: string }>(stored: Stored): Stored & Pick<TopicView, "tenantName"> {
  return { ...stored, tenantName: tryReadTenantName(stored.name) };
}

export type HiddenFork = TopicState & { readonly hidden: HiddenState };

/** Counts a partition's stored offset ranges, including those that are kept only to undo log compaction. */
export function countRangesOf({ ranges, uncleaned }: PartitionState): number {
  return uncleaned === undefined ? ranges.count : uncleaned.reduce((sum, step) => sum + step.ranges.length, ranges.count);
}

/**
 * Returns the lowest offset at which a clone of the partition may end. Suppose that compaction has removed a key's record at offset 5 in
 * favor of the one at offset 90. A clone that ended at offset 50 would have no value for that key.
 */
export function findForkLimit({ compactedEndOffset = 0, forkLimitOffset = 0 }: PartitionState): number {
  return Math.max(compactedEndOffset, forkLimitOffset);
}

export interface Entity<Value> {
  readonly kind: number;
  write(writer: ByteWriter, value: Value): void;
}

/** A value that belongs to one partition, with the topic id and the index of that partition. */
export interface OfPartition<Value> {
  readonly topicId: string;
  readonly index: number;
  readonly value: Value;
}

/**
 * Declares a kind of snapshot item that belongs to one partition. It is encoded as the topic id, the partition index as a varint, and the
 * bytes from `writeValue`.
 */
function ofPartition<Value>(kind: number, writeValue: (writer: ByteWriter, value: Value) => void): Entity<OfPartition<Value>> {
  return {
    kind,
    write(w, { topicId, index, value }) {
      w.uuid(topicId);
      w.varint(index);
      writeValue(w, value);
    },
  };
}

function entity<Value>(kind: number, layout: Layout<Value>): Entity<Value> & Layout<Value> {
  return { kind, ...layout };
}

const BROKER = struct({
  nodeId: VARINT,
  /** The broker epoch is the number of the metadata log entry that registered the broker. */
  brokerEpoch: VARINT,
  /** The incarnation is a random id that a broker process draws when it starts. */
  incarnation: UUID,
  walId: STRING,
  rack: optional(STRING),
  listeners: list(LISTENER),
  isFenced: FLAG,
  /**
   * A broker numbers its requests to the controller. `lastSequence` is the number of the last one that the controller has written to the
   * metadata log. `lastOutcomes` is the controller's response to that request.
   */
  lastSequence: VARINT,
  lastOutcomes: BYTES,
});

const TOPIC = struct({
  topicId: UUID,
  name: STRING,
  partitionCount: VARINT,
  replicationFactor: VARINT,
  isInternal: FLAG,
  configs: CONFIGS,
});

/**
 * The binary encoding of a segment object's metadata. It is written by hand for speed, instead of being declared with `struct`. So are the
 * encodings of partitions and offset ranges, because they run for every partition of every upload that the metadata log records.
 */
const OBJECT: Layout<ObjectState> = {
  minBytes: 6,
  write(w, { object, references }) {
    w.varint(object.number);
    w.string(object.key);
    w.varint(object.sizeBytes);
    w.varint(object.nodeId);
    w.string(object.walId);
    w.varint(references);
  },
  read(r) {
    const object = { number: r.varint(), key: r.string(), sizeBytes: r.varint(), nodeId: r.varint(), walId: r.sharedString() };
    return { object, references: r.varint() };
  },
};

export const ENTITY = {
  controller: entity(1, struct({ nodeId: VARINT, epoch: VARINT })),
  counters: entity(2, struct({ nextProducerId: VARINT, nextObjectNumber: VARINT })),
  feature: entity(3, struct({ name: STRING, level: VARINT })),
  broker: entity(4, BROKER),
  /**
   * The state of a broker's WAL in the cluster's metadata. Each recovery of the WAL begins a new WAL epoch. `sealedLsn` is the log sequence
   * number at which the latest recovery found the WAL's end.
   */
  wal: entity(5, struct({ walId: STRING, nodeId: VARINT, walEpoch: VARINT, sealedLsn: VARINT, committed: WAL_POSITION })),
  object: entity(6, OBJECT),
  topic: entity(7, TOPIC),
  partition: ofPartition(8, writePartition),
  range: ofPartition(9, writeRangeEntry),
  /**
   * Encodes the settings of one Kafka config resource other than a topic, such as a broker or a consumer group. Nothing is stored for a
   * resource without settings.
   */
  config: entity(10, struct({ resourceType: VARINT, resourceName: STRING, configs: CONFIGS })),
  member: entity(11, MEMBER),
  /**
   * Merging and log compaction copy records from old objects in the bucket to new ones. This stores the time at which such a rewrite left
   * an old object unused.
   */
  replaced: entity(12, struct({ objectNumber: VARINT, replacedAtMs: I64 })),
  /** Stores the offset up to which a partition is compacted (`PartitionState.compactedEndOffset`). */
  compacted: ofPartition(13, VARINT.write),
  fork: entity(14, struct({ topicId: UUID, fork: struct({ sources: list(FORK_SOURCE) }) })),
  /** Stores the lowest offset at which a clone of the partition may end (`PartitionState.forkLimitOffset`). */
  forkLimit: ofPartition(15, VARINT.write),
  uncleaned: ofPartition(16, writeUncleanedStep),
  remoteWal: entity(17, REMOTE_WAL),
  suspicion: entity(18, SUSPICION),
  removedNodeId: entity(19, VARINT),
  /**
   * Encodes the summary of a page (`SegmentObject.page`). A page is an object in the bucket that lists old segment objects, so that their
   * metadata need not stay in memory.
   */
  page: entity(20, struct({ objectNumber: VARINT, note: PAGE_NOTE })),
  hidden: entity(21, struct({ topicId: UUID, hidden: HIDDEN })),
  retention: entity(22, struct({ topicId: UUID, retention: RETENTION })),
};

const scratch = new ByteWriter(512);

/**
 * Returns the xxHash64 of one item of metadata, such as a partition. It covers the number of the item's type and the item's encoded value.
 */
export function hashEntity<Value>({ kind, write }: Entity<Value>, value: Value): bigint {
  scratch.clear();
  scratch.u8(kind);
  write(scratch, value);
  return Bun.hash.xxHash64(scratch.view());
}

/**
 * Returns the hash of one item of metadata, such as a partition, from the bytes that `reader` has read since `start`. The result equals
 * that of `hashEntity`, but the item need not be encoded again.
 */
export function hashRead(kind: number, reader: ByteReader, start: number): bigint {
  scratch.clear();
  scratch.u8(kind);
  reader.copyRead(start, scratch);
  return Bun.hash.xxHash64(scratch.view());
}

type FindObject = (objectNumber: number) => SegmentObject;

function writePartition(w: ByteWriter, partition: PartitionState): void {
  w.varint(partition.ownerNodeId);
  w.string(partition.ownerWalId);
  w.varint(partition.leaderEpoch);
  w.varint(partition.logStartOffset);
  w.varint(partition.committedEndOffset);
  w.boolean(partition.checkpoint !== undefined);
  if (partition.checkpoint === undefined) return;
  w.varint(partition.checkpoint.object.number);
  w.varint(partition.checkpoint.endOffset);
}

/**
 * Decodes a partition's state from a metadata snapshot. `ranges`, the list of objects that hold its records, is left empty here, because it
 * comes later in the snapshot.
 */
export function readPartition(r: ByteReader, findObject: FindObject): PartitionState {
  return {
    ownerNodeId: r.varint(),
    ownerWalId: r.sharedString(),
    leaderEpoch: r.varint(),
    logStartOffset: r.varint(),
    committedEndOffset: r.varint(),
    ranges: RangeRun.EMPTY,
    checkpoint: r.boolean() ? { object: findObject(r.varint()), endOffset: r.varint() } : undefined,
  };
}

function writeRangeEntry(w: ByteWriter, range: RangeEntry): void {
  w.varint(range.baseOffset);
  w.varint(range.endOffset);
  w.i64(range.maxTimestampMs);
  w.varint(range.sizeBytes);
  w.varint(range.object.number);
}

export function readRangeEntry(r: ByteReader, findObject: FindObject): RangeEntry {
  return { baseOffset: r.varint(), endOffset: r.varint(), maxTimestampMs: r.i64(), sizeBytes: r.varint(), object: findObject(r.varint()) };
}

function writeUncleanedStep(w: ByteWriter, step: UncleanedStep): void {
  w.varint(step.slot);
  w.i64(step.replacedAtMs);
  w.varint(step.compactedEndOffset);
  w.varint(step.forkLimitOffset);
  w.varint(step.ranges.length);
  for (const range of step.ranges) writeRangeEntry(w, range);
}

export function readUncleanedStep(r: ByteReader, findObject: FindObject): UncleanedStep {
  return {
    slot: r.varint(),
    replacedAtMs: r.i64(),
    compactedEndOffset: r.varint(),
    forkLimitOffset: r.varint(),
    ranges: readList(r, 12, () => readRangeEntry(r, findObject)),
  };
}
