/** Formats the bytes of a key or a value as text, hex or JSON. Numbers in JSON keep their original text, so none is rounded. */
import type { Bytes } from "../../api/records/record-schemas.ts";

const HEX_WIDTH = 16;
const MAX_INDENT = 20;
/** Matches one JSON token. A string's closing quote is optional, because a truncated value may lack it. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;

export function toBytes({ encoding, data }: Bytes): Uint8Array {
  return encoding === "text" ? new TextEncoder().encode(data) : Uint8Array.from(atob(data), (character) => character.charCodeAt(0));
}

export function toText(bytes: Bytes): string {
  return bytes.encoding === "text" ? bytes.data : new TextDecoder().decode(toBytes(bytes));
}

const toHex = (bytes: Uint8Array): string => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

/** Returns the beginning of the bytes as one line of text or hex. */
export function toPreview(bytes: Bytes): string {
  const data = bytes.data.slice(0, 200);
  return bytes.encoding === "text" ? data.replace(/\r?\n\s*/g, " ") : toHex(toBytes({ ...bytes, data: data.slice(0, 64) }));
}

export function toHexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += HEX_WIDTH) {
    const row = bytes.subarray(at, at + HEX_WIDTH);
    const letters = String.fromCharCode(...row.map((byte) => (byte >= 0x20 && byte < 0x7f ? byte : 0x2e)));
    lines.push(`${at.toString(16).padStart(4, "0")}  ${toHex(row).padEnd(3 * HEX_WIDTH)} ${letters}`);
  }
  return lines.join("\n");
}

export function isJson({ encoding, data, isCut }: Bytes): boolean {
  if (encoding !== "text" || !/^\s*[{[]/.test(data)) return false;
  if (isCut) return /^\s*(?:\[\s*)*\{\s*"/.test(data);
  try {
    JSON.parse(data);
    return true;
  } catch {
    return false;
  }
}

export interface JsonToken {
  readonly kind: "name" | "string" | "literal" | "layout";
  readonly text: string;
}

/**
 * Splits JSON into tokens with indentation, and changes only white space. So large numbers, duplicate names and their order are preserved,
 * and truncated JSON works too.
 */
export function layOutJson(json: string): JsonToken[] {
  const texts = json.match(TOKEN) ?? [];
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(Math.max(depth, 0), MAX_INDENT))}`;
  return texts.map((text, index): JsonToken => {
    if (text.startsWith('"')) return { kind: texts[index + 1] === ":" ? "name" : "string", text };
    if (text === "{" || text === "[") depth++;
    if (text === "}" || text === "]") depth--;
    if (text === "{" || text === "[" || text === ",") return { kind: "layout", text: text + newLine() };
    if (text === "}" || text === "]") return { kind: "layout", text: newLine() + text };
    if (text === ":") return { kind: "layout", text: ": " };
    return { kind: /^[{[]/.test(text) ? "layout" : "literal", text };
  });
}
