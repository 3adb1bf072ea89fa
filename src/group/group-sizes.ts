/** Estimates of the memory that groups take, in bytes of the heap. Decision 0071 compares them with measurements. */
import type { GroupType } from "./group-types.ts";

export const GROUP_BYTES: Readonly<Record<GroupType, number>> = { classic: 1_200, consumer: 2_400, share: 2_000, streams: 2_400 };
/** The additional bytes of a classic group that has had members: its stored record, and the emptied maps of its members. */
export const JOINED_GROUP_BYTES = 800;
/** The bytes of one member, without its subscription and its assignment. */
export const MEMBER_BYTES = 1_200;
export const OFFSET_BYTES = 140;
/** The bytes for each topic in which a group has committed offsets. */
export const OFFSET_TOPIC_BYTES = 500;
export const PENDING_OFFSET_BYTES = 700;
/**
 * The bytes of a share group's state for one partition. They are charged at the group's coordinator, although the state is spread over all
 * brokers.
 */
export const SHARE_STATE_BYTES = 750;

const SLOT_BYTES = 8;
const OBJECT_BYTES = 32;
const MAP_BYTES = 256;

/**
 * Estimates the heap bytes of plain data, such as a subscription. The value must not change afterwards, because it is measured again when
 * it is removed.
 */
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
