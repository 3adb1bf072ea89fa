/**
 * The HTTP API's schema for offset gaps: ranges of a partition's offsets that a restore, a lost WAL or a failover has skipped. See
 * `base/collections/offset-gaps.ts`.
 */
import { z } from "@hono/zod-openapi";
import type { Gaps } from "../../../base/collections/offset-gaps.ts";
import { Int64 } from "../api-router.ts";

export const GapList = z
  .array(z.object({ start: Int64, end: Int64 }))
  .optional()
  .describe(
    "Ranges in which a restore, a lost WAL or a failover has skipped offsets. Of each length, the multiple of 2^31 has no records. Absent: there are none.",
  );
export type GapList = z.infer<typeof GapList>;

export function showGaps(gaps: Gaps): { readonly gaps?: NonNullable<GapList> } {
  return gaps === undefined ? {} : { gaps: gaps.map(([start, end]) => ({ start: String(start), end: String(end) })) };
}
