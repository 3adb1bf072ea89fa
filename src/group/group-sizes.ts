/** Estimates of the memory that groups take, in bytes of the heap. Decision 0071 compares them with measurements. */
import type { GroupType } from "./group-types.ts";

export const GROUP_BYTES: Readonly<Record<GroupType, number>> = { classic: 1_200, consumer: 2_400, share: 2_000, streams: 2_400 };
/** A classic group that has had members keeps this in addition: its stored record, and the emptied tables of its members. */
export const JOINED_GROUP_BYTES = 800;
/** A member without its subscription and its assignment. */
export const MEMBER_BYTES = 1_200;
export const OFFSET_BYTES = 140;
/** Each topic for which a group has offsets. */
export const OFFSET_TOPIC_BYTES = 500;
export const PENDING_OFFSET_BYTES = 700;
/** One partition of a share group. Its state is charged at the group's coordinator, although it is spread over all brokers. */
export const SHARE_STATE_BYTES = 750;

const SLOT_BYTES = 8;
const OBJECT_BYTES = 32;
const MAP_BYTES = 256;

/** Estimates plain data, such as a subscription. The value must not change afterwards, because it is measured again when it is removed. */
export function estimateBytes(value: unknown): number {
  if (typeof value === "string") return OBJECT_BYTES + value.length;
  if (typeof value !== "object" || value === null) return 0;
  if (value instanceof Uint8Array) return 2 * OBJECT_BYTES + value.length;
  if (value instanceof Map) return MAP_BYTES + sumBytes(value.keys()) + sumBytes(value.values());
  if (value instanceof Set) return MAP_BYTES + sumBytes(value);
  return OBJECT_BYTES + sumBytes(Array.isArray(value) ? value : Object.values(value));
}

function sumBytes(values: Iterable<unknown>): number {
  let bytes = 0;
  for (const value of values) bytes += SLOT_BYTES + estimateBytes(value);
  return bytes;
}
