/** Formats elapsed times for people to read. */

const UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
] as const;

/** Formats a duration as "45 s", "12 min" or "3 h", rounded down. Less than two of a unit is shown in the next smaller unit. */
export function showElapsed(ms: number): string {
  const [unit, size] = UNITS.find(([, each]) => ms >= 2 * each) ?? ["s", 1000];
  return `${Math.floor(Math.max(0, ms) / size)} ${unit}`;
}
