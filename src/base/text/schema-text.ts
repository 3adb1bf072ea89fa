/** Decodes a schema file in the encodings that editors save. The console's pages import this file, so it imports nothing. */

/**
 * Detects the encoding from the first two bytes. JSON and .proto files begin with ASCII, so a zero byte shows UTF-16 even without a byte
 * order mark.
 */
function findEncoding([first, second]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  return (first === 0xfe && second === 0xff) || (first === 0 && Boolean(second)) ? "utf-16be" : "utf-8";
}

/**
 * Decodes the bytes of a schema file. Returns the text with LF line endings and without a byte order mark, or undefined if the bytes are
 * not text. If the encoding had to be guessed, `warning` says so, and is to be printed after the file's name.
 */
export function tryDecodeSchema(bytes: Uint8Array): { readonly text: string; readonly warning: string | undefined } | undefined {
  const encoding = findEncoding(bytes);
  let [text, warning]: (string | undefined)[] = [];
  try {
    text = new TextDecoder(encoding as "utf-8", { fatal: true }).decode(bytes);
  } catch {
    if (encoding === "utf-8") text = new TextDecoder("windows-1252").decode(bytes);
    warning = "is not UTF-8, and is read as Windows-1252";
  }
  if (text === undefined || text.includes("\0")) return undefined;
  return { text: text.replace(/^\uFEFF+/, "").replace(/\r+\n?/g, "\n"), warning };
}
