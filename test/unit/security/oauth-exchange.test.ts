/** Logins by OAUTHBEARER: RFC 7628's messages, whose tokens are accepted, and for how long. */
import { expect, test } from "bun:test";
import { OAuthExchange } from "../../../src/security/sasl/oauth-exchange.ts";
import { UNKNOWN_GROUPS } from "../../../src/security/sasl/token-groups.ts";
import { type TokenClaims, TokenMint } from "../../support/token-issuer.ts";
import { makeTokenRig } from "./token-rig.ts";

const MINUTE_S = 60;
const firstMessage = (token: string, header = "n,,", more = ""): Buffer => Buffer.from(`${header}\x01auth=Bearer ${token}\x01${more}\x01`);

async function makeExchange() {
  const rig = await makeTokenRig();
  await rig.keys.load();
  const logIn = (message: Uint8Array) => new OAuthExchange(rig.checker).step(message);
  return { ...rig, logIn };
}

test("a token of the issuer lets its subject in until it expires", async () => {
  const { mint, clock, logIn } = await makeExchange();
  const expiresAtMs = clock.wallMs() + 300_000;
  const done = { kind: "done", principal: "User:alice", expiresAtMs };
  const token = await mint.issue();
  expect(await logIn(firstMessage(token))).toMatchObject(done);
  expect(await logIn(firstMessage(token, "y,a=alice,", "traceId=1 2\x01"))).toMatchObject(done);
  expect(await logIn(firstMessage(token, "n,a=bob,"))).toMatchObject({
    kind: "failed",
    reason: "the client's authorization id names another user",
  });
});

test("a token brings its groups, and one that omits them logs in with unknown groups", async () => {
  const { mint, logger, logIn } = await makeExchange();
  const logInWith = async (claims: TokenClaims) => logIn(firstMessage(await mint.issue(claims)));
  expect(await logInWith({})).toMatchObject({ kind: "done", groups: undefined });
  expect(await logInWith({ groups: ["staff"] })).toMatchObject({ kind: "done", groups: ["Group:staff"] });
  expect(await logInWith({ hasgroups: true })).toMatchObject({ kind: "done", groups: [UNKNOWN_GROUPS] });
  expect(logger.events.filter(({ event }) => event === "login.groups-unknown")).toMatchObject([
    { fields: { principal: "User:alice", reason: "omitted" } },
  ]);
});

const refused: readonly [why: string, claims: TokenClaims, user: string | undefined][] = [
  ["the token has expired", { lifetimeS: -MINUTE_S }, "alice"],
  ["the token is from another issuer (sasl.oauthbearer.expected.issuer)", { iss: "https://other.example.com" }, "alice"],
  ["the token is for another audience (sasl.oauthbearer.expected.audience)", { aud: "payments" }, "alice"],
  ["the token is for another audience (sasl.oauthbearer.expected.audience)", { aud: undefined }, "alice"],
  ["the token is not valid yet", { nbf: 2 ** 40 }, "alice"],
  ["the token lacks a claim (exp and iat are needed)", { exp: undefined }, "alice"],
  ["the token does not name a user (sasl.oauthbearer.sub.claim.name)", { sub: " " }, undefined],
];

test.each(refused)("%s", async (reason, claims, user) => {
  const { mint, checker } = await makeExchange();
  expect(await checker.check(await mint.issue(claims))).toEqual({ kind: "refused", reason, ...(user === undefined ? {} : { user }) });
});

test("only a public key proves who has issued a token", async () => {
  const { mint, checker } = await makeExchange();
  const reason = "the token is unsigned, or signed with a shared secret";
  expect(await checker.check(mint.issueUnsigned())).toEqual({ kind: "refused", reason });
  expect(await checker.check(await mint.issueWithSharedSecret())).toEqual({ kind: "refused", reason });
  const [header, , signature] = (await mint.issue()).split(".");
  const [, claims] = (await mint.issue({ sub: "admin" })).split(".");
  expect(await checker.check([header, claims, signature].join("."))).toEqual({ kind: "refused", reason: "the token's signature is wrong" });
  expect(await checker.check("abc")).toEqual({ kind: "refused", reason: "the token is not a valid JWT" });
});

test("a token without kid is tried with each key, also with one that is new", async () => {
  const { mint, checker, clock, web } = await makeExchange();
  await mint.addKey("ES256");
  expect(await checker.check(await mint.issueWithoutKeyId())).toMatchObject({ kind: "valid", user: "alice" });
  const expired = await mint.issueWithoutKeyId({ lifetimeS: -MINUTE_S });
  expect(await checker.check(expired)).toEqual({ kind: "refused", reason: "the token has expired", user: "alice" });
  const stranger = new TokenMint(mint.name, () => clock.wallMs());
  await stranger.addKey("ES256");
  expect(await checker.check(await stranger.issueWithoutKeyId())).toEqual({ kind: "refused", reason: "the token's signature is wrong" });
  expect(web.requests).toHaveLength(2);
});

test("a refusal is a challenge that the client answers before the login fails", async () => {
  const { mint, checker } = await makeExchange();
  const exchange = new OAuthExchange(checker);
  const challenge = await exchange.step(firstMessage(await mint.issue({ lifetimeS: -MINUTE_S })));
  expect(challenge).toMatchObject({ kind: "refused", reason: "the token has expired", user: "alice" });
  expect(Buffer.from(challenge.message ?? []).toString()).toBe('{"status":"invalid_token"}');
  const answer = "Authentication failed: the token has expired";
  expect(await exchange.step(Buffer.from("\x01"))).toEqual({ kind: "failed", reason: "the token has expired", answer });
  // A second token on the same login is no way around it.
  expect(await exchange.step(firstMessage(await mint.issue()))).toMatchObject({ kind: "failed" });
});

test.each([
  "",
  "\x01",
  "n,,",
  "n,,\x01\x01",
  "n,,\x01auth=Basic YTpi\x01\x01",
  "p=x,,\x01auth=Bearer a.b.c\x01\x01",
  "n,,\x01auth=Bearer a.b.c\x01",
])("%j is no first message", async (message) => {
  const { logIn } = await makeExchange();
  expect(await logIn(Buffer.from(message))).toMatchObject({ kind: "failed", reason: "the OAUTHBEARER message is malformed" });
});

test("a token that is accepted only because clocks differ lasts as long as it is accepted", async () => {
  const { mint, clock, checker } = await makeExchange();
  const expiresAtMs = clock.wallMs() + 20_000;
  expect(await checker.check(await mint.issue({ lifetimeS: -10 }))).toEqual({ kind: "valid", user: "alice", expiresAtMs });
});
