/**
 * Reads the SASL settings of a listener: `sasl.enabled.mechanisms`, `connections.max.reauth.ms`, and the settings of each mechanism. As in
 * Kafka, a mechanism's setting is first looked up as `listener.name.NAME.MECHANISM.KEY`.
 */

import { badValue, splitList } from "../values.ts";
import { type KerberosConfig, readKerberos } from "./kerberos-settings.ts";
import { type OAuthConfig, readOAuth } from "./oauth-settings.ts";
import type { SettingReader } from "./setting-reader.ts";

export const SASL_MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"] as const;

export interface SaslConfig {
  readonly mechanisms: readonly string[];
  /** The maximum session lifetime by mechanism. With 0, a session lasts as long as the connection, or as the client's token. */
  readonly maxSessionMs: Readonly<Record<string, number>>;
  /** The listener's JAAS entry for PLAIN, or "" if it has none. It contains passwords, and must never be logged or stored. */
  readonly plainJaas: string;
  /** The OAuth settings. They are present only if OAUTHBEARER is enabled. */
  readonly oauth?: OAuthConfig;
  /** The Kerberos settings. They are present only if GSSAPI is enabled. */
  readonly kerberos?: KerberosConfig;
}

/** Reads a listener's SASL settings. Throws the error "config-bad-value" or "config-bad-jaas" if they are invalid. */
export function readSasl(settings: SettingReader): SaslConfig {
  const key = "sasl.enabled.mechanisms";
  const text = settings.find(key) ?? "";
  const mechanisms = splitList(text).map((mechanism) => mechanism.toUpperCase());
  if (mechanisms.length === 0 || mechanisms.some((mechanism) => !SASL_MECHANISMS.some((served) => served === mechanism))) {
    throw badValue(key, text, `set for a listener with SASL, to a list of ${SASL_MECHANISMS.join(", ")}`, settings.sourceOf(key));
  }
  const kerberosJaas = findJaas(settings, "GSSAPI").trim();
  if (mechanisms.includes("GSSAPI") && kerberosJaas === "") {
    // GSSAPI is enabled but not configured. It is Kafka's default, so the operator may only have forgotten to set
    // `sasl.enabled.mechanisms`. The error therefore lists all mechanisms.
    const entry = `listener.name.${settings.listener.toLowerCase()}.gssapi.sasl.jaas.config or in the section KafkaServer of a JAAS file`;
    const expected = `set for a listener with SASL, to a list of ${SASL_MECHANISMS.join(", ")}. GSSAPI needs a Krb5LoginModule in ${entry}`;
    throw badValue(key, text, expected, settings.sourceOf(key));
  }
  const getMaxSessionMs = (mechanism: string): number => Number(ofMechanism(settings, mechanism).find("connections.max.reauth.ms") ?? 0);
  return {
    mechanisms,
    maxSessionMs: Object.fromEntries(mechanisms.map((mechanism) => [mechanism, getMaxSessionMs(mechanism)])),
    plainJaas: findJaas(settings, "PLAIN"),
    ...(mechanisms.includes("OAUTHBEARER")
      ? { oauth: readOAuth(ofMechanism(settings, "OAUTHBEARER"), findJaas(settings, "OAUTHBEARER")) }
      : {}),
    ...(mechanisms.includes("GSSAPI") ? { kerberos: readKerberos(ofMechanism(settings, "GSSAPI"), kerberosJaas) } : {}),
  };
}

/** Returns the JAAS entry for one mechanism of this listener, or "". A general `sasl.jaas.config` is ignored, as in Kafka. */
function findJaas(settings: SettingReader, mechanism: string): string {
  const key = `${mechanism.toLowerCase()}.sasl.jaas.config`;
  return settings.isOwn(key) ? (settings.find(key) ?? "") : "";
}

/** Returns the settings of a mechanism. Its own settings override the listener's. */
function ofMechanism(settings: SettingReader, mechanism: string): SettingReader {
  const pick = (key: string): string => {
    const own = `${mechanism.toLowerCase()}.${key}`;
    return settings.isOwn(own) ? own : key;
  };
  return {
    listener: settings.listener,
    isOwn: (key) => settings.isOwn(pick(key)),
    isSet: (key) => settings.isSet(pick(key)),
    find: (key) => settings.find(pick(key)),
    isIndirect: (key) => settings.isIndirect(pick(key)),
    sourceOf: (key) => settings.sourceOf(pick(key)),
  };
}
