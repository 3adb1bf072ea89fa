/**
 * Reads the settings `sasl.oauthbearer.*` of a listener. They say which OAuth tokens it accepts, and where it gets the keys to verify them.
 */

import { hideSecrets } from "../../base/hide-secrets.ts";
import { mistake, type Trouble } from "../../base/trouble.ts";
import { badValue, isLoopbackHost, splitList } from "../values.ts";
import type { SettingReader } from "./setting-reader.ts";

export interface OAuthConfig {
  /** The URL of the token issuer's signing keys (JWKS). It is an `https:` or `file:` URL, or `http:` on a loopback address. */
  readonly keysUrl: string;
  /**
   * The form of `keysUrl` that messages may show. Credentials are removed. If a config provider has supplied the URL, this is the setting's
   * name instead.
   */
  readonly shownKeysUrl: string;
  /** The issuer that a token must have. Undefined accepts any issuer. */
  readonly issuer: string | undefined;
  /** An empty list accepts any audience. */
  readonly audiences: readonly string[];
  /** The claim that names the user. */
  readonly userClaim: string;
  readonly clockSkewSeconds: number;
  readonly refreshMs: number;
  readonly retryMs: number;
  readonly maxRetryMs: number;
  /**
   * The listener's JAAS entry for OAUTHBEARER, or "" if it has none. Its options `ssl.truststore.*` name the certificate authorities that
   * are trusted for `keysUrl`. It must never be logged or stored.
   */
  readonly jaas: string;
}

const PREFIX = "sasl.oauthbearer.";
const KEYS_URL = `${PREFIX}jwks.endpoint.url`;

/**
 * Reads the settings `sasl.oauthbearer.*` of a listener. `settings` must already give precedence to the keys with the prefix
 * `listener.name.NAME.oauthbearer.`. Throws Trouble "config-bad-value".
 */
export function readOAuth(settings: SettingReader, jaas: string): OAuthConfig {
  const find = (key: string): string => settings.find(PREFIX + key)?.trim() ?? "";
  const keysUrl = find("jwks.endpoint.url");
  if (keysUrl === "") {
    throw missing(
      settings,
      KEYS_URL,
      "set it to the address of your issuer's keys, such as https://HOST/realms/NAME/protocol/openid-connect/certs",
    );
  }
  if (!isTrustworthy(keysUrl)) {
    const expected =
      "an https: or file: URL; http: is accepted for 127.0.0.1 and localhost only, because whoever changes the keys can authenticate as anybody";
    throw badValue(KEYS_URL, keysUrl, expected, settings.sourceOf(KEYS_URL));
  }
  const issuer = find("expected.issuer");
  if (issuer === "" && find("allow.unverified.issuer") !== "true") {
    const remedy = `set it to the claim "iss" of your tokens, or set ${PREFIX}allow.unverified.issuer=true`;
    throw missing(settings, `${PREFIX}expected.issuer`, remedy);
  }
  const audiences = splitList(find("expected.audience"));
  if (audiences.length === 0 && find("allow.unverified.audience") !== "true") {
    const remedy = `set it to the claim "aud" of tokens for this cluster, or set ${PREFIX}allow.unverified.audience=true, and tokens for other services are accepted too`;
    throw missing(settings, `${PREFIX}expected.audience`, remedy);
  }
  const findNumber = (key: string): number => {
    const number = Number(find(key));
    if (number < 0) throw badValue(PREFIX + key, String(number), "at least 0", settings.sourceOf(PREFIX + key));
    return number;
  };
  return {
    keysUrl,
    shownKeysUrl: settings.isIndirect(KEYS_URL) ? KEYS_URL : hideSecrets(keysUrl),
    issuer: issuer === "" ? undefined : issuer,
    audiences,
    userClaim: find("sub.claim.name"),
    clockSkewSeconds: findNumber("clock.skew.seconds"),
    refreshMs: findNumber("jwks.endpoint.refresh.ms"),
    retryMs: findNumber("jwks.endpoint.retry.backoff.ms"),
    maxRetryMs: findNumber("jwks.endpoint.retry.backoff.max.ms"),
    jaas,
  };
}

/**
 * Returns whether the signing keys for OAuth tokens can be fetched from `url` without the risk that somebody on the network changes them.
 */
function isTrustworthy(url: string): boolean {
  const { protocol, hostname } = URL.canParse(url) ? new URL(url) : { protocol: "", hostname: "" };
  return protocol === "https:" || protocol === "file:" || (protocol === "http:" && isLoopbackHost(hostname));
}

function missing({ listener }: SettingReader, key: string, remedy: string): Trouble {
  const message = `listener ${listener} has the mechanism OAUTHBEARER, and ${key} is not set`;
  return mistake("config-bad-value", message, remedy);
}
