/** What a key store or a trust store holds, whatever its format, and why one cannot be used. */
import { Trouble } from "../../base/trouble.ts";

export interface KeyEntry {
  /** As PEM. The key's own certificate comes first. A PKCS12 file stores no chains, so all its other certificates follow. */
  readonly certificates: readonly string[];
  /** Returns the private key as PEM, or undefined if the password is wrong. Throws UnsupportedEncryption. */
  decrypt(password: string): string | undefined;
}

export interface KeyStore {
  readonly keys: readonly KeyEntry[];
  /** The certificates that are entries of their own (keytool's `trustedCertEntry`), as PEM. */
  readonly trusted: readonly string[];
}

/** The message names the algorithm. */
export class UnsupportedEncryption extends Error {}

/**
 * Lists the variants of a configured password to try, the literal one first.
 *
 * The trimmed variants exist because Kafka trims passwords, and a password file may have a byte-order mark or a line end. The others are
 * the UTF-8 bytes read as ISO-8859-1. Java reads properties files like that, and OpenSSL before 1.1 reads passwords like that. A store that
 * was made so has a password with two characters for each umlaut.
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
