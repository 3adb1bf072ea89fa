/**
 * Finds which segment object has an old offset, through *pages*: objects that hold old metadata outside memory (`metadata/pages/`). Every
 * search begins at the newest metadata image. A page never changes, so its content is valid as long as the image refers to it.
 */
import { ignoreTrouble, keepTrouble, Trouble } from "../../base/trouble.ts";
import type { CommittedRange, CommittedRangesPort } from "../ports.ts";
import type { StreamId } from "../types.ts";

export type RangeSource = Pick<CommittedRangesPort, "findRange" | "getRanges" | "readPage" | "getCachedPage">;

export const PAGE_MISSING = "page-missing";
export const PAGE_REMEDY =
  "Restore the object from the bucket's versions or a backup. Otherwise run `weir audit`, which says how to repair it.";

/** Returns the error for a page that is missing, although the newest image still refers to it. */
export function pageMissing(key: string): Trouble {
  const message = `page ${key} is not in the store, but the metadata log names it`;
  return new Trouble({ code: PAGE_MISSING, message, remedy: PAGE_REMEDY, retryable: true });
}

/** Works like `findRange`, but also searches the pages that are in memory. If the result is a page, the caller must read it first. */
export function findCachedRange(source: RangeSource, id: StreamId, offset: number): CommittedRange | undefined {
  let range = source.findRange(id, offset);
  while (range?.page !== undefined) {
    const members = source.getCachedPage(id, range, offset);
    if (members === undefined) return range;
    range = findMember(members, offset) ?? findCachedRange(source, id, range.endOffset);
  }
  return range;
}

/** Works like `findRange`, but the result is never a page. Rejects with a Trouble if a page cannot be read. */
export async function resolveRange(source: RangeSource, id: StreamId, offset: number): Promise<CommittedRange | undefined> {
  // The loop repeats only after the image has changed, or with a higher offset.
  for (let at = offset; ; ) {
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

/** Prefetches the pages that lead to `offset`. An error is ignored, because the reader that needs the page requests it again. */
export function prefetchPages(source: RangeSource, id: StreamId, offset: number): void {
  if (findCachedRange(source, id, offset)?.page !== undefined) void resolveRange(source, id, offset).catch(ignoreTrouble);
}

/**
 * Reads the ranges of `page`, which is the image's range `root` or a page below it. Returns undefined if the image no longer has `root`.
 * The caller must then restart its search. Rejects with a Trouble if the page cannot be read.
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
