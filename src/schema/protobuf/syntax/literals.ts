/** Strings and numbers, as .proto files and descriptors write them. */
import { Type } from "../model.ts";

const SIMPLE_ESCAPES = new Map([...String.raw`abfnrtv\?'"`].map((letter, index) => [letter, "\x07\b\f\n\r\t\v\\?'\""[index]!]));
const ESCAPE =
  /\\(?:([0-7]{1,3})|[xX](\p{AHex}{1,2})|u([dD][89abAB]\p{AHex}{2})\\u([dD][c-fC-F]\p{AHex}{2})|u(\p{AHex}{4})|U(\p{AHex}{8})|(.?))/gsu;
const SHORT_ESCAPES = new Map(Object.entries({ "\n": "\\n", "\r": "\\r", "\t": "\\t", '"': '\\"', "'": "\\'", "\\": "\\\\" }));

/** Returns the bytes that the text between two quotes stands for, or undefined if an escape sequence is wrong. */
export function tryUnescape(text: string): Uint8Array | undefined {
  const parts: Uint8Array[] = [];
  let end = 0;
  for (const match of text.matchAll(ESCAPE)) {
    const [whole, octal, hex, high, low, short, long, letter] = match;
    parts.push(Buffer.from(text.slice(end, match.index)));
    end = match.index + whole.length;
    if (octal !== undefined) parts.push(Uint8Array.of(Number.parseInt(octal, 8)));
    else if (hex !== undefined) parts.push(Uint8Array.of(Number.parseInt(hex, 16)));
    else if (high !== undefined) parts.push(Buffer.from(String.fromCharCode(Number.parseInt(high, 16), Number.parseInt(low!, 16))));
    else if (letter === undefined) {
      const code = Number.parseInt(short ?? long!, 16);
      if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) return undefined;
      parts.push(Buffer.from(String.fromCodePoint(code)));
    } else if (SIMPLE_ESCAPES.has(letter)) parts.push(Buffer.from(SIMPLE_ESCAPES.get(letter)!));
    else return undefined;
  }
  parts.push(Buffer.from(text.slice(end)));
  return Buffer.concat(parts);
}

/** Escapes bytes, so that the result is only ASCII. A descriptor holds the default of a bytes field in this form. */
export function escapeBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString("latin1")
    .replace(/[^ -~]|["'\\]/g, (byte) => SHORT_ESCAPES.get(byte) ?? `\\${byte.charCodeAt(0).toString(8).padStart(3, "0")}`);
}

/**
 * Returns the text as a quoted .proto string. Letters of any script stay unescaped. The regular expression uses fixed ranges instead of
 * Unicode categories, because the categories change with the version of the runtime.
 */
export function quote(text: string): string {
  const escaped = text.replace(/[^ -~\u00a0-\u2027\u202f-\u2065\u206a-\ufefe\uff00-\uffff]|["\\]/g, (letter) =>
    escapeBytes(Buffer.from(letter)),
  );
  return `"${escaped}"`;
}

/** Parses a decimal, octal or hexadecimal integer with an optional minus. */
export function tryParseInteger(text: string): bigint | undefined {
  const match = /^(-?)(?:0([0-7]{1,400})|(0[xX][0-9a-fA-F]{1,400}|0|[1-9][0-9]{0,400}))$/.exec(text);
  if (match === null) return undefined;
  const value = BigInt(match[3] ?? `0o${match[2]}`);
  return match[1] === "" ? value : -value;
}

/** Returns undefined if the type is not an integer. */
export function getIntegerRange(type: Type): readonly [min: bigint, max: bigint] | undefined {
  switch (type) {
    case Type.INT32:
    case Type.SINT32:
    case Type.SFIXED32:
      return [-(2n ** 31n), 2n ** 31n - 1n];
    case Type.UINT32:
    case Type.FIXED32:
      return [0n, 2n ** 32n - 1n];
    case Type.INT64:
    case Type.SINT64:
    case Type.SFIXED64:
      return [-(2n ** 63n), 2n ** 63n - 1n];
    case Type.UINT64:
    case Type.FIXED64:
      return [0n, 2n ** 64n - 1n];
    default:
      return undefined;
  }
}

/** Parses a decimal number, "inf" or "nan", with an optional minus. */
export function tryParseFloat(text: string): number | undefined {
  if (text === "nan" || text === "-nan") return Number.NaN;
  if (text === "inf" || text === "-inf") return text === "inf" ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY;
  return /^-?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?$/.test(text) ? Number(text) : undefined;
}

/** Prints a float as protoc does. That is C's %g with 6 or 15 digits, or with 9 or 17 if fewer would change the value. */
export function formatFloat(value: number, type: Type): string {
  const narrow = type === Type.FLOAT ? Math.fround : Number;
  const exact = narrow(value);
  if (Number.isNaN(exact)) return "nan";
  if (!Number.isFinite(exact)) return exact > 0 ? "inf" : "-inf";
  const sign = exact < 0 || Object.is(exact, -0) ? "-" : "";
  const size = Math.abs(exact);
  const short = formatDigits(size, type === Type.FLOAT ? 6 : 15);
  const isSubnormalFloat = type === Type.FLOAT && size < 2 ** -126;
  return sign + (narrow(Number(short)) === size && !isSubnormalFloat ? short : formatDigits(size, type === Type.FLOAT ? 9 : 17));
}

function formatDigits(value: number, precision: number): string {
  // JavaScript rounds a tie up, and C rounds it to the even digit.
  const tie = new RegExp(`^(\\d\\.\\d{${precision - 2}}[02468])50*(e.*)$`).exec(value.toExponential(100));
  const [mantissa, power] = (tie === null ? value.toExponential(precision - 1) : tie[1]! + tie[2]!).split("e") as [string, string];
  const exponent = Number(power);
  const digits = mantissa.replace(".", "").replace(/0+$/, "");
  const place = (point: number) => (digits.length > point ? `${digits.slice(0, point)}.${digits.slice(point)}` : digits.padEnd(point, "0"));
  if (exponent < -4 || exponent >= precision) return `${place(1)}e${power[0]}${power.slice(1).padStart(2, "0")}`;
  return exponent < 0 ? `0.${"0".repeat(-exponent - 1)}${digits}` : place(exponent + 1);
}
