/**
 * Reads the authentication options from a JAAS entry, as in Kafka's `sasl.jaas.config`. `config/security/jaas-syntax.ts` has the syntax.
 */

import { type JaasEntry, parseJaasEntry } from "../config/security/jaas-syntax.ts";
import { loadTrusted, type ReadFile } from "./certificates.ts";

/** Returns undefined if the text is not a JAAS entry. Where that matters, the validation of the settings has already rejected it. */
export function parseJaas(text: string): JaasEntry | undefined {
  const entry = parseJaasEntry(text);
  return "mistake" in entry ? undefined : entry;
}

/**
 * Loads the certificate authorities that may sign the TLS certificate of an OAuth identity provider, from the `ssl.truststore.*` options of
 * an OAUTHBEARER JAAS entry. Returns undefined if none are set, so that the public authorities apply. Throws Trouble "tls-bad-certificate".
 */
export function loadTrustedOf(options: JaasEntry["options"] | undefined, readFile?: ReadFile): string | undefined {
  const find = (name: string): string | undefined => options?.get(`ssl.truststore.${name}`);
  return loadTrusted(
    { truststore: { location: find("location"), password: find("password"), certificates: find("certificates") } },
    readFile,
  );
}
