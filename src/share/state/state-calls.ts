/**
 * The wire format in which brokers read and write share-partition state (`ShareStatePort`). A range of offsets is sent as four small
 * numbers: its distance from the previous range, its length, its delivery state and its delivery count. As objects, the many ranges of
 * delayed delivery would not fit into a frame.
 */
import type {
  DeliveryState,
  SharePartitionKey,
  ShareStateRefusal,
  ShareSummary,
  StateRange,
  StateVersion,
  WindowHolder,
} from "../../coordinator/share-state-port.ts";
import { peerCall } from "../../peer/peer-call.ts";

type Call<Ranges> = { readonly key: SharePartitionKey } & (
  | { readonly kind: "initialize"; readonly stateEpoch: number; readonly startOffset: number }
  | { readonly kind: "read"; readonly holder: WindowHolder }
  | {
      readonly kind: "write";
      readonly holder: WindowHolder;
      readonly version: StateVersion;
      readonly startOffset: number;
      readonly ranges: Ranges;
    }
  | { readonly kind: "delete"; readonly createdMs?: number | undefined }
  | { readonly kind: "summarize" }
);
type Reply<Ranges, Summary> =
  "done" | ShareStateRefusal | Summary | (StateVersion & { readonly startOffset: number; readonly ranges: Ranges });

export type StateCall = Call<readonly StateRange[]>;
export type StateReply = Reply<readonly StateRange[], ShareSummary>;
export type PackedCall = Call<readonly number[]>;
/** A reply of the share coordinator, as it is sent between brokers. The field `leaderEpoch` of a summary is sent under the name `term`. */
export type PackedReply = Reply<readonly number[], Omit<ShareSummary, "leaderEpoch"> & { readonly term: number }>;

/**
 * The request that carries reads and writes of share-partition state to another broker. The reply has one entry for each call, in order.
 */
export const SHARE_STATE = peerCall<readonly PackedCall[], readonly PackedReply[]>("share-state");

function packRanges(ranges: readonly StateRange[]): number[] {
  const numbers: number[] = [];
  let next = 0;
  for (const { firstOffset, lastOffset, state, deliveryCount } of ranges) {
    numbers.push(firstOffset - next, lastOffset - firstOffset + 1, state, deliveryCount);
    next = lastOffset + 1;
  }
  return numbers;
}

function unpackRanges(numbers: readonly number[]): StateRange[] {
  const ranges: StateRange[] = [];
  for (let at = 0, next = 0; at < numbers.length; at += 4) {
    const firstOffset = next + numbers[at]!;
    next = firstOffset + numbers[at + 1]!;
    ranges.push({ firstOffset, lastOffset: next - 1, state: numbers[at + 2] as DeliveryState, deliveryCount: numbers[at + 3]! });
  }
  return ranges;
}

/**
 * Converts a call to the form that is sent to another broker. It copies the fields one by one, because callers may pass larger objects. For
 * example, they often pass a whole state with all its ranges as `version`.
 */
export function packCall(call: StateCall): PackedCall {
  const key = { groupId: call.key.groupId, topicId: call.key.topicId, partition: call.key.partition };
  if (call.kind !== "read" && call.kind !== "write") return { ...call, key };
  const holder = { leaderEpoch: call.holder.leaderEpoch, brokerEpoch: call.holder.brokerEpoch };
  if (call.kind === "read") return { kind: "read", key, holder };
  const version = { stateEpoch: call.version.stateEpoch, createdMs: call.version.createdMs };
  return { kind: "write", key, holder, version, startOffset: call.startOffset, ranges: packRanges(call.ranges) };
}

export function unpackCall(call: PackedCall): StateCall {
  return call.kind === "write" ? { ...call, ranges: unpackRanges(call.ranges) } : call;
}

export function packReply(reply: StateReply): PackedReply {
  if (typeof reply !== "object") return reply;
  if ("ranges" in reply) return { ...reply, ranges: packRanges(reply.ranges) };
  const { leaderEpoch, ...summary } = reply;
  return { ...summary, term: leaderEpoch };
}

export function unpackReply(reply: PackedReply): StateReply {
  if (typeof reply !== "object") return reply;
  if ("ranges" in reply) return { ...reply, ranges: unpackRanges(reply.ranges) };
  const { term, ...summary } = reply;
  return { ...summary, leaderEpoch: term };
}
