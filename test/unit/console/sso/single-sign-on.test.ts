/** Logins at a stand-in for an OpenID provider, which can be told to misbehave. Each login is finished at another broker. */
import { beforeEach, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { decodeJwt } from "jose";
import type { SendHttp } from "../../../../src/base/web.ts";
import { checkSingleSignOn } from "../../../../src/cli/doctor/doctor-console.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { readConsoleAccess } from "../../../../src/config/security/console-access.ts";
import { readOidcSettings } from "../../../../src/config/security/oidc-settings.ts";
import { EndedSessions } from "../../../../src/console/access/ended-sessions.ts";
import { ATTEMPT_MS, SingleSignOn } from "../../../../src/console/sso/single-sign-on.ts";
import type { MapSource } from "../../../../src/metadata/maps/metadata-map.ts";
import { TENANTS } from "../../../../src/metadata/maps/tenants.ts";
import { ACLS, storedResourceName } from "../../../../src/security/acl-store.ts";
import { UNKNOWN_GROUPS } from "../../../../src/security/sasl/token-groups.ts";
import { type TokenClaims, TokenMint } from "../../../support/token-issuer.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const ISSUER = "https://issuer.example.com";
const SECRET = "the-secret_of/the+console";
const HOST = "10.0.0.9";
const SESSION_MS = 3_600_000;
const ACL = { resourceType: 2, patternType: 3, resourceName: "t", principal: "Group:named", host: "*", operation: 3, permission: 3 };
const SETTINGS = [
  `authorizer.class.name=${STANDARD_AUTHORIZER}`,
  "super.users=User:root",
  "console.url=https://tools.example.com/weir/",
  `console.oidc.issuer=${ISSUER}`,
  "console.oidc.client.id=weir",
  `console.oidc.client.secret=${SECRET}`,
];

const SHOP = JSON.stringify({ name: "shop", admins: [], limits: {}, isClosed: false, groups: ["/shop/*"] });

/** It has one ACL, for the group "named", and one tenant. */
const IMAGE: MapSource = {
  getConfigsToken: () => IMAGE,
  getConfigs: (type) => new Map([type === TENANTS.layout.type ? ["entry", SHOP] : [ACLS.layout.name(ACL), "1"]]),
  configuredResources: (type) =>
    (type === ACLS.layout.type ? [storedResourceName(ACL)] : type === TENANTS.layout.type ? ["shop"] : []).values(),
};

async function makeMint(): Promise<TokenMint> {
  const mint = new TokenMint(ISSUER);
  await mint.addKey("ES256");
  return mint;
}

class StandIn {
  readonly mint: TokenMint;
  metadata: object = {};
  accessToken = "a";
  userInfo: object = { sub: "alice" };
  sign = (claims: TokenClaims): string | Promise<string> => this.mint.issue(claims);
  readonly #codes = new Map<string, { readonly asked: URLSearchParams; readonly claims: TokenClaims }>();

  constructor(mint: TokenMint) {
    this.mint = mint;
  }

  /** The user logs in at `url`. Returns the query with which the browser comes back. */
  logIn(url: string, claims: TokenClaims = {}): string {
    const [asked, code] = [new URL(url).searchParams, crypto.randomUUID()];
    this.#codes.set(code, { asked, claims });
    return `code=${code}&state=${asked.get("state")}`;
  }

  send: SendHttp = async ({ url, headers, body }) => {
    const [status, answer] = await this.#answer(url.slice(ISSUER.length), headers, new URLSearchParams(Buffer.from(body).toString()));
    return { status, body: Buffer.from(JSON.stringify(answer)) };
  };

  async #answer(path: string, { authorization = "" }: Readonly<Record<string, string>>, form: URLSearchParams): Promise<[number, object]> {
    if (path === "/keys") return [200, JSON.parse(this.mint.keySet)];
    if (path === "/user") return [200, this.userInfo];
    if (path !== "/token") {
      const pages = { authorization_endpoint: `${ISSUER}/login`, token_endpoint: `${ISSUER}/token`, userinfo_endpoint: `${ISSUER}/user` };
      const algorithms = { id_token_signing_alg_values_supported: ["ES256", "HS256", "none"] };
      return [200, { issuer: ISSUER, jwks_uri: `${ISSUER}/keys`, ...pages, ...algorithms, ...this.metadata }];
    }
    const secret = form.get("client_secret") ?? decodeURIComponent(atob(authorization.slice("Basic ".length)).slice("weir:".length));
    if (secret !== SECRET) return [401, { error: "invalid_client" }];
    const grant = this.#codes.get(form.get("code")!);
    this.#codes.delete(form.get("code")!);
    const challenge = createHash("sha256").update(form.get("code_verifier")!).digest("base64url");
    if (grant?.asked.get("code_challenge") !== challenge) {
      return [400, { error: "invalid_grant", error_description: `${secret} and ${authorization} have no such code` }];
    }
    return [
      200,
      {
        token_type: "Bearer",
        access_token: this.accessToken,
        id_token: await this.sign({ nonce: grant.asked.get("nonce"), ...grant.claims }),
      },
    ];
  }
}

