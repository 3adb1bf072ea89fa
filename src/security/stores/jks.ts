/**
 * Java's key store format JKS. All numbers are big-endian, and a text has its length in 2 bytes before it.
 *
 * | Part              | Fields                                                                                       |
 * | ----------------- | -------------------------------------------------------------------------------------------- |
 * | header            | 0xfeedfeed, version (4 bytes: 1 or 2), number of entries (4)                                 |
 * | key entry         | 1 (4), alias, date (8), length (4), EncryptedPrivateKeyInfo, number of certificates (4), ... |
 * | certificate entry | 2 (4), alias, date (8), one certificate                                                      |
 * | a certificate     | the text "X.509" (only in version 2), length (4), DER                                        |
 * | trailer           | SHA-1 of the password, a fixed phrase, and all bytes before the trailer                      |
 */
import { createHash } from "node:crypto";
import { Asn1 } from "./asn1.ts";
import { type KeyEntry, type KeyStore, listSpellings, toUtf16, UnsupportedEncryption } from "./key-store.ts";
import { toPem } from "./pem.ts";

const KEY_ENTRY = 1;
const CERTIFICATE_ENTRY = 2;
const DATE_BYTES = 8;
const SHA1_BYTES = 20;
const INTEGRITY_PHRASE = Buffer.from("Mighty Aphrodite");
const KEY_PROTECTOR = "1.3.6.1.4.1.42.2.17.1.1";

/**
 * Parses a JKS key store. Returns undefined if its integrity check fails. Without a password that check is skipped, as in Java. Throws an
 * Error if the file is malformed.
 */
export function readJks(file: Buffer, password: string | undefined): KeyStore | undefined {
  let position = 0;
  const take = (length: number): Buffer => {
    if (position + length > file.length) throw new Error("the file ends too early");
    position += length;
    return file.subarray(position - length, position);
  };
  const takeNumber = (): number => take(4).readUInt32BE();
  const skipText = (): void => void take(take(2).readUInt16BE());

  const version = take(8).readUInt32BE(4);
  if (version !== 1 && version !== 2) throw new Error(`version ${version} is unknown`);
  const takeCertificate = (): string => {
    if (version === 2) skipText();
    return toPem("CERTIFICATE", take(takeNumber()));
  };
  const keys: KeyEntry[] = [];
  const trusted: string[] = [];
  for (let entries = takeNumber(); entries > 0; entries--) {
    const kind = takeNumber();
    if (kind !== KEY_ENTRY && kind !== CERTIFICATE_ENTRY) throw new Error(`an entry has the unknown kind ${kind}`);
    skipText();
    take(DATE_BYTES);
    if (kind === CERTIFICATE_ENTRY) {
      trusted.push(takeCertificate());
      continue;
    }
    const encrypted = Asn1.parse(take(takeNumber()));
    const certificates: string[] = [];
    for (let count = takeNumber(); count > 0; count--) certificates.push(takeCertificate());
    keys.push({ certificates, decrypt: (keyPassword) => decryptKey(encrypted, keyPassword) });
  }
  const content = file.subarray(0, position);
  const digest = take(SHA1_BYTES);
  const isIntact = (spelling: string): boolean => sha1(toUtf16(spelling), INTEGRITY_PHRASE, content).equals(digest);
  return password === undefined || listSpellings(password).some(isIntact) ? { keys, trusted } : undefined;
}

/**
 * Decrypts a private key of a JKS file to PEM, or returns undefined if the password is wrong. The encrypted data has three parts: a salt,
 * the masked key, and a SHA-1 checksum of the password and the key. The mask is XORed with the key. Each 20 bytes of it are the SHA-1 of
 * the password and the previous 20 bytes, starting from the salt.
 */
function decryptKey(encrypted: Asn1, password: string): string | undefined {
  const algorithm = encrypted.at(0).at(0).oid;
  if (algorithm !== KEY_PROTECTOR) throw new UnsupportedEncryption(algorithm);
  const data = encrypted.at(1).bytes;
  const secret = toUtf16(password);
  const key = Buffer.from(data.subarray(SHA1_BYTES, -SHA1_BYTES));
  let mask = data.subarray(0, SHA1_BYTES);
  for (const [index, byte] of key.entries()) {
    if (index % SHA1_BYTES === 0) mask = sha1(secret, mask);
    key[index] = byte ^ mask.readUInt8(index % SHA1_BYTES);
  }
  return sha1(secret, key).equals(data.subarray(-SHA1_BYTES)) ? toPem("PRIVATE KEY", key) : undefined;
}

function sha1(...parts: readonly Buffer[]): Buffer {
  return createHash("sha1").update(Buffer.concat(parts)).digest();
}
