/**
 * Splits the input of `weir produce` into lines. It accepts text as editors and shells save it, with a byte order mark, CRLF or UTF-16.
 * Bytes that are not text pass unchanged.
 */
import { isUtf8 } from "node:buffer";
import { tryParseJson } from "../../../base/text/json.ts";
import { trySplitArray } from "../../../base/text/json-pieces.ts";
import { messageOf, nonRetryable, usage } from "../../../base/trouble.ts";
import { trimLine } from "../../../client/records/record-lines.ts";

export type Chunks = AsyncIterable<Uint8Array>;
type Encoding = "bytes" | "utf-16le" | "utf-16be";

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const UTF8_MARK = Buffer.from("\uFEFF");
/**
 * The maximum size of an input line of `weir produce`. It equals Kafka's default of `socket.request.max.bytes`, so a longer line would not
 * fit into a request.
 */
const MAX_LINE_BYTES = 100 * 1024 * 1024;
/** The most bytes at the start of the input that are examined to detect its encoding. */
const HEAD_BYTES = 64 * 1024;

/** Yields the chunks of the input, and converts a read error to the Trouble "input-failed". */
export async function* readInput(open: () => Chunks): AsyncGenerator<Uint8Array> {
  try {
    yield* open();
  } catch (error) {
    throw nonRetryable("input-failed", `cannot read stdin: ${messageOf(error).replace(/, \w+$/, "")}`);
  }
}

/**
 * Splits the input into lines, and yields them without their line endings. A last line that has no line ending is yielded too, unless it is
 * empty. With `isRaw`, a carriage return before the line feed stays in the line.
 */
export async function* readLines(chunks: Chunks, isRaw = false): AsyncGenerator<readonly Uint8Array[]> {
  /** The pieces of a line that continues in the next chunk. They are joined once, at the end of the line. */
  let pieces: Uint8Array[] = [];
  let pieceBytes = 0;
  for await (const chunk of chunks) {
    const lines: Uint8Array[] = [];
    let from = 0;
    for (let at = chunk.indexOf(LINE_FEED); at >= 0; at = chunk.indexOf(LINE_FEED, from)) {
      const end = chunk.subarray(from, at);
      const line = pieces.length === 0 ? end : Buffer.concat([...pieces, end]);
      lines.push(!isRaw && line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line);
      pieces = [];
      pieceBytes = 0;
      from = at + 1;
    }
    if (from < chunk.length) pieces.push(chunk.subarray(from));
    pieceBytes += chunk.length - from;
    if (lines.length > 0) yield lines;
    if (pieceBytes > MAX_LINE_BYTES) throw usage(`it is longer than ${MAX_LINE_BYTES} bytes`, "each line is one record");
  }
  if (pieceBytes > 0) yield [Buffer.concat(pieces)];
}

/**
 * Yields the whole input as one record, or with `isArray` each item of its JSON array with its original text. If the input is invalid, it
 * throws the Trouble "usage" before it yields anything.
 */
export async function* readWhole(chunks: Chunks, isArray: boolean): AsyncGenerator<readonly Uint8Array[]> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    pieces.push(chunk);
    bytes += chunk.length;
    if (bytes > MAX_LINE_BYTES)
      throw usage(`the input is longer than ${MAX_LINE_BYTES} bytes`, "turn it into lines, as `jq -c '.[]'` does");
  }
  if (bytes === 0) return;
  const whole = Buffer.concat(pieces);
  if (!isArray) return yield [whole];
  const array = trySplitArray(trimLine(whole));
  if (array === undefined) throw usage("the input is not a JSON array", "to write it as one record, use --split none");
  const items = [...array];
  const bad = items.findIndex((item) => !isUtf8(item) || tryParseJson(item.toString()) === undefined);
  if (bad >= 0) throw usage(`item ${bad + 1} of the array is not JSON in UTF-8`, "correct the input");
  if (items.length > 0) yield items;
}

/**
 * Removes a byte order mark, and converts UTF-16 to UTF-8. For invalid UTF-16, it yields the valid part and then throws the Trouble
 * "usage".
 */
export async function* toUtf8(chunks: Chunks): AsyncGenerator<Uint8Array> {
  let pending: Buffer = Buffer.alloc(0);
  let encoding: Encoding | undefined;
  function* convert(isEnd: boolean): Generator<Uint8Array> {
    if (encoding === undefined) {
      encoding = chooseEncoding(pending, isEnd);
      if (encoding === undefined) return;
      const mark = encoding === "bytes" ? UTF8_MARK : toUnits("\uFEFF", encoding);
      while (pending.subarray(0, mark.length).equals(mark)) pending = pending.subarray(mark.length);
    }
    if (encoding === "bytes") {
      yield pending;
      pending = Buffer.alloc(0);
      return;
    }
    const text = fromUnits(pending, encoding).replace(/[\ud800-\udbff]$/, "");
    // A NUL character counts as invalid, like an unpaired surrogate. It shows that the input is UTF-32, whose first bytes look like UTF-16.
    const badAt = text.search(/[\p{Cs}\0]/u);
    yield Buffer.from(badAt < 0 ? text : text.slice(0, badAt));
    pending = pending.subarray(2 * text.length);
    if (badAt >= 0 || (isEnd && pending.length > 0))
      throw usage("it is not UTF-16, although the input begins so", "save the input as UTF-8, or keep its bytes with --raw");
  }
  for await (const chunk of chunks) {
    pending = pending.length === 0 ? Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length) : Buffer.concat([pending, chunk]);
    yield* convert(false);
  }
  yield* convert(true);
}

function toUnits(text: string, encoding: Encoding): Buffer {
  const units = Buffer.from(text, "utf16le");
  return encoding === "utf-16be" ? units.swap16() : units;
}

/** Decodes UTF-16. It keeps unpaired surrogates, which a TextDecoder would replace. An odd byte at the end is left out. */
function fromUnits(bytes: Buffer, encoding: Encoding): string {
  const units = Buffer.from(bytes.subarray(0, bytes.length - (bytes.length % 2)));
  return (encoding === "utf-16be" ? units.swap16() : units).toString("utf16le");
}

/**
 * Detects the input's encoding from its first bytes, or returns undefined if more bytes are needed. Binary records can begin like UTF-16,
 * so the first line must also end with a UTF-16 line feed.
 */
function chooseEncoding(all: Buffer, isEnd: boolean): Encoding | undefined {
  const head = all.subarray(0, HEAD_BYTES);
  const isFinal = isEnd || head.length === HEAD_BYTES;
  const mayBeMarked = head.length < UTF8_MARK.length && head.equals(UTF8_MARK.subarray(0, head.length));
  if (!isFinal && (mayBeMarked || (head.length === 1 && head[0] !== LINE_FEED))) return undefined;
  for (const encoding of ["utf-16le", "utf-16be"] as const) {
    const text = fromUnits(head, encoding);
    const isMarked = text.startsWith("\uFEFF");
    // Without a byte order mark, the input is taken for UTF-16 only if its first line then decodes to printable characters below U+0100.
    if (!isMarked && !/^[\t\r -~\xa0-\xff]+(?:\n|$)/.test(text)) continue;
    if (text.includes("\n")) return encoding;
    if (!isFinal) return undefined;
    if (head.length % 2 === 0 && !head.includes(LINE_FEED) && (isMarked || text.length > 3)) return encoding;
  }
  return "bytes";
}
