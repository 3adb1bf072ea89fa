/** The TLS settings of `--command-config`, under the names of Kafka's Java client and of librdkafka. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { SystemClock } from "../../base/system/system-clock.ts";
import { isUsableCipherList } from "../../base/tls-options.ts";
import type { ClientTls } from "../../base/transport.ts";
import { usage } from "../../base/trouble.ts";
import { chooseClientSuites } from "../../config/security/cipher-suites.ts";
import {
  type FindStoreSetting,
  readKeystore,
  readTruststore,
  type StoresConfig,
  type TruststoreConfig,
} from "../../config/security/store-settings.ts";
import { splitList } from "../../config/values.ts";
import { loadIdentity, loadTrusted, type ReadFile } from "../../security/certificates.ts";

type Take = (key: string) => string | undefined;

/** Settings that only a Java client needs, and that are accepted and ignored. Weir detects the store type from the file's content. */
const NEEDLESS = ["ssl.truststore.type", "ssl.keystore.type"];

/**
 * Maps the prefix of a librdkafka setting, such as `ssl.ca` for `ssl.ca.location` and `ssl.ca.pem`, to the Java client's settings that take
 * precedence over it. `ssl.keystore.password` overrides `ssl.key`, because a key store that has a password contains its own private key.
 */
const REPLACED_BY: Readonly<Record<string, readonly string[]>> = {
  "ssl.ca": ["ssl.truststore.location", "ssl.truststore.certificates"],
  "ssl.certificate": ["ssl.keystore.location", "ssl.keystore.certificate.chain"],
  "ssl.key": ["ssl.keystore.key.location", "ssl.keystore.key", "ssl.keystore.password"],
};

/**
 * Parses a client's TLS settings, and loads its certificates. `take` returns a setting's value, and marks it as used. Throws the Trouble
 * "usage" or "tls-bad-certificate", whose message never contains a password.
 */
export function readClientTls(take: Take, readFile?: ReadFile): ClientTls {
  for (const key of NEEDLESS) take(key);
  if (take("ssl.crl.location"))
    throw usage("Weir's client does not support ssl.crl.location", "remove it, if revoked certificates of brokers may be accepted");
  const verify = readVerification(take);
  const { keystore, truststore } = readStores(take);
  const hasIdentity = (keystore.location ?? keystore.certificateChain ?? keystore.keyLocation ?? keystore.key) !== undefined;
  return {
    ca: loadAuthorities(truststore, readFile),
    ...(hasIdentity ? { identity: loadIdentity({ keystore }, readFile, new SystemClock().wallMs()) } : {}),
    verify,
    ...readHandshake(take),
  };
}

/**
 * Reads the key store and trust store. One properties file may serve both Java and librdkafka, and name each store twice. The Java settings
 * then win, and the caller's warning lists the unused librdkafka ones.
 */
function readStores(take: Take): StoresConfig {
  const taken = new Map<string, string | undefined>();
  const find = (name: string): string | undefined => {
    if (!taken.has(name)) taken.set(name, take(name) || undefined);
    return taken.get(name);
  };
  const isReplaced = (name: string): boolean => REPLACED_BY[name.replace(/\.(location|pem)$/, "")]?.some(find) === true;
  const findFirst: FindStoreSetting = (names) => {
    const name = names.find((each) => !isReplaced(each) && find(each) !== undefined);
    return name === undefined ? undefined : { name, value: find(name) ?? "" };
  };
  return { keystore: readKeystore(findFirst), truststore: readTruststore(findFirst) };
}

/**
 * Reads the TLS versions and cipher suites that the client offers. Versions before TLS 1.2 are never used. `ssl.protocol=TLSv1.2` turns TLS
 * 1.3 off, as in Java.
 */
function readHandshake(take: Take): Pick<ClientTls, "version" | "ciphers"> {
  const listed = take("ssl.enabled.protocols") || "TLSv1.2,TLSv1.3";
  const versions = take("ssl.protocol") === "TLSv1.2" ? (["TLSv1.2"] as const) : (["TLSv1.2", "TLSv1.3"] as const);
  const enabled = versions.filter((each) => splitList(listed).includes(each));
  if (enabled.length === 0) throw usage(`invalid client setting ssl.enabled.protocols=${listed}`, `list ${versions.join(" or ")}`);
  const { ciphers, versions: ofSuites } = chooseClientSuites(take("ssl.cipher.suites") ?? "");
  if (ciphers !== undefined && !isUsableCipherList(ciphers)) {
    throw usage("Weir's client cannot use the list in ssl.cipher.suites", "list suites by name, such as ECDHE-RSA-AES256-GCM-SHA384");
  }
  const [version, other] = enabled.filter((each) => ofSuites.includes(each));
  if (version === undefined) {
    throw usage(`ssl.cipher.suites has no usable suite for ${enabled.join(" or ")}`, "add suites, or change ssl.enabled.protocols");
  }
  return { ...(other === undefined ? { version } : {}), ...(ciphers === undefined ? {} : { ciphers }) };
}

function readVerification(take: Take): ClientTls["verify"] {
  const [algorithmKey, switchKey] = ["ssl.endpoint.identification.algorithm", "enable.ssl.certificate.verification"] as const;
  const algorithm = take(algorithmKey) ?? "https";
  // To turn off the host name check, Java uses an empty value, and librdkafka uses "none".
  if (!["", "none", "https"].includes(algorithm.toLowerCase()))
    throw usage(`invalid client setting ${algorithmKey}=${algorithm}`, "use https, or leave it empty to accept any host name");
  const isVerified = take(switchKey) || "true";
  if (/^(false|f|0)$/i.test(isVerified)) return "nothing";
  if (!/^(true|t|1)$/i.test(isVerified)) throw usage(`invalid client setting ${switchKey}=${isVerified}`, "use true or false");
  return algorithm.toLowerCase() === "https" ? "host" : "chain";
}

/**
 * Loads the certificate authorities that the client trusts, as PEM. Returns undefined if the system's authorities apply. librdkafka's
 * `ssl.ca.location` may also be a directory, or "probe" for the system's authorities.
 */
function loadAuthorities(truststore: TruststoreConfig, readFile: ReadFile = readFileSync): string | undefined {
  if (truststore.names?.location === undefined) return loadTrusted({ truststore }, readFile);
  if (truststore.location === "probe") return undefined;
  return loadTrusted({ truststore }, (path) => (isDirectory(path) ? readHashedCertificates(path) : readFile(path)));
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

/**
 * Reads the certificates in a directory of certificate authorities. As in OpenSSL, only the files with the hash names that `openssl rehash`
 * creates are used.
 */
function readHashedCertificates(directory: string): Uint8Array {
  const names = readdirSync(directory).filter((name) => /^[0-9a-f]{8}\.\d+$/.test(name));
  if (names.length === 0) throw new Error("it is a directory without the links that openssl rehash makes");
  return Buffer.concat(names.map((name) => readFileSync(join(directory, name))));
}
