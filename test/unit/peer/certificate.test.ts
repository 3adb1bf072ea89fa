import { expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { makeCertificate } from "../../../src/peer/certificate.ts";

test("each certificate has a key of its own, which fits", () => {
  const [one, other] = [makeCertificate(), makeCertificate()];
  const certificate = new X509Certificate(one.certificatePem);
  expect(certificate.subject).toBe("CN=weir");
  expect(certificate.checkPrivateKey(createPrivateKey(one.keyPem))).toBe(true);
  expect(certificate.checkPrivateKey(createPrivateKey(other.keyPem))).toBe(false);
  expect(certificate.verify(certificate.publicKey)).toBe(true);
  expect(certificate.publicKey.asymmetricKeyDetails?.namedCurve).toBe("prime256v1");
});

test("a certificate is valid also on a machine whose clock is decades off", () => {
  const { validFrom, validTo } = new X509Certificate(makeCertificate().certificatePem);
  expect([validFrom, validTo]).toEqual(["Jan  1 00:00:00 1975 GMT", "Dec 31 23:59:59 9999 GMT"]);
});
