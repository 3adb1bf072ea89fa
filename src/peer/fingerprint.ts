/** The SHA-256 fingerprint by which the metadata log identifies a broker's certificate. */
import { createHash, X509Certificate } from "node:crypto";

/** SHA-256 of a certificate, PEM or DER: 64 hexadecimal digits in lower case. */
export function fingerprintOf(certificate: string | Uint8Array): string {
  const der = typeof certificate === "string" ? new X509Certificate(certificate).raw : certificate;
  return createHash("sha256").update(der).digest("hex");
}
