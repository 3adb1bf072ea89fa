/** Estimates of the memory that groups take, in bytes of the heap. Decision 0071 compares them with measurements. */
import type { GroupType } from "./group-types.ts";

export const GROUP_BYTES: Readonly<Record<GroupType, number>> = { classic: 600, consumer: 950, share: 800, streams: 1_300 };
/**
 * The additional bytes of memory that a classic group takes once a member has joined it, because the coordinator then keeps a copy of its
 * last record.
 */
export const JOINED_GROUP_BYTES = 200;
/** The estimated memory of one group member in bytes, without its subscription and its assignment. */
export const MEMBER_BYTES = 1_200;
export const OFFSET_BYTES = 140;
/** The estimated memory, in bytes, for each topic in which a group has committed offsets. */
export const OFFSET_TOPIC_BYTES = 250;
export const PENDING_OFFSET_BYTES = 700;

/**
 * Estimates the bytes of memory that a share group's state for one partition takes. They are charged to the memory budget of the group's
 * coordinator, although the state may be on any broker.
 */
export function estimateShareStateBytes(groupId: string): number {
  return 560 + 2 * groupId.length;
}

/**
 * The sizes up to which an offset's metadata, and a member's subscription or assignment, may grow even if the broker's memory budget is
 * full. These sizes vary in normal use, and existing groups must keep working when the budget is full.
 */
export const FREE_METADATA_CHARS = 128;
export const FREE_MEMBER_BYTES = 1_024;

/**
 * Returns how much must be charged to a memory budget when something grows from the size `before` to the size `after`. Growth up to the
 * size `free` is not charged. For example, growing from 10 to 50 with `free` 32 costs 18.
 */
export function countGrowth(before: number, after: number, free: number): number {
  return Math.max(0, after - Math.max(before, free));
}

const SLOT_BYTES = 8;
const OBJECT_BYTES = 32;
const MAP_BYTES = 256;

/**
 * Estimates the heap bytes of plain data, such as a subscription. The value must not change afterwards, because it is measured again when
 * it is removed.
 */
export function estimateBytes(value: unknown): number {
  if (typeof value === "string") return 2 * OBJECT_BYTES + value.length;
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
