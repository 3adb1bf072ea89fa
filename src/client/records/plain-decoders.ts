/**
 * Converts keys, values and headers without a schema to and from text. Numbers and UUIDs are big-endian, as Kafka's serializers write them.
 * The console's browser code imports this file, so it imports nothing and uses no Buffer.
 */

export const PLAIN_DECODERS = ["text", "hex", "base64", "int16", "int32", "int64", "double", "uuid"] as const;
export type PlainDecoder = (typeof PLAIN_DECODERS)[number];
export const DECODER_CHOICES = ["auto", ...PLAIN_DECODERS] as const;
export type DecoderChoice = (typeof DECODER_CHOICES)[number];

export interface PlainText {
  /** The decoder that has produced `text`. It is the guessed one if `auto` was chosen, and "hex" if the bytes do not fit the chosen one. */
  readonly decoder: PlainDecoder;
  readonly text: string;
}

interface Codec {
  /** The size of every encoded value, if it is fixed. */
  readonly bytes?: number;
  /** Describes the text that is valid for this encoding. In an error message, it follows the words "must be". */
  readonly expects: string;
  tryDecode(bytes: Uint8Array): string | undefined;
  tryEncode(text: string): Uint8Array | undefined;
}

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const CONTROL = /[^\P{Cc}\t\n\r]/u;
const HEX_PAIRS = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
/** The number of bytes for one call of `String.fromCharCode`. Each is an argument, and the number of arguments is limited. */
const PIECE_BYTES = 8192;

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
const toHex = (bytes: Uint8Array): string => Array.from(bytes, (byte) => HEX_PAIRS[byte]).join("");

function orUndefined<T>(convert: () => T): T | undefined {
  try {
    return convert();
  } catch {
    return undefined;
  }
}

function tryFromHex(text: string): Uint8Array | undefined {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 === 1 || /[^0-9a-f]/i.test(digits)) return undefined;
  return Uint8Array.from({ length: digits.length / 2 }, (_, at) => Number.parseInt(digits.slice(2 * at, 2 * at + 2), 16));
}

function toBase64(bytes: Uint8Array): string {
  let characters = "";
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) characters += String.fromCharCode(...bytes.subarray(at, at + PIECE_BYTES));
  return btoa(characters);
}

function makeInteger(size: number): Codec {
  const bits = 8 * size;
  const limit = 2n ** BigInt(bits - 1);
  return {
    bytes: size,
    expects: `a whole number from ${-limit} to ${limit - 1n}`,
    tryDecode: (bytes) => `${BigInt.asIntN(bits, BigInt(`0x${toHex(bytes)}`))}`,
    tryEncode(text) {
      if (!/^-?\d{1,19}$/.test(text.trim()) || BigInt(text) < -limit || BigInt(text) >= limit) return undefined;
      const digits = BigInt.asUintN(bits, BigInt(text)).toString(16);
      return tryFromHex(digits.padStart(2 * size, "0"));
    },
  };
}

const CODECS: Readonly<Record<PlainDecoder, Codec>> = {
  text: {
    expects: "text without half of a surrogate pair",
    tryDecode: (bytes) => orUndefined(() => UTF8.decode(bytes)),
    tryEncode: (text) => (text.isWellFormed() ? new TextEncoder().encode(text) : undefined),
  },
  hex: { expects: "pairs of hex digits", tryDecode: toHex, tryEncode: tryFromHex },
  base64: {
    expects: "base64",
    tryDecode: toBase64,
    tryEncode: (text) => orUndefined(() => Uint8Array.from(atob(text), (character) => character.charCodeAt(0))),
  },
  int16: makeInteger(2),
  int32: makeInteger(4),
  int64: makeInteger(8),
  double: {
    bytes: 8,
    expects: "a number",
    tryDecode(bytes) {
      const number = viewOf(bytes).getFloat64(0);
      return Object.is(number, -0) ? "-0" : `${number}`;
    },
    tryEncode(text) {
      if (!/^(?:NaN|-?Infinity|-?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?)$/.test(text.trim())) return undefined;
      const bytes = new Uint8Array(8);
      viewOf(bytes).setFloat64(0, Number(text));
      return bytes;
    },
  },
  uuid: {
    bytes: 16,
    expects: "a UUID such as 123e4567-e89b-12d3-a456-426614174000",
    tryDecode: (bytes) => toHex(bytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"),
    tryEncode: (text) =>
      /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text.trim()) ? tryFromHex(text.replaceAll("-", "")) : undefined,
  },
};

