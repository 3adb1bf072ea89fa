/**
 * Reads the authentication options from a JAAS entry, as in Kafka's `sasl.jaas.config`. `config/security/jaas-syntax.ts` has the syntax.
 */

import { type JaasEntry, parseJaasEntry } from "../config/security/jaas-syntax.ts";
import { loadTrusted, type ReadFile } from "./certificates.ts";

/** Undefined: it is no entry. Where that matters, reading the settings has refused it already. */
export function parseJaas(text: string): JaasEntry | undefined {
  const entry = parseJaasEntry(text);
  return "mistake" in entry ? undefined : entry;
}

/** `ssl.truststore.*` of an entry for OAUTHBEARER: who may sign the certificate of an issuer. Undefined: public certificate authorities. Throws Trouble "tls-bad-certificate". */
export function loadTrustedOf(options: JaasEntry["options"] | undefined, readFile?: ReadFile): string | undefined {
  const find = (name: string): string | undefined => options?.get(`ssl.truststore.${name}`);
  return loadTrusted(
    { truststore: { location: find("location"), password: find("password"), certificates: find("certificates") } },
    readFile,
  );
}
