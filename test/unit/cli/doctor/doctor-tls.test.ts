// Slow: `npm test` leaves this file to CI.
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkCertificate } from "../../../../src/cli/doctor/doctor-tls.ts";
import type { TlsConfig } from "../../../../src/config/security/listener-security.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";

const folder = new TemporaryFolder("doctor-tls");
afterAll(() => folder[Symbol.dispose]());
const authority = new TestAuthority();

function check(host: string, days: number) {
  const location = join(folder.path, "store.pem");
  const { cert, key } = authority.issue("localhost", { days });
  writeFileSync(location, cert + key);
  const nothing = { location: undefined, password: undefined };
  const tls: TlsConfig = {
    keystore: { ...nothing, location, key: undefined, certificateChain: undefined, keyPassword: undefined },
    truststore: { ...nothing, certificates: undefined },
    clientAuth: "none",
    minVersion: "TLSv1.2",
    maxVersion: "TLSv1.3",
    ciphers: undefined,
  };
  return checkCertificate({ name: "SSL", securityProtocol: "SSL", host, port: 9093 }, tls, Date.now());
}

test.each([
  ["localhost", 30, "ok", "names localhost"],
  ["127.0.0.1", 30, "ok", "names 127.0.0.1"],
  ["10.0.0.1", 30, "failed", "the certificate is for DNS:localhost, IP Address:127.0.0.1"],
  ["kafka.example", 30, "failed", "the certificate is for DNS:localhost"],
  ["localhost", 3, "warning", "it expires on"],
  ["localhost", -3, "failed", "it expired on"],
])("%s with a certificate of %d days", (host, days, verdict, detail) => {
  const row = check(host, days);
  expect(row.verdict).toBe(verdict as typeof row.verdict);
  expect(row.detail).toContain(detail);
});
