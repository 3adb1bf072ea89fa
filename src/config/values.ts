/** Checks a setting's value against its type and limits, as Kafka's ConfigDef does. An error says what is expected. */
import { hideSecrets } from "../base/hide-secrets.ts";
import { mistake, type Trouble } from "../base/trouble.ts";
import { parseAmount, parseSettingValue } from "../base/units.ts";
import { MOST_BROKERS } from "./limits.ts";
import type { Setting } from "./setting.ts";

const INTEGER_RANGES: Readonly<Record<string, readonly [bigint, bigint]>> = {
  short: [-32768n, 32767n],
  int: [-(2n ** 31n), 2n ** 31n - 1n],
  long: [-(2n ** 63n), 2n ** 63n - 1n],
};

/** A value and where it came from. */
export interface SetValue {
  readonly value: string;
  readonly source: string;
  /**
   * Whether the value came from a config provider or from a file of secrets. Such a value may be a secret, even for a setting that normally
   * holds none.
   */
  readonly isIndirect?: boolean;
}

export function badValue(key: string, value: string, expected: string, source: string): Trouble {
  return mistake("config-bad-value", `invalid setting ${key}=${hideSecrets(value)} (${source})`, `${key} must be ${expected}`);
}

/** Parses a size such as "4GiB", "64 MB" or "1048576", and returns it in bytes. Returns undefined if the text is not a valid size. */
export function parseSize(text: string): number | undefined {
  const amount = parseAmount(text, "bytes");
  return "value" in amount && amount.value <= Number.MAX_SAFE_INTEGER ? Number(amount.value) : undefined;
}

/**
 * Splits a list value as Kafka does, at commas, and trims the elements. Empty elements are kept, but an empty value gives an empty list.
 */
export function splitList(value: string): readonly string[] {
  const trimmed = value.trim();
  return trimmed === "" ? [] : trimmed.split(/\s*,\s*/);
}

/**
 * Converts a value with a unit, such as "3d", to the plain number that the setting takes. It is used only for configuration that a person
 * has written, because values in Kafka's protocol have no units. Throws the error "config-bad-value".
 */
export function resolveUnit(setting: Setting, raw: string, source: string): string {
  if (setting.type !== "int" && setting.type !== "long") return raw;
  const parsed = parseSettingValue(setting.name, raw);
  if ("text" in parsed) return parsed.text;
  const { code, message, remedy } = badValue(setting.name, raw, describeExpected(setting), source);
  throw mistake(code, message, `${remedy}; ${parsed.problem}`);
}

/**
 * Returns the value as DescribeConfigs reports it: trimmed, with sizes in bytes and booleans in lower case. Throws the error
 * "config-bad-value" if it is invalid.
 */
export function normaliseValue(setting: Setting, raw: string, source: string): string {
  const value = setting.type === "password" ? raw : raw.trim();
  const fail = (): Trouble => badValue(setting.name, setting.type === "password" ? "[hidden]" : raw, describeExpected(setting), source);
  switch (setting.type) {
    case "boolean": {
      const lower = value.toLowerCase();
      if (lower !== "true" && lower !== "false") throw fail();
      return lower;
    }
    case "short":
    case "int":
    case "long": {
      if (!/^[+-]?\d+$/.test(value)) throw fail();
      const [min, max] = INTEGER_RANGES[setting.type] ?? [0n, 0n];
      const number = BigInt(value);
      if (number < min || number > max || !isWithin(setting, Number(value))) throw fail();
      return number.toString();
    }
    case "double": {
      if (value === "" || !Number.isFinite(Number(value)) || !isWithin(setting, Number(value))) throw fail();
      return value;
    }
    case "size": {
      const bytes = parseSize(value);
      if (bytes === undefined || !isWithin(setting, bytes)) throw fail();
      return String(bytes);
    }
    case "list": {
      for (const element of splitList(value)) if (!isListed(setting, element)) throw fail();
      const { entryCheck } = setting;
      const error = entryCheck?.findError(splitList(value));
      if (error !== undefined) throw badValue(setting.name, raw, `a list of ${entryCheck!.noun} (${error})`, source);
      return splitList(value).join(",");
    }
    default:
      if (!isListed(setting, value)) throw fail();
      return value;
  }
}

function isWithin(setting: Setting, value: number): boolean {
  const { min, max, except } = setting.limits;
  if (except?.includes(value)) return true;
  return (min === undefined || value >= min) && (max === undefined || value <= max);
}

function isListed(setting: Setting, value: string): boolean {
  const { values, ignoreCase } = setting.limits;
  if (values === undefined) return true;
  return values.some((allowed) => allowed === value || (ignoreCase === true && allowed.toLowerCase() === value.toLowerCase()));
}

/** Returns a text such as "an integer from 0 to 7", for error messages and the documentation. */
export function describeExpected(setting: Setting): string {
  const { min, max, values, except } = setting.limits;
  if (values !== undefined) return `${setting.type === "list" ? "a list of" : "one of"} ${values.join(", ")}`;
  const noun = {
    boolean: "true or false",
    short: "a 16-bit integer",
    int: "an integer",
    long: "a 64-bit integer",
    double: "a number",
    size: "a size (in bytes, or like 64MiB or 4GiB)",
    list: "a comma-separated list",
    class: "a class name",
    string: "a string",
    password: "a string",
  }[setting.type];
  const range = min !== undefined && max !== undefined ? ` from ${min} to ${max}` : min !== undefined ? ` of at least ${min}` : "";
  return `${noun}${range}${except === undefined ? "" : `, or ${except.join(", ")}`}`;
}

/** Returns whether a host name or address, as written in a listener or a URL, can be reached only from this machine. */
export function isLoopbackHost(host: string): boolean {
  return /^(localhost|127\.\d+\.\d+\.\d+|\[?::1\]?)$/i.test(host);
}

/** Parses the setting `brokers`. Throws the error "config-bad-value" if it is invalid. */
export function parseBrokerCount(text: string, source: string): number | "auto" {
  if (text === "auto") return text;
  const count = Number(text);
  if (/^\d+$/.test(text) && count >= 1 && count <= MOST_BROKERS) return count;
  throw badValue("brokers", text, `an integer from 1 to ${MOST_BROKERS}, or auto`, source);
}

/** Returns whether a listener with this host accepts connections at every address of the machine. */
export const isEveryInterface = (host: string): boolean => host === "" || host === "0.0.0.0" || host === "::";
