/**
 * Finds the segment object that holds an old offset. To save memory, the metadata of old offset ranges is stored in pages in the
 * bucket, called *pages* (`metadata/pages/`). Every search begins at the newest in-memory metadata. A page never changes, so its content is
 * valid as long as that metadata refers to it.
 */
import { ignoreTrouble, keepTrouble, Trouble } from "../../base/trouble.ts";
import type { CommittedRange, CommittedRangesPort } from "../ports.ts";
import type { StreamId } from "../types.ts";

export type RangeSource = Pick<CommittedRangesPort, "findRange" | "getRanges" | "readPage" | "getCachedPage">;

export const PAGE_MISSING = "page-missing";
export const PAGE_REMEDY =
  "Restore the object from the bucket's versions or a backup. Otherwise run `weir audit`, which says how to repair it.";

/** Returns the error for a page that is missing from the bucket, although the newest metadata still refers to it. */
export function pageMissing(key: string): Trouble {
  const message = `page ${key} is not in the store, but the metadata log names it`;
  return new Trouble({ code: PAGE_MISSING, message, remedy: PAGE_REMEDY, retryable: true });
}

/**
 * Returns the offset range that contains `offset`, or else the first one above it. Pages are searched only if they are
 * cached. If the result points to a page, the caller must read that page to find the segment object.
 */
export function findCachedRange(source: RangeSource, id: StreamId, offset: number): CommittedRange | undefined {
  let range = source.findRange(id, offset);
  while (range?.page !== undefined) {
    const members = source.getCachedPage(id, range, offset);
    if (members === undefined) return range;
    range = findMember(members, offset) ?? findCachedRange(source, id, range.endOffset);
  }
  return range;
}

/**
 * Returns the offset range that contains `offset`, or else the first one above it. It reads pages from the bucket as
 * needed, so the result always points to a segment object. Rejects with a Trouble if a page cannot be read.
 */
export async function resolveRange(source: RangeSource, id: StreamId, offset: number): Promise<CommittedRange | undefined> {
  // This loop cannot spin. It repeats the search for the offset range only after the metadata has changed, or with a higher offset.
  for (let at = offset; ;) {
    const root = source.findRange(id, at);
    if (root === undefined) return undefined;
    let range: CommittedRange | undefined = root;
    while (range?.page !== undefined) {
      const page: CommittedRange = range;
      const members = await readMembers(source, id, page, root);
      range = members && findMember(members, at);
      if (members !== undefined && range === undefined) at = page.endOffset;
    }
    if (range !== undefined) return range;
  }
}

/**
 * Prefetches the pages that are needed to find the segment object for `offset`. An error is ignored, because the reader
 * that needs a page requests it again.
 */
export function prefetchPages(source: RangeSource, id: StreamId, offset: number): void {
  if (findCachedRange(source, id, offset)?.page !== undefined) void resolveRange(source, id, offset).catch(ignoreTrouble);
}

/**
 * Reads the offset ranges that a page (`page`) lists. Pages can be nested. `root` is this page's top-level ancestor, which the
 * in-memory metadata refers to. If the metadata no longer refers to `root`, the result is undefined, and the caller must restart its
 * search. Rejects with a Trouble if the page cannot be read.
 */
export async function readMembers(
  source: RangeSource,
  id: StreamId,
  page: CommittedRange,
  root: CommittedRange,
): Promise<readonly CommittedRange[] | undefined> {
  const members = await source.readPage(id, page).catch(keepTrouble);
  if (source.findRange(id, root.baseOffset)?.objectKey !== root.objectKey) return undefined;
  if (members === undefined) throw pageMissing(page.objectKey);
  if (members instanceof Trouble) throw members;
  return members;
}

function findMember(members: readonly CommittedRange[], offset: number): CommittedRange | undefined {
  return members.find(({ endOffset }) => offset < endOffset);
}
