/** Limits the size of one part of a bug report. It works on any JSON value. */

export const PART_CHARACTERS = 1024 * 1024;
/** In a bug report, the maximum number of items of a list that is nested in another list, such as the topics of one group. */
export const INNER_ITEMS = 100;
const TEXT_CHARACTERS = 1_000;

/** Returns a copy of `part` with long lists and texts truncated. `leftOut` receives a line for each kind of list that has lost items. */
export function boundPart(name: string, part: unknown, leftOut: string[]): unknown {
  let left = PART_CHARACTERS;
  const lost = new Map<string, number>();
  const bound = (value: unknown, path: string, isInRow: boolean): unknown => {
    if (Array.isArray(value)) {
      const kept: unknown[] = [];
      while (kept.length < value.length && left > 0 && !(isInRow && kept.length === INNER_ITEMS))
        kept.push(bound(value[kept.length], path, true));
      if (kept.length < value.length) lost.set(path, (lost.get(path) ?? 0) + value.length - kept.length);
      return kept;
    }
    if (typeof value === "object" && value !== null) {
      const fields = Object.entries(value).map(([key, field]) => {
        left -= key.length + 4;
        return [key, bound(field, `${path}.${key}`, isInRow)];
      });
      return Object.fromEntries(fields);
    }
    const shown = typeof value === "string" && value.length > TEXT_CHARACTERS ? `${value.slice(0, TEXT_CHARACTERS)}…` : value;
    left -= (typeof shown === "string" ? JSON.stringify(shown) : String(shown)).length + 1;
    return shown;
  };
  const bounded = bound(part, name, false);
  for (const [path, count] of lost) leftOut.push(`${path}: ${count} more`);
  return bounded;
}
