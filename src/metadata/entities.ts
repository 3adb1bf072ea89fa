/**
 * The entities of the metadata image, such as brokers, topics and objects, and the binary encoding of each. The encoding has two uses. The
 * image's hash is the sum of its entities' hashes, so an update costs only what has changed. And a snapshot is a list of entities.
 *
 * `ENTITY` has the number and the fields of each kind, in their stored order (`layout.ts`). Those that refer to an object store its number.
 *
 * The form of a kind never changes, and no kind gets another field: the hashes of old logs cover the bytes. What is new goes into a new kind, which exists only
 * from a higher cluster format on (`cluster-format.ts`).
 */

import { type ByteReader, ByteWriter } from "./byte-codec.ts";
import type { HiddenState, TopicView } from "./cluster-metadata.ts";
import { BYTES, FLAG, I64, type Layout, list, optional, readList, STRING, struct, UUID, VARINT, type ValueOf } from "./layout.ts";
import { PAGE_NOTE } from "./pages/page-members.ts";
import { type RangeEntry, RangeRun, type SegmentObject } from "./range-run.ts";
import { CONFIGS, HIDDEN, LISTENER, MEMBER, RETENTION, WAL_POSITION } from "./record-parts.ts";
import { REMOTE_WAL, SUSPICION } from "./takeovers/takeover-state.ts";

/** `nodeId` is -1 before the first election, and there is no entity until then. */
export type ControllerState = ValueOf<typeof ENTITY.controller>;
export type CounterState = ValueOf<typeof ENTITY.counters>;
export type BrokerState = ValueOf<typeof ENTITY.broker>;
export type MemberState = ValueOf<typeof ENTITY.member>;
export type WalState = ValueOf<typeof ENTITY.wal>;
export type ResourceConfig = ValueOf<typeof ENTITY.config>;

export interface ObjectState {
  readonly object: SegmentObject;
  /** Ranges, uncleaned ranges and checkpoints that name it. 0: garbage. */
  readonly references: number;
  /** When a replacement took the last reference: such an object is kept for a while. An entity of its own. */
  readonly replacedAtMs?: number;
}

export interface PartitionState {
  readonly ownerNodeId: number;
  /** The WAL that holds everything above the committed end. */
  readonly ownerWalId: string;
  readonly leaderEpoch: number;
  readonly logStartOffset: number;
  readonly committedEndOffset: number;
  readonly ranges: RangeRun;
  readonly checkpoint: { readonly object: SegmentObject; readonly endOffset: number } | undefined;
  /** Up to where log compaction has been. An entity of its own. */
  readonly compactedEndOffset?: number;
  /** No fork ends below it, where that is above `compactedEndOffset`. An entity of its own. */
  readonly forkLimitOffset?: number;
  /** The oldest first, and never empty. Each is an entity of its own. */
  readonly uncleaned?: readonly UncleanedStep[];
}

/** Consecutive ranges that were replaced by one, and are kept as a way back (`uncleaned.ts`). */
export interface UncleanedStep {
  /** The slot of the replacement. */
  readonly slot: number;
  readonly replacedAtMs: number;
  /** Those of the partition before the replacement. */
  readonly compactedEndOffset: number;
  readonly forkLimitOffset: number;
  readonly ranges: readonly RangeEntry[];
}

/** For a topic that began as a clone of another one, in the same objects. Never changes, and stays true when the source is deleted. */
export interface ForkState {
  /**
   * Under which topics the shared blocks are stored, oldest first: those of objects with a lower number than `objectNumber`, as far as no earlier entry has them. All
   * other objects were made after the fork and hold its blocks under its own id. The last one is the topic that this one was forked from.
   */
  readonly sources: readonly ForkSource[];
}

const FORK_SOURCE = struct({
  topicId: UUID,
  objectNumber: VARINT,
  /** By partition: there it was forked, and the next log of the chain began. */
  endOffsets: list(VARINT),
});
export type ForkSource = ValueOf<typeof FORK_SOURCE>;

export interface TopicState extends TopicView {
  readonly partitions: readonly PartitionState[];
  /** An entity of its own. */
  readonly fork?: ForkState;
  /** Only of a hidden fork. An entity of its own. */
  readonly hidden?: HiddenState;
}

export type HiddenFork = TopicState & { readonly hidden: HiddenState };

/** With the uncleaned ones. */
export function countRangesOf({ ranges, uncleaned }: PartitionState): number {
  return uncleaned === undefined ? ranges.count : uncleaned.reduce((sum, step) => sum + step.ranges.length, ranges.count);
}

/** Below it, records are missing that a log which ends there would have. */
export function findForkLimit({ compactedEndOffset = 0, forkLimitOffset = 0 }: PartitionState): number {
  return Math.max(compactedEndOffset, forkLimitOffset);
}

export interface Entity<Value> {
  readonly kind: number;
  write(writer: ByteWriter, value: Value): void;
}

/** What an entity says about one partition. */
export interface OfPartition<Value> {
  readonly topicId: string;
  readonly index: number;
  readonly value: Value;
}

/** Topic id uuid, partition varint, and what `writeValue` writes. */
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
  /** Slot of its registration. */
  brokerEpoch: VARINT,
  /** Random per process life. */
  incarnation: UUID,
  walId: STRING,
  rack: optional(STRING),
  listeners: list(LISTENER),
  isFenced: FLAG,
  /** The last request of this broker that the log answered, and the answer. */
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

/** Written by hand, as are partitions and ranges. A commit hashes those three for each of its partitions. */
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
  /** `sealedLsn`: where the scan that opened the epoch found the end. */
  wal: entity(5, struct({ walId: STRING, nodeId: VARINT, walEpoch: VARINT, sealedLsn: VARINT, committed: WAL_POSITION })),
  object: entity(6, OBJECT),
  topic: entity(7, TOPIC),
  partition: ofPartition(8, writePartition),
  range: ofPartition(9, writeRangeEntry),
  /** Settings of one resource that is no topic; without settings there is no entity. */
  config: entity(10, struct({ resourceType: VARINT, resourceName: STRING, configs: CONFIGS })),
  member: entity(11, MEMBER),
  /** When a replacement took the object's last reference. */
  replaced: entity(12, struct({ objectNumber: VARINT, replacedAtMs: I64 })),
  /** `PartitionState.compactedEndOffset` */
  compacted: ofPartition(13, VARINT.write),
  fork: entity(14, struct({ topicId: UUID, fork: struct({ sources: list(FORK_SOURCE) }) })),
  /** `PartitionState.forkLimitOffset` */
  forkLimit: ofPartition(15, VARINT.write),
  uncleaned: ofPartition(16, writeUncleanedStep),
  remoteWal: entity(17, REMOTE_WAL),
  suspicion: entity(18, SUSPICION),
  removedNodeId: entity(19, VARINT),
  /** `SegmentObject.page` */
  page: entity(20, struct({ objectNumber: VARINT, note: PAGE_NOTE })),
  hidden: entity(21, struct({ topicId: UUID, hidden: HIDDEN })),
  retention: entity(22, struct({ topicId: UUID, retention: RETENTION })),
};

const scratch = new ByteWriter(512);

/** xxHash64 of the kind and the body. */
export function hashEntity<Value>({ kind, write }: Entity<Value>, value: Value): bigint {
  scratch.clear();
  scratch.u8(kind);
  write(scratch, value);
  return Bun.hash.xxHash64(scratch.view());
}

/** As `hashEntity`, for the body that was read from `start` on. */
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

/** Its ranges are entities of their own. */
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
