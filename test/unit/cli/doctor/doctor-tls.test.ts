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

function check(host: string, days: number, ageDays = 365, signer = authority) {
  const location = join(folder.path, "store.pem");
  const { cert, key } = signer.issue("localhost", { days, ageDays });
  writeFileSync(location, cert + key + (signer === authority ? "" : signer.cert));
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

test("a certificate for seven days is due in its last quarter, and one from the future is not ok", () => {
  expect([check("localhost", 7, 0), check("localhost", 2, 5)]).toMatchObject([{ verdict: "ok" }, { verdict: "ok" }]);
  expect(check("localhost", 1.5, 5.5).verdict).toBe("warning");
  expect(check("localhost", 30, -1)).toMatchObject({ verdict: "warning", detail: expect.stringContaining("clients reject it before") });
});

test("the signer's certificate counts too, also if it outlasts a fresh short one", () => {
  const expired = { verdict: "failed", detail: expect.stringContaining("a certificate that signed it expired") };
  expect(check("localhost", 30, 0, new TestAuthority("Old", -1))).toMatchObject(expired);
  expect(check("localhost", 7, 0, new TestAuthority("Aging", 10)).verdict).toBe("warning");
});
