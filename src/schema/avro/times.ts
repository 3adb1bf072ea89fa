/**
 * Converts Avro's logical date and time types to and from ISO 8601 text. There is no text for a date outside the years 0000 to 9999, or for
 * a time of day that is negative or at least 24 hours.
 */

export interface TimeNotation {
  readonly base: "int" | "long";
  readonly example: string;
  tryShow(value: bigint): string | undefined;
  tryRead(text: string): bigint | undefined;
}

const DAY_SECONDS = 86_400n;
const FIRST_SECOND = -62_167_219_200n;
const LAST_SECOND = 253_402_300_799n;
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d)?(?:\.(\d{1,18}))?(Z|[+-](?:[01]\d|2[0-3]):[0-5]\d)?$/;

/** Formats a timestamp as ISO 8601 without a zone. `digits` is the number of fractional digits of a second, such as 3 for milliseconds. */
function tryShowLocal(value: bigint, digits: number): string | undefined {
  const unit = 10n ** BigInt(digits);
  const fraction = ((value % unit) + unit) % unit;
  const seconds = (value - fraction) / unit;
  if (seconds < FIRST_SECOND || seconds > LAST_SECOND) return undefined;
  return `${new Date(Number(seconds) * 1000).toISOString().slice(0, 19)}.${String(fraction).padStart(digits, "0")}`;
}

function tryReadTimestamp(text: string, digits: number, hasZone: boolean): bigint | undefined {
  const match = TIMESTAMP.exec(text);
  if (match === null) return undefined;
  const [, date, minute, second, fraction = "", zone] = match;
  if ((zone !== undefined) !== hasZone || (second === undefined && fraction !== "") || /[^0]/.test(fraction.slice(digits)))
    return undefined;
  const local = `${date}T${minute}${second ?? ":00"}`;
  const localMs = Date.parse(`${local}Z`);
  // This rejects invalid dates. `Date.parse` alone would accept February 30 as a day in March.
  if (Number.isNaN(localMs) || !new Date(localMs).toISOString().startsWith(local)) return undefined;
  const seconds = BigInt(Date.parse(local + (zone ?? "Z")) / 1000);
  return seconds * 10n ** BigInt(digits) + BigInt(fraction.slice(0, digits).padEnd(digits, "0"));
}

function timestamp(digits: number, zone: "Z" | ""): TimeNotation {
  return {
    base: "long",
    example: `2024-05-31T12:30:00.${"0".repeat(digits)}${zone}`,
    tryShow: (value) => tryShowLocal(value, digits)?.concat(zone),
    tryRead: (text) => tryReadTimestamp(text, digits, zone !== ""),
  };
}

function timeOfDay(digits: number, base: "int" | "long"): TimeNotation {
  return {
    base,
    example: `12:30:00.${"0".repeat(digits)}`,
    tryShow: (value) => (value >= 0n && value < DAY_SECONDS * 10n ** BigInt(digits) ? tryShowLocal(value, digits)?.slice(11) : undefined),
    tryRead: (text) => tryReadTimestamp(`1970-01-01T${text}`, digits, false),
  };
}

const DATE: TimeNotation = {
  base: "int",
  example: "2024-05-31",
  tryShow: (days) => tryShowLocal(days * DAY_SECONDS, 0)?.slice(0, 10),
  tryRead(text) {
    const seconds = tryReadTimestamp(`${text}T00:00`, 0, false);
    return seconds === undefined ? undefined : seconds / DAY_SECONDS;
  },
};

/** The converter to and from ISO 8601 text for each of Avro's logical date and time types. */
export const TIME_NOTATIONS: ReadonlyMap<string, TimeNotation> = new Map([
  ["date", DATE],
  ["time-millis", timeOfDay(3, "int")],
  ["time-micros", timeOfDay(6, "long")],
  ["timestamp-millis", timestamp(3, "Z")],
  ["timestamp-micros", timestamp(6, "Z")],
  ["timestamp-nanos", timestamp(9, "Z")],
  ["local-timestamp-millis", timestamp(3, "")],
  ["local-timestamp-micros", timestamp(6, "")],
  ["local-timestamp-nanos", timestamp(9, "")],
]);
