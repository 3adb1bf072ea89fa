/**
 * Password-based decryption of PKCS12 files and PKCS8 keys: PBES1 and PBES2 (RFC 8018), scrypt (RFC 7914), and the schemes of PKCS12 (RFC
 * 7292, appendices B and C). It uses the runtime's cryptography. The PKCS12 reader of node-forge is not used, for three reasons. It takes
 * only one password for a whole file, it encodes a non-ASCII password wrongly, and it blocks the event loop for tenths of a second.
 */
import { createDecipheriv, hash, pbkdf2Sync, scryptSync } from "node:crypto";
import { Asn1 } from "./asn1.ts";
import { toUtf16, UnsupportedEncryption } from "./key-store.ts";

/**
 * The most key derivation iterations that a key store may ask for. Java has the same limit. Without one, a damaged file could block the
 * event loop for ever.
 */
const MAX_ITERATIONS = 5_000_000;
const SCRYPT_MAX_BYTES = 64 * 1024 ** 2;

const PBES2 = "1.2.840.113549.1.5.13";
const PBKDF2 = "1.2.840.113549.1.5.12";
const SCRYPT = "1.3.6.1.4.1.11591.4.11";

interface Cipher {
  readonly name: string;
  readonly keyBytes: number;
}

interface CipherKey {
  readonly name: string;
  readonly key: Buffer;
  readonly iv: Buffer | null;
}

const PBES1_DIGESTS: Readonly<Record<string, string>> = { "1.2.840.113549.1.5.3": "md5", "1.2.840.113549.1.5.10": "sha1" };

const PKCS12_CIPHERS: Readonly<Record<string, Cipher>> = {
  "1.2.840.113549.1.12.1.1": { name: "rc4", keyBytes: 16 },
  "1.2.840.113549.1.12.1.3": { name: "des-ede3-cbc", keyBytes: 24 },
  "1.2.840.113549.1.12.1.4": { name: "des-ede-cbc", keyBytes: 16 },
  "1.2.840.113549.1.12.1.5": { name: "rc2-cbc", keyBytes: 16 },
  "1.2.840.113549.1.12.1.6": { name: "rc2-40-cbc", keyBytes: 5 },
};

const PBES2_CIPHERS: Readonly<Record<string, Cipher>> = {
  "1.3.14.3.2.7": { name: "des-cbc", keyBytes: 8 },
  "1.2.840.113549.3.7": { name: "des-ede3-cbc", keyBytes: 24 },
  "2.16.840.1.101.3.4.1.2": { name: "aes-128-cbc", keyBytes: 16 },
  "2.16.840.1.101.3.4.1.22": { name: "aes-192-cbc", keyBytes: 24 },
  "2.16.840.1.101.3.4.1.42": { name: "aes-256-cbc", keyBytes: 32 },
};

const HMAC_DIGESTS: Readonly<Record<string, string>> = {
  "1.2.840.113549.2.7": "sha1",
  "1.2.840.113549.2.8": "sha224",
  "1.2.840.113549.2.9": "sha256",
  "1.2.840.113549.2.10": "sha384",
  "1.2.840.113549.2.11": "sha512",
};

/** Throws UnsupportedEncryption when the table lacks the algorithm. */
export function lookUpAlgorithm<T>(table: Readonly<Record<string, T>>, identifier: Asn1): T {
  const { oid } = identifier.at(0);
  const found = table[oid];
  if (found === undefined) throw new UnsupportedEncryption(oid);
  return found;
}

/** Decrypts the ASN.1 sequence in `data`. Returns undefined if the password is wrong. Throws UnsupportedEncryption. */
export function decryptSequence(algorithm: Asn1, data: Buffer, password: string): Asn1 | undefined {
  for (const { name, key, iv } of deriveKeys(algorithm, password)) {
    const decipher = createDecipheriv(name, key, iv);
    try {
      const plain = Buffer.concat([decipher.update(data), decipher.final()]);
      const content = Asn1.parse(plain);
      // A wrong password is usually detected by invalid padding. But one wrong key in 256 gives valid padding by chance, so the result must
      // also look like an ASN.1 sequence.
      if (content.isSequence && content.der.length > plain.length / 2) return content;
    } catch {
      // The padding or the content is malformed, which is how a wrong key shows.
    }
  }
  return undefined;
}

/**
 * Derives the candidate decryption keys from a password. There is one for each way in which different programs encode the password as
 * bytes.
 */