export const isDecoderChoice = (name: unknown): name is DecoderChoice => DECODER_CHOICES.includes(name as DecoderChoice);

/**
 * Converts bytes to text with one decoder. Returns undefined if they do not fit it, such as 3 bytes for "int32", or invalid UTF-8 for
 * "text".
 */
export function tryDecodePlain(bytes: Uint8Array, decoder: PlainDecoder): string | undefined {
  const codec = CODECS[decoder];
  return (codec.bytes ?? bytes.length) === bytes.length ? codec.tryDecode(bytes) : undefined;
}

/** Converts bytes to text with the chosen decoder, which "auto" guesses. If they do not fit that decoder, they are shown as hex. */
export function decodePlain(bytes: Uint8Array, choice: DecoderChoice = "auto"): PlainText {
  const decoder = choice === "auto" ? guessDecoder(bytes) : choice;
  const text = tryDecodePlain(bytes, decoder);
  return text === undefined ? { decoder: "hex", text: toHex(bytes) } : { decoder, text };
}

/** Encodes text as bytes. If it is invalid, `problem` is the end of an error message, such as "must be base64". */
export function encodePlain(text: string, decoder: PlainDecoder): Uint8Array | { readonly problem: string } {
  return CODECS[decoder].tryEncode(text) ?? { problem: `must be ${CODECS[decoder].expects}` };
}

/**
 * Returns whether the bytes are UTF-8 text without control characters. The second test is needed because a binary number is often valid
 * UTF-8 too. A number below 150 million, a timestamp or an offset always contains a byte that is a control character.
 */
function isReadable(bytes: Uint8Array): boolean {
  const text = tryDecodePlain(bytes, "text");
  return text !== undefined && !CONTROL.test(text);
}

/**
 * Returns whether 8 bytes, read as a double, have an ordinary magnitude between 1e-6 and 1e13. Such bytes are unlikely to be meant as an
 * int64, because its value would be above 4 * 10^18.
 */
function isEverydayDouble(bytes: Uint8Array): boolean {
  const size = Math.abs(viewOf(bytes).getFloat64(0));
  return size >= 1e-6 && size < 1e13;
}

/**
 * Guesses one binary decoder for a set of values, such as the keys on a page of the console. It succeeds only if all values have the same
 * size, which is that of a number or a UUID, and at most half of them are readable text. So among other 4-byte integers, 1633837924 is
 * shown as a number, although its bytes are the text "abcd".
 */
export function tryGuessCommonDecoder(samples: readonly Uint8Array[]): PlainDecoder | undefined {
  const size = samples[0]?.length;
  const decoder = PLAIN_DECODERS.find((name) => size !== undefined && CODECS[name].bytes === size);
  if (decoder === undefined || samples.some(({ length }) => length !== size)) return undefined;
  if (2 * samples.filter(isReadable).length > samples.length) return undefined;
  if (decoder !== "int64") return decoder;
  const notZero = samples.filter((bytes) => bytes.some((byte) => byte !== 0));
  return notZero.length > 0 && notZero.every(isEverydayDouble) ? "double" : decoder;
}

export function guessDecoder(bytes: Uint8Array): PlainDecoder {
  return tryGuessCommonDecoder([bytes]) ?? (tryDecodePlain(bytes, "text") === undefined ? "hex" : "text");
}
