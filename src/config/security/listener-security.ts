/**
 * Reads how a listener authenticates its clients, from Kafka's `ssl.*` and `sasl.*` settings. A listener's own settings
 * (`listener.name.NAME.`) override the general ones.
 */

import type { TlsVersion } from "../../base/transport.ts";
import { SETTINGS } from "../settings.ts";
import { badValue, splitList } from "../values.ts";
import { parseCipherSuites } from "./cipher-suites.ts";
import { readSasl, type SaslConfig } from "./sasl-settings.ts";
import type { SettingReader } from "./setting-reader.ts";
import { type FindStoreSetting, readKeystore, readTruststore, type StoresConfig } from "./store-settings.ts";

export type SecurityProtocol = "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL";

export interface ListenerSecurity {
  /** The TLS settings. Undefined if the listener's protocol is SASL_PLAINTEXT. */
  readonly tls?: TlsConfig | undefined;
  /** The SASL settings. Undefined if the listener's protocol is SSL. */
  readonly sasl?: SaslConfig | undefined;
  /** The setting `ssl.principal.mapping.rules`, which maps the name in a client certificate to a user. */
  readonly principalRules: string;
}

/**
 * A listener's TLS settings. Its certificates and keys come from files, or from PEM text in the settings. The object holds secrets, so
 * never log or store it.
 */
export interface TlsConfig extends StoresConfig {
  readonly clientAuth: "none" | "requested" | "required";
  readonly minVersion: TlsVersion;
  readonly maxVersion: TlsVersion;
  /** The cipher suites in OpenSSL's names. Undefined selects the runtime's defaults. */
  readonly ciphers: string | undefined;
}

/**
 * Reads a listener's TLS and SASL settings. Returns undefined for PLAINTEXT. Throws the error "config-bad-value" if a setting is invalid.
 */
export function readListenerSecurity(protocol: SecurityProtocol, settings: SettingReader): ListenerSecurity | undefined {
  if (protocol === "PLAINTEXT") return undefined;
  return {
    ...(protocol.endsWith("SSL") ? { tls: readTls(settings, protocol === "SSL") } : {}),
    ...(protocol.startsWith("SASL") ? { sasl: readSasl(settings) } : {}),
    principalRules: settings.find("ssl.principal.mapping.rules") ?? "DEFAULT",
  };
}

/**
 * Reads a listener's TLS settings. `isLogin` is true if its clients authenticate with certificates. Otherwise the general `ssl.client.auth`
 * is ignored, and only the listener's own counts, as in Kafka (KIP-684).
 */
export function readTls(settings: SettingReader, isLogin: boolean): TlsConfig {
  // A setting with an empty value counts as not set.
  const find = (key: string): string | undefined => settings.find(key) || undefined;
  const suites = parseCipherSuites(find("ssl.cipher.suites") ?? "", settings.sourceOf("ssl.cipher.suites"));
  const clientAuth = isLogin || settings.isOwn("ssl.client.auth") ? find("ssl.client.auth") : "none";
  return {
    keystore: readKeystore(findOfListener(settings, KEYSTORE_SOURCES)),
    truststore: readTruststore(findOfListener(settings, TRUSTSTORE_SOURCES)),
    clientAuth: clientAuth as TlsConfig["clientAuth"],
    ...boundVersions(settings, suites.versions),
    ciphers: suites.ciphers,
  };
}

const KEYSTORE_SOURCES = ["ssl.keystore.location", "ssl.certificate.location", "ssl.keystore.certificate.chain"];
const TRUSTSTORE_SOURCES = ["ssl.truststore.location", "ssl.ca.location", "ssl.truststore.certificates"];

/**
 * Returns the function that looks up one part of a listener's key store or trust store, such as its password. A part may have several
 * alternative setting names. The listener's own setting under any of these names wins over the general one.
 *
 * General Kafka settings are inherited one by one, as in Kafka. But a listener that names its own store (by one of `sources`) does not
 * inherit the settings that only Weir has, such as `ssl.keystore.key.location`. The general key file would not match its certificate.
 */
function findOfListener(settings: SettingReader, sources: readonly string[]): FindStoreSetting {
  const hasOwnStore = sources.some((name) => settings.isOwn(name) && settings.find(name) !== "");
  const isInherited = (name: string): boolean => SETTINGS.has(name) && (!hasOwnStore || SETTINGS.get(name)?.origin !== "weir");
  return (names) => {
    const own = names.filter((name) => settings.isOwn(name));
    const [first, second] = (own.length > 0 ? own : names.filter(isInherited))
      .map((name) => ({ name, value: settings.find(name) ?? "" }))
      .filter(({ value }) => value !== "");
    if (first === undefined || second === undefined || second.value === first.value) return first;
    throw badValue(second.name, "[hidden]", `removed, because ${first.name} names another file`, settings.sourceOf(second.name));
  };
}

const SERVED_VERSIONS: readonly TlsVersion[] = ["TLSv1.2", "TLSv1.3"];
/** Java's names of the obsolete SSL and TLS versions. They are accepted in `ssl.enabled.protocols`, but never enabled. */
const OLD_VERSIONS: ReadonlySet<string> = new Set(["SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.1"]);

/**
 * Returns the lowest and highest TLS version that a listener accepts. They come from `ssl.enabled.protocols`, limited by `ssl.protocol` as
 * in Kafka, and by the versions for which cipher suites are configured (`ofSuites`).
 */
function boundVersions(settings: SettingReader, ofSuites: readonly TlsVersion[]): Pick<TlsConfig, "minVersion" | "maxVersion"> {
  const key = "ssl.enabled.protocols";
  const text = settings.find(key) ?? "";
  const named = splitList(text);
  const isServed = (version: TlsVersion): boolean => named.length === 0 || named.includes(version);
  const known = named.every((name) => OLD_VERSIONS.has(name) || SERVED_VERSIONS.some((version) => version === name));
  const enabled = SERVED_VERSIONS.filter(isServed);
  if (!known || enabled.length === 0) throw badValue(key, text, `a list of ${SERVED_VERSIONS.join(", ")}`, settings.sourceOf(key));
  const newest = settings.find("ssl.protocol") === "TLSv1.2" ? "TLSv1.2" : "TLSv1.3";
  const left = enabled.filter((version) => version <= newest && ofSuites.includes(version));
  const [minVersion, maxVersion] = [left[0], left.at(-1)];
  if (minVersion === undefined || maxVersion === undefined) {
    const rest = "a list with a version that ssl.protocol and ssl.cipher.suites allow";
    throw badValue(key, enabled.join(","), rest, settings.sourceOf(key));
  }
  return { minVersion, maxVersion };
}
