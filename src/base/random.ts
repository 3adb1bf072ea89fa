/**
 * The source of randomness for all code. The simulator supplies a seeded implementation. Calling `Math.random` or crypto directly is banned
 * elsewhere.
 */
export interface Random {
  /** Uniform in [0, 1). */
  nextFloat(): number;
  /** Uniform integer in [0, bound). 1 <= bound <= 2^31. */
  nextInt(bound: number): number;
  /** Fills and returns `target`. */
  fillBytes(target: Uint8Array): Uint8Array;
}

/** A random (version 4, RFC 9562) UUID as 16 bytes, never all zero, whose base64url does not begin with '-' (as in Kafka). */
export function randomUuidBytes(random: Random): Uint8Array {
  for (;;) {
    const bytes = random.fillBytes(new Uint8Array(16));
    bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40;
    bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
    if ((bytes[0] ?? 0) >> 2 !== 62) return bytes;
  }
}

/** A random UUID in Kafka's text form: 22 characters of base64url, of which the first is not '-'. */
export function randomUuid(random: Random): string {
  return Buffer.from(randomUuidBytes(random)).toString("base64url");
}
