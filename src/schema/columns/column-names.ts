/**
 * Which names a column of an Iceberg table may have. One bad name makes a whole table unreadable: Iceberg's libraries join nested names
 * with dots, Spark and DuckDB ignore case, and Spark and PyIceberg reject the names of their own metadata columns.
 */

/** The maximum length of a column name that is derived from a field name in a record's schema, before any suffix is added. */
const MAX_SOURCE_NAME_LENGTH = 128;
/** The maximum length of a name, including the suffixes that schema evolution adds. */
export const MAX_NAME_LENGTH = 512;

const FORBIDDEN = /[^\p{L}\p{M}\p{N}_]|[\u{10000}-\u{10ffff}]/gu;

const METADATA_COLUMNS = new Set([
  "_file",
  "_pos",
  "_deleted",
  "_spec_id",
  "_partition",
  "_row_id",
  "_last_updated_sequence_number",
  "_change_type",
  "_change_ordinal",
  "_commit_snapshot_id",
  // pyarrow adds the following virtual columns whenever it scans a dataset.
  "__filename",
  "__fragment_index",
  "__batch_index",
  "__last_in_fragment",
]);

/** Converts a field's name to a column name. Letters, digits and `_` stay, and any other character becomes `_`. */
export function toColumnName(name: string): string {
  return name.replace(FORBIDDEN, "_").slice(0, MAX_SOURCE_NAME_LENGTH) || "_";
}

/**
 * Returns the Iceberg `doc` for a column whose field name had to be changed, or undefined if the name is valid. The doc records the
 * original name. So the column stays with its field even if a later field maps to the same column name.
 */
export function tryDescribeOrigin(name: string): string | undefined {
  if (toColumnName(name) === name) return undefined;
  const quoted = JSON.stringify(name);
  return `The field ${quoted.length <= MAX_SOURCE_NAME_LENGTH ? quoted : `with a long name whose CRC-32 is ${Bun.hash.crc32(quoted)}`}`;
}

export function isColumnName(name: unknown): name is string {
  return typeof name === "string" && name !== "" && name.length <= MAX_NAME_LENGTH && name.search(FORBIDDEN) < 0;
}

/** Normalizes a name, so that all names which some reader treats as equal have the same result. */
export function foldName(name: string): string {
  return name.toLowerCase().toUpperCase().toLowerCase().replaceAll("i\u0307", "i");
}

/** Whether query engines reserve the name for a metadata column, such as `_file`. This matters only at the top level of a table. */
export function isMetadataColumn(name: string): boolean {
  return METADATA_COLUMNS.has(foldName(name));
}
