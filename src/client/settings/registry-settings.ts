/**
 * Parses the settings with which a subcommand reaches a schema registry over HTTP. They have the names that Confluent's clients use. No
 * error message contains a secret.
 */
import { hideSecrets } from "../../base/hide-secrets.ts";
import { usage } from "../../base/trouble.ts";
import type { ReadFile } from "../../security/certificates.ts";
import type { ClientLogin } from "../client-mechanisms.ts";
import type { HttpRegistry } from "../registry/over-http.ts";
import type { Take } from "./client-dialects.ts";
import { readClientTls } from "./client-tls.ts";

export interface RegistryRequest {
  /** The command-line option that gives `url`, for error messages. */
  readonly option: string;
  readonly url: string | undefined;
  /** Whether `schema.registry.url` of the properties is used if `url` is undefined. */
  readonly acceptsFileUrl: boolean;
  /**
   * Whether the properties file is only for the registry, as with `--from-config`. Its `ssl.*` settings then apply to the registry instead
   * of the brokers.
   */
  readonly ownsFile?: boolean;
}

const PREFIX = "schema.registry.";
const HEADERS = { "bearer.auth.logical.cluster": "target-sr-cluster", "bearer.auth.identity.pool.id": "Confluent-Identity-Pool-Id" };

function parseUrl(option: string, text: string): URL {
  const url = /^https?:\/\//i.test(text) ? URL.parse(text) : null;
  if (url !== null && url.search === "" && url.hash === "" && !url.pathname.includes("@")) return url;
  const remedy = "write http://HOST:PORT[/PATH] or https://..., and percent-encode a password in it";
  throw usage(`invalid value for ${option}`, remedy);
}

function readUserInfo({ username, password }: URL): string | undefined {
  const decode = (text: string): string =>
    text.replace(/(?:%[0-9a-f]{2})+/gi, (run) => Buffer.from(run.replaceAll("%", ""), "hex").toString());
  return username === "" && password === "" ? undefined : `${decode(username)}:${decode(password)}`;
}

/** Rejects a header value that HTTP does not allow. The runtime's own error would repeat the value, which may be a secret. */
function checkHeader(key: string, value: string): string {
  if (/^[ -~]*$/.test(value)) return value;
  throw usage(`${key} has a character that HTTP does not allow`, "write it on one line, in ASCII");
}

/**
 * Returns the settings for reaching a registry over HTTP. Without a URL it returns undefined, and the registry is then reached through the
 * brokers. `login` is the brokers' login, which the registry may inherit. Throws Trouble "usage" or "tls-bad-certificate".
 */
export function readRegistrySettings(
  take: Take,
  request: RegistryRequest,
  login?: ClientLogin,
  readFile?: ReadFile,
): HttpRegistry | undefined {
  const ofFile = request.acceptsFileUrl ? take(`${PREFIX}url`) || undefined : undefined;
  const named = request.url ?? ofFile;
  if (named === undefined) return undefined;
  const urls = named
    .split(/,\s*(?=https?:\/\/)/i)
    .map((each) => parseUrl(request.url === undefined ? `${PREFIX}url` : request.option, each.trim()));
  const takeEither: Take = (key) => [take(PREFIX + key), take(key)].find(Boolean);
  const readAuthorization = chooseAuthorization(takeEither, urls.map(readUserInfo).find(Boolean), login);
  const headers = Object.entries(HEADERS).flatMap(([key, name]) => {
    const value = takeEither(key);
    return value === undefined ? [] : [[name, checkHeader(key, value)]];
  });
  const takeTls: Take = (key) => take(PREFIX + key) ?? (request.ownsFile === true ? take(key) : undefined);
  return {
    urls: urls.map(({ origin, pathname }) => origin + pathname.replace(/\/+$/, "")),
    readHeaders: async () => ({ ...Object.fromEntries(headers), ...(readAuthorization && { Authorization: await readAuthorization() }) }),
    tls: urls.some(({ protocol }) => protocol === "https:") ? readClientTls(takeTls, readFile) : undefined,
  };
}

function chooseAuthorization(take: Take, ofUrl: string | undefined, login: ClientLogin | undefined): (() => Promise<string>) | undefined {
  const takeSource = (key: string, known: readonly string[]): string | undefined => {
    const source = take(key)?.toUpperCase();
    if (source === undefined || known.includes(source)) return source;
    throw usage(`Weir's client does not support ${key}=${hideSecrets(source.replace(/:.*/s, ":[hidden]"))}`, `use ${known.join(" or ")}`);
  };
  const basicSource = takeSource("basic.auth.credentials.source", ["USER_INFO", "URL", "SASL_INHERIT"]);
  const bearerSource = takeSource("bearer.auth.credentials.source", ["STATIC_TOKEN", "SASL_OAUTHBEARER_INHERIT"]);
  const [ofKey, token] = [take("basic.auth.user.info"), take("bearer.auth.token")];
  const ofLogin = login?.user === undefined ? undefined : `${login.user}:${login.password}`;
  const userInfo = basicSource === "SASL_INHERIT" ? ofLogin : basicSource === "USER_INFO" ? (ofKey ?? ofUrl) : (ofUrl ?? ofKey);
  const getToken = bearerSource === "SASL_OAUTHBEARER_INHERIT" ? login?.getToken : token === undefined ? undefined : async () => token;
  if (userInfo !== undefined && getToken !== undefined) throw usage("the registry has both a password and a token", "remove one of them");
  if (getToken !== undefined) {
    let asked: Promise<string> | undefined;
    return async () => {
      asked ??= getToken();
      return `Bearer ${checkHeader("the token for the registry", await asked)}`;
    };
  }
  if (userInfo?.includes(":") === true) return async () => `Basic ${Buffer.from(userInfo).toString("base64")}`;
  if (userInfo === undefined && (basicSource ?? "URL") === "URL" && bearerSource === undefined) return undefined;
  throw usage("the credentials for the registry are incomplete", "set basic.auth.user.info=USER:PASSWORD, or bearer.auth.token");
}
