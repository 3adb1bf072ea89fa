/** Parses offsets and times for `--from`, `--to`, `--at` and `--deliver-at`. All functions throw Trouble "usage". */

import { renderTime } from "../../../base/text/render-time.ts";
import { invalidValue } from "../../../base/trouble.ts";
import { parseAmount } from "../../../base/units.ts";
import { EARLIEST, LATEST } from "../../../client/consumer.ts";
import { isTimeOfDay, tryParseDateOutput, tryParseTimeOfDay } from "./time-forms.ts";

/** A position in a partition: an offset, or a timestamp as in ListOffsets. The timestamp is a time in ms, `EARLIEST` or `LATEST`. */
export type Place = { readonly kind: "place"; readonly timestamp: bigint } | { readonly kind: "offset"; readonly offset: bigint };

const TIME_FORMS = "a time such as 2026-05-01T12:00:00Z or 03:00, or @MILLISECONDS";
/** Matches a date, with an optional time and zone. Names of zones such as CST are not accepted, because they are ambiguous. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d?:\d\d(?::[0-5]\d(?:\.\d+)?)?) ?(?:(Z|UTC|GMT)|([+-]\d\d(?::?\d\d)?))?)?$/i;
const LAST_TIME_MS = 8_640_000_000_000_000n;

export const isBeginning = (text: string): boolean => text === "beginning" || text === "earliest";

/** Parses "beginning", "latest", an offset ("17"), a time, or a duration before `nowMs` ("-1h"). */
export function parsePlace(option: string, text: string, nowMs: number): Place {
  if (isBeginning(text)) return { kind: "place", timestamp: EARLIEST };
  if (text === "latest" || text === "end") return { kind: "place", timestamp: LATEST };
  if (/^\d{1,18}$/.test(text)) return { kind: "offset", offset: BigInt(text) };
  const remedy = `use beginning, latest, an offset, a time ago such as -1h, ${TIME_FORMS}`;
  return { kind: "place", timestamp: parseTime(option, text, nowMs, { remedy }) };
}

function parseAgo(option: string, text: string, nowMs: number): bigint {
  // A negative number without a unit, such as -10, is rejected. Other tools read it as a number of records, and here it would be a time.
  if (/^-\d+$/.test(text))
    throw invalidValue(option, text, `add a unit, as in ${text}min; \`weir consume --last ${text.slice(1)}\` prints the newest records`);
  const amount = parseAmount(text.slice(1), "ms");
  if ("problem" in amount) throw invalidValue(option, text, amount.problem);
  return amount.value < nowMs ? BigInt(Math.floor(nowMs)) - amount.value : 0n;
}

interface TimeOptions {
  readonly remedy?: string;
  /**
   * Whether the time must be in the future. If so, a time of day such as 03:00 means its next occurrence instead of its last one, and a
   * time ago such as -1h is rejected.
   */
  readonly isFuture?: boolean;
}

/** Parses "2026-05-01T12:00:00Z", "@1767225600000", "03:00", "-1h" or the output of `date` into milliseconds. */
export function parseTime(
  option: string,
  text: string,
  nowMs: number,
  { remedy = `use ${TIME_FORMS}`, isFuture = false }: TimeOptions = {},
): bigint {
  if (!isFuture && /^-\d/.test(text)) return parseAgo(option, text, nowMs);
  const timeMs = tryParseTimeOfDay(text, nowMs, isFuture) ?? tryParseDateOutput(option, text) ?? parseDated(option, text, remedy);
  if (timeMs < 0) throw invalidValue(option, text, "the times of records begin in 1970");
  return BigInt(timeMs);
}

/** Parses a date, a date with a time, or @MILLISECONDS. A time without a zone is local, and a date alone is in UTC. */
function parseDated(option: string, text: string, remedy: string): bigint | number {
  if (/^@\d{1,16}$/.test(text) && BigInt(text.slice(1)) <= LAST_TIME_MS) {
    const timeMs = BigInt(text.slice(1));
    // A value of ten digits is rejected, because it is probably in seconds, as `date +%s` prints them.
    if (String(timeMs).length !== 10) return timeMs;
    throw invalidValue(
      option,
      text,
      `@ takes milliseconds, so this is ${showTime(timeMs)}; write ${text}000 for ${showTime(timeMs * 1000n)}`,
    );
  }
  const [, date, clock, utc, offset] = TIME.exec(text.trim()) ?? [];
  if (date === undefined) throw invalidValue(option, text, remedy);
  if (!isInCalendar(date)) throw invalidValue(option, text, `the calendar has no day ${date}`);
  const zone = offset ?? (clock === undefined || utc !== undefined ? "UTC" : Temporal.Now.timeZoneId());
  const read = (disambiguation: "earlier" | "later"): number => {
    try {
      const time = Temporal.PlainDate.from(date).toPlainDateTime(clock?.replace(/^\d:/, "0$&"));
      return time.toZonedDateTime(zone, { disambiguation }).epochMilliseconds;
    } catch {
      throw invalidValue(option, text, remedy);
    }
  };
  if (read("earlier") === read("later")) return read("earlier");
  throw invalidValue(option, text, `a change of the clocks in ${zone} skips or repeats this time; add Z or an offset such as +01:00`);
}

function isInCalendar(date: string): boolean {
  const dayMs = Date.parse(date);
  return !Number.isNaN(dayMs) && new Date(dayMs).toISOString().startsWith(date);
}

export const showTime = (timeMs: bigint): string => renderTime(timeMs, timeMs % 1000n === 0n ? "seconds" : "ms");

/** Formats the time that a position stands for. Returns undefined for an offset, and for the beginning or the end of a log. */
export function showTimeOf(place: Place): string | undefined {
  return place.kind === "place" && place.timestamp >= 0n ? showTime(place.timestamp) : undefined;
}

/**
 * Returns a message that says which UTC time `text` was taken for, if it is only a time of day, or lacks a time zone. Otherwise it returns
 * undefined. `understood` is the time that was parsed from `text`.
 */
export function explainTime(text: string, understood: string | undefined): string | undefined {
  if (isTimeOfDay(text)) return `"${text}" is read as ${understood}`;
  const [, , clock, utc, offset] = TIME.exec(text.trim()) ?? [];
  return clock === undefined || (utc ?? offset) !== undefined ? undefined : `"${text}" names no time zone, and is read as ${understood}`;
}

/**
 * Throws if an offset that the user has given is probably meant as a time. That is so if it is beyond all end offsets in `ends`, and looks
 * like a date or a Unix time: 20260501, 1798300000 or 1798300000000.
 */
export function refuseTimeAsOffset(option: string, place: Place, ends: Iterable<bigint>): void {
  if (place.kind !== "offset" || [...ends].some((end) => end >= place.offset)) return;
  const text = String(place.offset);
  const date = text.replace(/^(20\d\d)(\d\d)(\d\d)$/, "$1-$2-$3");
  const timeMs = /^[12]\d{9}(?:\d{3}){0,2}$/.test(text) ? BigInt(text.padEnd(13, "0").slice(0, 13)) : undefined;
  const meant =
    timeMs === undefined ? date !== text && isInCalendar(date) && `write ${date} for that day` : `write @${timeMs} for ${showTime(timeMs)}`;
  if (meant) throw invalidValue(option, text, `a number is an offset, and no partition has reached this one; ${meant}`);
}
