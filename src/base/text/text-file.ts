/**
 * The text of a file as editors save it. A byte-order mark says UTF-8 or UTF-16 and is no part of the text. Without one, bytes that are not
 * valid UTF-8 are ISO-8859-1, as in Java.
 */
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Undefined: it is not valid UTF-8. A byte-order mark stays in the text. */
export function tryDecodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return UTF8.decode(bytes);
  } catch {
    return undefined;
  }
}

/**
 * The text of a file as editors save it. A byte-order mark says UTF-8 or UTF-16 and is no part of the text. Without one, bytes that are not
 * valid UTF-8 are ISO-8859-1, as in Java.
 */
export function decodeTextFile(bytes: Uint8Array): string {
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return Buffer.from(bytes).toString("latin1");
  }
}
