import { describe, expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import forge from "node-forge";
import { Trouble } from "../../../src/base/trouble.ts";
import type { TlsConfig } from "../../../src/config/security/listener-security.ts";
import { loadTls } from "../../../src/security/certificates.ts";
import { TestAuthority } from "../../support/certificates.ts";

const authority = new TestAuthority();
const { cert, key } = authority.issue("localhost");
const other = authority.issue("other");
const encrypted = createPrivateKey(key).export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: "kp" }) as string;

function makePkcs12(): Uint8Array {
  const certificates = [authority.cert, cert].map((text) => forge.pki.certificateFromPem(text));
  const store = forge.pkcs12.toPkcs12Asn1(forge.pki.privateKeyFromPem(key), certificates, "pw", { algorithm: "3des" });
  return Buffer.from(forge.asn1.toDer(store).getBytes(), "binary");
}

const FILES: Readonly<Record<string, Uint8Array>> = {
  "/store.pem": Buffer.from(`words before\n${authority.cert}${key}${cert}`),
  "/encrypted.pem": Buffer.from(encrypted + cert),
  "/mixed.pem": Buffer.from(other.key + cert),
  "/only.pem": Buffer.from(cert),
  "/ca.pem": Buffer.from(authority.cert),
  "/store.p12": makePkcs12(),
  "/store.jceks": Buffer.from("cececece00000002", "hex"),
  "/words": Buffer.from("words"),
};

function readFile(path: string): Uint8Array {
  const bytes = FILES[path];
  if (bytes === undefined) throw new Error("ENOENT");
  return bytes;
}

type Keystore = Partial<TlsConfig["keystore"]>;

function load(keystore: Keystore, truststore: Partial<TlsConfig["truststore"]> = {}, clientAuth: TlsConfig["clientAuth"] = "none") {
  const nothing = { location: undefined, password: undefined };
  const config: TlsConfig = {
    keystore: { ...nothing, key: undefined, certificateChain: undefined, keyPassword: undefined, ...keystore },
    truststore: { ...nothing, certificates: undefined, ...truststore },
    clientAuth,
    minVersion: "TLSv1.2",
    maxVersion: "TLSv1.3",
    ciphers: undefined,
  };
  return loadTls(config, readFile);
}

const inOneLine = (text: string): string => text.replaceAll("\n", " ");

describe("a certificate and its key", () => {
  const cases: readonly (readonly [string, Keystore])[] = [
    ["a PEM file, the authority first", { location: "/store.pem" }],
    ["an encrypted key", { location: "/encrypted.pem", keyPassword: "kp" }],
    ["PKCS12", { location: "/store.p12", password: "pw" }],
    ["texts in the settings", { key: inOneLine(key), certificateChain: inOneLine(cert) }],
  ];
  test.each(cases)("%s", (_, keystore) => {
    const loaded = load(keystore);
    const own = new X509Certificate(loaded.cert);
    expect(own.subject).toBe("CN=localhost");
    expect(own.checkPrivateKey(createPrivateKey(loaded.key))).toBe(true);
  });
});

describe("what cannot be used says why", () => {
  const cases: readonly (readonly [string, Keystore])[] = [
    ["a TLS listener needs a certificate", {}],
    ["ENOENT", { location: "/missing" }],
    ["neither PEM nor PKCS12", { location: "/words" }],
    ["without a private key", { location: "/only.pem" }],
    ["belongs to another certificate", { location: "/mixed.pem" }],
    ["ssl.key.password is wrong or missing", { location: "/encrypted.pem" }],
    ["ssl.key.password is wrong or missing", { location: "/encrypted.pem", keyPassword: "no" }],
    ["ssl.keystore.password is set", { location: "/store.pem", password: "pw" }],
    ["ssl.keystore.password is wrong or missing", { location: "/store.p12", password: "no" }],
    ["JCEKS", { location: "/store.jceks", password: "pw" }],
    ["belong together", { key }],
  ];
  test.each(cases)("%s", (message, keystore) => {
    expect(() => load(keystore)).toThrow(message);
  });

  test("a JCEKS store comes with the command that converts it", () => {
    try {
      load({ location: "/store.jceks" });
      throw new Error("it was read");
    } catch (error) {
      expect((error as Trouble).remedy).toContain("keytool -importkeystore -srckeystore /store.jceks");
    }
  });
});

test("who asks for certificates must say who signs them", () => {
  expect(() => load({ location: "/store.pem" }, {}, "required")).toThrow(Trouble);
  expect(load({ location: "/store.pem" }, { location: "/ca.pem" }, "required").ca).toContain("BEGIN CERTIFICATE");
  expect(load({ location: "/store.pem" }, { certificates: inOneLine(authority.cert) }, "requested").ca).toBe(
    authority.cert.replaceAll("\r", "").trim(),
  );
});
