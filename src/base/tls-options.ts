/**
 * Converts TLS settings to the options of the runtime's sockets and its `fetch`. Certificate verification is always set explicitly, so that
 * no environment variable can change it.
 */
import { constants } from "node:crypto";
import type { TLSOptions } from "bun";
import type { ClientTls, TlsSettings } from "./transport.ts";
import { messageOf } from "./trouble.ts";

/** Adds a TLS option that the runtime supports, but that is missing from its TypeScript declarations. */
type RuntimeTls = TLSOptions & { readonly allowPartialTrustChain?: boolean };

/**
 * Trusts each certificate of the trust store, even an intermediate one, as Java does. Without `allowPartialTrustChain` the runtime accepts
 * only chains that end at a root certificate.
 */
function toAnchors(ca: string | undefined): RuntimeTls {
  return ca === undefined ? {} : { ca, allowPartialTrustChain: true };
}

export function toServerOptions({ cert, key, ca, clientAuth, minVersion, maxVersion, ciphers }: TlsSettings): RuntimeTls {
  return {
    cert,
    key,
    ...toAnchors(ca),
    ...(ciphers === undefined ? {} : { ciphers }),
    minVersion,
    maxVersion,
    requestCert: clientAuth !== "none",
    rejectUnauthorized: clientAuth === "required",
    // With client certificates, session tickets are disabled. A resumed session would not check the certificate, which may have expired.
    ...(clientAuth === "none" ? {} : { secureOptions: constants.SSL_OP_NO_TICKET }),
  };
}

export function toClientOptions(host: string, { ca, identity, verify, version, ciphers, serverName = host }: ClientTls): RuntimeTls {
  const versions = version === undefined ? {} : { minVersion: version, maxVersion: version };
  const suites = ciphers === undefined ? {} : { ciphers };
  return { ...toAnchors(ca), ...identity, ...versions, ...suites, serverName, rejectUnauthorized: verify === "host" };
}

/** Returns whether the runtime can parse this cipher list in OpenSSL's syntax, and supports at least one of its suites. */
export function isUsableCipherList(ciphers: string): boolean {
  const { createSecureContext }: typeof import("node:tls") = require("node:tls");
  try {
    createSecureContext({ ciphers });
    return true;
  } catch {
    return false;
  }
}

/** Returns the options for every `fetch`. They override BUN_CONFIG_VERBOSE_FETCH, which would print the headers with their credentials. */
export function toFetchOptions(ca: string | undefined): { readonly tls: RuntimeTls; readonly verbose: false } {
  return { tls: { ...toAnchors(ca), rejectUnauthorized: true }, verbose: false };
}

/** Matches the errors for an untrusted certificate, by code or by message. Libraries that wrap an error keep only its message. */
const UNTRUSTED = /unable.to.(get.(local.)?issuer.cert|verify.(the.first|leaf))|self.signed.cert|cert(ificate)?.signature.failure/i;

/** Returns whether the error says that no trusted certificate authority has signed the server's certificate. */
export function isUntrustedCertificate(error: unknown): boolean {
  return UNTRUSTED.test(`${(error as { readonly code?: unknown } | null | undefined)?.code} ${messageOf(error)}`);
}
