/** Who may read /metrics where ACLs protect names. */
import { beforeEach, expect, test } from "bun:test";
import { HttpAuthenticator, type HttpCredentials } from "../../../src/console/http-authenticator.ts";
import type { Who } from "../../../src/security/authorizer.ts";
import { ALLOW_ALL } from "../../../src/security/authorizer.ts";
import type { SaslStep } from "../../../src/security/sasl/exchange.ts";
import { OAuthExchange } from "../../../src/security/sasl/oauth-exchange.ts";
import type { TokenVerdict } from "../../../src/security/sasl/token-checker.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const LOGIN = { remote: "10.0.0.9:1", isNamed: true };
const basic = (text: string): HttpCredentials => ({ ...LOGIN, authorization: `Basic ${Buffer.from(text).toString("base64")}` });

let clock: ManualClock;
let authenticator: HttpAuthenticator;
let passwords: Map<string, string>;
let usersToken: object;
let hashed: number;
let noted: string[];
let isBanned: boolean;
let takesAnonymous: boolean;
/** Of each listener that takes tokens. */
let issuers: ((token: string) => TokenVerdict)[];

beforeEach(() => {
  clock = new ManualClock();
  [passwords, usersToken, hashed, noted, isBanned, takesAnonymous] = [new Map([["vera", "a:b"]]), {}, 0, [], false, true];
  issuers = [];
  authenticator = new HttpAuthenticator({
    clock,
    random: new SeededRandom(1),
    toName: (subject) => (subject === "CN=vera" ? "vera" : undefined),
    failures: { note: ({ reason }) => noted.push(reason), isBanned: () => isBanned },
  });
});

const serve = (mayDescribe = (who: Who): boolean => who.principal === "User:vera"): void =>
  authenticator.follow({
    authorizer: { ...ALLOW_ALL, isEnabled: true, isAllowed: mayDescribe, isAllowedOnAny: () => false },
    takesAnonymous: () => takesAnonymous,
    getUsersToken: () => usersToken,
    startTokenLogins: () => issuers.map((issuer) => new OAuthExchange({ check: async (token) => issuer(token) })),
    startLogin: () => ({
      mechanism: "PLAIN",
      step: async (message): Promise<SaslStep> => {
        hashed++;
        const [, user = "", password] = Buffer.from(message).toString().split("\0");
        if (password === undefined || passwords.get(user) !== password) return { kind: "failed", reason: "wrong password", answer: "" };
        return { kind: "done", message: new Uint8Array(0), principal: `User:${user}`, isValid: () => passwords.has(user) };
      },
    }),
  });

const statusOf = async (caller: HttpCredentials): Promise<number> => {
  const access = await authenticator.check(caller);
  if (access.kind === "tenant") throw new Error("this cluster has no tenants");
  return access.kind === "allowed" ? 200 : access.status;
};

test("users need DESCRIBE on the cluster", async () => {
  passwords.set("bob", "b");
  expect(await statusOf(basic("vera:a:b"))).toBe(503);
  serve();
  expect(await statusOf(basic("vera:a:b"))).toBe(200);
  expect(await authenticator.check(basic("bob:b"))).toEqual({
    kind: "refused",
    status: 403,
    message: expect.stringContaining("weir acl grant viewer"),
  });
  expect(await statusOf({ ...LOGIN, peerSubject: "CN=vera" })).toBe(200);
  expect(await statusOf({ ...LOGIN, peerSubject: "CN=other" })).toBe(401);
  expect(await statusOf({ remote: "10.0.0.9:1", isNamed: false })).toBe(401);
});

test("without a login only what is allowed to User:ANONYMOUS itself", async () => {
  serve(() => true);
  expect(await statusOf({ ...LOGIN, isNamed: false })).toBe(200);
  takesAnonymous = false;
  serve(() => true);
  expect(await statusOf({ ...LOGIN, isNamed: false })).toBe(401);
});

test("a password is hashed once in five minutes, and again when users have changed", async () => {
  serve();
  await Promise.all([statusOf(basic("vera:a:b")), statusOf(basic("vera:a:b"))]);
  expect([await statusOf(basic("vera:a:b")), hashed]).toEqual([200, 1]);
  await clock.advance(5 * 60_000);
  expect([await statusOf(basic("vera:a:b")), hashed]).toEqual([200, 2]);
  passwords.set("vera", "new");
  usersToken = {};
  expect([await statusOf(basic("vera:a:b")), hashed]).toEqual([401, 3]);
});

test("failures are noted, and an address that fails too often is not hashed for", async () => {
  serve();
  for (const header of ["Basic", "Bearer x", "Basic ?", basic("vera:wrong").authorization]) {
    expect(await statusOf({ ...LOGIN, authorization: header })).toBe(401);
  }
  expect(noted).toHaveLength(4);
  isBanned = true;
  hashed = 0;
  expect([await statusOf(basic("vera:other")), hashed]).toEqual([429, 0]);
});

test("a token is good when one of the listeners takes it, and is checked each time", async () => {
  const bearer = (token: string): HttpCredentials => ({ ...LOGIN, authorization: `Bearer ${token}` });
  serve();
  expect(await authenticator.check(bearer("a.b.c"))).toMatchObject({
    status: 401,
    message: expect.stringContaining("no listener accepts tokens"),
  });
  let isExpired = false;
  const issue =
    (own: string, user: string) =>
    (token: string): TokenVerdict =>
      token === own && !isExpired ? { kind: "valid", user, expiresAtMs: 1 } : { kind: "refused", reason: `not of ${user}'s issuer` };
  issuers = [issue("a.b.c", "vera"), issue("d.e.f", "bob")];
  expect([await statusOf(bearer("a.b.c")), await statusOf(bearer("d.e.f"))]).toEqual([200, 403]);
  isExpired = true;
  expect(await authenticator.check(bearer("a.b.c"))).toMatchObject({ status: 401, message: "the token was rejected: not of bob's issuer" });
  isBanned = true;
  expect(await statusOf(bearer("a.b.c"))).toBe(429);
});

test("a token that one listener cannot check now gets 503, even if another listener rejects it", async () => {
  issuers = [() => ({ kind: "undecided", reason: "no keys" }), () => ({ kind: "refused", reason: "another issuer" })];
  serve();
  expect(await authenticator.check({ ...LOGIN, authorization: "Bearer a.b.c" })).toMatchObject({ status: 503, code: "keys-unavailable" });
});
