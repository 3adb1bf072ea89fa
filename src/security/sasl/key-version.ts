/**
 * Clears the key version number (kvno) in a client's first GSSAPI token (RFC 4121 and RFC 4120). The number is only a hint for finding the
 * key, and is not signed. For version 0, MIT's library takes the principal's newest key of the ticket's encryption type.
 */

/**
 * The DER tags of the nested elements that lead from the GSSAPI token to its ticket's key version number. Each tag is searched among the
 * elements inside the previous one.
 */
const PATH = [0x60, 0x6e, 0x30, 0xa3, 0x61, 0x30, 0xa3, 0x30, 0xa1, 0x02];

interface Span {
  readonly start: number;
  readonly end: number;
}

/**
 * Returns a copy of a GSSAPI token in which the ticket's key version number is 0. Returns undefined if the ticket has no key version
 * number.
 */
export function tryClearKeyVersion(token: Uint8Array): Uint8Array | undefined {
  // A GSSAPI token has the two bytes 01 00 before the Kerberos request. They are not DER, but parse as an empty element and are skipped.
  let span: Span | undefined = { start: 0, end: token.length };
  for (const tag of PATH) span &&= findElement(token, span, tag);
  return span && Uint8Array.from(token).fill(0, span.start, span.end);
}

/** Searches the DER elements between `start` and `end` for the first one with this tag, and returns the position of its content. */
function findElement(bytes: Uint8Array, { start, end }: Span, tag: number): Span | undefined {
  for (let at = start; at + 2 <= end;) {
    const first = bytes[at + 1]!;
    const from = at + 2 + (first < 0x80 ? 0 : first - 0x80);
    const length = first < 0x80 ? first : bytes.subarray(at + 2, from).reduce((sum, byte) => sum * 256 + byte, 0);
    if (from + length > end) return undefined;
    if (bytes[at] === tag) return { start: from, end: from + length };
    at = from + length;
  }
  return undefined;
}
