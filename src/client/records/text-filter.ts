/** Case-insensitive text search in records. It ignores JSON escapes, and the spaces around JSON punctuation. */
const PIECE_BYTES = 32 * 1024;
/**
 * A long record is searched in pieces, which overlap so that no match is cut in two. The overlap is this many bytes for each character of
 * the search text, because a JSON escape such as `\u00e9` has 6. `OVERLAP_BYTES` is added for indentation.
 */
const OVERLAP_BYTES_PER_CHARACTER = 6;
const OVERLAP_BYTES = 1024;

const ESCAPE = /\\(?:u[0-9a-fA-F]{4}|["\\/bfnrt])/g;
const ESCAPED: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };
const PUNCTUATION = /[:,{}[\]]/;
/**
 * Matches a search text that looks like JSON. Only in such a text are the spaces around punctuation ignored. In "Doe, Jane", for example,
 * the space must match.
 */
const LOOKS_LIKE_JSON = /"\s*[:,}\]]|[:,{[]\s*"|[{[]/;

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

export const toText = (bytes: Uint8Array): string => UTF8.decode(bytes);

function resolveEscapes(text: string): string {
  if (!text.includes("\\")) return text;
  return text.replace(ESCAPE, (found) =>
    found.length === 2 ? (ESCAPED[found[1]!] ?? found[1]!) : String.fromCharCode(Number.parseInt(found.slice(2), 16)),
  );
}

function compact(text: string): string {
  return text.replace(/\s+/g, (spaces: string, at: number) =>
    PUNCTUATION.test(text.charAt(at - 1) + text.charAt(at + spaces.length)) ? "" : spaces,
  );
}

export function makeTextFinder(text: string): (bytes: Uint8Array) => Generator<void, "match" | "none"> {
  const literal = text.toLowerCase();
  const resolved = resolveEscapes(text).toLowerCase();
  const compacted = LOOKS_LIKE_JSON.test(text) ? compact(resolved) : undefined;
  // The search text, split at JSON punctuation. These words give a cheap first test. Only if a record's text contains all of them are its
  // spaces removed for the full comparison.
  const words = compacted?.split(PUNCTUATION) ?? [];
  const overlapBytes = OVERLAP_BYTES + OVERLAP_BYTES_PER_CHARACTER * text.length;

  const isIn = (piece: string): boolean => {
    let lower = piece.toLowerCase();
    if (lower.includes(literal)) return true;
    const hasEscapes = piece.includes("\\");
    if (hasEscapes) lower = resolveEscapes(piece).toLowerCase();
    if ((hasEscapes || resolved !== literal) && lower.includes(resolved)) return true;
    return compacted !== undefined && words.every((word) => lower.includes(word)) && compact(lower).includes(compacted);
  };

  return function* (bytes) {
    if (bytes.length <= PIECE_BYTES) return isIn(toText(bytes)) ? "match" : "none";
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      if (isIn(toText(bytes.subarray(at, at + PIECE_BYTES + overlapBytes)))) return "match";
      yield;
    }
    return "none";
  };
}
