/** The contents of a key store or trust store, independent of its file format, and the errors that make a store unusable. */
import { Trouble } from "../../base/trouble.ts";

export interface KeyEntry {
  /**
   * The key's certificate chain as PEM, with its own certificate first. A PKCS12 file does not store chains, so for such a file the chain
   * continues with all its other certificates.
   */
  readonly certificates: readonly string[];
  /** Returns the private key as PEM, or undefined if the password is wrong. Throws UnsupportedEncryption. */
  decrypt(password: string): string | undefined;
}

export interface KeyStore {
  readonly keys: readonly KeyEntry[];
  /** The certificates that are entries of their own (keytool's `trustedCertEntry`), as PEM. */
  readonly trusted: readonly string[];
}

/** The error for a key store or key that is encrypted with an unsupported algorithm. Its message is the name or OID of that algorithm. */
export class UnsupportedEncryption extends Error {}

/**
 * Lists the variants of a configured key store password to try, the literal one first.
 *
 * Two variants are trimmed, because Kafka trims passwords, and because a password file may have a byte-order mark or a line end. The other
 * variants are the password's UTF-8 bytes read as ISO-8859-1. Java reads properties files that way, and OpenSSL before 1.1 reads passwords
 * that way. A store that was created like that really has "Ã¤" in its password where the user typed "ä".
 */
export function listSpellings(password: string): readonly string[] {
  const literal = [password, password.replace(/^\uFEFF|\r?\n$/g, ""), password.trim()];
  return [...new Set([...literal, ...literal.map((each) => Buffer.from(each).toString("latin1"))])];
}

/** Encodes a password as big-endian UTF-16, from which both JKS and PKCS12 derive their keys. */
export function toUtf16(password: string): Buffer {
  return Buffer.from(password, "utf16le").swap16();
}

export function badCertificate(message: string, remedy: string, cause?: unknown): Trouble {
  return new Trouble({
    code: "tls-bad-certificate",
    message,
    remedy,
    retryable: false,
    exitCode: 2,
    ...(cause === undefined ? {} : { cause }),
  });
}
