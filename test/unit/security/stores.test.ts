// Slow: `npm test` leaves this file to CI.
/** Key stores and trust stores as openssl and keytool write them, and as users save and name them. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { Trouble } from "../../../src/base/trouble.ts";
import { readClientSettings } from "../../../src/client/settings/client-settings.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import { loadIdentity, loadTls, loadTrusted } from "../../../src/security/certificates.ts";
import { hasStoreTools, noStoreTools, StoreFiles } from "../../support/store-files.ts";

const files = new StoreFiles("stores");
afterAll(() => files[Symbol.dispose]());

const CHAIN = ["broker", "middle", "root"];
const DAY_MS = 86_400_000;

function namesIn(pem: string | undefined): readonly string[] {
  return (pem?.match(/-----BEGIN[\s\S]*?-----END CERTIFICATE-----/g) ?? []).map((each) => new X509Certificate(each).subject.slice(3));
}

/** `@NAME` stands for the path of a file. */
const withPaths = (text: string): string => text.replaceAll("@", `${files.path}/`);
const inOneLine = (name: string): string => files.read(name).replaceAll("\n", " ");

function ofBroker(text: string) {
  const file = { path: "server.properties", text: withPaths(`listeners=SSL://127.0.0.1:0\n${text}`) };
  const { config } = loadConfig({ file, environment: {}, overrides: [], inMemory: true, memoryLimitBytes: 2 ** 30, hostName: "here" });
  const tls = config.listeners[0]?.security?.tls;
  if (tls === undefined) throw new Error("the listener has no TLS");
  return loadTls(tls);
}

function ofCommand(text: string) {
  const file = { path: "client.properties", text: withPaths(`security.protocol=SSL\n${text}`) };
  return readClientSettings({ bootstrapServer: undefined, properties: [], file });
}

/** A broker and a command both find the key of "broker" and its chain. */
function expectIdentity(text: string): void {
  const { tls, warning } = ofCommand(text);
  expect(warning).toBeUndefined();
  for (const identity of [ofBroker(text), tls?.identity]) {
    expect(namesIn(identity?.cert)).toEqual(CHAIN);
    expect(createPrivateKey(identity?.key ?? "").equals(createPrivateKey(files.read("broker.key")))).toBe(true);
  }
}

function expectRefusal(text: string, ...parts: readonly string[]): void {
  for (const read of [ofBroker, ofCommand]) expectRefusalBy(read, text, ...parts);
}

function expectRefusalBy(read: (text: string) => unknown, text: string, ...parts: readonly string[]): void {
  let said = "it was accepted";
  try {
    read(text);
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    said = `${error.message} ${error.remedy}`;
  }
  for (const part of parts) expect(said).toContain(part);
  expect(said).not.toContain(files.read("broker.key").split("\n")[2] ?? "");
}

const store = (name: string, password?: string): string =>
  `ssl.keystore.location=@${name}\n${password === undefined ? "" : `ssl.keystore.password=${password}\n`}`;
const trustedIn = (name: string, password?: string): readonly string[] =>
  namesIn(loadTrusted({ truststore: { location: files.file(name), password } })).toSorted();