let provider: StandIn;
let clock: ManualClock;
let logger: RecordingLogger;
let passwordUsers: Set<string>;
let ended: EndedSessions;
const random = new SeededRandom(1);

beforeEach(async () => {
  provider = new StandIn(await makeMint());
  [clock, logger, passwordUsers] = [new ManualClock(), new RecordingLogger(), new Set(["billing"])];
  ended = new EndedSessions(new FakeMetadata(), clock);
});

const load = (...more: string[]) =>
  loadConfig({ environment: {}, overrides: [...SETTINGS, ...more], inMemory: true, memoryLimitBytes: 2 ** 32, hostName: "h" }).config;

function newBroker(more: readonly string[] = [], clusterId = "one"): SingleSignOn {
  const config = load(...more);
  return new SingleSignOn(readOidcSettings(config)!, {
    ...{ config, clock, random, logger, clusterId, credentials: passwordUsers },
    metadata: { image: IMAGE },
    sendHttp: (request) => provider.send(request),
    ended,
  });
}

const finish = (cookie: string, query: string, more: readonly string[] = []) =>
  newBroker(more).finish(HOST, cookie, query, clock.wallMs() + SESSION_MS);

type Issued = Awaited<ReturnType<typeof finish>>;

async function issue(claims: TokenClaims = {}, ...more: string[]): Promise<Issued> {
  const { url, cookie } = await newBroker(more).begin(HOST);
  return finish(cookie, provider.logIn(url, claims), more);
}

const logIn = async (claims: TokenClaims = {}, ...more: string[]) => (await issue(claims, ...more)).cookie;
const whoLogsIn = async (claims: TokenClaims, ...more: string[]) => newBroker(more).tryOpen(await logIn(claims, ...more))?.user;

test("the provider is asked for a code with PKCE, and a third broker accepts the session until it ends", async () => {
  const { url, cookie } = await newBroker().begin(HOST);
  expect(Object.fromEntries(new URL(url).searchParams)).toMatchObject({
    response_type: "code",
    code_challenge_method: "S256",
    redirect_uri: "https://tools.example.com/weir/login",
    scope: "openid profile email",
  });
  expect(newBroker().tryOpen(cookie)).toBeUndefined();
  const session = newBroker().tryOpen((await finish(cookie, provider.logIn(url))).cookie)!;
  clock.wallOffsetMs += SESSION_MS - 1;
  expect([session.user, session.isValid()]).toEqual(["alice", true]);
  clock.wallOffsetMs += 1;
  expect(session.isValid()).toBe(false);
});

