/**
 * Encodes and decodes two kinds of records of __consumer_offsets as Kafka 4.4 does:
 * - OffsetCommit: key type 1, and value version 4, or version 1 if the offset has an expiry time.
 * - GroupMetadata: key type 2, and value version 3.
 *
 * A null value is a tombstone. Older versions can be read too. The records of other group types are handled in those types' folders.
 */

import { groupBySize } from "../base/collections/lists.ts";
import { copyBytes } from "../base/copy-bytes.ts";
import type { Crc32c } from "../base/crc32c.ts";
import { BATCH_HEADROOM_BYTES, buildPlainBatch, type TransactionalProducer } from "../coordinator/plain-batch.ts";
import { replayRecords, type SetAside } from "../coordinator/replay-records.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import { CODEC_NONE, type StoredBatch } from "../partition/batch/batch-layout.ts";
import type { CheckedBatch, Decompress } from "../partition/batch/batch-validation.ts";
import { readMarker } from "../partition/batch/control-batch.ts";
import { nextRecord, startWalk } from "../partition/batch/record-walk.ts";
import { forEachBatch } from "../partition/batch/stored-batches.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { DecodeError } from "../protocol/codec-error.ts";
import { decodeRecordKey, decodeRecordValue, encodeRecordKey, encodeRecordValue, recordTypeOf } from "../protocol/coordinator-record.ts";
import { type GroupMetadataValue, groupMetadataRecord, newGroupMetadataValue } from "../protocol/messages/records/group-metadata.ts";
import { legacyOffsetCommitRecord } from "../protocol/messages/records/legacy-offset-commit.ts";
import { newOffsetCommitValue, type OffsetCommitKey, offsetCommitRecord } from "../protocol/messages/records/offset-commit.ts";
import { BATCH_HEADER_BYTES, COMPRESSION_MASK, CONTROL_BIT, TRANSACTIONAL_BIT } from "../protocol/record-batch.ts";
import type { DecodedRecord, RecordHeader } from "../protocol/records.ts";
import type { GroupView, StoredGroup } from "./classic/group-host.ts";
import { metadataOf } from "./classic/group-roster.ts";
import { type CommittedOffset, type GroupRecord, NO_BYTES } from "./group-types.ts";
import { OffsetRecordReader } from "./offsets/offset-record-reader.ts";

export const OFFSET_VALUE_VERSION = 4;
/**
 * The version of the OffsetCommit record value that is written for an offset with an expiry time. It is the only version with that field.
 * It has no leader epoch and no topic id.
 */
const OFFSET_VALUE_VERSION_WITH_EXPIRY = 1;
const GROUP_VALUE_VERSION = 3;

export function encodeOffset(group: string, at: TopicPartition, committed: CommittedOffset): GroupRecord {
  const { offset, leaderEpoch, metadata, expireTimestampMs, topicId } = committed;
  const commitTimestamp = BigInt(committed.commitTimestampMs);
  const value =
    expireTimestampMs === undefined
      ? newOffsetCommitValue({ offset, leaderEpoch, metadata, commitTimestamp, topicId })
      : newOffsetCommitValue({ offset, metadata, commitTimestamp, expireTimestamp: expireTimestampMs });
  const version = expireTimestampMs === undefined ? OFFSET_VALUE_VERSION : OFFSET_VALUE_VERSION_WITH_EXPIRY;
  return { key: offsetKey(group, at), value: encodeRecordValue(offsetCommitRecord, value, version) };
}

export function encodeOffsetTombstone(group: string, at: TopicPartition): GroupRecord {
  return { key: offsetKey(group, at), value: null };
}

function offsetKey(group: string, { topic, partition }: TopicPartition): Uint8Array {
  return encodeRecordKey(offsetCommitRecord, { group, topic, partition });
}

export function encodeGroup(
  group: GroupView,
  assignments: ReadonlyMap<string, Uint8Array>,
  leaderId = group.roster.leaderId ?? null,
): GroupRecord {
  const members = Array.from(group.roster.all(), (member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId ?? null,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeout: member.rebalanceTimeoutMs,
    sessionTimeout: member.sessionTimeoutMs,
    subscription: metadataOf(member, group.protocolName),
    assignment: assignments.get(member.memberId) ?? NO_BYTES,
  }));
  const value = {
    protocolType: group.protocolType ?? "",
    generation: group.generation,
    protocol: group.protocolName ?? null,
    leader: leaderId,
    currentStateTimestamp: BigInt(group.stateTimestampMs ?? -1),
    members,
  };
  return { key: groupKey(group.groupId), value: encodeRecordValue(groupMetadataRecord, value, GROUP_VALUE_VERSION) };
}

/**
 * Encodes the first record of a new classic group, which is written while its first member joins. The record has no members, and only says
 * that the group exists.
 */
export function encodeNewGroup(group: GroupView): GroupRecord {
  const currentStateTimestamp = BigInt(group.stateTimestampMs ?? -1);
  const value = newGroupMetadataValue({ protocolType: "", generation: 0, protocol: null, leader: null, currentStateTimestamp });
  return { key: groupKey(group.groupId), value: encodeRecordValue(groupMetadataRecord, value, GROUP_VALUE_VERSION) };
}

