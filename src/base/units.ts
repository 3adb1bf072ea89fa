/**
 * Parses and prints durations and sizes as people write them: "3 days", "1h30m", "1.5 GB", "64MiB". The conversion is exact for every
 * 64-bit number. Ambiguous input is rejected, such as "1M", which could mean MB or MiB. The CLI, the HTTP API and the web console share
 * this file, so it imports nothing.
 */

/** The unit that applies to a number which is written without one. */
export type Unit = "ms" | "seconds" | "minutes" | "hours" | "bytes";
export type Amount = { readonly value: bigint } | { readonly problem: string };

/** A table of units. Each row has the unit's size in milliseconds or bytes, and then its accepted names. Output uses the first name. */
type Scale = readonly (readonly [bigint, string, ...string[]])[];

const DURATIONS: Scale = [
  [86_400_000n, "days", "day", "d"],
  [3_600_000n, "hours", "hour", "hrs", "hr", "h"],
  [60_000n, "minutes", "minute", "mins", "min", "m"],
  [1000n, "seconds", "second", "secs", "sec", "s"],
  [1n, "ms", "milliseconds", "millisecond", "millis", "msec"],
];
const WEEKS: Scale = [[604_800_000n, "weeks", "week", "w"]];
const SIZES: Scale = [
  [1024n ** 4n, "TiB", "Ti"],
  [1000n ** 4n, "TB"],
  [1024n ** 3n, "GiB", "Gi"],
  [1000n ** 3n, "GB"],
  [1024n ** 2n, "MiB", "Mi"],
  [1000n ** 2n, "MB"],
  [1024n, "KiB", "Ki"],
  [1000n, "kB"],
  [1n, "bytes", "byte", "B"],
];

const DURATION_FORM = 'write a duration such as "3 days", "12h", "1h30m" or "500ms"';
const SIZE_FORM = 'write a size such as "500 MB" or "1.5GiB"';
const LARGEST = 2n ** 63n - 1n;
const LONGEST_TEXT = 100;

const findFactor = (scale: Scale, word: string): bigint | undefined =>
  scale.find(([, ...names]) => names.some((name) => name.toLowerCase() === word.toLowerCase()))?.[0];

/** The unit of a setting, which Kafka puts at the end of its name. */
export function findUnit(setting: string): Unit | undefined {
  return /\.(ms|seconds|minutes|hours|bytes)(?:\.per\.second)?$/.exec(setting)?.[1] as Unit | undefined;
}

/**
 * Parses a duration or a size to a whole number of `unit`. A size is rounded down to whole bytes. A duration that is not a whole number of
 * `unit` is rejected.
 */
export function parseAmount(given: string, unit: Unit): Amount {
  const text = given.trim();
  const isSize = unit === "bytes";
  const form = isSize ? SIZE_FORM : DURATION_FORM;
  if (text.length > LONGEST_TEXT) return { problem: form };
  if (/^\d+$/.test(text)) return toAmount(BigInt(text));
  if (/\d,\d/.test(text)) return { problem: "write no comma in a number, and a point before a fraction" };
  const terms = [...text.matchAll(/(\d+)(?:\.(\d+))?\s*([a-z]+)\s*/giy)];
  if (terms.length === 0 || (isSize && terms.length > 1) || terms.map(([term]) => term).join("") !== text) return { problem: form };
  let [sum, previous] = [0n, LARGEST];
  for (const [, whole = "", fraction = "", word = ""] of terms) {
    const doubt = findDoubt(word, isSize);
    const factor = findFactor(isSize ? SIZES : [...WEEKS, ...DURATIONS], word);
    if (doubt !== undefined || factor === undefined || factor >= previous) return { problem: doubt ?? form };
    const [scaled, divisor] = [BigInt(whole + fraction) * factor, 10n ** BigInt(fraction.length)];
    // The smallest unit allows no decimals, not even zeros. In many languages, "1.000 ms" means a thousand milliseconds.
    const isPart = (factor === 1n && fraction !== "") || (scaled % divisor !== 0n && (!isSize || scaled < divisor));
    if (isPart) return { problem: `it must be a whole number of ${unit}` };
    [sum, previous] = [sum + scaled / divisor, factor];
  }
  const base = isSize ? 1n : findFactor(DURATIONS, unit)!;
  return sum % base === 0n ? toAmount(sum / base) : { problem: `it must be a whole number of ${unit}` };
}

