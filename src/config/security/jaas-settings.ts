/**
 * Reads the JAAS entries of listeners. As in Kafka, `listener.name.NAME.MECHANISM.sasl.jaas.config` comes first, then the section
 * `NAME.KafkaServer` of the JAAS file, then `KafkaServer`. Weir takes the users of PLAIN, the trust store of OAUTHBEARER and the keytab of
 * GSSAPI from them. The broker refuses to start if it would have to ignore an entry's users or restrictions.
 */

import { Trouble } from "../../base/trouble.ts";
import { SETTINGS } from "../settings.ts";
import type { SetValue } from "../values.ts";
import { type JaasEntry, parseJaasEntry, renderJaasEntry } from "./jaas-syntax.ts";
import { badJaas, JAAS_PROPERTY, type JaasFile } from "./java-options.ts";
import { hasOnlyKerberosOptions, isKerberosEntry, KERBEROS_MODULE } from "./kerberos-settings.ts";
import type { SaslListener } from "./listener-plan.ts";
import { ignoredSecurity } from "./security-settings.ts";

export const USER_OPTION = "user_";
export const PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule";
const OAUTH_MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
const JAAS_KEY = "sasl.jaas.config";
const SERVER_SECTION = "KafkaServer";
const KAFKA_MODULE = /^(org\.apache\.kafka\.[\w.]+\.)?(Plain|Scram|OAuthBearer)LoginModule$/;

export const jaasKeyOf = (listener: string, mechanism: string): string => `listener.name.${listener}.${mechanism}.${JAAS_KEY}`;

const hasUsers = ({ options }: JaasEntry): boolean => [...options.keys()].some((name) => name.startsWith(USER_OPTION));

export const IDLE_JAAS_WARNING =
  "these JAAS entries are not used, or only in part: Weir reads user_NAME for PLAIN and ssl.truststore.* for OAUTHBEARER, " +
  "keyTab and principal for GSSAPI, and users of SCRAM come from --add-scram";

const sectionsOf = (listener: string): readonly string[] => [`${listener}.${SERVER_SECTION}`, SERVER_SECTION];

/**
 * Adds entries from the JAAS file to the settings (`given`), for the mechanisms that have no `sasl.jaas.config` of their own. Returns the
 * parts of the file that have no effect. Throws the error "config-bad-jaas" or "config-security-ignored".
 */
export function addJaasFile(given: Map<string, SetValue>, listeners: readonly SaslListener[], openFile: () => JaasFile): readonly string[] {
  const known = listeners.flatMap(({ name }) => sectionsOf(name));
  const idle = listeners.flatMap(({ name, mechanisms }) => {
    const lacking = mechanisms.filter((mechanism) => (given.get(jaasKeyOf(name, mechanism))?.value.trim() ?? "") === "");
    try {
      return lacking.length === 0 ? [] : addSection(given, { name, mechanisms: lacking }, openFile(), known);
    } catch (error) {
      // If only SCRAM mechanisms lack a JAAS entry, an error in the JAAS file is just a warning. SCRAM reads nothing from that file.
      if (error instanceof Trouble && lacking.every((mechanism) => mechanism.startsWith("scram"))) return [error.message];
      throw error;
    }
  });
  return [...new Set(idle)];
}

/**
 * Copies one listener's section of the JAAS file into the settings (`given`). Returns descriptions of the entries that have no effect.
 * `known` lists the section names of all listeners.
 */
function addSection(given: Map<string, SetValue>, { name, mechanisms }: SaslListener, file: JaasFile, known: readonly string[]): string[] {
  const section = file.findSection(...sectionsOf(name));
  const isMisnamed = (other: string, entry: JaasEntry): boolean =>
    known.some((each) => each.toLowerCase() === other.toLowerCase()) ||
    (section === undefined && entry.loginModule === "PlainLoginModule" && hasUsers(entry) && !/^(Kafka)?Client$|^Server$/.test(other));
  if (file.hasElsewhere(known, isMisnamed)) throw file.lacks(...sectionsOf(name).slice(0, section === undefined ? 2 : 1));
  if (section === undefined) return [`the file of ${JAAS_PROPERTY} (no section ${sectionsOf(name).join(" or ")})`];
  for (const entry of section.entries) refuseUnknownModule(entry, `the ${section.source}`);
  for (const [mechanism, className] of Object.entries({ plain: PLAIN_MODULE, oauthbearer: OAUTH_MODULE, gssapi: KERBEROS_MODULE })) {
    const entries = section.entries.filter(({ loginModule }) => className.endsWith(`.${loginModule}`));
    if (entries.length === 0 || !mechanisms.includes(mechanism)) continue;
    // If several entries have the same option, the first wins.
    const options = new Map(entries.toReversed().flatMap((entry) => [...entry.options]));
    given.set(jaasKeyOf(name, mechanism), { value: renderJaasEntry(className, options), source: section.source });
  }
  const isIdle = (entry: JaasEntry): boolean =>
    hasUsers(entry) && (entry.loginModule !== "PlainLoginModule" || !mechanisms.includes("plain"));
  return section.entries.some(isIdle) ? [`${section.source} for listener ${name}`] : [];
}

/**
 * Validates all `sasl.jaas.config` settings, and returns the keys of those that Weir can safely ignore in whole or in part. Throws the
 * error "config-bad-jaas" for an invalid entry, and "config-security-ignored" if ignoring an entry would weaken security.
 */
