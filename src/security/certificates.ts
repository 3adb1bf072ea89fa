/**
 * Turns the key store and trust store of a listener or client into the PEM texts that TLS needs, with Java's semantics. `stores/` reads the
 * file formats. All errors have the code "tls-bad-certificate", and name the faulty setting.
 */
import { type KeyObject, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { TlsSettings } from "../base/transport.ts";
import { messageOf, Trouble } from "../base/trouble.ts";
import type { TlsConfig } from "../config/security/listener-security.ts";
import type { KeystoreConfig } from "../config/security/store-settings.ts";
import { badCertificate, type KeyStore } from "./stores/key-store.ts";
import { type KeyPasswords, openPrivateKey, toDecrypter } from "./stores/private-key.ts";
import { openStore, type ReadFile, readStoreFile, readStoreText, type StoreContent } from "./stores/store-file.ts";

export type { ReadFile };

type PemContent = Extract<StoreContent, { format: "PEM" }>;

interface Identity {
  readonly cert: string;
  readonly key: string;
}

interface KeyPair {
  readonly key: KeyObject;
  readonly own: X509Certificate;
  /** The certificates of the issuing authorities, which are sent in the TLS handshake after the key's own certificate. */
  readonly issuers: readonly X509Certificate[];
}

/**
 * Loads a listener's TLS settings. If the key store has several keys, one whose certificate is valid at `nowMs` is preferred. Without
 * `nowMs` no certificate counts as expired.
 */
export function loadTls(config: TlsConfig, readFile: ReadFile = readFileSync, nowMs?: number): TlsSettings {
  const { clientAuth, minVersion, maxVersion, ciphers } = config;
  const identity = loadIdentity(config, readFile, nowMs);
  const ca = loadTrusted(config, readFile);
  if (clientAuth !== "none" && ca === undefined) {
    // Client authentication without a trust store is rejected. Kafka would trust every public certificate authority in that case, and so
    // admit anyone who has a certificate from one of them.
    throw badCertificate(
      `ssl.client.auth=${clientAuth} needs to know who may sign the certificates of clients`,
      "set ssl.truststore.location to a file with the certificates of these authorities",
    );
  }
  return { ...identity, ca, clientAuth, minVersion, maxVersion, ciphers };
}

/** Returns the decrypted key, and the chain with the key's own certificate first. */
export function loadIdentity({ keystore }: Pick<TlsConfig, "keystore">, readFile: ReadFile = readFileSync, nowMs?: number): Identity {
  const { key, own, issuers } = loadKeyPair(keystore, readFile, nowMs);
  return { cert: joinCertificates([own, ...issuers]), key: key.export({ type: "pkcs8", format: "pem" }) as string };
}

/**
 * Returns the certificates of the trust store as PEM text, or undefined if no trust store is set. Each of them is a trust anchor, even if
 * it is not a root certificate.
 */
export function loadTrusted({ truststore }: Pick<TlsConfig, "truststore">, readFile: ReadFile = readFileSync): string | undefined {
  const { location, certificates, names = {} } = truststore;
  const password = truststore.password || undefined;
  const settings = { ofFile: names.location ?? "ssl.truststore.location", ofText: names.certificates ?? "ssl.truststore.certificates" };
  const content = readEither(location, certificates, settings, readFile);
  if (content === undefined) return undefined;
  if (content.format === "PEM") {
    if (location !== undefined && password !== undefined) throw needlessPassword("ssl.truststore.password", location, "remove it");
    const texts = findCertificates(content);
    parseCertificates(texts, content.name);
    return texts.join("\n");
  }
  const { keys, trusted } = openStore(content, password, "ssl.truststore.password");
  // A trust store may also hold private keys with their chains. Only such a key's own certificate is trusted, and not the authorities that
  // signed it.
  const anchors = [...trusted, ...keys.flatMap((entry) => entry.certificates.slice(0, 1))];
  if (anchors.length === 0) throw badCertificate(`${content.name} holds no certificate`, "add the authority with keytool -importcert");
  return joinCertificates(parseCertificates(anchors, content.name));
}

function readEither(
  path: string | undefined,
  text: string | undefined,
  settings: Parameters<typeof readStoreText>[1],
  readFile: ReadFile,
): StoreContent | undefined {
  if (path === undefined) return text === undefined ? undefined : readStoreText(text, settings);
  if (text === undefined) return readStoreFile(path, settings, readFile);
  throw badCertificate(`${settings.ofFile} and ${settings.ofText} are both set`, "set the file or the text, and not both");
}

function loadKeyPair(keystore: KeystoreConfig, readFile: ReadFile, nowMs: number | undefined): KeyPair {
  const { location, password, keyPassword, names = {} } = keystore;
  const ofChain = { ofFile: names.location ?? "ssl.keystore.location", ofText: names.certificateChain ?? "ssl.keystore.certificate.chain" };
  const ofKey = { ofFile: names.keyLocation ?? "ssl.keystore.key.location", ofText: names.key ?? "ssl.keystore.key" };
  const chain = readEither(location, keystore.certificateChain, ofChain, readFile);
  const separateKey = readEither(keystore.keyLocation, keystore.key, ofKey, readFile);
  if (chain === undefined) {
    throw badCertificate(
      separateKey === undefined
        ? "a TLS listener needs a certificate and its key"
        : `${separateKey.name} is set without a certificate, and the two belong together`,
      "set ssl.keystore.location to a JKS, PKCS12 or PEM file. A key in a PEM file of its own goes into ssl.keystore.key.location",
    );
  }
  if (chain.format !== "PEM") {
    if (separateKey !== undefined)
      throw badCertificate(`${chain.name} is a ${chain.format} store, and ${separateKey.name} is set too`, "remove one of the two");
    const store = openStore(chain, password, "ssl.keystore.password");
    const setting = (keyPassword ?? password) === undefined ? "ssl.keystore.password" : "ssl.key.password";
    return chooseKeyPair(store, { passwords: [keyPassword, password], setting }, chain.name, nowMs);
  }
  if (location !== undefined && password !== undefined)
    throw needlessPassword("ssl.keystore.password", location, "remove it; the password of an encrypted key is ssl.key.password");
  const certificates = parseCertificates(findCertificates(chain), chain.name);
  const holder = separateKey ?? chain;
  if (holder.format !== "PEM")
    throw badCertificate(`${holder.name} is a ${holder.format} store, not a PEM key`, "name the store in ssl.keystore.location alone");
  const block = holder.blocks.find(({ label }) => label.endsWith("PRIVATE KEY"));
  if (block === undefined) {
    const remedy = `name the key's file in ${ofKey.ofFile}. A key is a block from -----BEGIN PRIVATE KEY----- to its -----END line`;
    throw badCertificate(`${holder.name} comes without a private key${describeBlocks(holder)}`, remedy);
  }
  const name = holder === chain ? chain.name : `${holder.name} and ${chain.name}`;
  const key = openPrivateKey(toDecrypter(block), { passwords: [keyPassword], setting: "ssl.key.password" }, holder.name);
  return pairUp(key, certificates, name);
}

function pairUp(key: KeyObject, certificates: readonly X509Certificate[], name: string): KeyPair {
  const own = certificates.find((certificate) => certificate.checkPrivateKey(key));
  if (own === undefined)
    throw badCertificate(`${name}: the private key belongs to another certificate`, "use the certificate that was issued for this key");
  return { key, own, issuers: certificates.filter((certificate) => certificate !== own) };
}

/**
 * Chooses one key from a key store that has several. Java chooses at each handshake, but this runtime accepts only one key. This function
 * takes the first usable key whose certificate is valid now and has not signed another key's certificate. That skips the certificate
 * authority's key, which some stores also hold.
 */
function chooseKeyPair({ keys }: KeyStore, passwords: KeyPasswords, name: string, nowMs: number | undefined): KeyPair {
  const pairs: KeyPair[] = [];
  let firstTrouble: Trouble | undefined;
  for (const { decrypt, certificates } of keys) {
    try {
      pairs.push(keepOwnChain(pairUp(openPrivateKey(decrypt, passwords, name), parseCertificates(certificates, name), name)));
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      firstTrouble ??= error;
    }
  }
  const isOutdated = ({ own }: KeyPair): boolean =>
    nowMs !== undefined && (nowMs < Date.parse(own.validFrom) || nowMs > Date.parse(own.validTo));
  const isAuthority = ({ own }: KeyPair): boolean => pairs.some((other) => other.own.subject !== own.subject && hasIssued(own, other.own));
  const chosen = pairs.find((pair) => !isOutdated(pair) && !isAuthority(pair)) ?? pairs.find((pair) => !isAuthority(pair)) ?? pairs[0];
  if (chosen !== undefined) return chosen;
  throw firstTrouble ?? badCertificate(`${name} comes without a private key`, "name the key store here, not the trust store");
}

/** Leaves out the certificates of a store that are no part of this key's chain. */
function keepOwnChain({ key, own, issuers }: KeyPair): KeyPair {
  const chain = [own];
  for (const link of chain) {
    for (const issuer of issuers) {
      if (hasIssued(issuer, link) && !chain.some(({ raw }) => raw.equals(issuer.raw))) chain.push(issuer);
    }
  }
  return { key, own, issuers: chain.slice(1) };
}

function hasIssued(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return Boolean(certificate.checkIssued(issuer));
}

function findCertificates(content: PemContent): readonly string[] {
  const texts = content.blocks.filter(({ label }) => /^(X509 |TRUSTED )?CERTIFICATE$/.test(label)).map(({ text }) => text);
  if (texts.length > 0) return texts;
  const remedy = content.blocks.some(({ label }) => label === "PKCS7")
    ? "convert the bundle: openssl pkcs7 -print_certs -in OLD -out NEW"
    : "it needs a block from -----BEGIN CERTIFICATE----- to -----END CERTIFICATE-----";
  throw badCertificate(`${content.name} holds no certificate${describeBlocks(content)}`, remedy);
}

function describeBlocks({ blocks }: PemContent): string {
  const labels = new Set(blocks.map(({ label }) => label));
  return labels.size === 0 ? " (its PEM block has no -----END line)" : ` (it has only: ${[...labels].join(", ")})`;
}

function parseCertificates(texts: readonly string[], name: string): readonly X509Certificate[] {
  return texts.map((text, index) => {
    try {
      return new X509Certificate(text);
    } catch (error) {
      const message = `${name}: certificate ${index + 1} of ${texts.length} cannot be read: ${messageOf(error)}`;
      throw badCertificate(message, "replace the file", error);
    }
  });
}

function joinCertificates(certificates: readonly X509Certificate[]): string {
  return certificates.map((certificate) => certificate.toString().trim()).join("\n");
}

function needlessPassword(setting: string, path: string, remedy: string): Trouble {
  return badCertificate(`${setting} is set, and ${path} is a PEM file, which has no password as a whole`, remedy);
}