test("a cookie does not count after a logout, a change, a new secret, or in another cluster", async () => {
  const [cookie, other] = [await logIn(), await logIn()];
  const changed = cookie.slice(0, 30) + (cookie[30] === "A" ? "B" : "A") + cookie.slice(31);
  expect([
    ...[changed, cookie.slice(0, 20), "~", ""].map((value) => newBroker().tryOpen(value)),
    newBroker(["console.oidc.client.secret=another-secret-of-it"]).tryOpen(cookie),
    newBroker(["console.oidc.users=bob"]).tryOpen(cookie),
    newBroker([], "two").tryOpen(cookie),
  ]).toEqual(Array(7).fill(undefined));
  await newBroker().tryOpen(cookie)!.end();
  expect([newBroker().tryOpen(cookie), newBroker().tryOpen(other)?.user]).toEqual([undefined, "alice"]);
});

const findLogoutPage = ({ cookie, logoutTicket }: Issued, ...more: string[]) =>
  newBroker(more).tryOpen(cookie)!.findProviderLogout!(HOST, logoutTicket);

test.each([0, 20, 100])("with %d groups, a logout leads to the provider's page, with the ID token", async (length) => {
  provider.metadata = { end_session_endpoint: `${ISSUER}/logout?realm=company` };
  const groups = Array.from({ length }, (_, index) => `app-engineering-team-${100 + index}`);
  const page = new URL((await findLogoutPage(await issue({ groups, profile: "x".repeat(600) })))!);
  expect(page.origin + page.pathname).toBe(`${ISSUER}/logout`);
  const { id_token_hint: token = "", ...others } = Object.fromEntries(page.searchParams);
  expect([others, decodeJwt(token).groups]).toEqual([{ realm: "company", client_id: "weir" }, groups]);
});

test("the logout ticket and the provider's URL stay below 8 KiB, if need be without the ID token", async () => {
  provider.metadata = { end_session_endpoint: `${ISSUER}/logout` };
  const hasToken = new Set<boolean>();
  for (let length = 4000; length < 4600; length += 50) {
    const issued = await issue({ profile: "x".repeat(length) });
    const page = (await findLogoutPage(issued))!;
    expect(Math.max(page.length, issued.logoutTicket.length)).toBeLessThan(8150);
    hasToken.add(page.includes("id_token_hint"));
  }
  expect([...hasToken]).toEqual([true, false]);
});

test("a logout at Cognito has the parameters of a login, so it needs no registered sign-out URL", async () => {
  const issuer = "https://cognito-idp.eu-west-1.amazonaws.com/eu-west-1_Example";
  const setting = `console.oidc.issuer=${issuer}`;
  provider.metadata = { issuer, end_session_endpoint: `${ISSUER}/logout` };
  const page = new URL((await findLogoutPage(await issue({ iss: issuer }, setting), setting))!);
  expect(Object.fromEntries(page.searchParams)).toEqual({
    client_id: "weir",
    redirect_uri: "https://tools.example.com/weir/login",
    response_type: "code",
    scope: "openid profile email",
  });
});

test("a logout stays in the console if the provider has no page for it, the ticket is not the user's, or the setting says so", async () => {
  const issued = await issue();
  expect(await findLogoutPage(issued)).toBeUndefined();
  provider.metadata = { end_session_endpoint: `${ISSUER}/logout` };
  expect(await findLogoutPage(issued, "console.oidc.logout.enable=false")).toBeUndefined();
  for (const logoutTicket of ["", issued.cookie, (await issue({ sub: "bob" })).logoutTicket])
    expect(await findLogoutPage({ ...issued, logoutTicket })).toBeUndefined();
  expect(newBroker().tryOpen(issued.logoutTicket)).toBeUndefined();
  provider.metadata = { end_session_endpoint: "http://issuer.example.com/logout" };
  await expect(findLogoutPage(issued)).rejects.toMatchObject({ status: 503, code: "sso-unavailable" });
});

test.each<[string, TokenClaims, RegExp]>([
  ["a wrong nonce", { nonce: "other" }, /"nonce"/],
  ["no nonce", { nonce: undefined }, /"nonce"/],
  ["another issuer", { iss: "https://other.example.com" }, /"iss"/],
  ["another audience", { aud: "other" }, /"aud"/],
  ["an end in the past", { lifetimeS: -120 }, /"exp"/],
])("a token with %s is refused", async (_, claims, reason) => {
  await expect(logIn(claims)).rejects.toThrow(reason);
  expect(logger.events).toMatchObject([{ event: "console.sso-failed", fields: { host: HOST, reason: "sso-failed" } }]);
});

