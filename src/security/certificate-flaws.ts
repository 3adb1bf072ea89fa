/** Finds the reasons for which clients reject a listener's certificate. `weir doctor` and the renewal of certificates use these rules. */
import { X509Certificate } from "node:crypto";
import { tryParseAddress } from "../base/ip-address.ts";
import { findChainDates, parseChain } from "./certificate-dates.ts";

/** The extended key usages that allow a certificate for a TLS server: serverAuth and anyExtendedKeyUsage (RFC 5280). */
const SERVER_USAGES = ["1.3.6.1.5.5.7.3.1", "2.5.29.37.0"];

export function namesHost(certificate: X509Certificate, host: string): boolean {
  return (tryParseAddress(host) === undefined ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

/**
 * Says why clients that accept the chain `inUse` would reject the chain `renewed`, or returns undefined. Both are PEM texts that begin with
 * the listener's own certificate. `hosts` are the names and addresses at which clients reach the listener.
 *
 * Another authority is no flaw, because the broker cannot know whom its clients trust.
 */
export function findRenewalFlaw(inUse: string, renewed: string, hosts: readonly string[], nowMs: number): string | undefined {
  // Nothing is worse than a certificate that clients reject already.
  if (findDateFlaw(inUse, nowMs) !== undefined) return undefined;
  const [before, after] = [new X509Certificate(inUse), new X509Certificate(renewed)];
  const lost = hosts.find((host) => namesHost(before, host) && !namesHost(after, host));
  if (lost !== undefined) return `it is for ${after.subjectAltName ?? after.subject}, and clients connect to ${lost}`;
  if (isForServers(before) && !isForServers(after)) return "its extended key usage lacks serverAuth";
  if (!isSelfSigned(before) && isSelfSigned(after)) return "it is self-signed, and the one in use is signed by an authority";
  const hasIssuer = (chain: string): boolean => parseChain(chain).some((each) => !isSelfSigned(each) && hasSigned(each, after));
  if (hasIssuer(inUse) && !hasIssuer(renewed)) return "its chain lacks the intermediate certificate that signed it";
  return findDateFlaw(renewed, nowMs);
}

function findDateFlaw(chain: string, nowMs: number): string | undefined {
  const { startsMs, expiresMs } = findChainDates(chain);
  if (expiresMs <= nowMs) return `its chain has expired at ${new Date(expiresMs).toISOString()}`;
  return nowMs < startsMs ? `its chain is not valid before ${new Date(startsMs).toISOString()}` : undefined;
}

const hasSigned = (issuer: X509Certificate, certificate: X509Certificate): boolean =>
  issuer.subject === certificate.issuer && certificate.verify(issuer.publicKey);

const isSelfSigned = (certificate: X509Certificate): boolean => hasSigned(certificate, certificate);

/** `keyUsage` has the extended key usages. A certificate without any is valid for every purpose. */
const isForServers = ({ keyUsage }: X509Certificate): boolean =>
  !keyUsage?.length || keyUsage.some((usage) => SERVER_USAGES.includes(usage));
