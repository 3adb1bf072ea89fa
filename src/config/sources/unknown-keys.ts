/**
 * Decides which unknown configuration keys stop the broker from starting. Most do not, because Kafka's properties files contain keys of
 * plug-ins and of older versions, and other programs set variables with the same prefixes. A typo of a known key stops the start if it is
 * in a file. A typo of a setting that protects access or records does so in any source.
 */
import { mistake, type Trouble } from "../../base/trouble.ts";
import type { ListenerPlan } from "../security/listener-plan.ts";
import { isSecurityKey, SECURITY_SETTINGS } from "../security/security-settings.ts";
import { SETTINGS } from "../settings.ts";
import { findMistypedKey } from "./nearest-key.ts";

/** Patterns of unknown keys that can only be meant to restrict access, each with the real setting that does so. */
const MEANT_TO_GUARD: readonly (readonly [RegExp, string])[] = [
  [/^(acl\.?)?authori[sz](er|ation)(\.?(class|name|type|enabled?)|$)/i, "authorizer.class.name"],
  [/^super.?users?(.?list)?$/i, "super.users"],
  [/^allow.?every/i, "allow.everyone.if.no.acl.found"],
  [/^(ssl|tls)\.(.+\.)?client.?(cert(ificate)?\.)?auth/i, "ssl.client.auth"],
  [/^(ssl\.)?principal\..*(rule|mapp|builder)/i, "ssl.principal.mapping.rules"],
  [/^sasl\.(oauth(bearer)?\.)?(expected|valid|required)\.iss/i, "sasl.oauthbearer.expected.issuer"],
  [/^sasl\.(oauth(bearer)?\.)?(expected|valid|required)\.aud/i, "sasl.oauthbearer.expected.audience"],
];

/** Matches the prefixes that people put before a key by mistake. */
const WRONG_PREFIX = /^(?:(?:kafka|cfg|weir|broker|server)\.)+(.+)$/;
const WRONG_LISTENER_PREFIX = /^listeners?[._].*?\.((?:ssl|sasl)\.(?!ssl\.|sasl\.).+)$/i;

/**
 * Matches the unknown `ssl.*` and `sasl.*` keys that are safe to ignore: settings of clients, and those that Confluent's image writes into
 * its file or that tune its broker.
 */
const HARMLESS_KEY = [
  /^sasl\.(mechanisms?|username|password|(kerberos|login|server\.authn\.async)\..+)$/,
  /^sasl\.oauthbearer\.(client\..+|method|config|extensions|header\..+)$/,
  /^ssl\.(ca|certificate|key|endpoint)\./,
  /^ssl\..*\.(filename|credentials)$/,
];

/** Matches the settings whose defaults would put records on a local disk, or delete them sooner than the operator wants. */
const KEEPS_RECORDS = /^(wal|object\.store|log\.retention\.(ms|minutes|hours)|log\.cleanup\.policy|offsets\.retention\.minutes)$/;

const SWITCHED_OFF = /^(|false|no|none|off|0)$/i;

export interface UnknownKey {
  readonly key: string;
  readonly value: string;
  /** How an error message names the key: by its name and source, or by the name of the environment variable. */
  readonly subject: string;
  /** Whether the key comes from an environment variable. Such a variable may be meant for another program. */
  readonly isVariable: boolean;
}

/**
 * Throws Trouble "config-unknown-key" if an unknown key looks like a typo of a known setting. For an environment variable, only typos of
 * settings that protect access or records count.
 */
export function refuseMistypedKey({ key, value, subject, isVariable }: UnknownKey): void {
  // Ignoring this value would change the amounts and keys of records without an error (`console/rest-proxy/stored-mode.ts`).
  if (key === "rest.proxy.mode" && value.trim() === "weir-0.2")
    throw unknownKey(subject, "adapt the REST Proxy's producers as docs/upgrade.md describes, and then remove it");
  const near = findMistypedKey(key, SETTINGS.keys());
  if (near !== undefined && (!isVariable || (isGuardVariable(near) && value.trim() !== ""))) {
    // "mins" and "hrs" are nearest to "ms", with which the same number would delete all records.
    const hasOtherUnit = near === "log.retention.ms" && !/ms$/i.test(key);
    throw unknownKey(subject, `did you mean ${hasOtherUnit ? "log.retention.hours, log.retention.minutes or " : ""}${near}?`);
  }
  if (SWITCHED_OFF.test(value.trim()) && !/^allow/i.test(key)) return;
  // A shell line such as `export KAFKA_X=value` in a properties file is read as the key "export". Take the variable's name from the value.
  const name = key === "export" ? (value.split("=")[0] ?? "") : key;
  const meant = findMeantGuard(name) ?? findMeantGuard(name.toLowerCase().replaceAll("_", "."));
  if (meant !== undefined) throw unknownKey(subject, `did you mean ${meant}?`);
}

/**
 * Throws Trouble "config-unknown-key" for an unknown `ssl.*` or `sasl.*` key, unless it is known to be harmless. It is called only for a
 * broker that has TLS or SASL.
 */
export function refuseUnknownSecurityKey({ key, value, subject }: UnknownKey, { hasTls, hasSasl }: ListenerPlan): void {
  // `ssl.enabled` and `sasl.enabled` are not real settings. They are tolerated if the broker does have the TLS or SASL that they ask for.
  if ((hasTls && /^ssl\.enabled?$/.test(key)) || (hasSasl && /^sasl\.enabled?$/.test(key))) return;
  if (!/^(ssl|sasl)\./.test(key) || SWITCHED_OFF.test(value.trim()) || HARMLESS_KEY.some((pattern) => pattern.test(key))) return;
  throw unknownKey(subject, "it would not protect any listener: remove it, or look up its name in docs/configuration.md");
}

const isGuard = (key: string): boolean => isSecurityKey(key) && SECURITY_SETTINGS[key] !== "harmless";

/**
 * Returns whether the broker must refuse to start if an environment variable looks like a typo of this setting. That applies to
 * `KEEPS_RECORDS`, and to security settings other than passwords. A missing password leaves nothing unprotected, and config providers often read variables with similar
 * names.
 */
const isGuardVariable = (key: string): boolean => KEEPS_RECORDS.test(key) || (isGuard(key) && !key.endsWith(".password"));

function findMeantGuard(key: string): string | undefined {
  const ofListener = WRONG_LISTENER_PREFIX.exec(key)?.[1]?.toLowerCase();
  if (ofListener !== undefined && isGuard(ofListener)) return `listener.name.NAME.${ofListener}`;
  const bare = WRONG_PREFIX.exec(key)?.[1] ?? key;
  return MEANT_TO_GUARD.find(([pattern]) => pattern.test(bare))?.[1];
}

function unknownKey(subject: string, remedy: string): Trouble {
  return mistake("config-unknown-key", `${subject} is not a known setting`, remedy);
}
