/**
 * Rows as Parquet stores them: one column for each primitive field, depth first, with a map's key before its value. Lists and maps have
 * Parquet's three levels.
 *
 * | Type | One value in `values` |
 * |---|---|
 * | boolean | 1 byte |
 * | int, date, float | 4 bytes, little-endian |
 * | long, timestamps in microseconds, double | 8 bytes, little-endian |
 * | decimal | the unscaled number in 16 bytes, little-endian, two's complement |
 * | string, binary | its bytes, up to its entry in `ends`. A string is valid UTF-8. |
 */

/**
 * The data of one primitive Parquet column. Each array has exactly the length of its content, and is aligned for the type of its values.
 */
export interface LeafColumn {
  readonly definitionLevels: Int16Array;
  /** Parquet's repetition levels. They are undefined for a column that is not inside a list or a map. */
  readonly repetitionLevels: Int16Array | undefined;
  /** The non-null values. Nulls have no entry here. */
  readonly values: Uint8Array;
  readonly ends: Uint32Array | undefined;
}

export interface RowGroup {
  readonly rowCount: number;
  readonly leaves: readonly LeafColumn[];
}
