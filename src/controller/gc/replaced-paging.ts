/**
 * After merging or log compaction has copied the records of a segment object, the old object stays in the bucket for
 * `replaced.object.retention.ms`. To save memory meanwhile, the metadata of many old objects moves into one page in the bucket (a
 * *page*). This file chooses the objects for each page.
 *
 * A page is loaded back into memory when its oldest object is due for deletion, so no deletion is delayed. The metadata of its other
 * objects then stays in memory until they are deleted too.
 *
 * Two rules keep that metadata from moving to a page again. With a retention of 24 hours, they are:
 * - The objects of one page were replaced within 6 hours of each other. So all are due within 6 hours when the page is loaded.
 * - An object that is due within 6 hours never moves to a page.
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
 * Yields the objects for each new page: `width` objects that merging or compaction replaced at about the same time. Replaced
 * objects stay in the bucket for `retentionMs`, and moving their metadata to pages saves memory meanwhile. Pages are grouped in the same
 * way, so one page can list `width` other pages.
 */
export function* chooseReplaced(kept: Iterable<ObjectState>, { width, retentionMs, nowMs }: ReplacedPaging): Generator<ObjectState[]> {
  const spanMs = RETENTION_SHARE * retentionMs;
  const lasting = Iterator.from(kept).filter(
    ({ replacedAtMs }) => replacedAtMs !== undefined && replacedAtMs + retentionMs - nowMs > spanMs,
  );
  for (const states of Map.groupBy(lasting, ({ object }) => depthOf(object)).values()) {
    states.sort((left, right) => left.replacedAtMs! - right.replacedAtMs!);
    for (let at = 0; at + width <= states.length;) {
      const isClose = states[at + width - 1]!.replacedAtMs! - states[at]!.replacedAtMs! <= spanMs;
      if (isClose) yield states.slice(at, at + width);
      at += isClose ? width : 1;
    }
  }
}
