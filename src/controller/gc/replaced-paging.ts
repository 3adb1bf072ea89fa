/**
 * Chooses the rewritten segment objects whose metadata moves from memory to *pages* in the bucket while they wait for deletion.
 * A page is loaded again when its oldest object is due, so paging keeps no object for longer. Its other objects then wait in memory.
 *
 * No object is paged twice. For example, with a retention of 24 hours, the objects of a page were rewritten within 6 hours of each other.
 * When the page is loaded, all have at most 6 hours left, and an object with so little time left is never paged.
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
 * Yields groups of rewritten objects, oldest first. Each group has `width` objects, whose metadata moves into one list in the bucket (a
 * page). Such lists are objects too, and those with equally deep nesting are grouped in the same way.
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
