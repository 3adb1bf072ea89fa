/**
 * Decides what the resync of a linked topic does with the topic's Iceberg table. It does no I/O. A resync removes ("cuts off") the records
 * that only this cluster has, and the table may have rows for them. The first rule that applies counts.
 *
 * 1. If the table has no row that contradicts the resynced topic, it continues.
 * 2. If a rebuild from the resynced topic would lose no rows except those of the removed records, the table is rebuilt.
 * 3. If it is an append table, and the source reuses none of the removed offsets, it continues. It keeps the rows of the removed records.
 * 4. If it is in an external catalog, where Weir drops no table, it stops.
 * 5. Otherwise a rebuild loses rows, and the user must accept that loss.
 */
import type { TopicResult } from "../../protocol/links/link-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { lossNotAccepted } from "../link-problems.ts";
import { type Divergence, FAILOVER_GAP } from "./divergence.ts";

export interface ResyncedTable {
  /** The table's name with its namespace. */
  readonly name: string;
  readonly mode: string;
  readonly isOn: boolean;
  readonly isOutside: boolean;
  readonly rows: number;
  /** For each partition, the offset below which the table has all records. */
  readonly offsets: ReadonlyMap<number, number>;
  /** Whether a schema that old records need may have been deleted permanently, so that a rebuild of the table could not decode them. */
  readonly mayLackSchemas: boolean;
}

export interface DivergedPartition extends Divergence {
  readonly partition: number;
  readonly logStartOffset: number;
  readonly endOffset: number;
  /**
   * The offset at which the resync splits the partition. This cluster's records below it are kept, and the rest is fetched again from the
   * cluster link's source.
   */
  readonly forkEnd: number;
}

export interface TableCase {
  readonly table: ResyncedTable;
  readonly partitions: readonly DivergedPartition[];
  /** Whether the topic is compacted, or was. */
  readonly isCompacted: boolean;
  readonly acceptsLoss: boolean;
}

export interface TablePlan extends Required<Pick<TopicResult, "table" | "warnings">> {
  /**
   * For each partition, the highest offset from which the Iceberg table may continue to read the resynced topic. If the table has read
   * further, its position is set back to this offset. It is undefined if the table is rebuilt or stopped.
   */
  readonly endOffsets?: readonly number[];
}

const SHOWN_PARTITIONS = 5;

/**
 * Decides whether a topic's Iceberg table continues, is rebuilt or stops after a resync. Throws a Trouble if that would lose rows and the
 * user has not passed `--accept-data-loss`.
 */
export function planTable(given: TableCase): TablePlan {
  const { table, partitions } = given;
  const isAppend = table.mode === "append";
  // Find the partitions in which the resync removes records that may already be rows of the Iceberg table. If the table is enabled, include
  // records that it has not read yet, because it may read them before the resync ends.
  const cut = partitions.filter(
    ({ cutsRecords, partition, offset }) => cutsRecords && (table.isOn || getOffset(table, partition) > offset),
  );
  const isStale = !isAppend && partitions.some(({ mayLackTombstones }) => mayLackTombstones);
  if (cut.length === 0 && !isStale) return planContinuation(given, []);
  const loss = describeRebuildLoss(given);
  if (loss === undefined && !table.isOutside) return { table: "rebuilt", warnings: [] };
  if (isAppend && !cut.some(({ reusesOffsets }) => reusesOffsets)) return planContinuation(given, cut);

  const cutOff = `has rows of the records that are cut off (${describeRanges(cut, ({ offset, endOffset }) => [offset, endOffset])})`;
  const stale = "may have rows whose tombstones the source has removed by now";
  const cause = `table ${table.name} ${cut.length > 0 ? cutOff : stale}`;
  if (table.isOutside) {
    const remedy = "rename or drop it in its catalog, or set weir.table.name. A new table is then built from the topic";
    return { table: "stopped", warnings: [{ code: "link-table-stopped", message: `${cause}, so it stops`, remedy }] };
  }
  const message = `${cause}. Rebuilding it loses some of its ${table.rows} rows: ${loss}`;
  if (given.acceptsLoss) return { table: "rebuilt", warnings: [{ code: "link-table-rows-lost", message }] };
  throw lossNotAccepted(message, "export the rows that you need, and drop the table");
}