test("a token is refused unless a published key has signed it, and a new key counts at once", async () => {
  const [broker, stranger] = [newBroker(), await makeMint()];
  const logInHere = async () => {
    const { url, cookie } = await broker.begin(HOST);
    return broker.tryOpen((await broker.finish(HOST, cookie, provider.logIn(url), clock.wallMs() + 1)).cookie)?.user;
  };
  expect(await logInHere()).toBe("alice");
  await provider.mint.addKey("ES256");
  expect(await logInHere()).toBe("alice");
  provider.sign = (claims) => stranger.issue(claims);
  await expect(logInHere()).rejects.toThrow("signature");
  provider.sign = (claims) => provider.mint.issueUnsigned(claims);
  await expect(logInHere()).rejects.toThrow('"alg"');
  provider.sign = (claims) => provider.mint.issueWithSharedSecret(claims);
  await expect(logInHere()).rejects.toThrow("algorithm");
});

test("an answer for another browser, or one that comes too late, is refused", async () => {
  const [mine, other] = [await newBroker().begin(HOST), await newBroker().begin(HOST)];
  const ofOther = provider.logIn(other.url);
  for (const cookie of [mine.cookie, "", await logIn()])
    await expect(finish(cookie, ofOther)).rejects.toMatchObject({ code: "sso-not-begun" });
  const withMyState = ofOther.replace(/state=.*/, `state=${new URL(mine.url).searchParams.get("state")}`);
  await expect(finish(mine.cookie, withMyState)).rejects.toThrow("invalid_grant");
  clock.wallOffsetMs += ATTEMPT_MS;
  await expect(finish(mine.cookie, provider.logIn(mine.url))).rejects.toMatchObject({ code: "sso-not-begun" });
});

test("a replayed code is refused, and a secret that the provider repeats is hidden", async () => {
  const { url, cookie } = await newBroker().begin(HOST);
  const query = provider.logIn(url);
  await finish(cookie, query);
  const message = "the login provider rejected the login: [hidden] and Basic [hidden] have no such code (invalid_grant)";
  await expect(finish(cookie, query)).rejects.toMatchObject({ status: 401, message });
  expect(logger.events).toMatchObject([{ message: `single sign-on to the console failed: ${message}` }]);
});

test("the user is told why the provider has refused them", async () => {
  const { url, cookie } = await newBroker().begin(HOST);
  const query = provider.logIn(url).replace(/code=[^&]*/, "error=access_denied&error_description=Not+assigned");
  await expect(finish(cookie, query)).rejects.toThrow("Not assigned (access_denied)");
});

test("a provider may want the secret in the form", async () => {
  provider.metadata = { token_endpoint_auth_methods_supported: ["client_secret_post"] };
  const { send } = provider;
  provider.send = (request) => send({ ...request, headers: {} });
  expect(await whoLogsIn({})).toBe("alice");
});

test("the name comes from the claim of OAUTHBEARER, or from the console's own, if need be by the user info", async () => {
  const claims = { name: "a", nick: "b" };
  expect(await whoLogsIn(claims, "sasl.oauthbearer.sub.claim.name=name")).toBe("a");
  expect(await whoLogsIn(claims, "sasl.oauthbearer.sub.claim.name=name", "console.oidc.user.claim=nick")).toBe("b");
  await expect(logIn({}, "console.oidc.user.claim=nick")).rejects.toThrow('the claim "nick"');
  provider.userInfo = { sub: "alice", nick: "c" };
  expect(await whoLogsIn({}, "console.oidc.user.claim=nick")).toBe("c");
  provider.userInfo = { sub: "bob", nick: "c" };
  await expect(logIn({}, "console.oidc.user.claim=nick")).rejects.toThrow('"sub"');
});

