/**
 * Gets the OAUTHBEARER token for a CLI command, using the same settings as Kafka's clients. The token is read from a file, or requested
 * from an issuer with the client's credentials (RFC 6749, 4.4).
 */

import type { Clock } from "../../base/clock.ts";
import type { Gssapi } from "../../base/gssapi.ts";
import { hideSecrets } from "../../base/hide-secrets.ts";
import { isUntrustedCertificate } from "../../base/tls-options.ts";
import { messageOf, nonRetryable, usage } from "../../base/trouble.ts";
import type { AskWeb } from "../../base/web.ts";
import type { ProviderWorld } from "../../config/sources/providers.ts";
import type { ReadFile } from "../../security/certificates.ts";
import { loadTrustedOf } from "../../security/jaas.ts";
import type { Place } from "../client-connection.ts";

export interface TokenWorld {
  readonly askWeb: AskWeb;
  readonly clock: Pick<Clock, "wallMs">;
  /** Undefined if Kerberos is not available. */
  readonly getGssapi?: (() => Gssapi) | undefined;
}

/** What a CLI command may need to authenticate, besides its client settings. */
export interface LoginContext extends TokenWorld, Pick<ProviderWorld, "environment"> {
  readonly readFile: ReadFile | undefined;
  readonly bootstrap: readonly Place[];
}

const URL_KEY = "sasl.oauthbearer.token.endpoint.url";
const CREDENTIALS = "sasl.oauthbearer.client.credentials.";
const UNTRUSTED_REMEDY =
  "name the issuer's authority with the option ssl.truststore.location of sasl.jaas.config. Without that option, NODE_EXTRA_CA_CERTS counts";
/**
 * Settings that name the Java classes for fetching an OAuth token. They are accepted and ignored, because this file fetches the token
 * itself.
 */
const NEEDLESS = ["sasl.login.callback.handler.class", "sasl.oauthbearer.jwt.retriever.class"];

/**
 * Returns the function that gets a token. `jaas` has the options of `sasl.jaas.config`, where older clients put their credentials. Throws
 * Trouble "usage".
 */
export function readTokenSource(
  take: (key: string) => string | undefined,
  jaas: ReadonlyMap<string, string>,
  { readFile, askWeb }: LoginContext,
): () => Promise<string> {
  for (const key of NEEDLESS) take(key);
  const [client = jaas.get("clientId"), secret = jaas.get("clientSecret")] = ["id", "secret"].map((name) =>
    take(`${CREDENTIALS}client.${name}`),
  );
  const scope = take("sasl.oauthbearer.scope") ?? jaas.get("scope");
  const url = take(URL_KEY) ?? "";
  if (!/^(https?|file):/i.test(url) || !URL.canParse(url)) {
    const problem = url === "" ? `${URL_KEY} is not set` : `invalid client setting ${URL_KEY}=${hideSecrets(url)}`;
    throw usage(problem, "set it to the issuer's address for tokens, or to file:///PATH of a file that holds a token");
  }
  const isFile = /^file:/i.test(url);
  if (!isFile && (!client || !secret))
    throw usage(`${CREDENTIALS}client.id or ${CREDENTIALS}client.secret is not set`, `the issuer at ${URL_KEY} asks for them`);
  const ca = loadTrustedOf(jaas, readFile);
  const encode = take("sasl.oauthbearer.header.urlencode") === "true" ? encodeURIComponent : String;
  const request = {
    url,
    ca,
    form: { grant_type: "client_credentials", ...(scope === undefined ? {} : { scope }) },
    headers: { Authorization: `Basic ${Buffer.from(`${encode(client ?? "")}:${encode(secret ?? "")}`).toString("base64")}` },
  };
  return async () => {
    try {
      const text = await askWeb(isFile ? { url } : request);
      return isFile ? text.trim() : readAccessToken(text);
    } catch (error) {
      const general = isFile ? "check the file" : `check ${URL_KEY}, and the client's id and secret`;
      const remedy = isUntrustedCertificate(error) ? UNTRUSTED_REMEDY : general;
      throw nonRetryable("no-token", `there is no token from ${hideSecrets(url)}: ${messageOf(error)}`, remedy);
    }
  };
}

function readAccessToken(text: string): string {
  const { access_token: token } = JSON.parse(text) as { readonly access_token?: unknown };
  if (typeof token !== "string") throw new Error("the response has no access_token");
  return token;
}
