/** Parses `--at` of `weir backup verify` and `weir restore --from`. A time that could mean two moments is rejected or explained. */
import type { Backup } from "../../backup/backup.ts";
import { invalidValue } from "../../base/trouble.ts";
import { parseAmount } from "../../base/units.ts";
import { explainZone, parseTime } from "../remote/records/positions.ts";

/** `timeMs` is undefined for the newest point. */
export type PointChoice = { readonly number: number } | { readonly timeMs: number | undefined; readonly warning?: string | undefined };

const FORMS = "use a time of `weir backup list`, a point's number, a time of day such as 03:00, or a time ago such as -2h";
const DAY_MS = 86_400_000;
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))? ?(Z|UTC)?$/i;
const CLOCK = String.raw`(?<clock>\d\d:\d\d:\d\d(?: [AP]M)?) (?<zone>\S+)`;
/** "Tue Jan 5 14:00:00 UTC 2027" of `date`, and "Tue, 05 Jan 2027 14:00:00 +0000" of `date -R`. */
const DATE_OUTPUTS = [
  new RegExp(String.raw`^\w{3} (?<month>\w{3}) +(?<day>\d\d?) ${CLOCK} (?<year>\d{4})$`),
  new RegExp(String.raw`^\w{3},? +(?<day>\d\d?) (?<month>\w{3}) (?<year>\d{4}) ${CLOCK}$`),
];

/** Throws Trouble "usage". */
export function parseAt(text: string | undefined, nowMs: number): PointChoice {
  if (text === undefined || text === "latest") return { timeMs: undefined };
  // Longer numbers are dates or timestamps, such as 20270105.
  if (/^\d{1,7}$/.test(text)) return { number: Number(text) };
  const ago = /^-\d.*[a-z]$/i.test(text) ? parseAmount(text.slice(1), "ms") : undefined;
  if (ago !== undefined && "problem" in ago) throw invalidValue("--at", text, ago.problem);
  if (ago !== undefined) return { timeMs: Math.max(0, nowMs - Number(ago.value)) };
  // The time of a point without its milliseconds still means that point.
  const restMs = /(?:^|[T ])\d\d?:\d\d:\d\d(?!\.)/i.test(text) ? 999 : 0;
  const latestMs = tryParseTimeOfDay(text, nowMs);
  if (latestMs !== undefined) return { timeMs: latestMs + restMs, warning: `"${text}" is read as ${new Date(latestMs).toISOString()}` };
  const time = tryRewriteDateOutput(text) ?? text;
  return { timeMs: Number(parseTime("--at", time, FORMS)) + restMs, warning: explainZone(time) };
}

/** The last moment with this time of day. Without a zone it is local. */
function tryParseTimeOfDay(text: string, nowMs: number): number | undefined {
  const [, hours, minutes, seconds = "0", zone] = TIME_OF_DAY.exec(text) ?? [];
  if (hours === undefined) return undefined;
  const clock = [Number(hours), Number(minutes), Number(seconds), 0] as const;
  const date = new Date(nowMs);
  const todayMs = zone === undefined ? date.setHours(...clock) : date.setUTCHours(...clock);
  if (todayMs <= nowMs) return todayMs;
  // A local day can have 23 or 25 hours.
  return zone === undefined ? date.setDate(date.getDate() - 1) : todayMs - DAY_MS;
}

function tryRewriteDateOutput(text: string): string | undefined {
  const parts = DATE_OUTPUTS.map((form) => form.exec(text.trim())?.groups).find((groups) => groups !== undefined);
  const { year = "", month = "", day = "", clock = "", zone = "" } = parts ?? {};
  if (!MONTHS.includes(month)) return undefined;
  // CST is the name of a zone in America and of one in China.
  if (!/^(?:UTC|GMT|[+-]\d\d(?:\d\d)?)$/.test(zone))
    throw invalidValue("--at", text, `names of zones such as ${zone} are not unique; use the output of \`date -R\` or \`date -u\``);
  const offset = /^[+-]/.test(zone) ? zone.padEnd(5, "0") : zone;
  return `${year}-${String(MONTHS.indexOf(month) + 1).padStart(2, "0")}-${day.padStart(2, "0")} ${clock} ${offset}`;
}

/** The time by which `Backup.find` gives the chosen point. Rejects with a Trouble. */
export async function readChosenTime(choice: PointChoice, backup: Pick<Backup, "find" | "tryRead">): Promise<number | undefined> {
  if (!("number" in choice)) return choice.timeMs;
  const point = await backup.tryRead(choice.number);
  if (point === undefined)
    throw invalidValue("--at", String(choice.number), "the backup has no such point; `weir backup list` shows its points");
  const found = await backup.find(point.timeMs);
  if (found.number === point.number) return point.timeMs;
  throw invalidValue("--at", String(choice.number), `the time of this point selects point ${found.number}; choose another point`);
}
