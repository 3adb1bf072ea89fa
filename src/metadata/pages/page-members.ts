/**
 * A metadata page is an object in the bucket that lists old objects, its members. This file encodes that list, and the summary of it that
 * the image keeps. The page and the log record "paged-in" use the same encoding of the list.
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
 * One object that a metadata page lists, with its single offset range. If merging or compaction has replaced the object, the range is empty
 * and `replacedAtMs` is the time of that replacement.
 */
export interface PageMember extends RangeEntry {
  readonly replacedAtMs?: number | undefined;
}

/**
 * The encoding of a list of old objects that is kept in the bucket instead of in memory (a metadata page). The cast is safe, because an
 * absent optional property is encoded like an undefined one.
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
 * Returns the nesting depth of an object. It is 0 for an object with records, 1 for a list of such objects (a metadata page), 2 for a list
 * that includes such a list, and so on.
 */
export function depthOf({ page }: SegmentObject): number {
  return page?.depth ?? 0;
}

/**
 * Returns one offset range that spans these consecutive ranges. It replaces them in memory when they move to `object`, a list in the bucket
 * (a metadata page).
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
 * Returns the offset ranges of these objects, truncated at `endOffset`. A cloned topic may end in the middle of them, and the later records
 * belong only to the topic that it was cloned from.
 */
export function cutMembers(members: readonly PageMember[], endOffset: number): readonly RangeEntry[] {
  return members.filter(({ baseOffset }) => baseOffset < endOffset).map((member) => cutRange(member, endOffset));
}
