/** Certificates for tests: an authority of the test's own, and what it signs for brokers and clients. */
import { generateKeyPairSync } from "node:crypto";
import forge from "node-forge";

export interface Identity {
  /** PEM. */
  readonly cert: string;
  readonly key: string;
}

export interface IssueOptions {
  /** From now on; negative: it expired so long ago. */
  readonly days?: number;
  /** For how long it has been valid. Negative: it is not valid yet. */
  readonly ageDays?: number;
  readonly organization?: string;
  /** Further IP addresses for which it is valid. */
  readonly addresses?: readonly string[];
  /** The only host name for which it is valid. */
  readonly host?: string;
  readonly isOnlyForClients?: boolean;
}

const DAY_MS = 86_400_000;

export class TestAuthority {
  readonly cert: string;
  private readonly key: forge.pki.rsa.PrivateKey;
  private readonly subject: forge.pki.CertificateField[];
  private serial = 1;

  /** With `parent`, it is an intermediate authority. */
  constructor(name = "Test Authority", days = 30, parent?: TestAuthority) {
    this.subject = [{ name: "commonName", value: name }];
    const pair = makeKeyPair();
    this.key = forge.pki.privateKeyFromPem(pair.privateKey);
    this.cert = (parent ?? this).sign(pair.publicKey, this.subject, { days }, [{ name: "basicConstraints", cA: true }]);
  }

  /** For localhost and 127.0.0.1. */
  issue(commonName: string, { organization, addresses = [], host, isOnlyForClients, ...validity }: IssueOptions = {}): Identity {
    const subject = [{ name: "commonName", value: commonName }];
    if (organization !== undefined) subject.unshift({ name: "organizationName", value: organization });
    const names = [{ type: 2, value: "localhost" }, ...["127.0.0.1", ...addresses].map((ip) => ({ type: 7, ip }))];
    const pair = makeKeyPair();
    const extensions = [
      { name: "subjectAltName", altNames: host === undefined ? names : [{ type: 2, value: host }] },
      ...(isOnlyForClients ? [{ name: "extKeyUsage", clientAuth: true }] : []),
    ];
    return { cert: this.sign(pair.publicKey, subject, validity, extensions), key: pair.privateKey };
  }

  private sign(
    publicKey: string,
    subject: forge.pki.CertificateField[],
    { days = 30, ageDays = 365 }: IssueOptions,
    extensions: object[],
  ): string {
    const certificate = forge.pki.createCertificate();
    certificate.publicKey = forge.pki.publicKeyFromPem(publicKey);
    certificate.serialNumber = (this.serial++).toString(16).padStart(2, "0");
    certificate.validity.notBefore = new Date(Date.now() - ageDays * DAY_MS);
    certificate.validity.notAfter = new Date(Date.now() + days * DAY_MS);
    certificate.setSubject(subject);
    certificate.setIssuer(this.subject);
    certificate.setExtensions(extensions);
    certificate.sign(this.key, forge.md.sha256.create());
    return forge.pki.certificateToPem(certificate);
  }
}

function makeKeyPair(): { readonly publicKey: string; readonly privateKey: string } {
  return generateKeyPairSync("rsa", {
    modulusLength: 2048,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
}