export function encodeGroupTombstone(groupId: string): GroupRecord {
  return { key: groupKey(groupId), value: null };
}

/** Rebuilds a classic group's record from the value bytes that were last written for it. */
export function encodeStoredGroup(groupId: string, value: Uint8Array): GroupRecord {
  return { key: groupKey(groupId), value };
}

/**
 * Returns the group id if `key` is the key of a classic group's record, and otherwise undefined. It runs for every written record, so it
 * looks at the two bytes of the record type before it decodes anything.
 */
export function readGroupKey(key: Uint8Array): string | undefined {
  const isGroup = key[0] === 0 && key[1] === groupMetadataRecord.type;
  return isGroup ? decodeRecordKey(groupMetadataRecord, key).group : undefined;
}

function groupKey(group: string): Uint8Array {
  return encodeRecordKey(groupMetadataRecord, { group });
}

// --- batches ---

/** An upper bound for the size of a record besides its key and value. */
export const RECORD_HEADROOM_BYTES = 64;

/**
 * The name of a record header without a value. Weir compacts __consumer_offsets by appending the current state again
 * (`group-state-records.ts`). An old committed offset may then come after a newer offset that is pending in an open transaction. This
 * header marks the old offset, so that a coordinator that loads the log does not take it for the newer one. Kafka's tools ignore headers.
 */
const RESTATED_HEADER = "weir.restated";
const RESTATED: readonly RecordHeader[] = [{ key: RESTATED_HEADER, value: null }];
const NO_HEADERS: readonly RecordHeader[] = [];

/**
 * Packs the records in order into batches of at most `maxBatchBytes`. A larger record gets a batch of its own, of at most `maxSingleBytes`.
 * Returns undefined if a record is too large for that.
 */
export function buildBatches(
  records: readonly GroupRecord[],
  nowMs: number,
  maxBatchBytes: number,
  crc32c: Crc32c,
  maxSingleBytes = maxBatchBytes,
): CheckedBatch[] | undefined {
  const sizeOf = ({ key, value }: GroupRecord): number => key.length + (value?.length ?? 0) + RECORD_HEADROOM_BYTES;
  const maxBytes = maxBatchBytes - BATCH_HEADROOM_BYTES;
  if (records.length > 0 && records.reduce((sum, record) => sum + sizeOf(record), 0) <= maxBytes) return [buildOne(records, nowMs, crc32c)];
  if (records.some((record) => sizeOf(record) > maxSingleBytes - BATCH_HEADROOM_BYTES)) return undefined;
  return Array.from(groupBySize(records, maxBytes, sizeOf), (together) => buildOne(together, nowMs, crc32c));
}

/** Builds one transactional batch. It has no sequence numbers, because the coordinator writes it. Returns undefined if it is too large. */
export function buildTransactionalBatch(
  records: readonly GroupRecord[],
  producer: TransactionalProducer,
  nowMs: number,
  maxBatchBytes: number,
  crc32c: Crc32c,
): CheckedBatch | undefined {
  const batch = buildOne(records, nowMs, crc32c, producer);
  return batch.bytes.length > maxBatchBytes ? undefined : batch;
}

function buildOne(records: readonly GroupRecord[], nowMs: number, crc32c: Crc32c, producer?: TransactionalProducer): CheckedBatch {
  const plain = records.map(({ key, value, isRestated }) => ({ key, value, headers: isRestated === true ? RESTATED : NO_HEADERS }));
  return buildPlainBatch(plain, nowMs, crc32c, producer);
}

// --- replay ---

interface OffsetVisit {
  readonly group: string;
  readonly at: TopicPartition;
  readonly committed: CommittedOffset | undefined;
}

export interface RecordVisitor {
  /**
   * Receives a committed offset, or undefined for a tombstone. `producerId` identifies the offset's transaction, if it has one.
   * `isRestated` says that compaction has appended this offset again, so it is older than the pending transactional offsets that come
   * before it in the log.
   */
  onOffset(
    group: string,
    at: TopicPartition,
    committed: CommittedOffset | undefined,
    producerId: number | undefined,
    isRestated: boolean,
  ): void;
  /** The producer's transaction has ended. */
  onMarker(producerId: number, isCommit: boolean): void;
  /** Receives a group's stored state, or undefined if the group was deleted. `record` is the record that `stored` was decoded from. */
  onGroup(groupId: string, stored: StoredGroup | undefined, record: GroupRecord): void;
  /** Receives a record of another group type, or of a newer Kafka version. It may throw DecodeError. */
  onOther(recordType: number, key: Uint8Array, value: Uint8Array | null): void;
  /** Receives a record that is not in Kafka's format, or that describes an impossible state. */
  readonly onUnreadable: SetAside;
}

