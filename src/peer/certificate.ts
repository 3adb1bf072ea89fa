/**
 * The key and the self-signed certificate with which a process identifies itself to other brokers.
 *
 * The other side compares only the SHA-256 of the whole certificate. So the certificate has the mandatory fields of RFC 5280, section 4.1,
 * and only its key and signature vary. The runtime makes both, but has no function that joins them into a certificate.
 */
import { generateKeyPairSync, sign, X509Certificate } from "node:crypto";

export interface Certificate {
  readonly certificatePem: string;
  readonly keyPem: string;
}

const Tag = {
  integer: 0x02,
  bitString: 0x03,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
} as const;

/** The object identifiers 1.2.840.10045.4.3.2 and 2.5.4.3. */
const ECDSA_WITH_SHA256 = Buffer.from("2a8648ce3d040302", "hex");
const COMMON_NAME = Buffer.from("550403", "hex");
/** X.509 counts its versions from 0. */
const VERSION_3 = 2;

/** Returns a new P-256 key with a certificate that is valid from 1975 to 9999, so that a wrong clock does no harm. */
export function makeCertificate(): Certificate {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  const algorithm = encode(Tag.sequence, encode(Tag.oid, ECDSA_WITH_SHA256));
  const commonName = encode(Tag.sequence, encode(Tag.oid, COMMON_NAME), encode(Tag.utf8String, Buffer.from("weir")));
  const name = encode(Tag.sequence, encode(Tag.set, commonName));
  const version = encode(Tag.version, encode(Tag.integer, Buffer.of(VERSION_3)));
  const serialNumber = encode(Tag.integer, Buffer.of(1));
  const notBefore = encode(Tag.utcTime, Buffer.from("750101000000Z"));
  const notAfter = encode(Tag.generalizedTime, Buffer.from("99991231235959Z"));
  const key = publicKey.export({ type: "spki", format: "der" });
  const signed = encode(Tag.sequence, version, serialNumber, algorithm, name, encode(Tag.sequence, notBefore, notAfter), name, key);
  // A bit string begins with the number of unused bits in its last byte.
  const signature = encode(Tag.bitString, Buffer.of(0), sign("sha256", signed, privateKey));
  return {
    certificatePem: new X509Certificate(encode(Tag.sequence, signed, algorithm, signature)).toString(),
    keyPem: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
  };
}

/** Encodes one DER value of less than 64 KiB. */
function encode(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const size = content.length;
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff];
  return Buffer.concat([Buffer.of(tag, ...length), content]);
}
