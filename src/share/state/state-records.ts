/**
 * The records of __share_group_state, in Kafka 4.4's formats.
 *
 * | key type | record        | at the replay                                                                  |
 * |----------|---------------|--------------------------------------------------------------------------------|
 * | 0        | ShareSnapshot | replaces a state of another version, and is merged into one of the same version |
 * | 0        | tombstone     | removes the state                                                              |
 * | 1        | ShareUpdate   | is merged. Without a snapshot before it, it is ignored                         |
 *
 * A snapshot with many ranges is split into a snapshot record and further update records, so no record needs a large batch. A crash
 * between those records loses nothing, because the replay merges the snapshot into the earlier state.
 *
 * Weir also stores the broker epoch of the partition's leader. Kafka has no field for that, so it is the tagged field 10000, an int64,
 * which Kafka's readers skip.
 */
import type { StateRecord } from "../../coordinator/log-rewrite.ts";
import { DeliveryState, type StateRange, type WindowHolder } from "../../coordinator/share-state-port.ts";
import { readInt64, writeInt64 } from "../../partition/batch/batch-layout.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { decodeRecordKey, decodeRecordValue, encodeRecordKey, encodeRecordValue, recordTypeOf } from "../../protocol/coordinator-record.ts";
import { type StateBatch, shareSnapshotRecord } from "../../protocol/messages/records/share-snapshot.ts";
import { type ShareUpdateValue, shareUpdateRecord } from "../../protocol/messages/records/share-update.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import { NO_BROKER_EPOCH, nameState, StoredState } from "./stored-state.ts";

export const RANGE_BYTES = 20;
const BROKER_EPOCH_TAG = 10_000;
const MAX_INT32 = 0x7fff_ffff;
const MAX_INT16 = 0x7fff;

/**
 * Caps the number of acknowledged or archived offsets at what Kafka's int32 field can hold. The number can be higher after a WAL was lost,
 * because the partition then skips more offsets than fit into an int32.
 */
export function clampFinishedCount(count: number): number {
  return Math.min(count, MAX_INT32);
}

export function toStateBatch({ firstOffset, lastOffset, state, deliveryCount }: StateRange): StateBatch {
  return {
    firstOffset: BigInt(firstOffset),
    lastOffset: BigInt(lastOffset),
    deliveryState: state,
    deliveryCount: Math.min(deliveryCount, MAX_INT16),
  };
}

const STORED_STATES: readonly number[] = [
  DeliveryState.AVAILABLE,
  DeliveryState.ACKNOWLEDGED,
  DeliveryState.ARCHIVING,
  DeliveryState.ARCHIVED,
];

/** Throws a DecodeError for a range that no share-partition can have. */
export function toStateRange(batch: StateBatch): StateRange {
  const { deliveryState, deliveryCount } = batch;
  const firstOffset = Number(batch.firstOffset);
  const lastOffset = Number(batch.lastOffset);
  if (firstOffset < 0 || lastOffset < firstOffset || !Number.isSafeInteger(lastOffset))
    throw new DecodeError(`offsets ${batch.firstOffset} to ${batch.lastOffset} are not a valid range`);
  if (!STORED_STATES.includes(deliveryState)) throw new DecodeError(`delivery state ${deliveryState} cannot be stored`);
  if (deliveryCount < 0) throw new DecodeError(`delivery count ${deliveryCount} is negative`);
  return { firstOffset, lastOffset, state: deliveryState as DeliveryState, deliveryCount };
}

/** Throws a DecodeError for an offset that no log can have. */
export function toStartOffset(offset: bigint): number {
  if (offset > Number.MAX_SAFE_INTEGER) throw new DecodeError(`start offset ${offset} is too large`);
  return Math.max(-1, Number(offset));
}

function toValue(state: StoredState, ranges: readonly StateRange[], hasBrokerEpoch: boolean): ShareUpdateValue {
  const value: ShareUpdateValue = {
    snapshotEpoch: state.snapshotEpoch,
    leaderEpoch: state.holder.leaderEpoch,
    startOffset: BigInt(state.ranges.startOffset),
    deliveryCompleteCount: clampFinishedCount(state.ranges.finishedCount),
    stateBatches: ranges.map(toStateBatch),
  };
  if (!hasBrokerEpoch || state.holder.brokerEpoch === NO_BROKER_EPOCH) return value;
  const data = new Uint8Array(8);
  writeInt64(viewOf(data), 0, state.holder.brokerEpoch);
  return { ...value, unknownTaggedFields: [{ tag: BROKER_EPOCH_TAG, data }] };
}

export function encodeSnapshot(state: StoredState, ranges: readonly StateRange[], nowMs: number): StateRecord {
  const times = { createTimestamp: BigInt(state.createdMs), writeTimestamp: BigInt(nowMs) };
  const value = { ...toValue(state, ranges, true), stateEpoch: state.stateEpoch, ...times };
  return { key: encodeRecordKey(shareSnapshotRecord, state.key), value: encodeRecordValue(shareSnapshotRecord, value, 0) };
}

export function encodeUpdate(state: StoredState, ranges: readonly StateRange[], isHolderNew: boolean): StateRecord {
  state.updateKey ??= new Uint8Array(encodeRecordKey(shareUpdateRecord, state.key));
  return { key: state.updateKey, value: encodeRecordValue(shareUpdateRecord, toValue(state, ranges, isHolderNew), 0) };
}

export function encodeTombstone({ key }: StoredState): StateRecord {
  return { key: encodeRecordKey(shareSnapshotRecord, key), value: null };
}

function readHolder({ leaderEpoch, unknownTaggedFields }: ShareUpdateValue): WindowHolder {
  const data = unknownTaggedFields?.find(({ tag }) => tag === BROKER_EPOCH_TAG)?.data;
  return { leaderEpoch: leaderEpoch, brokerEpoch: data?.length === 8 ? readInt64(viewOf(data), 0) : NO_BROKER_EPOCH };
}

function mergeValue(state: StoredState, value: ShareUpdateValue): void {
  state.ranges.merge(toStartOffset(value.startOffset), value.stateBatches.map(toStateRange));
  state.raiseHolder(readHolder(value));
  state.snapshotEpoch = Math.max(state.snapshotEpoch, value.snapshotEpoch);
}

/** Applies one record of __share_group_state to `states`. If it throws a DecodeError, it has changed nothing. */
export function replayStateRecord(states: Map<string, StoredState>, { key, value }: Pick<DecodedRecord, "key" | "value">): void {
  if (key === null) throw new DecodeError("the record has no key");
  if (recordTypeOf(key) === shareUpdateRecord.type) {
    const state = states.get(nameState(decodeRecordKey(shareUpdateRecord, key)));
    if (state !== undefined && value !== null) mergeValue(state, decodeRecordValue(shareUpdateRecord, value));
    return;
  }
  const stateKey = decodeRecordKey(shareSnapshotRecord, key);
  const name = nameState(stateKey);
  if (value === null) {
    states.delete(name);
    return;
  }
  const snapshot = decodeRecordValue(shareSnapshotRecord, value);
  const version = { stateEpoch: snapshot.stateEpoch, createdMs: Number(snapshot.createTimestamp) };
  const known = states.get(name);
  const state = known?.hasVersion(version) === true ? known : new StoredState(stateKey, version);
  mergeValue(state, snapshot);
  states.set(name, state);
}
