/** Decodes text files in the encodings that editors save. */
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Decodes UTF-8, or returns undefined if the bytes are not valid UTF-8. A byte-order mark stays in the text. */
export function tryDecodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return UTF8.decode(bytes);
  } catch {
    return undefined;
  }
}

/**
 * Decodes a text file. A byte-order mark selects UTF-8 or UTF-16, and is removed. Without one the file is read as UTF-8. A file that is not
 * valid in its encoding is read as ISO-8859-1, as in Java.
 */
export function decodeTextFile(bytes: Uint8Array): string {
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return Buffer.from(bytes).toString("latin1");
  }
}
