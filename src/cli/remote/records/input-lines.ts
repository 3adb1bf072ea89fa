/** Splits the input of `weir produce` into lines. Bytes that are not text pass unchanged. */
import { isUtf8 } from "node:buffer";
import type { Clock } from "../../../base/clock.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import { NestingScanner, trySplitArray } from "../../../base/text/json-pieces.ts";
import { messageOf, nonRetryable, usage } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import { asBuffer, trimLine } from "../../../client/records/record-lines.ts";

export type Chunks = AsyncIterable<Uint8Array>;
/** Consecutive lines of the input. A line is undefined if it has become part of a later one. */
export type Lines = readonly (Uint8Array | undefined)[];

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const OPEN_OBJECT = 0x7b;
const LINE_END = Uint8Array.of(LINE_FEED);
/**
 * The maximum size of an input line of `weir produce`. It equals Kafka's default of `socket.request.max.bytes`, so a longer line would not
 * fit into a request.
 */
const MAX_LINE_BYTES = 100 * 1024 * 1024;
/** The most input that is read while earlier records are on their way. */
const GATHERED_BYTES = 4 * 1024 * 1024;
/** A record takes some hundred bytes of memory, however short its line is. */
const LINES_AT_ONCE = 50_000;
/** How much of a pipe is collected before an import is checked, and how long it waits for that. */
const AHEAD = { bytes: 32 * 1024 * 1024, ms: 2000 };

/** Yields the chunks of the input, and converts a read error to the Trouble "input-failed". */
export async function* readInput(open: () => Chunks): AsyncGenerator<Uint8Array> {
  try {
    yield* open();
  } catch (error) {
    throw nonRetryable("input-failed", `cannot read stdin: ${messageOf(error).replace(/, \w+$/, "")}`);
  }
}

/**
 * Reads on while the caller works, and yields all that has arrived as one chunk. A pipe gives 64 KiB at a time, which would leave single
 * records for each of many partitions. With `isImport`, the first chunk also waits for more input, so that it is checked as a whole.
 */
export async function* gatherInput(input: Chunks, clock: Pick<Clock, "monotonicMs" | "schedule">, isImport: boolean): Chunks {
  const chunks = input[Symbol.asyncIterator]();
  let [arrived, bytes, hasEnded] = [[] as Uint8Array[], 0, false];
  let pending: Promise<void> | undefined;
  let failure: { readonly error: unknown } | undefined;
  const readChunk = async (): Promise<void> => {
    try {
      const step = await chunks.next();
      hasEnded = step.done === true;
      if (step.done) return;
      arrived.push(step.value);
      bytes += step.value.length;
    } catch (error) {
      failure = { error };
    } finally {
      pending = undefined;
    }
  };
  /** Reads until `limitBytes` have arrived. Calls may overlap. A failure is kept, because the chunks before it come first. */
  const fill = async (limitBytes: number): Promise<void> => {
    while (!hasEnded && failure === undefined && bytes < limitBytes) {
      pending ??= readChunk();
      await pending;
    }
  };
  await fill(1);
  if (isImport) await withDeadline(clock, AHEAD.ms, fill(AHEAD.bytes));
  for (; bytes > 0; await fill(1)) {
    const chunk = arrived.length === 1 ? arrived[0]! : Buffer.concat(arrived);
    [arrived, bytes] = [[], 0];
    void fill(GATHERED_BYTES);
    yield chunk;
  }
  if (failure !== undefined) throw failure.error;
}

/** Returns whether a line looks like the start of multi-line JSON. Examples are `{`, `[`, `[{` and `[{"id": 1},`. */
function beginsIndentedJson(line: Uint8Array): boolean {
  const text = asBuffer(line).toString("latin1").trim();
  return /^(?:\[\s*)?(?:[[{]$|\{\s*")/.test(text) && /[,[{]/.test(text.at(-1)!);
}

/**
 * If the input begins with indented JSON, joins the lines of each of its objects. Other input passes unchanged. Throws the Trouble "usage"
 * for an array, which may be one record or many, and for an object that is not JSON.
 */
export async function* joinDocuments(input: AsyncIterable<readonly Uint8Array[]>): AsyncGenerator<Lines> {
  const remedy = "add --split none for one record, --split array for one for each item, or --split lines for one for each line";
  const scanner = new NestingScanner();
  let isIndented: boolean | undefined;
  let [open, openBytes] = [[] as Uint8Array[], 0];
  const take = (line: Uint8Array): Uint8Array | undefined => {
    const json = trimLine(line);
    if (open.length === 0 && json.length === 0) return undefined;
    if (open.length === 0 && json[0] !== OPEN_OBJECT) throw usage("the input is indented JSON, and this line begins no object", remedy);
    for (let at = 0; at < json.length;) at = scanner.findDelimiter(json, at) + 1;
    open.push(line, LINE_END);
    openBytes += line.length;
    if (scanner.depth > 0 && openBytes <= MAX_LINE_BYTES) return undefined;
    const document = Buffer.concat(open.slice(0, -1));
    [open, openBytes] = [[], 0];
    if (tryParseJson(document.toString()) === undefined) throw usage("the indented JSON that ends here is invalid", remedy);
    return document;
  };
  for await (const lines of input) {
    isIndented ??= beginsIndentedJson(lines.find((line) => trimLine(line).length > 0) ?? lines[0]!);
    const joined: (Uint8Array | undefined)[] = [];
    try {
      if (isIndented) for (const line of lines) joined.push(take(line));
    } finally {
      yield isIndented ? joined : lines;
    }
  }
  if (open.length > 0) throw usage("the input ends within indented JSON", remedy);
}

/**
 * Splits the input into lines, and yields them without their line endings. A last line that has no line ending is yielded too, unless it is
 * empty. With `isRaw`, a carriage return before the line feed stays in the line. It yields at most `maxLines` at a time.
 */
export async function* readLines(chunks: Chunks, isRaw = false, maxLines = LINES_AT_ONCE): AsyncGenerator<readonly Uint8Array[]> {
  /** The pieces of a line that continues in the next chunk. They are joined once, at the end of the line. */
  let pieces: Uint8Array[] = [];
  let pieceBytes = 0;
  for await (const bytes of chunks) {
    // The parsers need Buffers. Converting each line would take a tenth of the command's time.
    const chunk = asBuffer(bytes);
    const lines: Uint8Array[] = [];
    let from = 0;
    for (let at = chunk.indexOf(LINE_FEED); at >= 0; at = chunk.indexOf(LINE_FEED, from)) {
      const end = chunk.subarray(from, at);
      const line = pieces.length === 0 ? end : Buffer.concat([...pieces, end]);
      lines.push(!isRaw && line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line);
      pieces = [];
      pieceBytes = 0;
      from = at + 1;
      if (lines.length === maxLines) yield lines.splice(0);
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
  for (const [at, item] of items.entries()) {
    if (!isUtf8(item)) throw usage(`item ${at + 1} of the array is not UTF-8`, "save the input as UTF-8");
    if (item.length === 0) throw usage(`item ${at + 1} of the array is empty`, "remove the extra comma");
    if (tryParseJson(item.toString()) === undefined) throw usage(`item ${at + 1} of the array is not JSON`, "correct the input");
  }
  if (items.length > 0) yield items;
}
