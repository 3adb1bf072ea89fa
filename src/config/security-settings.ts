/**
 * What is done with each of Kafka's security settings. One that is set and would not be obeyed stops the start: an ignored one leaves a door open that
 * the operator takes for closed. `test/unit/config/security-settings.test.ts` keeps the table complete.
 */
import { Trouble } from "../base/trouble.ts";
import { listenerKeyOf, splitMechanism } from "./accept-limits.ts";
import type { SetValue } from "./load-config.ts";
import { findMistypedKey } from "./nearest-key.ts";
import { SASL_MECHANISMS } from "./sasl-settings.ts";
import { SETTINGS } from "./settings.ts";
import { splitList } from "./values.ts";

interface Refusal {
  /** What to do instead. */
  readonly remedy: string;
  /** Values that change nothing here, in addition to Kafka's default. */
  readonly harmless?: readonly string[];
}

/** "obeyed"; or "harmless": it restricts no client of this broker, and so opens nothing when it is ignored. */
type Treatment = "obeyed" | "harmless" | Refusal;

const OWN_CLASS = "remove it: Weir cannot load Java classes";

export const SECURITY_SETTINGS: Readonly<Record<string, Treatment>> = {
  // Other classes are refused by authorizer-settings.ts.
  "authorizer.class.name": "obeyed",
  "principal.builder.class": { remedy: `${OWN_CLASS}; ssl.principal.mapping.rules makes names from certificates` },
  "security.providers": { remedy: OWN_CLASS },
  // Brokers reach each other by TLS with certificates of their own, whatever these say.
  "security.inter.broker.protocol": "harmless",
  "inter.broker.listener.name": "harmless",
  "connections.max.reauth.ms": "obeyed",
  "delegation.token.expiry.check.interval.ms": "obeyed",
  "delegation.token.expiry.time.ms": "obeyed",
  "delegation.token.max.lifetime.ms": "obeyed",
  "delegation.token.secret.key": "obeyed",

  "ssl.ca.location": "obeyed",
  "ssl.certificate.location": "obeyed",
  "ssl.cipher.suites": "obeyed",
  "ssl.client.auth": "obeyed",
  "ssl.enabled.protocols": "obeyed",
  "ssl.engine.factory.class": { remedy: `${OWN_CLASS}; ssl.keystore.location and ssl.truststore.location take JKS, PKCS12 and PEM files` },
  "ssl.key.location": "obeyed",
  "ssl.key.password": "obeyed",
  "ssl.keystore.certificate.chain": "obeyed",
  "ssl.keystore.key": "obeyed",
  "ssl.keystore.key.location": "obeyed",
  "ssl.keystore.location": "obeyed",
  "ssl.keystore.password": "obeyed",
  "ssl.keystore.type": "obeyed",
  "ssl.principal.mapping.rules": "obeyed",
  "ssl.protocol": "obeyed",
  "ssl.provider": { remedy: "remove it: Weir uses the TLS library that it contains" },
  "ssl.truststore.certificates": "obeyed",
  "ssl.truststore.location": "obeyed",
  "ssl.truststore.password": "obeyed",
  "ssl.truststore.type": "obeyed",
  "ssl.trustmanager.algorithm": { remedy: "remove it: Weir checks certificates as PKIX does", harmless: ["SunX509"] },
  "ssl.keymanager.algorithm": "harmless",
  "ssl.secure.random.implementation": "harmless",
  // Of a broker as a client of others.
  "ssl.endpoint.identification.algorithm": "harmless",
  // They guard the connections between brokers, which have other certificates here.
  "ssl.allow.dn.changes": "harmless",
  "ssl.allow.san.changes": "harmless",

  "sasl.enabled.mechanisms": "obeyed",
  "sasl.jaas.config": "obeyed",
  "sasl.server.callback.handler.class": {
    remedy: `${OWN_CLASS}; users of SCRAM are kept in the cluster, and sasl.oauthbearer.jwks.endpoint.url has the keys for tokens`,
    harmless: ["", "secured."].map((part) => `org.apache.kafka.common.security.oauthbearer.${part}OAuthBearerValidatorCallbackHandler`),
  },
  "sasl.server.max.receive.size": "obeyed",
  // Kerberos is not served, and a listener that asks for it does not open.
  ...harmless("sasl.kerberos.", "kinit.cmd min.time.before.relogin principal.to.local.rules service.name"),
  ...harmless("sasl.kerberos.ticket.renew.", "jitter window.factor"),
  // How a broker logs in elsewhere.
  ...harmless("sasl.", "client.callback.handler.class mechanism.controller.protocol mechanism.inter.broker.protocol"),
  ...harmless("sasl.login.", "callback.handler.class class connect.timeout.ms read.timeout.ms retry.backoff.max.ms retry.backoff.ms"),
  ...harmless("sasl.login.refresh.", "buffer.seconds min.period.seconds window.factor window.jitter"),
  ...harmless("sasl.oauthbearer.assertion.", "algorithm file private.key.file private.key.passphrase template.file"),
  ...harmless("sasl.oauthbearer.assertion.claim.", "aud exp.seconds iss jti.include nbf.seconds sub"),
  ...harmless("sasl.oauthbearer.", "client.credentials.client.id client.credentials.client.secret jwt.retriever.class"),
  ...harmless("sasl.oauthbearer.", "scope token.endpoint.url"),
  "sasl.oauthbearer.allow.unverified.audience": "obeyed",
  "sasl.oauthbearer.allow.unverified.issuer": "obeyed",
  "sasl.oauthbearer.clock.skew.seconds": "obeyed",
  "sasl.oauthbearer.expected.audience": "obeyed",
  "sasl.oauthbearer.expected.issuer": "obeyed",
  "sasl.oauthbearer.jwks.endpoint.refresh.ms": "obeyed",
  "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": "obeyed",
  "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": "obeyed",
  "sasl.oauthbearer.jwks.endpoint.url": "obeyed",
  "sasl.oauthbearer.jwt.validator.class": {
    remedy: OWN_CLASS,
    harmless: ["org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator"],
  },
  // Scopes give no rights, in Kafka neither.
  "sasl.oauthbearer.scope.claim.name": "harmless",
  "sasl.oauthbearer.sub.claim.name": "obeyed",
};

