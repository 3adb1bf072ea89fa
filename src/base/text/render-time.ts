/** Formats a time for people and for the JSON of commands. */

/**
 * Formats milliseconds since 1970 in UTC, such as "2026-05-31T12:30:00Z", or "2026-05-31T12:30:00.250Z" with the precision "ms". Clients
 * may send times that a Date cannot hold, which are shown as numbers.
 */
export function renderTime(timeMs: number | bigint, precision: "seconds" | "ms" = "seconds"): string {
  const date = new Date(Number(timeMs));
  if (Number.isNaN(date.getTime())) return String(timeMs);
  return precision === "ms" ? date.toISOString() : date.toISOString().replace(/\.\d+Z$/, "Z");
}
