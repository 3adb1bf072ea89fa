/**
 * Chooses the replaced segment objects whose metadata moves from memory to pages in the bucket while they wait for deletion. A page is due
 * with its oldest member, so nothing is kept longer for it. The other members then wait in the image. They are at most a quarter of the
 * retention younger, and nothing is paged in its last quarter, so no object is paged twice. Pure.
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

/** The members of full pages, oldest first. Pages of equal depth are paged in turn. */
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