function harmless(prefix: string, names: string): Record<string, Treatment> {
  return Object.fromEntries(names.split(" ").map((name) => [`${prefix}${name}`, "harmless"]));
}

/** Listener names as they stand in `listeners`. */
export interface ListenerNames {
  readonly opened: readonly string[];
  /** Of Kafka's quorum: their settings are without effect because the listeners are. */
  readonly skipped: readonly string[];
}

/** Throws Trouble "config-security-ignored" for the first setting that would not be obeyed. `given`: all keys that are set, known or not. */
export function refuseIgnoredSecurity(given: ReadonlyMap<string, SetValue>, listeners: ListenerNames): void {
  for (const [name, { value, source }] of given) {
    if (value.trim() === "") continue;
    const remedy = findRemedy(name, value.trim(), listeners);
    if (remedy === undefined) continue;
    throw new Trouble({
      code: "config-security-ignored",
      message: `${name} (${source}) is a security setting that Weir cannot obey`,
      remedy,
      retryable: false,
      exitCode: 2,
    });
  }
}

const SECURITY_PREFIX = /^(ssl|sasl)\./;

function findRemedy(name: string, value: string, listeners: ListenerNames): string | undefined {
  const ofListener = listenerKeyOf(name);
  if (ofListener === undefined) return findRefusal(name, value);
  const { mechanism, key } = splitMechanism(ofListener);
  if (SECURITY_SETTINGS[key] === undefined && !SECURITY_PREFIX.test(key)) return undefined;
  const listener = name.slice("listener.name.".length, -ofListener.length - 1);
  const lowerCase = (names: readonly string[]): string[] => names.map((each) => each.toLowerCase());
  if (lowerCase(listeners.skipped).includes(listener)) return undefined;
  if (!lowerCase(listeners.opened).includes(listener))
    return `no listener has this name; in settings of one listener the names are ${lowerCase(listeners.opened).join(", ")}`;
  const mechanisms = [...SASL_MECHANISMS, "GSSAPI"].map((each) => each.toLowerCase());
  if (mechanism !== undefined && !mechanisms.includes(mechanism)) {
    return `no mechanism has this name; in settings of one mechanism the names are ${mechanisms.join(", ")}`;
  }
  if (SECURITY_SETTINGS[key] !== undefined) return findRefusal(key, value);
  const meant = findMistypedKey(key, Object.keys(SECURITY_SETTINGS));
  return meant === undefined ? `${key} is not a known setting: remove it` : `did you mean ${meant}?`;
}

function findRefusal(key: string, value: string): string | undefined {
  const treatment = SECURITY_SETTINGS[key];
  if (treatment === undefined || typeof treatment === "string") return undefined;
  const setting = SETTINGS.get(key);
  const byDefault = splitList(setting?.kafkaDefault ?? setting?.default ?? "");
  return [...byDefault, ...(treatment.harmless ?? [])].includes(value) ? undefined : treatment.remedy;
}