function deriveKeys(algorithm: Asn1, password: string): readonly CipherKey[] {
  const { oid } = algorithm.at(0);
  const parameters = algorithm.at(1);
  if (oid === PBES2) return encodeAsBytes(password).map((secret) => derivePbes2Key(parameters, secret));
  const digest = PBES1_DIGESTS[oid];
  if (digest !== undefined) {
    return encodeAsBytes(password).map((secret) => {
      const derived = hashRepeatedly(digest, Buffer.concat([secret, parameters.at(0).bytes]), parameters.at(1).integer);
      return { name: "des-cbc", key: derived.subarray(0, 8), iv: derived.subarray(8, 16) };
    });
  }
  const { name, keyBytes } = lookUpAlgorithm(PKCS12_CIPHERS, algorithm);
  return encodeForPkcs12(password).map((secret) => {
    const input = { digest: "sha1", secret, salt: parameters.at(0).bytes, iterations: parameters.at(1).integer };
    return { name, key: derivePkcs12Key(input, "key", keyBytes), iv: name === "rc4" ? null : derivePkcs12Key(input, "iv", 8) };
  });
}

/** Returns the possible byte encodings of a password. OpenSSL uses the bytes that the terminal sent, which are UTF-8 or ISO-8859-1. */
function encodeAsBytes(password: string): readonly Buffer[] {
  const utf8 = Buffer.from(password);
  return utf8.length === password.length ? [utf8] : [utf8, Buffer.from(password, "latin1")];
}

/**
 * Returns the possible byte encodings of a password for PKCS12's key derivation. The standard one is UTF-16 with a terminating zero. Some
 * programs encode the empty password as no bytes at all.
 */
export function encodeForPkcs12(password: string): readonly Buffer[] {
  return [toUtf16(`${password}\0`), ...(password === "" ? [Buffer.alloc(0)] : [])];
}

function derivePbes2Key(parameters: Asn1, secret: Buffer): CipherKey {
  const { name, keyBytes } = lookUpAlgorithm(PBES2_CIPHERS, parameters.at(1));
  const iv = parameters.at(1).at(1).bytes;
  const { oid } = parameters.at(0).at(0);
  if (oid !== PBKDF2 && oid !== SCRYPT) throw new UnsupportedEncryption(oid);
  const options = parameters.at(0).at(1);
  const [salt, cost] = [options.at(0).bytes, checkIterations(options.at(1).integer)];
  if (oid === SCRYPT) {
    const scrypt = { N: cost, r: options.at(2).integer, p: options.at(3).integer, maxmem: SCRYPT_MAX_BYTES };
    return { name, iv, key: scryptSync(secret, salt, keyBytes, scrypt) };
  }
  const hmac = options.children.slice(2).find(({ isSequence }) => isSequence);
  return { name, iv, key: pbkdf2Sync(secret, salt, cost, keyBytes, hmac === undefined ? "sha1" : lookUpAlgorithm(HMAC_DIGESTS, hmac)) };
}

export interface Pkcs12KeyInput {
  readonly digest: string;
  /** The password's bytes, as `encodeForPkcs12` returns them. */
  readonly secret: Buffer;
  readonly salt: Buffer;
  readonly iterations: number;
}

const PURPOSES = { key: 1, iv: 2, mac: 3 } as const;

/**
 * Derives `length` bytes of a key, an initialization vector or a MAC key from a password, with PKCS12's own algorithm (RFC 7292, appendix
 * B.2).
 */
export function derivePkcs12Key(input: Pkcs12KeyInput, purpose: keyof typeof PURPOSES, length: number): Buffer {
  const { digest, secret, salt, iterations } = input;
  const blockBytes = /^sha(384|512)/.test(digest) ? 128 : 64;
  const fillBlocks = (bytes: Buffer): Buffer =>
    bytes.length === 0 ? bytes : Buffer.alloc(Math.ceil(bytes.length / blockBytes) * blockBytes, bytes);
  const state = Buffer.concat([Buffer.alloc(blockBytes, PURPOSES[purpose]), fillBlocks(salt), fillBlocks(secret)]);
  let output = Buffer.alloc(0);
  while (output.length < length) {
    const part = hashRepeatedly(digest, state, iterations);
    output = Buffer.concat([output, part]);
    // Prepare `state` for the next round. Treat each block except the first as a big-endian number, and add `addend` + 1 to it. `addend` is
    // the digest, repeated to fill one block.
    const addend = fillBlocks(part).subarray(0, blockBytes);
    for (let start = blockBytes; start < state.length; start += blockBytes) {
      let carry = 1;
      for (let index = blockBytes - 1; index >= 0; index--) {
        carry += state.readUInt8(start + index) + addend.readUInt8(index);
        state[start + index] = carry & 0xff;
        carry >>= 8;
      }
    }
  }
  return output.subarray(0, length);
}

function hashRepeatedly(digest: string, input: Buffer, iterations: number): Buffer {
  let result = input;
  for (let left = checkIterations(iterations); left > 0; left--) result = hash(digest, result, "buffer");
  return result;
}

function checkIterations(count: number): number {
  if (count >= 1 && count <= MAX_ITERATIONS) return count;
  throw new UnsupportedEncryption(`${count} iterations`);
}