const toAmount = (value: bigint): Amount => (value > LARGEST ? { problem: "it is too large" } : { value });

function findDoubt(word: string, isSize: boolean): string | undefined {
  const letter = word.toUpperCase();
  if (isSize) return /^[KMGT]$/.test(letter) ? `write ${letter}B for powers of 1,000, or ${letter}iB for powers of 1,024` : undefined;
  if (word === "M") return "write min for minutes, and a number of days for months";
  return /^(mo|months?|y|yrs?|years?)$/i.test(word) ? "months and years differ in length, so write a number of days" : undefined;
}

/**
 * Returns the remedy if `text` is a number with the unit "m" alone. It is for times that say how long data is kept, where other tools read
 * "6m" as six months.
 */
export function findMonthDoubt(text: string): string | undefined {
  const number = /^\s*([\d.]+)\s*m\s*$/.exec(text)?.[1];
  return number && `write ${number}min for minutes, and a number of days for months`;
}

/**
 * Returns the remedy if `text` is a number without a unit that was probably meant in a larger one. Those are the numbers from 1 to 999, and
 * durations that are round only as seconds: 604800 seconds are a week, but 604800 ms are 10.08 minutes.
 */
export function findNumberDoubt(text: string, unit: "ms" | "bytes"): string | undefined {
  const number = /^\s*\d{1,15}\s*$/.test(text) ? Number(text) : 0;
  if (number === 0) return undefined;
  if (unit === "bytes") return number < 1000 ? `add a unit, as in ${number}GB, or ${number}B if bytes are meant` : undefined;
  const isSeconds = (number % 3600 === 0 && number % 1000 !== 0) || (number % 86_400 === 0 && number % 60_000 !== 0);
  const examples = isSeconds ? `${number}s` : number < 1000 ? `${number}s or ${number}d` : undefined;
  return examples && `add a unit, as in ${examples}, or ${number}ms if milliseconds are meant`;
}

/** Matches the settings that say how long data is kept. */
const KEEPING_SETTING = /(?:^|\.)(?:retention|history|hold|removal|expiration|compaction\.lag)\.ms$/;

/** Returns the remedy if a value that a person has typed for a setting has two readings, of which one deletes data too early. */
export function findSettingDoubt(setting: string, text: string): string | undefined {
  const unit = /(?:^|\.)retention\.(ms|bytes)$/.exec(setting)?.[1] as "ms" | "bytes" | undefined;
  return (KEEPING_SETTING.test(setting) ? findMonthDoubt(text) : undefined) ?? (unit && findNumberDoubt(text, unit));
}

/** Formats an amount exactly, in the largest unit that divides it: "3 days", "1 GiB", "1500 ms". `parseAmount` reads it back. */
export function showAmount(value: bigint, unit: Unit): string {
  const scale = unit === "bytes" ? SIZES : DURATIONS;
  const total = value * findFactor(scale, unit)!;
  const [factor, name] = scale.find(([each]) => total >= each && total % each === 0n) ?? scale.at(-1)!;
  return `${total / factor} ${total === factor && name !== "ms" ? name.replace(/s$/, "") : name}`;
}

/**
 * Converts a setting's value with a unit to the plain number that Kafka expects. Only a number followed by more text is converted. Other
 * texts stay as they are.
 */
export function parseSettingValue(setting: string, text: string): { readonly text: string } | { readonly problem: string } {
  const unit = findUnit(setting);
  if (unit === undefined || !/^\s*\d+\s*[^\d\s]/.test(text)) return { text };
  const doubt = findSettingDoubt(setting, text);
  if (doubt !== undefined) return { problem: doubt };
  const amount = parseAmount(text, unit);
  return "problem" in amount ? amount : { text: String(amount.value) };
}
