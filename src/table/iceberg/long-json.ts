/**
 * JSON with 64-bit integers, as in Iceberg's metadata files and REST bodies. An integer beyond 2^53 is a bigint, and any other number is a
 * number. The runtime's parser does the work, because a metadata file is parsed on the broker's event loop.
 */

/**
 * The JSON API of ES2026, with access to a number's source text and with `JSON.rawJSON`. The runtime has it, but TypeScript's type
 * definitions do not.
 */
const json = JSON as unknown as {
  parse(text: string, revive: (key: string, value: unknown, context: { source?: string }) => unknown): unknown;
  rawJSON(text: string): unknown;
};

const MAY_HAVE_LONG = /(?:^|[\s:,[-])\d{16}/;
const LONG = /^-?\d{16,19}$/;

/** Parses JSON, with integers beyond 2^53 as bigints. Returns undefined if the text is not JSON. */
export function parseLongJson(text: string): unknown {
  try {
    if (!MAY_HAVE_LONG.test(text)) return JSON.parse(text);
    return json.parse(text, (_key, value, { source = "" }) =>
      typeof value === "number" && !Number.isSafeInteger(value) && LONG.test(source) ? BigInt(source) : value,
    );
  } catch {
    return undefined;
  }
}

export function printLongJson(value: unknown): string {
  return JSON.stringify(value, (_key, member) => (typeof member === "bigint" ? json.rawJSON(member.toString()) : member));
}
