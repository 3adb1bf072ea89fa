/**
 * Segment objects that merging or log compaction has rewritten are kept for a while before they are deleted. This file chooses those whose
 * metadata moves from memory to an index object in the bucket (a *page*) meanwhile. A page is loaded back when its oldest object is due for
 * deletion, so no deletion is delayed. The page's other objects then wait in memory.
 *
 * No object moves to a page twice. For example, with a retention of 24 hours, the objects of a page were rewritten within 6 hours of each
 * other. When the page is loaded, all have at most 6 hours left, and an object with so little time left is never moved to a page.
 */
import type { ObjectState } from "../../metadata/entities.ts";
import { depthOf } from "../../metadata/pages/page-members.ts";

export const REPLACED_PER_PAGE = 1_000;
const RETENTION_SHARE = 1 / 4;

export interface ReplacedPaging {
  readonly width: number;
  readonly retentionMs: number;
  readonly nowMs: number;
}

/**
 * Objects that merging or compaction has replaced stay in the bucket for `retentionMs` before they are deleted. To save memory meanwhile,
 * their metadata is moved to index objects in the bucket (pages). This function yields the objects for each new page: `width` objects that
 * were replaced at about the same time. Pages are grouped in the same way, so one page can index `width` other pages.
 */
export function* chooseReplaced(kept: Iterable<ObjectState>, { width, retentionMs, nowMs }: ReplacedPaging): Generator<ObjectState[]> {
  const spanMs = RETENTION_SHARE * retentionMs;
  const lasting = Iterator.from(kept).filter(
    ({ replacedAtMs }) => replacedAtMs !== undefined && replacedAtMs + retentionMs - nowMs > spanMs,
  );
  for (const states of Map.groupBy(lasting, ({ object }) => depthOf(object)).values()) {
    states.sort((left, right) => left.replacedAtMs! - right.replacedAtMs!);
    for (let at = 0; at + width <= states.length; ) {
      const isClose = states[at + width - 1]!.replacedAtMs! - states[at]!.replacedAtMs! <= spanMs;
      if (isClose) yield states.slice(at, at + width);
      at += isClose ? width : 1;
    }
  }
}
