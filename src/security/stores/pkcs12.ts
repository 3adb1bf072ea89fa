/** Reads PKCS12 files (RFC 7292), as written by OpenSSL or Java's keytool. It returns the same entries that Java finds in them. */
import { createHmac, hash } from "node:crypto";
import { Asn1 } from "./asn1.ts";
import { type KeyEntry, type KeyStore, listSpellings, UnsupportedEncryption } from "./key-store.ts";
import { decryptSequence, derivePkcs12Key, encodeForPkcs12, lookUpAlgorithm } from "./password-encryption.ts";
import { toPem } from "./pem.ts";

const DATA = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA = "1.2.840.113549.1.7.6";
const KEY_BAG = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG = "1.2.840.113549.1.12.10.1.3";
const FRIENDLY_NAME = "1.2.840.113549.1.9.20";
const LOCAL_KEY_ID = "1.2.840.113549.1.9.21";
/** keytool marks each `trustedCertEntry` with this attribute. */
const TRUSTED_KEY_USAGE = "2.16.840.1.113894.746875.1.1";

const MAC_DIGESTS: Readonly<Record<string, string>> = {
  "1.2.840.113549.2.5": "md5",
  "1.3.14.3.2.26": "sha1",
  "2.16.840.1.101.3.4.2.1": "sha256",
  "2.16.840.1.101.3.4.2.2": "sha384",
  "2.16.840.1.101.3.4.2.3": "sha512",
  "2.16.840.1.101.3.4.2.4": "sha224",
};

interface Bag {
  readonly type: string;
  readonly value: Asn1;
  /** The first value of each attribute, in hexadecimal. */
  readonly attributes: ReadonlyMap<string, string>;
}

/**
 * Returns undefined if the password is wrong or missing. Without a password the integrity check is left out, as in Java. Throws
 * UnsupportedEncryption, and an Error when the file is malformed.
 */
export function readPkcs12(file: Buffer, password: string | undefined): KeyStore | undefined {
  const root = Asn1.parse(file);
  const content = root.at(1).at(1).at(0).bytes;
  const mac = password === undefined ? undefined : root.children[2];
  for (const spelling of listSpellings(password ?? "")) {
    if (mac !== undefined && !isIntact(content, mac, spelling)) continue;
    const parts = Asn1.parse(content).children.map((part) => openPart(part, spelling));
    if (parts.every((part) => part !== undefined)) return toEntries(parts.flatMap(({ children }) => children.map(readBag)));
  }
  return undefined;
}

function isIntact(content: Buffer, mac: Asn1, password: string): boolean {
  const digest = lookUpAlgorithm(MAC_DIGESTS, mac.at(0).at(0));
  const input = { digest, salt: mac.at(1).bytes, iterations: mac.children[2]?.integer ?? 1 };
  return encodeForPkcs12(password).some((secret) => {
    const key = derivePkcs12Key({ ...input, secret }, "mac", hash(digest, "", "buffer").length);
    return createHmac(digest, key).update(content).digest().equals(mac.at(0).at(1).bytes);
  });
}

/**
 * Opens one part (ContentInfo) of a PKCS12 file, and returns its bags, which hold keys or certificates. Returns undefined if the password
 * is wrong.
 */
function openPart(part: Asn1, password: string): Asn1 | undefined {
  const { oid } = part.at(0);
  const content = part.at(1).at(0);
  if (oid === DATA) return Asn1.parse(content.bytes);
  if (oid !== ENCRYPTED_DATA) throw new UnsupportedEncryption(oid);
  return decryptSequence(content.at(1).at(1), content.at(1).at(2).bytes, password);
}

function readBag(bag: Asn1): Bag {
  const attributes = (bag.children[2]?.children ?? []).map((each) => [each.at(0).oid, each.at(1).der.toString("hex")] as const);
  return { type: bag.at(0).oid, value: bag.at(1).at(0), attributes: new Map(attributes) };
}

function toEntries(bags: readonly Bag[]): KeyStore {
  const certificates = bags.filter(({ type }) => type === CERTIFICATE_BAG);
  const keys = bags.filter(({ type }) => type === KEY_BAG || type === ENCRYPTED_KEY_BAG).map((key) => toKeyEntry(key, certificates));
  const marked = certificates.filter(({ attributes }) => attributes.has(TRUSTED_KEY_USAGE));
  // If a file has no keys and marks no certificate as trusted, Weir trusts all its certificates. `openssl pkcs12 -export -nokeys` writes
  // such trust stores. Java would treat them as empty.
  return { keys, trusted: (keys.length === 0 && marked.length === 0 ? certificates : marked).map(toCertificate) };
}

function toKeyEntry({ type, value, attributes }: Bag, certificates: readonly Bag[]): KeyEntry {
  const findBy = (name: string): Bag | undefined =>
    attributes.has(name) ? certificates.find((each) => each.attributes.get(name) === attributes.get(name)) : undefined;
  const own = findBy(LOCAL_KEY_ID) ?? findBy(FRIENDLY_NAME) ?? certificates[0];
  return {
    certificates: own === undefined ? [] : [own, ...certificates.filter((each) => each !== own)].map(toCertificate),
    decrypt: (password) => (type === KEY_BAG ? toPem("PRIVATE KEY", value.der) : decryptPkcs8(value, password)),
  };
}

/** Decrypts an EncryptedPrivateKeyInfo (RFC 5958) to PEM. Returns undefined if the password is wrong. Throws UnsupportedEncryption. */
export function decryptPkcs8(encrypted: Asn1, password: string): string | undefined {
  const key = decryptSequence(encrypted.at(0), encrypted.at(1).bytes, password);
  return key === undefined ? undefined : toPem("PRIVATE KEY", key.der);
}

function toCertificate({ value }: Bag): string {
  return toPem("CERTIFICATE", value.at(1).at(0).bytes);
}
