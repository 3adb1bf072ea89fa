/**
 * Formats a certificate's subject as Java's `X500Principal.getName()` does: in RFC 2253 form, with the last component first. Existing Kafka
 * ACLs and mapping rules are written for exactly that text, so Java's peculiarities are kept. For example, "=" and "#" are escaped
 * everywhere. If RFC 2253 has no keyword for an attribute, it is written as its OID and its DER encoding in hexadecimal.
 */
import { assert } from "../base/assert.ts";

const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ["2.5.4.3", "CN"],
  ["2.5.4.6", "C"],
  ["2.5.4.7", "L"],
  ["2.5.4.8", "ST"],
  ["2.5.4.9", "STREET"],
  ["2.5.4.10", "O"],
  ["2.5.4.11", "OU"],
  ["0.9.2342.19200300.100.1.1", "UID"],
  ["0.9.2342.19200300.100.1.25", "DC"],
]);

/**
 * The DER tags of the string types that Java prints as text. Java decodes all of them as UTF-8, even those that have another encoding, so
 * this code does too.
 */
const STRING_TAGS: ReadonlySet<number> = new Set([0x0c, 0x13, 0x14, 0x16, 0x1b, 0x1e]);

const EXPLICIT_VERSION = 0xa0;

/** One DER-encoded value. `encoded` has all its bytes, including the tag and the length. `content` has only the bytes after those. */
interface DerValue {
  readonly tag: number;
  readonly encoded: Uint8Array;
  readonly content: Uint8Array;
}

/**
 * Returns the subject of a DER-encoded certificate. The TLS library must already have parsed and verified it, because malformed DER fails
 * an assertion.
 */
export function distinguishedName(certificate: Uint8Array): string {
  const [outer] = readValues(certificate);
  const [signed] = readValues(outer?.content);
  const fields = readValues(signed?.content);
  // The certificate's fields are, in order: version (optional), serial number, signature algorithm, issuer, validity and subject.
  const subject = fields[fields[0]?.tag === EXPLICIT_VERSION ? 5 : 4];
  return readValues(subject?.content).reverse().map(formatPart).join(",");
}

function formatPart(part: DerValue): string {
  return readValues(part.content)
    .map(({ content }) => {
      const [type, value] = readValues(content);
      assert(type !== undefined && value !== undefined, "an attribute has a type and a value");
      return formatAttribute(readOid(type.content), value);
    })
    .join("+");
}

function formatAttribute(oid: string, value: DerValue): string {
  const keyword = KEYWORDS.get(oid);
  if (keyword === undefined || !STRING_TAGS.has(value.tag)) return `${keyword ?? oid}=#${Buffer.from(value.encoded).toString("hex")}`;
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(value.content);
  const escaped = text.replace(/[,=+<>#;"\\]/g, "\\$&").replaceAll("\0", "\\00");
  return `${keyword}=${escaped.replace(/^[ \r]+|[ \r]+$/g, (blanks) => blanks.replace(/./gs, "\\$&"))}`;
}

function readValues(bytes: Uint8Array | undefined): DerValue[] {
  const values: DerValue[] = [];
  for (let at = 0; bytes !== undefined && at < bytes.length;) {
    const tag = bytes[at] ?? 0;
    const short = bytes[at + 1] ?? 0;
    const lengthBytes = short < 0x80 ? 0 : short & 0x7f;
    let length = short;
    if (lengthBytes > 0) length = bytes.subarray(at + 2, at + 2 + lengthBytes).reduce((sum, byte) => sum * 256 + byte, 0);
    const start = at + 2 + lengthBytes;
    assert(start + length <= bytes.length, "a DER value ends within its parent");
    values.push({ tag, encoded: bytes.subarray(at, start + length), content: bytes.subarray(start, start + length) });
    at = start + length;
  }
  return values;
}

function readOid(bytes: Uint8Array): string {
  const numbers: bigint[] = [];
  let number = 0n;
  for (const byte of bytes) {
    number = number * 128n + BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    numbers.push(number);
    number = 0n;
  }
  const [first = 0n, ...others] = numbers;
  const top = first < 80n ? first / 40n : 2n;
  return [top, first - top * 40n, ...others].join(".");
}