/** Visits the records of whole batches in order, and skips those below `fromOffset`. */
export function replayBatches(bytes: Uint8Array, fromOffset: number, decompress: Decompress, visitor: RecordVisitor): void {
  const view = viewOf(bytes);
  forEachBatch(bytes, view, (batch) => {
    if (batch.lastOffset < fromOffset || batch.recordCount === 0) return;
    if ((batch.attributes & CONTROL_BIT) !== 0) {
      const marker = readMarker(bytes, view, batch);
      if (marker !== undefined) visitor.onMarker(batch.producerId, marker.isCommit);
      return;
    }
    const producerId = (batch.attributes & TRANSACTIONAL_BIT) === 0 ? undefined : batch.producerId;
    const codec = batch.attributes & COMPRESSION_MASK;
    if (codec === CODEC_NONE && batch.baseOffset >= fromOffset && replayOffsets(bytes, view, batch, producerId, visitor)) return;
    const replay = (record: DecodedRecord): void => replayRecord(record, producerId, visitor);
    replayRecords(bytes, batch, { fromOffset, decompress, replay, setAside: visitor.onUnreadable });
  });
}

const offsetReader = new OffsetRecordReader();

/** The fast path for a batch that has only offset commits. If the batch has anything else, it visits nothing and returns false. */
function replayOffsets(
  bytes: Uint8Array,
  view: DataView,
  batch: StoredBatch,
  producerId: number | undefined,
  visitor: RecordVisitor,
): boolean {
  const found: OffsetVisit[] = [];
  startWalk(batch.start + BATCH_HEADER_BYTES);
  for (let index = 0; index < batch.recordCount; index++) {
    const record = nextRecord(bytes, batch.end);
    if (record === undefined) return false;
    const { keyAt, keyLength, valueAt, valueLength, headerCount } = record;
    if (headerCount > 0 || !offsetReader.read(bytes, view, keyAt, keyLength, valueAt, valueLength)) return false;
    const { group, topic, partition, committed } = offsetReader;
    found.push({ group, at: { topic, partition }, committed });
  }
  for (const { group, at, committed } of found) visitor.onOffset(group, at, committed, producerId, false);
  return true;
}

function replayRecord(record: DecodedRecord, producerId: number | undefined, visitor: RecordVisitor): void {
  const { key, value } = record;
  if (key === null) return;
  const type = recordTypeOf(key);
  switch (type) {
    case legacyOffsetCommitRecord.type:
      visitOffset(decodeRecordKey(legacyOffsetCommitRecord, key), record, producerId, visitor);
      return;
    case offsetCommitRecord.type:
      visitOffset(decodeRecordKey(offsetCommitRecord, key), record, producerId, visitor);
      return;
    case groupMetadataRecord.type: {
      const { group } = decodeRecordKey(groupMetadataRecord, key);
      visitor.onGroup(group, value === null ? undefined : toStoredGroup(decodeRecordValue(groupMetadataRecord, value)), { key, value });
      return;
    }
    default:
      visitor.onOther(type, key, value);
  }
}

function visitOffset(
  { group, topic, partition }: OffsetCommitKey,
  { value, headers }: DecodedRecord,
  producerId: number | undefined,
  visitor: RecordVisitor,
): void {
  const at = { topic, partition };
  if (value === null) {
    visitor.onOffset(group, at, undefined, producerId, false);
    return;
  }
  const { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId } = decodeRecordValue(offsetCommitRecord, value);
  const committed = {
    topicId,
    offset,
    leaderEpoch,
    metadata,
    commitTimestampMs: Number(commitTimestamp),
    expireTimestampMs: expireTimestamp === -1n ? undefined : expireTimestamp,
  };
  const isRestated = headers.some(({ key }) => key === RESTATED_HEADER);
  visitor.onOffset(group, at, committed, producerId, isRestated);
}

/** Throws DecodeError if the members would violate the invariants of `ClassicGroup`. */
function toStoredGroup(value: GroupMetadataValue): StoredGroup {
  const { members, protocol } = value;
  const instanceIds = members.flatMap(({ groupInstanceId }) => groupInstanceId ?? []);
  const isUnique = (ids: readonly string[]): boolean => new Set(ids).size === ids.length;
  if (!isUnique(members.map(({ memberId }) => memberId)) || !isUnique(instanceIds)) throw new DecodeError("a group has a member twice");
  if (members.length > 0 && protocol === null) throw new DecodeError("a group has members and no protocol");
  return {
    generation: value.generation,
    protocolType: value.protocolType === "" ? undefined : value.protocolType,
    protocolName: value.protocol ?? undefined,
    leaderId: value.leader ?? undefined,
    stateTimestampMs: value.currentStateTimestamp === -1n ? undefined : Number(value.currentStateTimestamp),
    members: value.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId ?? undefined,
      clientId: member.clientId,
      clientHost: member.clientHost,
      sessionTimeoutMs: member.sessionTimeout,
      rebalanceTimeoutMs: member.rebalanceTimeout === -1 ? member.sessionTimeout : member.rebalanceTimeout,
      subscription: copyBytes(member.subscription),
      assignment: copyBytes(member.assignment),
    })),
  };
}
