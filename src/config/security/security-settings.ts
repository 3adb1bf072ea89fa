/**
 * Decides how Weir treats each of Kafka's security settings. If an unsupported one is set, the broker refuses to start, because ignoring it
 * would leave the broker less protected than the operator thinks. `test/unit/config/security/security-settings.test.ts` checks that the
 * table is complete.
 */
import { mistake, type Trouble } from "../../base/trouble.ts";
import { findListenerSetting, listenerKeyOf, splitMechanism } from "../accept-limits.ts";
import { SETTINGS } from "../settings.ts";
import { findMistypedKey } from "../sources/nearest-key.ts";
import { type SetValue, splitList } from "../values.ts";
import type { ListenerPlan, PlannedListener } from "./listener-plan.ts";
import { SASL_MECHANISMS } from "./sasl-settings.ts";

interface Refusal {
  /** What to do instead. */
  readonly remedy: string;
  /** The values that are accepted because they change nothing in Weir. Kafka's default is always accepted too. */
  readonly harmless?: readonly string[];
}

/**
 * "obeyed" means that Weir applies the setting. "harmless" means that it restricts no client of this broker, so ignoring it weakens
 * nothing.
 */
type Treatment = "obeyed" | "harmless" | Refusal;

const OWN_CLASS = "remove it: Weir cannot load Java classes";

export const SECURITY_SETTINGS: Readonly<Record<string, Treatment>> = {
  // Only Kafka's own authorizers are supported. authorizer-settings.ts rejects any other class.
  "authorizer.class.name": "obeyed",
  "principal.builder.class": {
    remedy: `${OWN_CLASS}; ssl.principal.mapping.rules maps certificates to principals`,
    // This was the default before Kafka 1.0. It also takes the certificate's subject as the principal.
    harmless: ["org.apache.kafka.common.security.auth.DefaultPrincipalBuilder"],
  },
  "security.providers": { remedy: OWN_CLASS },
  "create.topic.policy.class.name": { remedy: `${OWN_CLASS}; ACLs (CREATE) decide who may create topics` },
  "alter.config.policy.class.name": { remedy: `${OWN_CLASS}; ACLs (ALTER_CONFIGS) decide who may change settings` },
  "client.quota.callback.class": { remedy: `${OWN_CLASS}; set client quotas with kafka-configs.sh` },
  // These two have no effect, because Weir's brokers always connect to each other by TLS, with certificates that they create themselves.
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
  // In Kafka this applies when a broker connects to other brokers, so it restricts no client.
  "ssl.endpoint.identification.algorithm": "harmless",
  // In Kafka, these two settings protect the connections between brokers. Weir's brokers use separate certificates for those connections.
  "ssl.allow.dn.changes": "harmless",
  "ssl.allow.san.changes": "harmless",

  "sasl.enabled.mechanisms": "obeyed",
  "sasl.jaas.config": "obeyed",
  "sasl.server.callback.handler.class": {
    remedy: `${OWN_CLASS}; users of SCRAM are kept in the cluster, and sasl.oauthbearer.jwks.endpoint.url has the keys for tokens`,
    harmless: [
      "oauthbearer.OAuthBearerValidatorCallbackHandler",
      "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
      "plain.internals.PlainServerCallbackHandler",
      "scram.internals.ScramServerCallbackHandler",
    ].map((name) => `org.apache.kafka.common.security.${name}`),
  },
  "sasl.server.max.receive.size": "obeyed",
  "sasl.kerberos.principal.to.local.rules": "obeyed",
  "sasl.kerberos.service.name": "obeyed",
  // These say how a broker renews its own Kerberos ticket. A Weir broker needs none.
  ...harmless("sasl.kerberos.", "kinit.cmd min.time.before.relogin"),
  ...harmless("sasl.kerberos.ticket.renew.", "jitter window.factor"),
  // The following Kafka settings say how a broker authenticates to other servers.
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
  // Scopes grant no permissions, as in Kafka.
  "sasl.oauthbearer.scope.claim.name": "harmless",
  "sasl.oauthbearer.sub.claim.name": "obeyed",
};

function harmless(prefix: string, names: string): Record<string, Treatment> {
  return Object.fromEntries(names.split(" ").map((name) => [`${prefix}${name}`, "harmless"]));
}

/**
 * The security settings that `SECURITY_SETTINGS` does not list: those of the authorizer, and those that define listeners and config
 * providers.
 */
const OTHER_SECURITY_KEYS = [
  "super.users",
  "allow.everyone.if.no.acl.found",
  "authorizer.log.only",
  "authorizer.groups.claims",
  "listener.security.protocol.map",
  "config.providers",
];

