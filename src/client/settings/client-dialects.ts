/**
 * Other spellings of authentication settings: librdkafka's names, and the section KafkaClient of Java's JAAS file. They are translated into
 * the settings of Kafka's Java client, which win where both are given. `client-tls.ts` knows librdkafka's names for TLS.
 */

import { usage } from "../../base/trouble.ts";
import { JAAS_FORM, PLAIN_MODULE } from "../../config/security/jaas-settings.ts";
import { parseJaasEntry, renderJaasEntry } from "../../config/security/jaas-syntax.ts";
import { JAAS_PROPERTY, JaasFile, readSystemProperties } from "../../config/security/java-options.ts";
import { KERBEROS_MODULE } from "../../config/security/kerberos-settings.ts";
import type { ProviderWorld } from "../../config/sources/providers.ts";

/** Returns the value of a client setting, and marks the setting as used. Settings that stay unused are named in a warning. */
export type Take = (key: string) => string | undefined;

const JAAS_KEY = "sasl.jaas.config";
const CLIENT_SECTION = "KafkaClient";
const SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule";
const OAUTH_MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
const MODULES: ReadonlyMap<string, string> = new Map([
  ["PLAIN", PLAIN_MODULE],
  ["OAUTHBEARER", OAUTH_MODULE],
  ["GSSAPI", KERBEROS_MODULE],
]);

const LIBRDKAFKA_NAMES: ReadonlyMap<string, string> = new Map([
  ["bootstrap.servers", "metadata.broker.list"],
  ["sasl.mechanism", "sasl.mechanisms"],
  ["sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"],
  ["sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"],
]);

/**
 * Wraps the settings reader `take`, so that it also finds a setting under librdkafka's name or in Java's JAAS file. The returned function
 * may throw an error with the code "usage" or "config-bad-jaas".
 */
export function withDialects(take: Take, world: ProviderWorld): Take {
  const takeEither: Take = (key) => {
    const other = LIBRDKAFKA_NAMES.get(key);
    return take(key) ?? (other === undefined ? undefined : take(other));
  };
  let mechanism: string | undefined;
  const takeMechanism = (): string | undefined => {
    mechanism ??= takeEither("sasl.mechanism");
    return mechanism;
  };
  return (key) => {
    if (key === "sasl.mechanism") return takeMechanism();
    return key === JAAS_KEY ? takeJaas(take, takeMechanism()?.toUpperCase(), world) : takeEither(key);
  };
}

function takeJaas(take: Take, mechanism: string | undefined, world: ProviderWorld): string | undefined {
  const isOAuth = mechanism === "OAUTHBEARER";
  const module = MODULES.get(mechanism ?? "GSSAPI") ?? SCRAM_MODULE;
  const text = take(JAAS_KEY);
  if (text) {
    const entry = parseJaasEntry(text);
    if ("mistake" in entry) throw usage(`${JAAS_KEY} is not a JAAS entry: ${entry.mistake}`, JAAS_FORM);
    return text;
  }
  if (mechanism === "GSSAPI") return readClientSection(module, world);
  if (isOAuth && take("sasl.oauthbearer.method")?.toLowerCase() === "default") {
    throw usage("sasl.oauthbearer.method=default makes unsigned tokens, which Weir does not accept", "set it to oidc");
  }
  const names = isOAuth
    ? { "https.ca.location": "ssl.truststore.location", "https.ca.pem": "ssl.truststore.certificates" }
    : { "sasl.username": "username", "sasl.password": "password" };
  const options = Object.entries(names)
    .map(([key, option]) => [option, take(key) ?? ""] as const)
    .filter(([, value]) => value !== "");
  if (!isOAuth && options.length === 1) throw usage("only one of sasl.username and sasl.password is set", "set both");
  if (options.length === 0) return readClientSection(module, world);
  return renderJaasEntry(mechanism === undefined ? SCRAM_MODULE : module, options);
}

function readClientSection(module: string, { environment, files }: ProviderWorld): string | undefined {
  const properties = readSystemProperties(environment);
  const location = properties.get(JAAS_PROPERTY);
  if (location === undefined) return undefined;
  const file = new JaasFile(location, properties, files);
  const entries = file.findSection(CLIENT_SECTION)?.entries ?? [];
  const entry = entries.find(({ loginModule }) => module.endsWith(`.${loginModule}`)) ?? entries[0];
  // OAuth and Kerberos need no JAAS entry, so a missing one is an error only for the other mechanisms.
  if (entry === undefined && module !== OAUTH_MODULE && module !== KERBEROS_MODULE) throw file.lacks(CLIENT_SECTION);
  return entry === undefined ? undefined : renderJaasEntry(entry.className, entry.options);
}