export function checkJaasEntries(given: ReadonlyMap<string, SetValue>, listeners: readonly SaslListener[]): readonly string[] {
  const idle: string[] = [];
  for (const [key, { value, source }] of given) {
    const [isJaas, name, mechanism] = /^(?:listener\.name\.([^.]+)\.)?(?:([^.]+)\.)?sasl\.jaas\.config$/.exec(key) ?? [];
    if (isJaas === undefined || value.trim() === "") continue;
    const where = `${key} (${source})`;
    const concerned = listeners.filter((listener) => name === undefined || listener.name === name);
    const isInForce = name !== undefined && concerned.some(({ mechanisms }) => mechanisms.includes(mechanism ?? ""));
    if (name === undefined || mechanism === undefined) refuseMisplacedEntry(where, value, concerned, given);
    if (!isInForce || !checkEntry(where, value, mechanism ?? "")) idle.push(key);
  }
  return idle;
}

/** Validates the JAAS entry of one SASL mechanism. Returns false if Weir ignores a part of it. Throws if it cannot be accepted. */
function checkEntry(where: string, text: string, mechanism: string): boolean {
  const entry = parseJaasEntry(text);
  const isScram = mechanism.startsWith("scram");
  if ("mistake" in entry) {
    if (isScram) return false;
    throw badJaas(`${where} is not a JAAS entry: ${entry.mistake}`, JAAS_FORM);
  }
  refuseUnknownModule(entry, where);
  if (isScram) return !hasUsers(entry);
  if (mechanism === "gssapi") return hasOnlyKerberosOptions(entry);
  if (mechanism === "oauthbearer") {
    refuseTokenOptions(entry, where);
    return true;
  }
  if (entry.loginModule !== "PlainLoginModule" && hasUsers(entry)) {
    throw badJaas(`${where} lists users for ${entry.loginModule}, which has none`, `use the login module ${PLAIN_MODULE}`);
  }
  return [...entry.options.keys()].every((option) => /^(user_.+|username|password|serviceName)$/s.test(option));
}

export const JAAS_FORM =
  'write CLASS required OPTION="VALUE" ...; and in a properties file end every line but the last with a backslash. ' +
  'Write comments as /* ... */, because // hides all that follows, and write " and \\ in a value as \\" and \\\\';

function refuseUnknownModule(entry: JaasEntry, where: string): void {
  const { className } = entry;
  if (KAFKA_MODULE.test(className) || isKerberosEntry(entry)) return;
  const shown = /^[\w.$]*Module$/.test(className) ? `the login module ${className}` : "a login module";
  const remedy =
    "Weir cannot load Java classes: use Kafka's PlainLoginModule, ScramLoginModule or OAuthBearerLoginModule, or Krb5LoginModule";
  throw ignoredSecurity(`${where} has ${shown} that Weir cannot run`, remedy);
}

/**
 * Rejects a `sasl.jaas.config` that is set without the prefix `listener.name.NAME.MECHANISM.`, because Kafka would ignore it. It is
 * rejected only if it has users or OAuth options, and a listener with that mechanism has no entry of its own.
 */
function refuseMisplacedEntry(where: string, text: string, listeners: readonly SaslListener[], given: ReadonlyMap<string, SetValue>): void {
  const entry = parseJaasEntry(text);
  const options = "mistake" in entry || entry.loginModule !== "OAuthBearerLoginModule" ? [] : [...entry.options.keys()];
  const meant = /PlainLoginModule.*\buser_/s.test(text) ? "plain" : options.every(isHarmlessTokenOption) ? undefined : "oauthbearer";
  if (meant === undefined) return;
  const lacking = listeners.find(({ name, mechanisms }) => mechanisms.includes(meant) && !given.has(jaasKeyOf(name, meant)));
  if (lacking === undefined) return;
  throw ignoredSecurity(`${where} is not the entry of one mechanism of one listener`, `set it as ${jaasKeyOf(lacking.name, meant)}`);
}

/**
 * Matches the JAAS options with which a broker would obtain an OAuth token for itself. It covers both Kafka's and Strimzi's names for them.
 */
const LOGIN_OPTION =
  /^(clientId|clientSecret|scope|debug|serviceName|extension_.+|unsecuredLogin.+|oauth\.(client\..+|token\.endpoint\.uri|scope|audience))$/;

const isHarmlessTokenOption = (option: string): boolean => LOGIN_OPTION.test(option) || (option.startsWith("ssl.") && SETTINGS.has(option));

/**
 * Pairs of a pattern and a remedy, for the JAAS options that restrict OAuth tokens and that Weir does not support. The remedy names the
 * setting to use instead.
 */
const TOKEN_SETTINGS: readonly (readonly [RegExp, string])[] = [
  [/issuer/i, "set sasl.oauthbearer.expected.issuer"],
  [/audience/i, "set sasl.oauthbearer.expected.audience"],
  [/jwks|publicKey/i, "set sasl.oauthbearer.jwks.endpoint.url"],
  [/principalClaim|username\.claim|sub\.claim/i, "set sasl.oauthbearer.sub.claim.name"],
  [/groups\.claim/i, "set authorizer.groups.claims"],
  [/skew/i, "set sasl.oauthbearer.clock.skew.seconds"],
  [/truststore/i, "use the option ssl.truststore.location"],
];

function refuseTokenOptions({ options }: JaasEntry, where: string): void {
  const option = [...options.keys()].find((name) => !isHarmlessTokenOption(name));
  if (option === undefined) return;
  const shown = /^[a-z][A-Za-z._]*$/.test(option) ? `the option ${option}` : "an option";
  const instead =
    TOKEN_SETTINGS.find(([pattern]) => pattern.test(option))?.[1] ??
    "restrict tokens with sasl.oauthbearer.expected.audience, and their users with ACLs";
  throw ignoredSecurity(`${where} has ${shown}, which Weir does not support`, `remove it and ${instead}`);
}
