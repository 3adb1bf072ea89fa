/** Checks the range of an export. The console's pages import this file, so it must import nothing. */

/** Offsets are decimal text, and times are milliseconds since 1970. */
interface ExportRange {
  readonly offset?: string | undefined;
  readonly endOffset?: string | undefined;
  readonly time?: number | undefined;
  readonly endTime?: number | undefined;
}

/** Returns why the range cannot be exported, or undefined if it can. */
export function findRangeError({ offset = "0", endOffset = offset, time = 0, endTime = time }: ExportRange): string | undefined {
  const areNumbers = [offset, endOffset].every((text) => /^\d+$/.test(text));
  return (areNumbers && BigInt(endOffset) < BigInt(offset)) || endTime < time ? "the export would end before its start" : undefined;
}
