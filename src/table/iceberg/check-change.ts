/** Rejects a commit that would damage an Iceberg table. The same rules were already checked when the job's result was accepted. */
import type { DataFile } from "../files/data-file.ts";
import { parseFileName } from "../files/file-names.ts";
import { isCount, MAX_PARTITIONS } from "./table-properties.ts";
import type { TableState } from "./table-state.ts";
import type { TableChange } from "./tables.ts";
import { refusedChange } from "./troubles.ts";

const MAX_FIELD_ID = 2 ** 31 - 1;
/** The maximum total length of a file's column bounds, in base64. */
const MAX_BOUNDS_LENGTH = 2 * 1024 ** 2;
const MAX_COLUMNS_AND_GROUPS = 10_000;

const isPartition = (value: unknown): boolean => isCount(value) && value < MAX_PARTITIONS;

/** Whether the file's statistics are valid. A manifest entry with invalid ones could not be read back. */
function hasSoundStats({ rowCount, sizeBytes, splitOffsets, columns }: DataFile): boolean {
  const counts = columns.flatMap((column) => [column.sizeBytes, column.valueCount, column.nullCount, column.nanCount]);
  return (
    columns.length + splitOffsets.length <= MAX_COLUMNS_AND_GROUPS &&
    [rowCount, sizeBytes, ...splitOffsets].every(isCount) &&
    counts.every((count) => count === undefined || isCount(count)) &&
    columns.every(({ fieldId }) => isCount(fieldId) && fieldId <= MAX_FIELD_ID) &&
    columns.reduce((length, { lower = "", upper = "" }) => length + lower.length + upper.length, 0) <= MAX_BOUNDS_LENGTH
  );
}

export function checkAddedFile({ location, progress, metadata, isPartitioned }: TableState, file: DataFile): void {
  const named = parseFileName(location, file.path)?.sequenceNumber;
  if (named === undefined || named > metadata["last-sequence-number"]) throw refusedChange(`${file.path} is not a name of this table`);
  if (named < progress.floor) throw refusedChange(`${file.path} is below the floor ${progress.floor}, so it may have been swept`);
  if (isPartitioned ? !isPartition(file.partition) : file.partition !== undefined || file.content !== "rows")
    throw refusedChange(`${file.path} has a partition or a content that does not fit the table`);
  if (!hasSoundStats(file)) throw refusedChange(`${file.path} has impossible stats`);
}

/**
 * Checks the parts of an Iceberg commit that `checkAddedFile` does not: offsets must not go backwards, no file may be named twice, and all
 * counts must be valid.
 */
export function checkChange(
  { progress }: TableState,
  { offsets = new Map(), added, removed, gaps = [], errorRows = 0 }: TableChange,
): void {
  for (const [partition, offset] of offsets) {
    if (!isPartition(partition) || !isCount(offset) || offset < (progress.offsets.get(partition) ?? 0))
      throw refusedChange(`partition ${partition} cannot advance to offset ${offset}`);
  }
  const paths = [...added.map((file) => file.path), ...removed];
  if (new Set(paths).size < paths.length) throw refusedChange("a change names a file twice");
  if (![progress.errorRows + errorRows, errorRows, ...gaps.flatMap(({ partition, from, to }) => [partition, from, to])].every(isCount))
    throw refusedChange("a change has impossible gaps or error rows");
}
