/** Elapsed times for people to read. */

const UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
] as const;

/** "45 s", "12 min", "3 h". Rounded down. Up to two of a unit are shown in the next smaller one. */
export function showElapsed(ms: number): string {
  const [unit, size] = UNITS.find(([, each]) => ms >= 2 * each) ?? ["s", 1000];
  return `${Math.floor(Math.max(0, ms) / size)} ${unit}`;
}
