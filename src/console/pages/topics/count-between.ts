/** Counts the records between two offsets that the HTTP API has given. */
import { countBigRecords } from "../../../base/collections/offset-gaps.ts";
import type { GapList } from "../../api/records/gap-schema.ts";

export function countBetween(start: string, end: string, gaps: GapList): bigint {
  return countBigRecords(
    BigInt(start),
    BigInt(end),
    gaps?.map((gap) => [Number(gap.start), Number(gap.end)]),
  );
}