test("an e-mail address counts only if it is verified", async () => {
  const [email, setting] = ["alice@example.com", "console.oidc.user.claim=email"];
  provider.userInfo = { sub: "alice", email };
  expect(await whoLogsIn({ email, email_verified: true }, setting)).toBe(email);
  for (const flag of [false, "false"]) await expect(logIn({ email, email_verified: flag }, setting)).rejects.toThrow("not verified");
  await expect(logIn({ email }, setting)).rejects.toMatchObject({
    code: "sso-account-refused",
    remedy: expect.stringContaining("xms_edov"),
  });
});

test("Entra ID's xms_edov verifies an e-mail address, unless email_verified denies it", async () => {
  const [email, setting] = ["alice@example.com", "console.oidc.user.claim=email"];
  provider.userInfo = { sub: "alice", email };
  expect(await whoLogsIn({ email, xms_edov: true }, setting)).toBe(email);
  for (const flags of [{ xms_edov: false }, { xms_edov: true, email_verified: false }])
    await expect(logIn({ email, ...flags }, setting)).rejects.toThrow("not verified");
});

test.each(["ANONYMOUS", "*", "bob ", "a\nb", "a\u200bb"])("%j is no name", async (sub) => {
  await expect(logIn({ sub })).rejects.toMatchObject({ status: 403, code: "sso-no-name" });
});

test.each(["root", "billing", "legacy"])("the name of the cluster's user %s must be listed", async (sub) => {
  const jaas = [
    "listeners=SASL_PLAINTEXT://127.0.0.1:9092",
    "sasl.enabled.mechanisms=PLAIN",
    'listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_legacy="a";',
  ];
  await expect(logIn({ sub }, ...jaas)).rejects.toThrow("has the same name");
  expect(logger.events).toMatchObject([{ fields: { principal: `User:${sub}` } }]);
  expect(await whoLogsIn({ sub }, ...jaas, `console.oidc.users=*,${sub}`)).toBe(sub);
});

test("a session ends when a user with a password gets its name", async () => {
  const session = newBroker().tryOpen(await logIn())!;
  passwordUsers.add("alice");
  expect(session.isValid()).toBe(false);
});

test("without ACLs that refuse strangers, the users must be listed", async () => {
  for (const lax of ["authorizer.class.name=", "allow.everyone.if.no.acl.found=true", "authorizer.log.only=true"]) {
    expect(() => load(lax)).toThrow("no ACLs would limit");
  }
  const listed = ["authorizer.class.name=", "console.oidc.users=bob", "console.url=http://localhost:8080"];
  expect(readConsoleAccess(load(...listed)).mode).toBe("login");
  expect(await whoLogsIn({ sub: "bob" }, ...listed)).toBe("bob");
  await expect(logIn({}, ...listed)).rejects.toThrow("not among the users");
});

test.each(["console.url=", "console.oidc.client.id=", "console.oidc.client.secret=short", "console.oidc.issuer=http://issuer.example.com"])(
  "%s stops the start",
  (setting) => expect(() => load(setting)).toThrow(setting.split("=")[0]!),
);

test.each<[string, () => unknown]>([
  ["does not respond within 5 s", () => (provider.send = () => Promise.reject(new DOMException("late", "TimeoutError")))],
  ["status 502", () => (provider.send = async () => ({ status: 502, body: Buffer.from("<html>") }))],
  ["no OpenID configuration there (status 404)", () => (provider.send = async () => ({ status: 404, body: Buffer.from("<html>") }))],
  ["reports another issuer, https://other.example.com", () => (provider.metadata = { issuer: "https://other.example.com" })],
  ["login page is not an https: URL", () => (provider.metadata = { authorization_endpoint: "javascript:1" })],
  ["is not an https: URL", () => (provider.metadata = { token_endpoint: "http://issuer.example.com/token" })],
])("the user and weir doctor learn: %s", async (text, spoil) => {
  spoil();
  const message = expect.stringContaining(text);
  await expect(logIn()).rejects.toMatchObject({ status: 503, code: "sso-unavailable", message });
  expect(await checkSingleSignOn(load(), { sendHttp: provider.send })).toMatchObject([{ verdict: "failed", detail: message }]);
});

