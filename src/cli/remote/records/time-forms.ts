/**
 * Parses two informal forms of a time: a time of day such as 03:00, and the output of the `date` command. `parseTime` in `positions.ts`
 * tries them before the ISO form.
 */
import { invalidValue } from "../../../base/trouble.ts";

const DAY_MS = 86_400_000;
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))? ?(Z|UTC)?$/i;
/** Matches "Tue Jan 5 14:00:00 UTC 2027" of `date`, and "Tue, 05 Jan 2027 14:00:00 +0000" of `date -R`. */
const DATE_OUTPUT = /^(?=.* \d{4}\b)\w{3},? +(?:\w{3} +)?(\d\d?) (?:\w{3} \d{4} )?\d\d:\d\d:\d\d(?: [AP]M)? (\S+)(?: \d{4})?$/;

export const isTimeOfDay = (text: string): boolean => TIME_OF_DAY.test(text);

/** Returns the last or, with `isFuture`, the next moment with this time of day. A time without a zone is local. */
export function tryParseTimeOfDay(text: string, nowMs: number, isFuture: boolean): number | undefined {
  const [, hours, minutes, seconds = "0", zone] = TIME_OF_DAY.exec(text) ?? [];
  if (hours === undefined) return undefined;
  const clock = [Number(hours), Number(minutes), Number(seconds), 0] as const;
  const date = new Date(nowMs);
  const todayMs = zone === undefined ? date.setHours(...clock) : date.setUTCHours(...clock);
  if (todayMs > nowMs === isFuture) return todayMs;
  const days = isFuture ? 1 : -1;
  // A local time is moved by a calendar day instead of 24 hours, because with daylight saving time a day can have 23 or 25 hours.
  return zone === undefined ? date.setDate(date.getDate() + days) : todayMs + days * DAY_MS;
}

/** Parses the output of `date`, or returns undefined for other text. Throws the Trouble "usage" for an ambiguous time zone name. */
export function tryParseDateOutput(option: string, text: string): number | undefined {
  const [, day, zone] = DATE_OUTPUT.exec(text.trim()) ?? [];
  if (zone === undefined) return undefined;
  // Only UTC, GMT and numeric offsets are accepted, because other zone names are ambiguous. CST, for example, is a zone in America and one
  // in China.
  if (!/^(?:UTC|GMT|[+-][01]\d(?:[0-5]\d)?)$/.test(zone))
    throw invalidValue(option, text, `names of zones such as ${zone} are not unique; use the output of \`date -R\` or \`date -u\``);
  const timeMs = Date.parse(text.replace(/ [+-]\d\d\b/, "$&00"));
  // `Date.parse` alone would accept February 30 as a day of March.
  return !Number.isNaN(timeMs) && new Date(text.replace(zone, "UTC")).getUTCDate() === Number(day) ? timeMs : undefined;
}
