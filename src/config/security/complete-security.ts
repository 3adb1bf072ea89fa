/**
 * Adds the security settings that Kafka gets from outside its properties: the variables of container images, and the JAAS file of Java's
 * options.
 */
import type { ConfigWarning } from "../config-warnings.ts";
import type { ConfigProviders, ProviderWorld } from "../sources/providers.ts";
import type { SetValue } from "../values.ts";
import { type ImageUser, ImageVariables } from "./image-variables.ts";
import { addJaasFile, IDLE_JAAS_WARNING } from "./jaas-settings.ts";
import { JAAS_PROPERTY, JaasFile, readSystemProperties, type SystemProperties } from "./java-options.ts";
import type { ListenerPlan } from "./listener-plan.ts";
import { ignoredSecurity } from "./security-settings.ts";

const MECHANISMS = "sasl.enabled.mechanisms";

export interface CompletedSecurity {
  readonly usedVariables: ReadonlySet<string>;
  readonly users: readonly ImageUser[];
  readonly warnings: readonly ConfigWarning[];
}

/**
 * Adds to `given` the security settings that come from a container image's variables and from the JAAS file. Throws Trouble
 * "config-security-ignored" or "config-bad-jaas".
 */
export function completeSecurity(
  given: Map<string, SetValue>,
  plan: ListenerPlan,
  { environment, files }: ProviderWorld,
  providers: ConfigProviders,
): CompletedSecurity {
  const image = new ImageVariables(given, { environment, files }, providers);
  image.refusePlaintext(plan);
  image.addFileVariables(plan);
  image.addTls(plan);
  const properties = readSystemProperties(plan.hasSasl || plan.hasTls ? image.readJavaEnvironment() : environment);
  if (plan.hasTls) refuseTlsProperties(properties, given);
  if (!plan.hasSasl) {
    const names = [
      ...(properties.has(JAAS_PROPERTY) ? [JAAS_PROPERTY] : []),
      ...["KAFKA_CLIENT_USERS", "KAFKA_CLIENT_USERS_FILE"].filter((variable) => environment[variable]),
    ];
    const warnings = [
      { message: "no listener has the protocol SASL_SSL or SASL_PLAINTEXT, so no client can authenticate as the users of", names },
    ];
    return { usedVariables: new Set([...image.used, ...names]), users: [], warnings };
  }
  image.addMechanisms();
  const location = properties.get(JAAS_PROPERTY) ?? image.findJaasFile();
  // Kafka's default, GSSAPI, cannot work without JAAS. SCRAM can, because its users are stored in the cluster.
  if (!given.has(MECHANISMS) && location === undefined && !given.keys().some((key) => key.endsWith("sasl.jaas.config")))
    given.set(MECHANISMS, { value: "SCRAM-SHA-256,SCRAM-SHA-512", source: "default" });
  const listeners = plan.listSaslListeners(given);
  if (listeners.some(({ mechanisms }) => mechanisms.includes("gssapi"))) refuseRealmProperty(properties);
  const names = location === undefined ? [] : addJaasFile(given, listeners, () => new JaasFile(location, properties, files));
  return { users: image.addUsers(listeners), usedVariables: image.used, warnings: [{ message: IDLE_JAAS_WARNING, names }] };
}

/**
 * Rejects the Java system property for the Kerberos realm, which Weir does not read. In Kafka it decides which realm's users the name rule
 * DEFAULT accepts.
 */
function refuseRealmProperty(properties: SystemProperties): void {
  const name = "java.security.krb5.realm";
  const set = properties.get(name);
  if (set === undefined) return;
  throw ignoredSecurity(
    `-D${name} (${set.source}) is a security setting that Weir does not support`,
    "set default_realm in krb5.conf instead",
  );
}

/**
 * Rejects the Java system properties that would make Kafka's TLS stricter, such as revocation checks. Weir does not apply them, so ignoring
 * them would admit more clients than the operator intends.
 */
function refuseTlsProperties(properties: SystemProperties, given: ReadonlyMap<string, SetValue>): void {
  const refuse = (name: string, remedy: string): never => {
    throw ignoredSecurity(`-D${name} (${properties.get(name)?.source}) is a security setting that Weir does not support`, remedy);
  };
  const isSet = (key: string, isMeant: (value: string) => boolean): boolean =>
    [...given].some(([name, { value }]) => name.endsWith(key) && isMeant(value.trim()));
  const revocation = "com.sun.net.ssl.checkRevocation";
  if (properties.get(revocation)?.value.toLowerCase() === "true" && isSet("ssl.client.auth", (value) => value !== "none")) {
    refuse(revocation, "Weir does not check whether a certificate is revoked: remove it, and deny revoked names with ACLs");
  }
  const replaced = { "jdk.tls.server.protocols": "ssl.enabled.protocols", "jdk.tls.server.cipherSuites": "ssl.cipher.suites" };
  for (const [name, key] of Object.entries(replaced)) {
    if (properties.has(name) && !isSet(key, (value) => value !== "")) refuse(name, `set ${key}`);
  }
}
