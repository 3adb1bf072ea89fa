/** The column statistics of a Parquet file for its Iceberg manifest, from the footer that the native addon has just written. */
import type { Footer, ParquetColumn } from "../../native/parquet-addon.ts";
import type { ColumnStats, DataFile, FileStats } from "../files/data-file.ts";
import { BOUND_LENGTH, joinBounds, type PlainRange } from "./bounds.ts";

/** The maximum number of columns with statistics, because manifests grow with each one. Iceberg's own writers have the same limit. */
const MAX_DESCRIBED_COLUMNS = 100;
const ALWAYS_DESCRIBED = new Set(["_kafka_partition", "_kafka_offset", "_kafka_timestamp"]);
const WITHOUT_BOUNDS = new Set(["_kafka_value", "_kafka_error"]);

const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);

export function describeFile(footer: Footer, sizeBytes: number, content: DataFile["content"]): FileStats {
  const rowCounts = footer.listRowCounts();
  const groups = [...rowCounts.keys()];
  // Columns inside lists and maps get no statistics. Their value counts and bounds describe elements, and say nothing about whole rows.
  const flat = [...footer.listColumns().entries()].filter(([, column]) => column.maxRepetition === 0);
  const described = flat.filter(([, column], rank) => rank < MAX_DESCRIBED_COLUMNS || ALWAYS_DESCRIBED.has(column.path[0]!));
  // If a delete file's lower and upper bounds for `file_path` are equal, Iceberg's Java library applies it only to the data file with
  // exactly that path. So the bounds of delete files are never truncated.
  const boundLength = content === "deletes" ? Number.POSITIVE_INFINITY : BOUND_LENGTH;
  return {
    rowCount: sum(rowCounts),
    sizeBytes,
    splitOffsets: groups.map((group) => footer.getPlace(group, 0).start),
    columns: described.map(([index, column]) => describeColumn(footer, groups, index, column, boundLength)),
  };
}

function describeColumn(footer: Footer, groups: readonly number[], index: number, column: ParquetColumn, boundLength: number): ColumnStats {
  const chunks = groups.map((group) => ({ ...footer.getPlace(group, index), ...footer.getStatistics(group, index) }));
  const isFloat = column.physical === "FLOAT" || column.physical === "DOUBLE";
  const counts = {
    fieldId: column.fieldId!,
    sizeBytes: sum(chunks.map((chunk) => chunk.sizeBytes)),
    valueCount: sum(chunks.map((chunk) => chunk.levelCount)),
    nullCount: sum(chunks.map((chunk) => chunk.nullCount!)),
    ...(isFloat ? { nanCount: sum(chunks.map((chunk) => chunk.nanCount ?? 0)) } : {}),
  };
  const ranges = chunks.filter((chunk) => chunk.nullCount !== chunk.levelCount);
  if (WITHOUT_BOUNDS.has(column.path[0]!) || ranges.length === 0 || !ranges.every(hasRange)) return counts;
  const { lower, upper } = joinBounds(column, ranges, boundLength);
  return { ...counts, lower: lower.toString("base64"), ...(upper === undefined ? {} : { upper: upper.toString("base64") }) };
}

const hasRange = <Chunk extends Partial<PlainRange>>(chunk: Chunk): chunk is Chunk & PlainRange =>
  chunk.min !== undefined && chunk.max !== undefined;