test("weir doctor names the redirect URI, finds a wrong secret, and warns of accounts without limits", async () => {
  const check = async (...more: string[]) => (await checkSingleSignOn(load(...more), { sendHttp: provider.send }))[0];
  expect(await check()).toMatchObject({ verdict: "ok", detail: expect.stringContaining("https://tools.example.com/weir/login") });
  expect((await check("console.oidc.client.secret=another-secret-of-it"))?.remedy).toContain("console.oidc.client.secret");
  expect((await check("authorizer.class.name=", "console.oidc.users=*"))?.verdict).toBe("warning");
  expect(await check("console.oidc.issuer=")).toBeUndefined();
});

const readGroupsOf = async (claims: TokenClaims, ...more: string[]) => newBroker(more).tryOpen(await logIn(claims, ...more))!.groups;

test("a session has the groups of the ID token, of the same account's access token, and of the user's info", async () => {
  expect(await readGroupsOf({})).toBeUndefined();
  provider.accessToken = await provider.mint.issue({ realm_access: { roles: ["operator"] } });
  provider.userInfo = { sub: "alice", nick: "c", groups: ["/sales"] };
  expect(await readGroupsOf({ groups: ["/staff"] })).toEqual(["Group:/staff", "Group:operator"]);
  const all = ["Group:/staff", "Group:/sales", "Group:operator"];
  expect(await readGroupsOf({ groups: ["/staff"] }, "console.oidc.user.claim=nick")).toEqual(all);
  provider.accessToken = await provider.mint.issue({ sub: "bob", roles: ["operator"] });
  expect(await readGroupsOf({})).toBeUndefined();
});

test("of too many groups the cookie keeps those that the cluster names, and the others are unknown", async () => {
  const ids = Array.from({ length: 200 }, (_, index) => `00000000-0000-4000-8000-${String(index).padStart(12, "0")}`);
  expect(await readGroupsOf({ groups: ids.slice(0, 50) })).toEqual(ids.slice(0, 50).map((id) => `Group:${id}`));
  const settings = ["super.users=Group:root", "console.oidc.users=Group:listed"];
  const cookie = await logIn({ groups: [...ids, "named", "root", "listed"] }, ...settings);
  const { groups = [] } = newBroker(settings).tryOpen(cookie)!;
  expect(cookie.length).toBeLessThan(3000);
  expect([...groups.slice(0, 3), groups.at(-1)]).toEqual(["Group:named", "Group:root", "Group:listed", UNKNOWN_GROUPS]);
  expect(logger.events).toMatchObject([{ event: "login.groups-unknown", fields: { reason: "cookie-full" } }]);
});

test("a group that an operator has assigned to a tenant counts as listed in console.oidc.users", async () => {
  const setting = "console.oidc.users=bob";
  expect(await whoLogsIn({ groups: ["/shop/dev"] }, setting)).toBe("alice");
  await expect(logIn({ groups: ["/shopping"] }, setting)).rejects.toThrow("not among the users");
  await expect(logIn({ sub: "root", groups: ["/shop/dev"] }, setting)).rejects.toThrow("has the same name");
});

test("console.oidc.users lets in a group, but nobody with a taken name or with the group's name", async () => {
  const setting = "console.oidc.users=Group:staff";
  expect(await whoLogsIn({ groups: ["staff"] }, setting)).toBe("alice");
  await expect(logIn({ groups: ["guests"] }, setting)).rejects.toThrow(/not among the users of this console$/);
  await expect(logIn({ sub: "Group:staff" }, setting)).rejects.toThrow("not among the users");
  await expect(logIn({ hasgroups: true }, setting)).rejects.toThrow("some of its groups are unknown");
  await expect(logIn({ sub: "root", groups: ["staff"] }, setting)).rejects.toThrow("has the same name");
  expect(newBroker(["console.oidc.users=Group:other"]).tryOpen(await logIn({ groups: ["staff"] }, setting))).toBeUndefined();
});
