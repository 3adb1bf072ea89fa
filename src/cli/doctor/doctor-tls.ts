/** `weir doctor`: whether clients will accept the certificates of the TLS listeners. */
import { X509Certificate } from "node:crypto";
import type { Config, ListenerConfig } from "../../config/config.ts";
import { listHttpListeners } from "../../config/security/http-listeners.ts";
import type { TlsConfig } from "../../config/security/listener-security.ts";
import { findChainDates } from "../../security/certificate-dates.ts";
import { namesHost } from "../../security/certificate-flaws.ts";
import { loadTls } from "../../security/certificates.ts";
import { type Check, failed, failedBy, ok, warning } from "./doctor-rows.ts";

const REPLACE = "replace the certificate; the broker takes it without a restart";

/** Returns a row for each TLS listener and each HTTPS listener. */
export function checkTlsListeners(config: Config, nowMs: number): readonly Check[] {
  const rows: Check[] = [];
  for (const advertised of config.advertisedListeners) {
    const tls = config.listeners.find(({ name }) => name === advertised.name)?.security?.tls;
    if (tls !== undefined) rows.push(checkCertificate(advertised, tls, nowMs));
  }
  for (const { name, tls } of listHttpListeners(config)) {
    if (tls !== undefined) rows.push(checkCertificate({ name: name.toUpperCase(), host: undefined }, tls, nowMs));
  }
  return rows;
}

interface Advertised extends Partial<Omit<ListenerConfig, "host">> {
  readonly name: string;
  /** The host that clients connect to and expect in the certificate. Undefined if it is not known. */
  readonly host: string | undefined;
}

export function checkCertificate({ name: listener, host }: Advertised, tls: TlsConfig, nowMs: number): Check {
  const name = `certificate ${listener}`;
  let chain: string;
  try {
    chain = loadTls(tls, undefined, nowMs).cert;
  } catch (error) {
    return failedBy(name, error, "replace the files");
  }
  const certificate = new X509Certificate(chain);
  const names = certificate.subjectAltName ?? "no name at all";
  if (host !== undefined && !namesHost(certificate, host)) {
    const remedy = "clients reject it; use a certificate whose subjectAltName has every advertised name, or advertise a name that it has";
    return failed(name, `advertised.listeners has ${host}, and the certificate is for ${names}`, remedy);
  }
  const { startsMs, dueMs, expiresMs } = findChainDates(chain);
  const subject = expiresMs === Date.parse(certificate.validTo) ? "it" : "a certificate that signed it";
  const expires = `${subject} expires on ${new Date(expiresMs).toISOString().slice(0, 10)}`;
  if (expiresMs <= nowMs) return failed(name, expires.replace("expires", "expired"), REPLACE);
  if (nowMs < startsMs)
    return warning(name, `clients reject it before ${new Date(startsMs).toISOString()}`, "check the clocks of this machine and of the CA");
  if (dueMs <= nowMs) return warning(name, expires, REPLACE);
  return ok(name, `names ${host ?? names}; ${expires}`);
}
