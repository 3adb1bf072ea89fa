/**
 * Parses two informal forms of a time: a time of day such as 03:00, and the output of the `date` command. `parseTime` in `positions.ts`
 * tries them before the ISO form.
 */
import { invalidValue } from "../../../base/trouble.ts";

const DAY_MS = 86_400_000;
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))? ?(Z|UTC)?$/i;
const CLOCK = String.raw`(?<clock>\d\d:\d\d:\d\d(?: [AP]M)?) (?<zone>\S+)`;
/**
 * The patterns of two outputs of the `date` command: "Tue Jan 5 14:00:00 UTC 2027" (the default), and "Tue, 05 Jan 2027 14:00:00 +0000"
 * (`date -R`).
 */
const DATE_OUTPUTS = [
  new RegExp(String.raw`^\w{3} (?<month>\w{3}) +(?<day>\d\d?) ${CLOCK} (?<year>\d{4})$`),
  new RegExp(String.raw`^\w{3},? +(?<day>\d\d?) (?<month>\w{3}) (?<year>\d{4}) ${CLOCK}$`),
];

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

/**
 * Rewrites the output of `date` to the form "2027-01-05 14:00:00 UTC", or returns undefined for other text. Throws the Trouble "usage" for
 * an ambiguous time zone name.
 */
export function tryRewriteDateOutput(option: string, text: string): string | undefined {
  const parts = DATE_OUTPUTS.map((form) => form.exec(text.trim())?.groups).find((groups) => groups !== undefined);
  const { year = "", month = "", day = "", clock = "", zone = "" } = parts ?? {};
  if (!MONTHS.includes(month)) return undefined;
  // Only UTC, GMT and numeric offsets are accepted, because other zone names are ambiguous. CST, for example, is a zone in America and one
  // in China.
  if (!/^(?:UTC|GMT|[+-]\d\d(?:\d\d)?)$/.test(zone))
    throw invalidValue(option, text, `names of zones such as ${zone} are not unique; use the output of \`date -R\` or \`date -u\``);
  const offset = /^[+-]/.test(zone) ? zone.padEnd(5, "0") : zone;
  return `${year}-${String(MONTHS.indexOf(month) + 1).padStart(2, "0")}-${day.padStart(2, "0")} ${clock} ${offset}`;
}