/** Returns whether the key is a known security setting, including listener-specific ones. */
export function isSecurityKey(name: string): boolean {
  const { key } = splitMechanism(listenerKeyOf(name) ?? name);
  return Object.hasOwn(SECURITY_SETTINGS, key) || OTHER_SECURITY_KEYS.includes(key);
}

export function ignoredSecurity(message: string, remedy: string): Trouble {
  return mistake("config-security-ignored", message, remedy);
}

/**
 * Throws Trouble "config-security-ignored" for the first security setting that Weir would not apply. `given` has all keys that are set,
 * including unknown ones.
 */
export function refuseIgnoredSecurity(given: ReadonlyMap<string, SetValue & { readonly shownKey?: string }>, plan: ListenerPlan): void {
  for (const [name, { value, source, shownKey = name }] of given) {
    if (value.trim() === "" || plan.isOfController(name)) continue;
    const remedy = name.startsWith("listener.name.")
      ? findListenerRemedy(name, value.trim(), plan, given)
      : findRefusal(name, value.trim());
    const subject = shownKey === name ? `${name} (${source})` : shownKey;
    if (remedy !== undefined) throw ignoredSecurity(`${subject} is a security setting that Weir does not support`, remedy);
  }
}

/** Matches a security-related word in the part of a key after the listener's name. */
const SECURITY_WORD = /(^|\.)(ssl|sasl|tls|jaas|auth|authorizer|principal|keystore|truststore|mechanisms?|reauth|security)(\.|$)/i;

function findListenerRemedy(name: string, value: string, plan: ListenerPlan, given: ReadonlyMap<string, SetValue>): string | undefined {
  const ofListener = listenerKeyOf(name) ?? "";
  const { mechanism, key } = splitMechanism(ofListener);
  const meant = findMistypedKey(key, Object.keys(SECURITY_SETTINGS));
  if (!isSecurityKey(key) && !SECURITY_WORD.test(ofListener) && meant === undefined) return undefined;
  const listener = plan.findOwner(name);
  if (listener === undefined) {
    return `no listener has this name; in settings of one listener the names are ${plan.opened.map((each) => each.name).join(", ")}`;
  }
  const mechanisms = SASL_MECHANISMS.map((each) => each.toLowerCase());
  if (mechanism !== undefined && !mechanisms.includes(mechanism)) {
    return `no mechanism has this name; in settings of one mechanism the names are ${mechanisms.join(", ")}`;
  }
  if (!isSecurityKey(key)) {
    if (meant !== undefined) return `did you mean ${meant}?`;
    return `${/^[\w.-]+$/.test(key) ? key : "it"} is not a known setting: remove it, or write listener.name.${listener.name}.SETTING`;
  }
  const treatment = SECURITY_SETTINGS[key];
  if (treatment === "harmless") return undefined;
  if (typeof treatment === "object") return findRefusal(key, value);
  if (findListenerSetting(name) === undefined || key === "sasl.server.max.receive.size") {
    const isInForce = value === (given.get(key)?.value.trim() ?? SETTINGS.get(key)?.default);
    return isInForce ? undefined : `it cannot differ between listeners: set ${key}`;
  }
  if (mechanism !== undefined && key === "sasl.enabled.mechanisms") return `set listener.name.${listener.name}.${key}`;
  return findProtocolRemedy(listener, key, value, given);
}

/**
 * Detects a listener-specific setting that asks for authentication, on a listener whose security protocol cannot provide it. Returns what
 * the operator should do, or undefined if there is no such conflict.
 */
function findProtocolRemedy(
  listener: PlannedListener,
  key: string,
  value: string,
  given: ReadonlyMap<string, SetValue>,
): string | undefined {
  const remedy = (lacking: string, protocol: string): string =>
    `the listener has no ${lacking}: give it the protocol ${protocol} in listener.security.protocol.map, or remove the setting`;
  if (listener.hasSasl) return undefined;
  if (key === "ssl.client.auth") return listener.hasTls || value === "none" ? undefined : remedy("TLS", "SSL");
  if (key !== "sasl.enabled.mechanisms" && key !== "sasl.jaas.config") return undefined;
  const clientAuth = given.get(`listener.name.${listener.name}.ssl.client.auth`) ?? given.get("ssl.client.auth");
  return listener.hasTls && clientAuth?.value.trim() === "required" ? undefined : remedy("SASL", "SASL_SSL");
}

function findRefusal(key: string, value: string): string | undefined {
  const treatment = Object.hasOwn(SECURITY_SETTINGS, key) ? SECURITY_SETTINGS[key] : undefined;
  if (treatment === undefined || typeof treatment === "string") return undefined;
  const setting = SETTINGS.get(key);
  const byDefault = splitList(setting?.kafkaDefault ?? setting?.default ?? "");
  return [...byDefault, ...(treatment.harmless ?? [])].includes(value) ? undefined : treatment.remedy;
}
