/**
 * SCRAM's arithmetic (RFC 5802, RFC 7677) and what a server stores of a password. As in Kafka, a password is its UTF-8 bytes: no SASLprep.
 * Hashing a password takes milliseconds, and therefore runs on the runtime's threads, never on the event loop.
 */
import { createHash, createHmac, pbkdf2, timingSafeEqual } from "node:crypto";
import type { Random } from "../base/random.ts";

/**
 * The hash function of each SCRAM mechanism, and its output size. `type` is the mechanism's number in AlterUserScramCredentials and
 * DescribeUserScramCredentials.
 */
const DIGESTS = {
  "SCRAM-SHA-256": { type: 1, digest: "sha256", bytes: 32 },
  "SCRAM-SHA-512": { type: 2, digest: "sha512", bytes: 64 },
} as const;
export type ScramMechanism = keyof typeof DIGESTS;
export const SCRAM_MECHANISMS = Object.keys(DIGESTS) as readonly ScramMechanism[];

export const MIN_ITERATIONS = 4096;
export const MAX_ITERATIONS = 16_384;
/** The size of a salt or a nonce, as in Kafka. */
const RANDOM_BITS = 130;

export interface ScramCredential {
  readonly iterations: number;
  readonly salt: Uint8Array;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

export const scramTypeOf = (mechanism: ScramMechanism): number => DIGESTS[mechanism].type;

export function findScramMechanism(type: number): ScramMechanism | undefined {
  return SCRAM_MECHANISMS.find((mechanism) => DIGESTS[mechanism].type === type);
}

/** SaltedPassword of RFC 5802. */
export function saltPassword(mechanism: ScramMechanism, password: string, salt: Uint8Array, iterations: number): Promise<Uint8Array> {
  const { digest, bytes } = DIGESTS[mechanism];
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  pbkdf2(password, salt, iterations, bytes, digest, (error, salted) => (error === null ? resolve(salted) : reject(error)));
  return promise;
}

export function makeCredential(
  mechanism: ScramMechanism,
  { saltedPassword, ...rest }: { readonly saltedPassword: Uint8Array; readonly salt: Uint8Array; readonly iterations: number },
): ScramCredential {
  const storedKey = hash(mechanism, clientKeyOf(mechanism, saltedPassword));
  return { ...rest, storedKey, serverKey: sign(mechanism, saltedPassword, "Server Key") };
}

export async function isPasswordOf(mechanism: ScramMechanism, password: string, credential: ScramCredential): Promise<boolean> {
  const saltedPassword = await saltPassword(mechanism, password, credential.salt, credential.iterations);
  return isSameSecret(hash(mechanism, clientKeyOf(mechanism, saltedPassword)), credential.storedKey);
}

export const clientKeyOf = (mechanism: ScramMechanism, saltedPassword: Uint8Array): Uint8Array =>
  sign(mechanism, saltedPassword, "Client Key");

export function sign(mechanism: ScramMechanism, key: Uint8Array, text: string): Uint8Array {
  return createHmac(DIGESTS[mechanism].digest, key).update(text).digest();
}

export function hash(mechanism: ScramMechanism, bytes: Uint8Array): Uint8Array {
  return createHash(DIGESTS[mechanism].digest).update(bytes).digest();
}

/** Returns the bytewise XOR of two arrays. They must have the same length, as the keys and signatures of one SCRAM mechanism do. */
export function xor(left: Uint8Array, right: Uint8Array): Uint8Array {
  return left.map((byte, index) => byte ^ (right[index] ?? 0));
}

/** Compares in constant time, so that the duration does not reveal where the secrets differ. */
export function isSameSecret(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && timingSafeEqual(left, right);
}

/** Random text in the form of Kafka's salts and nonces. */
export function randomText(random: Random): string {
  return toRandomText(random.fillBytes(new Uint8Array(Math.ceil(RANDOM_BITS / 8))));
}

export function toRandomText(bytes: Uint8Array): string {
  return BigInt.asUintN(RANDOM_BITS, BigInt(`0x${Buffer.from(bytes).toString("hex")}`)).toString(36);
}