describe.skipIf(!hasStoreTools)(`stores (${noStoreTools})`, () => {
  beforeAll(() => {
    files.issue("root", { isAuthority: true, days: 9 });
    files.issue("middle", { by: "root", isAuthority: true, days: 9 });
    files.issue("broker", { by: "middle", key: "rsa:2048", days: 9 });
    files.issue("old", { by: "middle", days: 1 });
    files.issue("other", { isAuthority: true });
    files.write("broker.both", files.read("broker.key") + files.read("broker.chain"));
    files.importKey("broker", "broker.jks", { keyPassword: "key-sécret" });
    files.importCertificate("other", "broker.jks");
    files.importKey("broker", "keytool.p12", { type: "PKCS12" });
    files.importCertificate("other", "keytool.p12", { type: "PKCS12" });
  }, 1_200_000);

  describe("JKS", () => {
    const keyPassword = "ssl.key.password=key-sécret\n";

    test("a key password unlike the store's, and the content decides the type", () => {
      expectIdentity(store("broker.jks", "store-secret") + keyPassword);
      expectIdentity(`${store("broker.jks", "store-secret ")}${keyPassword}ssl.keystore.type=PKCS12`);
      expectIdentity(`${store("keytool.p12", "store-secret")}ssl.keystore.type=JKS`);
    });

    test("each wrong password is named", () => {
      expectRefusal(store("broker.jks", "wrong") + keyPassword, "ssl.keystore.password is wrong");
      expectRefusal(store("broker.jks"), "ssl.keystore.password is wrong or missing");
      expectRefusal(store("broker.jks", "store-secret"), "ssl.key.password is wrong or missing");
    });

    test("a changed byte fails the integrity check, and a short file is damaged", () => {
      const bytes = readFileSync(files.file("broker.jks"));
      files.write("short.jks", bytes.subarray(0, 700));
      bytes.writeUInt8(bytes.readUInt8(bytes.length - 30) ^ 1, bytes.length - 30);
      files.write("changed.jks", bytes);
      expect(() => trustedIn("changed.jks", "store-secret")).toThrow("or the file is damaged");
      expectRefusal(store("short.jks", "store-secret"), "is damaged", "ends too early");
    });

    test("of several keys, an authority's and an expired one are passed over", () => {
      for (const name of ["middle", "old", "broker"]) files.importKey(name, "several.jks");
      const keystore = { location: files.file("several.jks"), password: "store-secret" };
      expect(namesIn(loadIdentity({ keystore }, undefined, Date.now() + 3 * DAY_MS).cert)).toEqual(CHAIN);
      expect(trustedIn("several.jks")).toEqual(["broker", "middle", "old"]);
    }, 1_200_000);
  });

  describe("PKCS12", () => {
    const variants = [[], ["-legacy"], ["-macalg", "sha512", "-keypbe", "PBE-SHA1-2DES", "-certpbe", "aes-128-cbc"]];
    const cases = variants.flatMap((options) => ["Grüße", "пароль€", "blank ", ""].map((password) => [password, options] as const));
    test.each(cases)("the password %j, with the options %j", (password, options) => {
      files.exportPkcs12("broker", "made.p12", password, ...options);
      expectIdentity(store("made.p12", password));
      expectRefusal(store("made.p12", "wrong"), "ssl.keystore.password is wrong");
    });

    test("an umlaut in each spelling of a properties file", () => {
      files.exportPkcs12("broker", "umlaut.p12", "Grüße");
      expectIdentity(store("umlaut.p12", "Grüße"));
      expectIdentity(store("umlaut.p12", "Gr\\u00fc\\u00dfe"));
      // This is what Java makes of a properties file in UTF-8.
      files.exportPkcs12("broker", "misread.p12", Buffer.from("Grüße").toString("latin1"));
      expectIdentity(store("misread.p12", "Grüße"));
      files.write("latin1", Buffer.from("Grüße", "latin1"));
      files.run("openssl pkcs12 -export -inkey broker.key -in broker.chain -out latin1.p12 -passout file:latin1");
      expectIdentity(store("latin1.p12", "Grüße"));
    });

    test.each(["store-secret ", "store-secret\\t", "\\ufeffstore-secret\\r\\n"])("%j is trimmed, as in Kafka", (password) => {
      expectIdentity(store("keytool.p12", password));
    });

    test("a key password unlike the store's, which only Java's API writes", () => {
      files.write(
        "Split.java",
        `public class Split { public static void main(String[] args) throws Exception {
          var password = "store-secret".toCharArray();
          var store = java.security.KeyStore.getInstance(new java.io.File("keytool.p12"), password);
          store.setKeyEntry("broker", store.getKey("broker", password), "key-secret".toCharArray(), store.getCertificateChain("broker"));
          try (var out = new java.io.FileOutputStream("split.p12")) { store.store(out, password); }
        } }`,
      );
      files.run("java -XX:TieredStopAtLevel=1 Split.java");
      expectIdentity(`${store("split.p12", "store-secret")}ssl.key.password=key-secret`);
      expectRefusal(store("split.p12", "store-secret"), "ssl.key.password is wrong or missing");
      expect(trustedIn("split.p12", "store-secret")).toEqual(["broker", "other"]);
    }, 1_200_000);

    test("a needless key password does no harm", () => expectIdentity(`${store("keytool.p12", "store-secret")}ssl.key.password=unused`));
  });

  describe("a trust store", () => {
    test("of a key entry only the first certificate is trusted, as keytool lists it", () => {
      files.exportPkcs12("broker", "openssl.p12", "store-secret", "-certfile", "other.pem");
      const expected = { "broker.jks": ["broker", "other"], "keytool.p12": ["broker", "other"], "openssl.p12": ["broker"] };
      for (const [name, anchors] of Object.entries(expected)) {
        expect(trustedIn(name, "store-secret")).toEqual(anchors);
        const listed = files.run(`keytool -list -keystore ${name} -storepass store-secret`).match(/(\w\w:){31}\w\w/g);
        const fingerprints = anchors.map((anchor) => new X509Certificate(files.read(`${anchor}.pem`)).fingerprint256);
        expect(listed?.toSorted()).toEqual(fingerprints.toSorted());
      }
    }, 1_200_000);

    test("needs no password unless its certificates are encrypted", () => {
      for (const password of [undefined, ""]) expect(trustedIn("broker.jks", password)).toEqual(["broker", "other"]);
      const text = `${store("broker.both")}ssl.truststore.location=@broker.jks\nssl.truststore.password=`;
      for (const { ca } of [ofBroker(text), ofCommand(text).tls ?? { ca: "" }]) expect(namesIn(ca)).toHaveLength(2);
      files.run("openssl pkcs12 -export -nokeys -in middle.chain -out open.p12 -certpbe NONE -passout pass:secret");
      files.run("openssl pkcs12 -export -nokeys -in middle.chain -out empty.p12 -passout pass:");
      for (const name of ["open.p12", "empty.p12"]) expect(trustedIn(name)).toEqual(["middle", "root"]);
      expect(() => trustedIn("keytool.p12")).toThrow("ssl.truststore.password is wrong or missing");
      expect(() => trustedIn("open.p12", "wrong")).toThrow("ssl.truststore.password is wrong or missing");
      expectRefusal(store("empty.p12"), "without a private key", "not the trust store");
    });
  });

  describe("PEM", () => {
    test("key and chain in two files, or one of them as text", () => {
      expectIdentity("ssl.keystore.location=@broker.chain\nssl.keystore.key.location=@broker.key");
      expectIdentity("ssl.certificate.location=@broker.chain\nssl.key.location=@broker.key");
      expectIdentity(`ssl.keystore.location=@broker.chain\nssl.keystore.key=${inOneLine("broker.key")}`);
      expectIdentity(`ssl.keystore.certificate.chain=${inOneLine("broker.chain")}\nssl.keystore.key.location=@broker.key`);
    });

    test("a listener's own store does not inherit the general key file", () => {
      const general = "ssl.certificate.location=@other.pem\nssl.key.location=@other.key\n";
      expect(namesIn(ofBroker(`${general}listener.name.ssl.ssl.keystore.location=@broker.both`).cert)).toEqual(CHAIN);
      const own = "listener.name.ssl.ssl.certificate.location=@broker.chain\nlistener.name.ssl.ssl.keystore.key.location=@broker.key";
      expect(namesIn(ofBroker(general + own).cert)).toEqual(CHAIN);
      expect(() => ofBroker(`${general}ssl.keystore.location=@broker.both`)).toThrow("ssl.certificate.location");
    });

    test("librdkafka's names in a command's file", () => {
      expect(namesIn(ofBroker(`${store("broker.both")}ssl.ca.location=@root.pem`).ca)).toEqual(["root"]);
      const pems = { ca: "root.pem", certificate: "broker.chain", key: "broker.key" };
      const texts = Object.entries(pems).map(([part, name]) => `ssl.${part}.pem=${inOneLine(name)}\n`);
      const { tls } = ofCommand(`${texts.join("")}ssl.endpoint.identification.algorithm=none`);
      expect([namesIn(tls?.ca), namesIn(tls?.identity?.cert), tls?.verify]).toEqual([["root"], CHAIN, "chain"]);
      expect(ofCommand("ssl.ca.location=probe\nenable.ssl.certificate.verification=false").tls).toEqual({ verify: "nothing" });
      files.run("mkdir authorities");
      files.write("authorities/root.pem", files.read("root.pem"));
      files.run("openssl rehash authorities");
      files.write("authorities/not-hashed.pem", files.read("other.pem"));
      expect(namesIn(ofCommand("ssl.ca.location=@authorities").tls?.ca)).toEqual(["root"]);
      const both = ofCommand("ssl.ca.location=@other.pem\nssl.truststore.location=@root.pem");
      expect([namesIn(both.tls?.ca), both.warning]).toEqual([["root"], expect.stringContaining("ssl.ca.location")]);
      expect(() => ofCommand("ssl.crl.location=@revoked.pem")).toThrow("ssl.crl.location");
    });

    test("a byte-order mark, CRLF, UTF-16, a comment in Latin-1, and \\n as two characters", () => {
      const windows = `\uFEFF${files.read("broker.both").replaceAll("\n", "\r\n")}`;
      const commented = Buffer.from(`friendlyName: Zürich\n${files.read("broker.both")}`, "latin1");
      for (const content of [windows, Buffer.from(windows, "utf16le"), commented, files.read("broker.both").replaceAll("\n", "\\n")]) {
        files.write("saved.pem", content);
        expectIdentity(store("saved.pem"));
      }
    });

    test.each([
      "pkcs8 -topk8",
      "pkcs8 -topk8 -v2 aes-192-cbc -v2prf hmacWithSHA512",
      "pkcs8 -topk8 -scrypt",
      "pkcs8 -topk8 -v1 PBE-SHA1-3DES",
      "pkcs8 -topk8 -v1 PBE-SHA1-RC4-128 -provider legacy -provider default",
      "pkcs8 -topk8 -v1 PBE-SHA1-RC2-128 -provider legacy -provider default",
      "pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default",
      "rsa -traditional -aes256",
      "rsa -traditional -des3",
    ])("a key that is encrypted by openssl %s", (command) => {
      files.run(`openssl ${command} -in broker.key -out encrypted.key -passout pass:Grüße`);
      expectIdentity(`${store("broker.chain")}ssl.keystore.key.location=@encrypted.key\nssl.key.password=Grüße `);
      expectIdentity(`${store("broker.chain")}ssl.keystore.key=${inOneLine("encrypted.key")}\nssl.key.password=Grüße`);
      expectRefusal(`${store("broker.chain")}ssl.keystore.key.location=@encrypted.key`, "ssl.key.password is wrong or missing");
    });
  });

  describe("the error names the cause", () => {
    test("DER, PKCS7, base64 and an empty file", () => {
      files.run("openssl x509 -in root.pem -outform DER -out root.der");
      files.run("openssl pkey -in broker.key -outform DER -out key.der");
      files.run("openssl crl2pkcs7 -nocrl -certfile broker.chain -out chain.p7b");
      files.write("encoded", readFileSync(files.file("broker.jks")).toString("base64"));
      files.write("nothing", "");
      expectRefusal(`${store("broker.both")}ssl.truststore.location=@root.der`, "a certificate in DER format", "openssl x509 -inform DER");
      expectRefusal(`${store("broker.chain")}ssl.key.location=@key.der`, "ssl.key.location=", "a key in DER format");
      expectRefusal(store("chain.p7b"), "PKCS7", "openssl pkcs7 -print_certs");
      expectRefusal(store("encoded"), "encoded in base64");
      expectRefusal(store("nothing"), "is empty");
    });

    test("a path where text belongs, and text where a path belongs", () => {
      expectRefusal(`${store("broker.chain")}ssl.keystore.key=@broker.key`, "ssl.keystore.key holds a path", "ssl.keystore.key.location");
      expectRefusal("ssl.keystore.certificate.chain=broker.pem\nssl.keystore.key=broker.key", "chain holds a path");
      expectRefusal(`${store("broker.both")}ssl.truststore.certificates=@root.pem`, "holds a path", "ssl.truststore.location");
      const pasted = `ssl.keystore.location=${inOneLine("broker.both")}`;
      expectRefusalBy(ofBroker, pasted, "ssl.keystore.location must be a path or a name, not PEM text");
      expectRefusalBy(ofCommand, pasted, "ssl.keystore.location holds PEM text");
    });

    test("JCEKS", () => {
      files.importCertificate("root", "root.jceks", { type: "JCEKS" });
      expectRefusal(store("root.jceks", "store-secret"), "JCEKS, which is not supported", "keytool -importkeystore -srckeystore");
    }, 1_200_000);

    test("a key of another certificate, a missing key, and swapped files", () => {
      expectRefusal(`${store("broker.chain")}ssl.keystore.key.location=@other.key`, "other.key and", "belongs to another certificate");
      expectRefusal(store("broker.chain"), "without a private key", "ssl.keystore.key.location");
      expectRefusal(`${store("broker.key")}ssl.keystore.key.location=@broker.chain`, "holds no certificate (it has only: PRIVATE KEY)");
    });

    test.each([
      ["dsa:parameters", "DSA"],
      ["ed448", "Ed448"],
      ["rsa-pss -pkeyopt rsa_keygen_bits:1024", "RSASSA-PSS"],
      ["rsa:512", "RSA with 512 bits"],
      ["ec -pkeyopt ec_paramgen_curve:secp256k1", "secp256k1"],
      ["ec -pkeyopt ec_paramgen_curve:brainpoolP256r1", "Brainpool"],
      ["ec -pkeyopt ec_paramgen_curve:P-224", "secp224r1"],
    ])("a key of the type %s", (key, type) => {
      if (type === "DSA") files.run("openssl dsaparam -out parameters 1024");
      files.issue("odd", { by: "root", key });
      files.exportPkcs12("odd", "odd.p12", "secret");
      for (const text of [store("odd.p12", "secret"), `${store("odd.pem")}ssl.keystore.key.location=@odd.key`])
        expectRefusal(text, "the type of the private key is not supported", type);
    });
  });
});
