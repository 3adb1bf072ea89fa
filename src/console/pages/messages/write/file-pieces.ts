/**
 * Splits an imported file of JSON lines into request bodies, called pieces. Only one piece is in memory at a time. The broker parses the
 * lines.
 */
import { toUtf8 } from "../../../../base/text/text-file.ts";

const LINE_FEED = 0x0a;
const MARK = [0xef, 0xbb, 0xbf];
const PIECE_BYTES = 1024 * 1024;
const PIECE_LINES = 5000;
/** The maximum size of one line. No broker accepts a longer request body. */
const MAX_LINE_BYTES = 140 * 1024 * 1024;

export interface Piece {
  /** The number of the piece's first line in the file, counted from 1. */
  readonly firstLine: number;
  /** The lines without their line feeds. A blank line has length 0. */
  readonly lines: readonly Uint8Array[];
  /** How much of the file has been read, from 0 to 1. */
  readonly share: number;
}

/** Returns whether a line has only byte order marks and white space, by the same rule as the broker's `trimLine`. */
function isBlank(line: Uint8Array): boolean {
  let at = 0;
  while (MARK.every((byte, index) => line[at + index] === byte)) at += MARK.length;
  return line.subarray(at).every((byte) => byte === 0x20 || byte === 0x0d || byte === 0x09);
}

export async function* readPieces(file: Blob): AsyncGenerator<Piece> {
  let firstLine = 1;
  /** The pieces of a line whose end has not been read yet. */
  let parts: Uint8Array[] = [];
  let share = 0;
  async function* readChunks(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < file.size; at += PIECE_BYTES) {
      const read = await file
        .slice(at, at + PIECE_BYTES)
        .arrayBuffer()
        .catch(() => Promise.reject(new Error("the file cannot be read. If it has changed, choose it again")));
      share = Math.min(1, (at + PIECE_BYTES) / file.size);
      yield new Uint8Array(read);
    }
  }
  for await (const bytes of toUtf8(readChunks(), (problem, remedy) => new Error(`the file ${problem}; ${remedy}`))) {
    const lines: Uint8Array[] = [];
    for (let from = 0; from <= bytes.length;) {
      const found = bytes.indexOf(LINE_FEED, from);
      const end = found < 0 ? bytes.length : found;
      parts.push(bytes.subarray(from, end));
      from = end + 1;
      if (found < 0 && share < 1) break;
      const line = parts.length === 1 ? parts[0]! : new Uint8Array(await new Blob(parts as Uint8Array<ArrayBuffer>[]).arrayBuffer());
      lines.push(isBlank(line) ? line.subarray(0, 0) : line);
      parts = [];
    }
    for (let at = 0; at < lines.length; at += PIECE_LINES)
      yield { firstLine: firstLine + at, lines: lines.slice(at, at + PIECE_LINES), share };
    firstLine += lines.length;
    if (parts.reduce((sum, part) => sum + part.length, 0) > MAX_LINE_BYTES) throw new Error(`line ${firstLine} is too long for a record`);
  }
}

export function joinLines(lines: Piece["lines"]): Blob {
  const body = new Uint8Array(lines.reduce((sum, line) => sum + line.length + 1, 0)).fill(LINE_FEED);
  let at = 0;
  for (const line of lines) {
    body.set(line, at);
    at += line.length + 1;
  }
  return new Blob([body]);
}
