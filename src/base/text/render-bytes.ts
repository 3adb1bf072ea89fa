/** Formats byte counts for people to read. */

/** Formats a size in binary units, such as "1.5 GiB" or "87 B". */
export function renderBytes(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${power === 0 ? bytes : (bytes / 1024 ** power).toFixed(1)} ${units[power]}`;
}

/** Formats a size in decimal units with three digits, such as "100 B", "1 kB" or "12.5 MB". Rates and prices are in powers of 1,000. */
export function renderDecimalBytes(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
  const rounded = Number(Math.round(bytes).toPrecision(3));
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, Math.abs(rounded))) / 3));
  return `${Number((rounded / 1000 ** power).toFixed(2))} ${units[power]}`;
}
