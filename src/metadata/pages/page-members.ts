/** The old objects that a metadata page lists, and their summary in the image. Page and page-in record share the encoding. Pure. */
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

/** An object with its one range. In a page of replaced objects the range is empty, and `replacedAtMs` is that of `ObjectState`. */
export interface PageMember extends RangeEntry {
  readonly replacedAtMs?: number | undefined;
}

/** A missing property is written like an undefined one. */
export const PAGE_LIST = list(PAGE_MEMBER) as Layout<readonly PageMember[]>;

export function toReplacedMember(state: { readonly object: SegmentObject; readonly replacedAtMs?: number }): PageMember {
  return { baseOffset: 0, endOffset: 0, maxTimestampMs: -1, sizeBytes: 0, object: state.object, replacedAtMs: state.replacedAtMs };
}

/** xxHash64 of the list, as 16 hex digits. */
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

/** 0 for a segment object. */
export function depthOf({ page }: SegmentObject): number {
  return page?.depth ?? 0;
}

/** The range that takes the place of consecutive ranges. */
export function spanMembers(members: readonly RangeEntry[], object: SegmentObject): RangeEntry {
  return {
    baseOffset: members[0]!.baseOffset,
    endOffset: members.at(-1)!.endOffset,
    maxTimestampMs: Math.max(...members.map(({ maxTimestampMs }) => maxTimestampMs)),
    sizeBytes: members.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    object,
  };
}

/** The ranges that a log has of a page. A fork's range may end within the page, and the rest belongs to its source. */
export function cutMembers(members: readonly PageMember[], endOffset: number): readonly RangeEntry[] {
  return members.filter(({ baseOffset }) => baseOffset < endOffset).map((member) => cutRange(member, endOffset));
}
