/**
 * A metadata page is an object in the bucket that lists old segment objects, its *members*, so that their metadata need not stay in memory.
 * This file encodes that list, and the summary of it that brokers do keep in memory. The metadata log record "paged-in" uses the same
 * encoding of the list.
 */
import { isYieldedKey } from "../../storage/upload/object-keys.ts";
import { ByteWriter } from "../byte-codec.ts";
import { FLAG, I64, type Layout, list, optional, SHARED_STRING, STRING, struct, VARINT } from "../layout.ts";
import { cutRange, type PageNote, type RangeEntry, type SegmentObject } from "../range-run.ts";

export const PAGE_NOTE: Layout<PageNote> = struct({
  depth: VARINT,
  hash: STRING,
  objectCount: VARINT,
  storedBytes: VARINT,
  hasYielded: FLAG,
});

const PAGE_MEMBER = struct({
  baseOffset: VARINT,
  endOffset: VARINT,
  maxTimestampMs: I64,
  sizeBytes: VARINT,
  object: struct({ number: VARINT, key: STRING, sizeBytes: VARINT, nodeId: VARINT, walId: SHARED_STRING, page: optional(PAGE_NOTE) }),
  replacedAtMs: optional(I64),
});

/**
 * One entry of a metadata page, which is an index of data objects that is kept in the bucket to save memory. The entry names an object and
 * the offsets that it holds. If merging or compaction has replaced the object, the offset range is empty and `replacedAtMs` is the time of
 * the replacement.
 */
export interface PageMember extends RangeEntry {
  readonly replacedAtMs?: number | undefined;
}

/**
 * The binary encoding of a metadata page, an object in the bucket that lists data objects with their offset ranges. The cast is safe,
 * because an absent optional property is encoded like an undefined one.
 */
export const PAGE_LIST = list(PAGE_MEMBER) as Layout<readonly PageMember[]>;

export function toReplacedMember(state: { readonly object: SegmentObject; readonly replacedAtMs?: number }): PageMember {
  return { baseOffset: 0, endOffset: 0, maxTimestampMs: -1, sizeBytes: 0, object: state.object, replacedAtMs: state.replacedAtMs };
}

/** Returns the xxHash64 of an encoded list of objects and their offset ranges, as 16 hex digits. */
export function hashMembers(members: readonly PageMember[]): string {
  const writer = new ByteWriter(4_096);
  PAGE_LIST.write(writer, members);
  return Bun.hash.xxHash64(writer.view()).toString(16).padStart(16, "0");
}

export function describePage(members: readonly PageMember[]): PageNote {
  let [depth, objectCount, storedBytes, hasYielded] = [1, 0, 0, false];
  for (const { object } of members) {
    depth = Math.max(depth, depthOf(object) + 1);
    objectCount += 1 + (object.page?.objectCount ?? 0);
    storedBytes += object.sizeBytes + (object.page?.storedBytes ?? 0);
    hasYielded ||= object.page?.hasYielded ?? isYieldedKey(object.key);
  }
  return { depth, hash: hashMembers(members), objectCount, storedBytes, hasYielded };
}

/**
 * Returns how many levels of index lie between a bucket object and the records. It is 0 for an object that holds records. It is 1 for a
 * page that lists such objects, 2 for a page that lists a page of level 1, and so on.
 */
export function depthOf({ page }: SegmentObject): number {
  return page?.depth ?? 0;
}

/**
 * Returns one offset range that covers the consecutive ranges `members`: [0, 50) and [50, 80) give [0, 80). To save memory, the single
 * ranges are written to a page in the bucket (`object`). Brokers then keep only the returned range, which points to that object.
 */
export function spanMembers(members: readonly RangeEntry[], object: SegmentObject): RangeEntry {
  return {
    baseOffset: members[0]!.baseOffset,
    endOffset: members.at(-1)!.endOffset,
    maxTimestampMs: Math.max(...members.map(({ maxTimestampMs }) => maxTimestampMs)),
    sizeBytes: members.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    object,
  };
}

/**
 * Returns the offset ranges of `members`, truncated at `endOffset`. Each member is an object with records of one partition. A cloned topic
 * shares these objects with the original topic, but must not see the records that were written after the clone was made.
 */
export function cutMembers(members: readonly PageMember[], endOffset: number): readonly RangeEntry[] {
  return members.filter(({ baseOffset }) => baseOffset < endOffset).map((member) => cutRange(member, endOffset));
}
