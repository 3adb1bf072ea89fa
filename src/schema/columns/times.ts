/**
 * Converts dates and times for the columns of an Iceberg table. A value outside the years 1 to 9999 is stored as null, because Python and
 * several SQL engines fail on it. Digits below a microsecond are cut off. In both cases the table row also stores the raw bytes of the
 * Kafka record.
 */
import type { FixedColumn } from "./buffers/leaves.ts";
import { TWO_TO_32, toNumber } from "./longs.ts";
import type { PrimitiveType } from "./table-schema.ts";

/** How an integer of a record is stored, for example as a date or a timestamp. `put` converts it from its two 32-bit halves. */
export interface IntegerMeaning {
  readonly type: PrimitiveType;
  put(column: FixedColumn, position: number, low: number, high: number): void;
}

const DAY_SECONDS = 86_400;
const FIRST_DAY = -719_162;
const END_DAY = 2_932_897;
const FIRST_SECOND = FIRST_DAY * DAY_SECONDS;
const END_SECOND = END_DAY * DAY_SECONDS;

const DATE_TEXT = /^(\d{4})-(\d\d)-(\d\d)$/;
const TIMESTAMP_TEXT =
  /^(\d{4})-(\d\d)-(\d\d)[T ]([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d+))?)?(?:Z|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?)$/i;

export const LONG: IntegerMeaning = { type: "long", put: (column, position, low, high) => column.addLong(position, low, high) };
export const DATE: IntegerMeaning = { type: "date", put: (column, position, low, high) => putDays(column, position, toNumber(low, high)) };

/**
 * A time of day in milliseconds. It is stored as a long of microseconds, like all times of day. So a later schema version with another unit
 * can use the same column.
 */
export const TIME_MILLIS: IntegerMeaning = {
  type: "long",
  put(column, position, low, high) {
    const millis = toNumber(low, high);
    if (Number.isSafeInteger(millis)) column.addProduct(position, millis, 1000, 0);
    else column.state.countNulled();
  },
};
export const TIME_NANOS: IntegerMeaning = { type: "long", put: putNanos };

export const TIMESTAMP_MILLIS: IntegerMeaning = {
  type: "timestamptz",
  put(column, position, low, high) {
    const millis = toNumber(low, high);
    if (millis >= FIRST_SECOND * 1000 && millis < END_SECOND * 1000) column.addProduct(position, millis, 1000, 0);
    else column.state.countNulled();
  },
};

export const TIMESTAMP_MICROS: IntegerMeaning = {
  type: "timestamptz",
  put(column, position, low, high) {
    // Check that the time is within the years 1 to 9999, without using a bigint. `upper` and both bounds are exact as doubles. So is the
    // difference between `upper` and a bound, if the two are close.
    const upper = high * TWO_TO_32;
    if (upper - FIRST_SECOND * 1e6 + (low >>> 0) >= 0 && upper - END_SECOND * 1e6 + (low >>> 0) < 0) column.addLong(position, low, high);
    else column.state.countNulled();
  },
};

export const LOCAL_MILLIS: IntegerMeaning = { ...TIMESTAMP_MILLIS, type: "timestamp" };
export const LOCAL_MICROS: IntegerMeaning = { ...TIMESTAMP_MICROS, type: "timestamp" };
export const LOCAL_NANOS: IntegerMeaning = { type: "timestamp", put: putNanos };

/** Returns the days since the epoch, or NaN if there is no such day. */
export function toDays(year: number, month: number, day: number): number {
  if (year < 0 || year > 9999 || month < 1 || month > 12 || day < 1) return Number.NaN;
  // `Date.UTC` reads a year below 100 as 19xx. So 400 years are added, after which the calendar repeats, and their 146,097 days are
  // subtracted.
  const millis = Date.UTC(year + 400, month - 1, day);
  return day <= 28 || millis < Date.UTC(year + 400, month, 1) ? millis / (1000 * DAY_SECONDS) - 146_097 : Number.NaN;
}

export function putDays(column: FixedColumn, position: number, days: number): void {
  if (days >= FIRST_DAY && days < END_DAY) column.addInt(position, days | 0);
  else column.state.countNulled();
}

export function putSeconds(column: FixedColumn, position: number, seconds: number, nanos: number): void {
  const fits = seconds >= FIRST_SECOND && seconds < END_SECOND && nanos >= 0 && nanos < 1e9;
  if (fits) column.addProduct(position, seconds, 1e6, Math.floor(nanos / 1000));
  else column.state.countNulled();
  if (nanos % 1000 !== 0) column.state.isPartial = true;
}

export function putDateText(column: FixedColumn, position: number, text: string): void {
  const match = DATE_TEXT.exec(text);
  putDays(column, position, match === null ? Number.NaN : toDays(Number(match[1]), Number(match[2]), Number(match[3])));
}

/**
 * Parses an RFC 3339 timestamp, which must have a UTC offset. The forms that Java and PostgreSQL print are accepted too: the seconds may be
 * absent, and the offset may be `+0100` or `+01`.
 */
export function putTimestampText(column: FixedColumn, position: number, text: string): void {
  const match = TIMESTAMP_TEXT.exec(text);
  if (match === null) {
    column.state.countNulled();
    return;
  }
  const [, year, month, day, hour, minute, second = "0", fraction = "", sign, offsetHours, offsetMinutes = "0"] = match;
  const offset = sign === undefined ? 0 : (sign === "-" ? -1 : 1) * (60 * Number(offsetHours) + Number(offsetMinutes));
  const minutes = 1440 * toDays(Number(year), Number(month), Number(day)) + 60 * Number(hour) + Number(minute) - offset;
  putSeconds(column, position, 60 * minutes + Number(second), Number(fraction.slice(0, 9).padEnd(9, "0")));
  if (fraction.length > 9) column.state.isPartial = true;
}

/** Converts nanoseconds to microseconds, rounding down. */
function putNanos(column: FixedColumn, position: number, low: number, high: number): void {
  const upper = Math.floor(high / 1000);
  const rest = toNumber(low, high - 1000 * upper);
  column.addLong(position, Math.floor(rest / 1000) | 0, upper);
  if (rest % 1000 !== 0) column.state.isPartial = true;
}