const getOffset = ({ offsets }: ResyncedTable, partition: number): number => offsets.get(partition) ?? 0;

function planContinuation({ table, partitions, isCompacted, acceptsLoss }: TableCase, cut: readonly DivergedPartition[]): TablePlan {
  const warnings: LinkProblem[] = [];
  const findNext = (each: DivergedPartition): number => Math.max(getOffset(table, each.partition), each.logStartOffset, each.forkEnd);
  const mayBeGone = (each: DivergedPartition): boolean => each.sourceStart > findNext(each) || (isCompacted && table.mode === "append");
  const behind = partitions.filter((each) => findNext(each) < each.offset && mayBeGone(each));
  if (behind.length > 0) {
    const ranges = describeRanges(behind, (each) => [findNext(each), each.offset]);
    const message = `table ${table.name} lacks records that the source may no longer have (${ranges}), and the copy begins without them`;
    if (!acceptsLoss) throw lossNotAccepted(message, "wait until `weir table list` shows no lag, and repeat the command");
    warnings.push({ code: "link-table-rows-lost", message });
  }
  const deleted = partitions.filter(({ sourceStart, offset }) => sourceStart > offset && sourceStart !== offset + FAILOVER_GAP);
  if (deleted.length > 0) {
    const ranges = describeRanges(deleted, ({ offset, sourceStart }) => [offset, sourceStart]);
    const gap = `table ${table.name} misses what the source has deleted by now (${ranges})`;
    const message = table.mode === "append" ? gap : `${gap}, so it may keep rows that were changed or deleted`;
    // The source has deleted records that the table never read. An upsert table normally stops at missing offsets. It would not notice this
    // gap, because the resynced topic's offset range includes it. So the user must accept the loss now.
    if (table.mode !== "append" && !acceptsLoss) throw lossNotAccepted(message, "turn the table off and drop it first");
    warnings.push({ code: "link-table-gap", message });
  }
  if (cut.length > 0) {
    const ranges = describeRanges(cut, ({ offset, endOffset }) => [offset, endOffset]);
    warnings.push({
      code: "link-table-keeps-rows",
      message: `table ${table.name} keeps its rows of the records that are cut off (${ranges})`,
    });
  }
  const kept = new Set(cut);
  return { table: "continued", warnings, endOffsets: partitions.map((each) => (kept.has(each) ? each.endOffset : each.offset)) };
}

/**
 * Describes which rows the Iceberg table would lose if it were rebuilt from the resynced topic. Returns undefined if it would lose none.
 */
function describeRebuildLoss({ table, partitions, isCompacted }: TableCase): string | undefined {
  const findStart = ({ logStartOffset, sourceStart, forkEnd }: DivergedPartition) =>
    Math.max(sourceStart, forkEnd > 0 ? logStartOffset : 0);
  // Find the partitions in which a rebuilt table would lack old rows. There are two cases:
  // - The resynced topic will start above offset 0, because this cluster or the source has deleted old records.
  // - This cluster has deleted records beyond the offset at which the two logs diverge. Then even the topic that keeps this cluster's
  //   records from before the resync lacks them.
  const deleted = partitions.filter((each) => (findStart(each) > 0 && each.endOffset > 0) || each.logStartOffset > each.offset);
  if (deleted.length > 0) {
    const ranges = describeRanges(deleted, (each) => [0, Math.min(each.endOffset, Math.max(findStart(each), each.logStartOffset))]);
    return `the topic has deleted their records (${ranges})`;
  }
  if (isCompacted && table.mode === "append") return "log compaction has removed their records";
  return table.mayLackSchemas ? "a schema of their records may have been deleted permanently" : undefined;
}

function describeRanges(
  partitions: readonly DivergedPartition[],
  getRange: (each: DivergedPartition) => readonly [number, number],
): string {
  const shown = partitions.slice(0, SHOWN_PARTITIONS).map((each) => {
    const [from, to] = getRange(each);
    return `partition ${each.partition}, offsets ${from} to ${to - 1}`;
  });
  return shown.join("; ") + (partitions.length > shown.length ? `; and ${partitions.length - shown.length} more partitions` : "");
}
