/** Formats numbers and times as text for the console. An unknown value is shown as a dash, never as 0. */
import { renderDecimalBytes } from "../../../base/text/render-bytes.ts";

type Maybe<T> = T | null | undefined;

export const UNKNOWN = "–";

const threeDigits = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/**
 * Formats an integer with thousands separators. A 64-bit integer that is given as decimal text keeps all its digits:
 * "9,007,199,254,740,993".
 */
export function formatInteger(value: Maybe<string | number | bigint>): string {
  if (value === null || value === undefined) return UNKNOWN;
  return String(typeof value === "number" ? Math.round(value) : value).replace(/\B(?=(\d{3})+$)/g, ",");
}

/** Formats a count with its noun in the singular or the plural, such as "1 topic" or "2,000 topics". */
export function formatCount(count: string | number, one: string, many = `${one}s`): string {
  return `${formatInteger(count)} ${String(count) === "1" ? one : many}`;
}

/** Formats a number with at most three significant digits, such as "12.3K". It is used for rates and for the axes of charts. */
export function formatCompact(value: Maybe<number>): string {
  if (value === null || value === undefined) return UNKNOWN;
  return compact.format(Math.abs(value) < 1 ? Number(value.toFixed(2)) : value);
}

/** Formats a size in decimal units (powers of 1,000), such as "1.5 MB". */
export function formatBytes(bytes: Maybe<number>): string {
  return typeof bytes === "number" ? renderDecimalBytes(bytes) : UNKNOWN;
}

export function formatByteRate(bytesPerSecond: Maybe<number>): string {
  return typeof bytesPerSecond === "number" ? `${formatBytes(bytesPerSecond)}/s` : UNKNOWN;
}

export function formatRate(perSecond: Maybe<number>): string {
  return typeof perSecond === "number" ? `${formatCompact(perSecond)}/s` : UNKNOWN;
}

const cents = new Intl.NumberFormat("en", { style: "currency", currency: "USD" });

export function formatDollars(dollars: Maybe<number>): string {
  if (dollars === null || dollars === undefined) return UNKNOWN;
  return dollars > 0 && dollars < 0.01 ? "< $0.01" : cents.format(dollars);
}

/** Formats a share between 0 and 1 as a percentage. For example, 0.25 becomes "25%". */
export function formatPercent(share: Maybe<number>): string {
  return typeof share === "number" ? `${Number((share * 100).toFixed(share < 0.1 ? 1 : 0))}%` : UNKNOWN;
}

const DURATION_UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1000],
] as const;

/** Formats a duration in the largest unit that fits, such as "2.4 ms" or "7 d". */
export function formatDuration(ms: Maybe<number>): string {
  if (ms === null || ms === undefined) return UNKNOWN;
  const [unit, size] = DURATION_UNITS.find(([, size]) => Math.abs(ms) >= size) ?? ["ms", 1];
  return `${threeDigits.format(Number((ms / size).toFixed(2)))} ${unit}`;
}

/** Returns the UTC offset of the browser's time zone at the given time, such as "+02:00", or "UTC" if the offset is 0. */
export function formatZone(epochMs: number): string {
  const minutes = -new Date(epochMs).getTimezoneOffset();
  return minutes === 0 ? "UTC" : (minutes < 0 ? "-" : "+") + new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
}

/** Returns the hint that names the browser's time zone, for a field in which the user enters a time. */
export const describeZone = (): string => `Time zone: ${Intl.DateTimeFormat().resolvedOptions().timeZone}.`;

/**
 * Formats a timestamp as local time with its UTC offset, such as "2031-05-04 13:02:59 +02:00". A timestamp that a Date cannot represent is
 * shown as its number.
 */
export function formatTime(epochMs: Maybe<number | string>, { withMs = false } = {}): string {
  const local = formatLocalTime(epochMs, { withMs });
  return local.includes(":") ? `${local} ${formatZone(Number(epochMs))}` : local;
}

/** Formats a local time without its zone, for the value of an input field and the ticks of an axis. */
export function formatLocalTime(epochMs: Maybe<number | string>, { withMs = false } = {}): string {
  if (epochMs === null || epochMs === undefined) return UNKNOWN;
  const local = new Date(Number(epochMs) - new Date(Number(epochMs)).getTimezoneOffset() * 60_000);
  if (Number.isNaN(local.getTime())) return String(epochMs);
  return local
    .toISOString()
    .replace("T", " ")
    .slice(0, withMs ? -1 : -5);
}

/** Formats how long ago a time was, such as "5 min ago". */
export function formatAgo(epochMs: Maybe<number>, nowMs = Date.now()): string {
  if (epochMs === null || epochMs === undefined) return UNKNOWN;
  const unit = DURATION_UNITS.find(([, size]) => nowMs - epochMs >= size);
  return unit === undefined ? "just now" : `${formatInteger(Math.floor((nowMs - epochMs) / unit[1]))} ${unit[0]} ago`;
}

/**
 * Turns a broker's message, which begins in lower case and has no full stop, into a sentence. A leading name such as `retention.ms` keeps
 * its case.
 */
export function toSentence(message: string): string {
  return message.replace(/^[a-z](?=[a-z]*[ ,])/, (first) => first.toUpperCase()) + (/[.?!]"?$/.test(message) ? "" : ".");
}

/** Formats ascending numbers as ranges. For example, 3, 7, 8 and 9 become "3, 7 to 9". */
export function formatRanges(numbers: readonly number[], to = " to "): string {
  const starts = numbers.filter((number, at) => numbers[at - 1] !== number - 1);
  const ends = numbers.filter((number, at) => numbers[at + 1] !== number + 1);
  return starts.map((start, at) => (start === ends[at] ? `${start}` : `${start}${to}${ends[at]}`)).join(", ");
}

/**
 * Puts the paths of request fields in an API error into words. "values.consumer_byte_rate: it must be at least 1" becomes "consumer byte
 * rate: it must be at least 1". A topic's setting keeps its name. `field` is the path with which such a message begins.
 */
export function withoutFieldPaths(message: string, field: string | undefined): string {
  if (!message.startsWith(`${field}: `)) return message;
  const toWords = (path: string): string => {
    if (path.startsWith("settings.")) return path.slice("settings.".length);
    const name = path.split(".").findLast((part) => !/^\d+$/.test(part)) ?? path;
    return name.replace(/_|(?=[A-Z])/g, " ").toLowerCase();
  };
  return message.replace(/(?<=^|; )[\w.]+(?=: )/g, toWords);
}
