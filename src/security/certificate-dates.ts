/**
 * Computes when a certificate chain is valid, and when it is due for renewal. The broker and the commands that check its configuration all
 * use this rule.
 */
import { X509Certificate } from "node:crypto";

/** A certificate is due for renewal at most this number of days before it expires. */
export const RENEWAL_DAYS = 14;
const DAY_MS = 86_400_000;
/**
 * A certificate is due for renewal when this fraction of its lifetime is left, but no earlier than RENEWAL_DAYS before it expires.
 * Automatic tools usually renew when a third is left, which is before the certificate becomes due.
 */
const RENEWAL_SHARE = 1 / 4;

/** The validity dates of a certificate chain, as wall times. */
export interface ChainDates {
  /** The latest notBefore date of the chain's certificates. */
  readonly startsMs: number;
  /**
   * The time from which one of the certificates is due for renewal. A one-year certificate is due 14 days before its expiry, and a 7-day
   * one 42 hours before.
   */
  readonly dueMs: number;
  /** The earliest notAfter date of the chain's certificates. */
  readonly expiresMs: number;
}

export function parseChain(chain: string): readonly X509Certificate[] {
  return (chain.match(/-----BEGIN [\s\S]*?-----END [A-Z ]+-----/g) ?? []).map((text) => new X509Certificate(text));
}

/** Returns the validity dates of a certificate chain in PEM format. */
export function findChainDates(chain: string): ChainDates {
  const spans = parseChain(chain).map(({ validFrom, validTo }) => ({ fromMs: Date.parse(validFrom), toMs: Date.parse(validTo) }));
  return {
    startsMs: Math.max(...spans.map(({ fromMs }) => fromMs)),
    dueMs: Math.min(...spans.map(({ fromMs, toMs }) => toMs - Math.min(RENEWAL_DAYS * DAY_MS, RENEWAL_SHARE * (toMs - fromMs)))),
    expiresMs: Math.min(...spans.map(({ toMs }) => toMs)),
  };
}
