/**
 * Turns the bytes of users' files into text. A byte order mark selects UTF-8 or UTF-16, and a file without one is UTF-8. No encoding is
 * guessed. The console's pages import this file too.
 */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** Creates the caller's error. `problem` follows the name of the file, as in "is not valid UTF-8 in line 3". */
export type Fail = (problem: string, remedy: string) => Error;

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const UTF8_MARK_BYTES = 3;
const LINE_FEED = 0x0a;
/** The most bytes of a stream that are searched for the end of its first line. */
const HEAD_BYTES = 64 * 1024;
const REMEDY = "save it as UTF-8";
const ZERO_BYTES = "has zero bytes, like UTF-32 or like UTF-16 without a byte order mark";
/** Matches a first line of UTF-16 without a byte order mark. It is rejected, because it would otherwise be stored like binary data. */
const UNMARKED_UTF16 = /^(?:[\t\r -~\xa0-\xff]\0)+\n\0|^\0(?:[\t\r -~\xa0-\xff]\0)+\n|^\0?(?:[\t\r -~\xa0-\xff]\0){4,}[^\0\n]?$/;

const createDecoder = (head: Uint8Array, fatal: boolean) => new TextDecoder((getBOMEncoding(head) ?? "utf-8") as "utf-8", { fatal });

/** Decodes UTF-8, or returns undefined if the bytes are not valid UTF-8. A byte order mark stays in the text. */
export function tryDecodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return UTF8.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Decodes a file in which only ASCII parts matter, such as the blocks of a PEM file. Invalid bytes become U+FFFD. */
export const decodeLossily = (bytes: Uint8Array): string => createDecoder(bytes, false).decode(bytes);

/** Decodes a text file, and removes its byte order mark. The error for invalid bytes shows no content, because that may be a secret. */
export function decodeTextFile(bytes: Uint8Array, fail: Fail): string {
  const decoder = createDecoder(bytes, true);
  let text: string;
  try {
    text = decoder.decode(bytes);
  } catch {
    const line = decodeLossily(bytes)
      .split("\uFFFD", 1)[0]!
      .split(/\r\n?|\n/).length;
    throw fail(`is not valid ${decoder.encoding.toUpperCase()} in line ${line}`, REMEDY);
  }
  if (text.includes("\0")) throw fail(ZERO_BYTES, REMEDY);
  // A tool that adds a byte order mark to a file that has one leaves two.
  return text.replace(/^\uFEFF+/, "");
}

/** Removes the byte order mark of a stream, and converts UTF-16 to UTF-8. Other bytes pass unchanged, because records may be binary. */
export async function* toUtf8(chunks: AsyncGenerator<Uint8Array>, fail: Fail): AsyncGenerator<Uint8Array> {
  let head: Uint8Array = new Uint8Array();
  while (needsMore(head)) {
    const { done, value } = await chunks.next();
    if (done) break;
    head = head.length === 0 ? value : new Uint8Array(await new Blob([head, value] as Uint8Array<ArrayBuffer>[]).arrayBuffer());
  }
  const start = head.subarray(0, HEAD_BYTES);
  if (UNMARKED_UTF16.test(String.fromCharCode(...start.subarray(0, 4096)))) throw fail(ZERO_BYTES, REMEDY);
  if (!hasUtf16Mark(start) || isBinary(start)) {
    yield dropMarks(head);
    return yield* chunks;
  }
  const decoder = createDecoder(head, true);
  const convert = (chunk?: Uint8Array): Uint8Array => {
    let text: string;
    try {
      text = decoder.decode(chunk, { stream: chunk !== undefined });
    } catch {
      throw fail("has the byte order mark of UTF-16, but invalid bytes follow", REMEDY);
    }
    if (text.includes("\0")) throw fail(ZERO_BYTES, REMEDY);
    return new TextEncoder().encode(text);
  };
  yield dropMarks(convert(head));
  for await (const chunk of chunks) yield convert(chunk);
  // This call throws if the stream has ended within a character.
  convert();
}

const hasUtf16Mark = (head: Uint8Array): boolean => getBOMEncoding(head)?.startsWith("utf-16") === true;

/** A typed line can be shorter than a byte order mark, and must not wait for the next line. */
function needsMore(head: Uint8Array): boolean {
  if (hasUtf16Mark(head)) return head.length < HEAD_BYTES && !decodeLossily(head).includes("\n");
  return head.length < UTF8_MARK_BYTES && !head.includes(LINE_FEED);
}

/** A binary record can begin like a byte order mark. In `FF FE 61 0A`, the line ends with one byte, and UTF-16 would have two. */
function isBinary(head: Uint8Array): boolean {
  return !decodeLossily(head).includes("\n") && (head.includes(LINE_FEED) || head.length % 2 === 1);
}

function dropMarks(utf8: Uint8Array): Uint8Array {
  let rest = utf8;
  while (getBOMEncoding(rest) === "utf-8") rest = rest.subarray(UTF8_MARK_BYTES);
  return rest;
}
