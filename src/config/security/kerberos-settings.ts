/** Interprets the options of Java's Krb5LoginModule, both for a GSSAPI listener and for a client. */
import type { ServiceKey } from "../../base/gssapi.ts";
import { type JaasEntry, parseJaasEntry } from "./jaas-syntax.ts";
import { badJaas } from "./java-options.ts";
import type { SettingReader } from "./setting-reader.ts";

export const KERBEROS_MODULE = "com.sun.security.auth.module.Krb5LoginModule";
/** The system property that names krb5.conf. */
export const KRB5_PROPERTY = "java.security.krb5.conf";
export const SERVICE_NAME = "sasl.kerberos.service.name";
export const NAME_RULES = "sasl.kerberos.principal.to.local.rules";

export interface KerberosConfig extends ServiceKey {
  /** The value of `sasl.kerberos.principal.to.local.rules`. */
  readonly nameRules: string;
  /**
   * The service name that clients are expected to request. As in Kafka, the broker itself uses the service name in its principal, not this
   * one.
   */
  readonly serviceName: string | undefined;
}

/**
 * Matches the known options of Krb5LoginModule. Those after `serviceName` say how Java gets a ticket of its own. They are accepted and
 * ignored, because a Weir broker needs no ticket.
 */
const KNOWN_OPTION =
  /^(useKeyTab|keyTab|principal|serviceName|storeKey|useTicketCache|ticketCache|renewTGT|doNotPrompt|refreshKrb5Config|isInitiator|client|debug)$/;

export const isKerberosEntry = ({ loginModule }: JaasEntry): boolean => loginModule === "Krb5LoginModule";
export const hasOnlyKerberosOptions = ({ options }: JaasEntry): boolean => [...options.keys()].every((name) => KNOWN_OPTION.test(name));
export const isOptionOn = ({ options }: JaasEntry, name: string): boolean => options.get(name)?.toLowerCase() === "true";

/** Returns the path in the JAAS option `keyTab`. As in Java, it may have the prefix `FILE:` or `file://`. */
export function readKeytabPath(text: string | undefined): string | undefined {
  return text?.replace(/^file:(\/\/(?=\/))?/i, "") || undefined;
}

/**
 * Returns the Kerberos service name from the JAAS entry or from `sasl.kerberos.service.name`. If both have one and they differ, it throws
 * Trouble "config-bad-jaas", as Kafka fails too.
 */
export function chooseServiceName(entry: JaasEntry | undefined, ofSetting: string | undefined): string | undefined {
  const ofEntry = entry?.options.get("serviceName");
  if (ofEntry && ofSetting && ofEntry !== ofSetting) {
    throw badJaas(`serviceName="${ofEntry}" of the JAAS entry and ${SERVICE_NAME}=${ofSetting} differ`, "remove one of them");
  }
  return ofEntry || ofSetting || undefined;
}

/** `jaas` is the listener's entry for GSSAPI. Throws Trouble "config-bad-jaas". */
export function readKerberos(settings: SettingReader, jaas: string): KerberosConfig {
  const entry = parseJaasEntry(jaas);
  const refuse = (problem: string): never => {
    const remedy = `write ${KERBEROS_MODULE} required useKeyTab=true storeKey=true keyTab="PATH" principal="kafka/HOST@REALM";`;
    throw badJaas(`the JAAS entry for GSSAPI of listener ${settings.listener} ${problem}`, remedy);
  };
  if ("mistake" in entry) return refuse(`has a mistake: ${entry.mistake}`);
  if (!isKerberosEntry(entry)) refuse("is not one of Krb5LoginModule");
  if (!isOptionOn(entry, "useKeyTab")) refuse("lacks useKeyTab=true");
  const principal = entry.options.get("principal") ?? "";
  if (principal === "" || principal === "*") refuse("names no principal");
  return {
    principal,
    keytab: readKeytabPath(entry.options.get("keyTab")),
    nameRules: settings.find(NAME_RULES) ?? "DEFAULT",
    serviceName: chooseServiceName(entry, settings.find(SERVICE_NAME) ?? undefined),
  };
}
