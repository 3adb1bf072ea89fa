/** `console.oidc.*`: the OpenID provider at which users of the console log in. */
import { mistake } from "../../base/trouble.ts";
import type { Config } from "../config.ts";
import { badValue, isLoopbackHost } from "../values.ts";
import { listGroupClaims, readAuthorizerSettings } from "./authorizer-settings.ts";
import { readConsoleUrl } from "./console-url.ts";

export interface OidcSettings {
  readonly issuer: string;
  readonly clientId: string;
  /** The client secret. It must never be logged or shown. */
  readonly clientSecret: string;
  /** The URL of the console's login page, to which the provider redirects the browser after the login. */
  readonly redirectUrl: string;
  readonly scopes: readonly string[];
  /** The claim that names the user. */
  readonly userClaim: string;
  readonly groupClaims: readonly string[];
  /** The users that `console.oidc.users` lists. Each may log in, even if its name belongs to a super user or to a user with a password. */
  readonly listedUsers: ReadonlySet<string>;
  /**
   * The entries `Group:NAME` of `console.oidc.users`. A member of these groups may log in, unless its user name belongs to a super user or
   * to a user with a password.
   */
  readonly listedGroups: readonly string[];
  /**
   * Whether accounts of the OpenID provider may log in even if `console.oidc.users` does not list them. It is true if that setting is empty
   * or contains `*`.
   */
  readonly takesOthers: boolean;
  /** The path of the file with the certificate authorities that are trusted for the OpenID provider. Undefined selects the public ones. */
  readonly truststore: string | undefined;
  readonly clockSkewSeconds: number;
  /** Whether a logout also ends the user's session at the OpenID provider. */
  readonly logsOutAtProvider: boolean;
}

/** The minimum length of `console.oidc.client.secret`. The key that protects the console's login cookies is derived from that secret. */
const MIN_SECRET_LENGTH = 16;

type Settings = Pick<Config, "get" | "getList" | "getBoolean" | "getNumber">;

/** Returns whether ACLs deny by default, so that an account without ACLs can do nothing. */
export function limitsStrangers(config: Settings): boolean {
  const authorizer = readAuthorizerSettings(config);
  return authorizer !== undefined && !authorizer.isAllowedWithoutAcl && !authorizer.isLogOnly;
}

/** Returns whether nobody on the network can read or change requests to this URL, because it uses HTTPS or a loopback address. */
export const isSafeUrl = ({ protocol, hostname }: URL): boolean =>
  protocol === "https:" || (protocol === "http:" && isLoopbackHost(hostname));

/**
 * Reads the settings `console.oidc.*`, or returns undefined if single sign-on is not configured. `source` says where `console.oidc.issuer`
 * was set, for error messages. Throws the error "config-bad-value" if the settings are invalid.
 */
export function readOidcSettings(config: Settings, source = "configuration"): OidcSettings | undefined {
  const issuer = config.get("console.oidc.issuer");
  if (issuer === "") return undefined;
  const parsed = URL.parse(issuer);
  if (parsed === null || !isSafeUrl(parsed) || parsed.href !== parsed.origin + parsed.pathname || issuer.includes("/.well-known/")) {
    const expected = "the provider's https: URL without /.well-known/openid-configuration. http: is accepted only for loopback";
    throw badValue("console.oidc.issuer", issuer, expected, source);
  }
  const refuse = (fault: string, remedy: string) => mistake("config-bad-value", `console.oidc.issuer is set, and ${fault}`, remedy);
  const url = readConsoleUrl(config);
  if (url === undefined) throw refuse("console.url is not", "set it to the address that users open, such as https://weir.example.com/");
  const [clientId, clientSecret] = [config.get("console.oidc.client.id"), config.get("console.oidc.client.secret")];
  const redirectUrl = `${url.origin}${url.prefix}/login`;
  const register = `register a confidential client with the redirect URI ${redirectUrl} at the provider, and set its id and its secret`;
  if (clientId === "") throw refuse("console.oidc.client.id is not", register);
  if (clientSecret === "") throw refuse("console.oidc.client.secret is not", register);
  if (clientSecret.length < MIN_SECRET_LENGTH) {
    throw refuse(`console.oidc.client.secret has fewer than ${MIN_SECRET_LENGTH} characters`, "let the provider generate a secret");
  }
  const users = config.getList("console.oidc.users");
  if (users.length === 0 && !limitsStrangers(config)) {
    const remedy = "list those who may log in in console.oidc.users (* is every account), or use ACLs that deny by default";
    throw refuse("no ACLs would limit what the provider's accounts can do", remedy);
  }
  const listedGroups = users.filter((user) => user.startsWith("Group:"));
  return {
    issuer,
    clientId,
    clientSecret,
    redirectUrl,
    scopes: [...new Set(["openid", ...config.getList("console.oidc.scopes")])],
    userClaim: config.get("console.oidc.user.claim") || config.get("sasl.oauthbearer.sub.claim.name"),
    groupClaims: listGroupClaims(config),
    listedUsers: new Set(users.filter((user) => user !== "*" && !listedGroups.includes(user))),
    listedGroups,
    takesOthers: users.length === 0 || users.includes("*"),
    truststore: config.get("console.oidc.truststore.location") || undefined,
    clockSkewSeconds: config.getNumber("sasl.oauthbearer.clock.skew.seconds"),
    logsOutAtProvider: config.getBoolean("console.oidc.logout.enable"),
  };
}
