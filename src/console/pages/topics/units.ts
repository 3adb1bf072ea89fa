/** Turns an amount in a human unit into the value of a setting. It is exact for every 64-bit number. */
export const TIME_UNITS = { minutes: 60_000n, hours: 3_600_000n, days: 86_400_000n } as const;
export const SIZE_UNITS = { kB: 1000n, MB: 1000n ** 2n, GB: 1000n ** 3n, TB: 1000n ** 4n } as const;

/** Undefined: `amount` is no number such as "7" or "1.5". Parts of a millisecond or a byte are dropped. */
export function toBaseUnit(amount: string, factor: bigint): string | undefined {
  const [, whole, fraction = ""] = /^(\d+)(?:\.(\d+))?$/.exec(amount.trim()) ?? [];
  return whole === undefined ? undefined : String((BigInt(whole + fraction) * factor) / 10n ** BigInt(fraction.length));
}
