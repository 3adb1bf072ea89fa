/** The format strings of `weir consume --format`, such as `%k %s\n`. They have the tokens and escapes of `kcat -f`. */
import { invalidValue } from "../../../base/trouble.ts";
import type { ConsumedRecord } from "../../../client/consumer.ts";

const TOKENS = ["%k", "%s", "%h", "%t", "%p", "%o", "%T", "%K", "%S", "%R"] as const;
type Token = (typeof TOKENS)[number];

/** A parsed format string: a sequence of tokens such as `%k`, and of the literal bytes between them. */
export type RecordTemplate = readonly (Token | Buffer)[];

/** The key, the value and the headers of a record as they are printed. A decoder may have replaced the stored bytes. */
export type PrintedParts = Pick<ConsumedRecord, "key" | "value" | "headers">;

export interface TemplateOptions {
  readonly topic: string;
  readonly nullMarker: Uint8Array | undefined;
  /**
   * Escapes the bytes that a token such as `%s` takes from a record, for example for a terminal. The literal text of the format string is
   * not escaped.
   */
  readonly escapeBytes: (bytes: Uint8Array) => Uint8Array;
}

const ESCAPES: ReadonlyMap<string, string> = new Map(Object.entries({ "\\n": "\n", "\\r": "\r", "\\t": "\t", "\\\\": "\\", "%%": "%" }));
const PIECES = /%.?|\\x[\da-fA-F]+|\\.?|[^%\\]+/gsu;
const [NOTHING, NULL, COMMA, EQUALS] = [Buffer.alloc(0), Buffer.from("NULL"), Buffer.from(","), Buffer.from("=")];

/** Parses a format string such as `%k %s\n`. Throws the Trouble "usage" for an unknown token or escape. */
export function parseTemplate(text: string): RecordTemplate {
  const reject = (remedy: string) => invalidValue("--format", text, remedy);
  return (text.match(PIECES) ?? []).map((piece) => {
    const [token, escaped] = [TOKENS.find((each) => each === piece), ESCAPES.get(piece)];
    if (token !== undefined) return token;
    if (escaped !== undefined) return Buffer.from(escaped);
    if (piece.startsWith("%")) throw reject(`${piece} is not a token. Use ${TOKENS.join(", ")}, or %% for a percent sign`);
    if (!piece.startsWith("\\")) return Buffer.from(piece);
    if (piece.length <= 2 || !piece.startsWith("\\x")) throw reject(`${piece} is not an escape. Use \\n, \\r, \\t, \\\\ or \\xNN`);
    // kcat reads all hexadecimal digits after \x, so \x09da does not mean a tab and "da". It is rejected, because a guess would print other
    // bytes than kcat.
    const byte = Number.parseInt(piece.slice(2), 16);
    if (piece.length > 5 || byte > 0xff) throw reject(`${piece} is not one byte. Write a digit or letter after \\xNN as \\xNN too`);
    return Buffer.of(byte);
  });
}

export const hasLineFeed = (template: RecordTemplate): boolean =>
  template.some((piece) => typeof piece !== "string" && piece.includes("\n"));

/**
 * Returns whether a program could split the output of this format string into records. It can if the string has a line feed, prints the
 * value's length (`%R` or `%S`), or ends with literal text.
 */
export const separatesRecords = (template: RecordTemplate): boolean =>
  hasLineFeed(template) || template.includes("%R") || template.includes("%S") || typeof template.at(-1) !== "string";

/** Appends the bytes of one record to `output`. */
export function fillTemplate(
  output: Uint8Array[],
  template: RecordTemplate,
  record: ConsumedRecord,
  printed: PrintedParts,
  options: TemplateOptions,
): void {
  for (const piece of template)
    output.push(typeof piece === "string" ? options.escapeBytes(fillToken(piece, record, printed, options)) : piece);
}

function fillToken(token: Token, record: ConsumedRecord, printed: PrintedParts, { topic, nullMarker }: TemplateOptions): Uint8Array {
  switch (token) {
    case "%k":
      return printed.key ?? nullMarker ?? NOTHING;
    case "%s":
      return printed.value ?? nullMarker ?? NOTHING;
    case "%h":
      return Buffer.concat(
        printed.headers.flatMap(({ key, keyBytes, value }, at) => [
          at === 0 ? NOTHING : COMMA,
          keyBytes ?? Buffer.from(key),
          EQUALS,
          value ?? nullMarker ?? NULL,
        ]),
      );
    case "%t":
      return Buffer.from(topic);
    case "%p":
      return Buffer.from(`${record.partition}`);
    case "%o":
      return Buffer.from(`${record.offset}`);
    case "%T":
      return Buffer.from(`${record.timestamp}`);
    case "%K":
      return Buffer.from(`${record.key?.length ?? -1}`);
    case "%S":
      return Buffer.from(`${record.value?.length ?? -1}`);
    case "%R": {
      // %R is the length of the value as it is printed, which after decoding differs from the stored length. A program that reads the
      // output of `%R%s` needs it to find the next record.
      const length = Buffer.alloc(4);
      length.writeInt32BE(printed.value?.length ?? -1);
      return length;
    }
  }
}
