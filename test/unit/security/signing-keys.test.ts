/** Where the keys for tokens come from, and what happens while they do not. */
import { expect, test } from "bun:test";
import { TokenMint } from "../../support/token-issuer.ts";
import { makeTokenRig } from "./token-rig.ts";

const SECOND_MS = 1000;

test("a new key of the issuer is found with the first token that needs it, and strangers cause one request in 30 s", async () => {
  const { clock, mint, web, keys, checker } = await makeTokenRig();
  await keys.load();
  await mint.addKey();
  expect(await Promise.all([1, 2, 3].map(async () => (await checker.check(await mint.issue())).kind))).toEqual(["valid", "valid", "valid"]);
  expect(web.requests.length).toBe(2);
  await mint.addKey();
  const token = await mint.issue();
  clock.standStill(29 * SECOND_MS);
  expect(await checker.check(token)).toEqual({ kind: "refused", reason: "the issuer has no such key as the token names" });
  expect(web.requests.length).toBe(2);
  clock.standStill(1 * SECOND_MS);
  expect(await checker.check(token)).toMatchObject({ kind: "valid" });
  expect(web.requests.length).toBe(3);
});

test("keys that cannot be read postpone tokens, are asked for again more and more seldom, and are logged once", async () => {
  const { clock, mint, web, keys, checker, logger } = await makeTokenRig();
  web.isUp = false;
  await keys.load();
  const token = await mint.issue();
  expect(await checker.check(token)).toEqual({ kind: "undecided", reason: "the issuer's keys could not be read yet" });
  expect(keys).toMatchObject({ hasFailed: true, isMissing: true });
  // After 0.1, 0.3, 0.7, 1.5, 3.1, 6.3 and 12.7 s, then every 10 s.
  await clock.advance(13 * SECOND_MS);
  expect(web.requests.length).toBe(8);
  await clock.advance(20 * SECOND_MS);
  expect(web.requests.length).toBe(10);
  web.isUp = true;
  await clock.advance(10 * SECOND_MS);
  expect(await checker.check(token)).toMatchObject({ kind: "valid" });
  expect(keys.hasFailed).toBe(false);
  expect(logger.names()).toEqual(["oauth.keys-failed", "oauth.keys-loaded"]);
});

test("keys are read again from time to time, and stay in force when that fails", async () => {
  const { clock, mint, web, keys, checker } = await makeTokenRig({ refreshMs: 60 * SECOND_MS });
  await keys.load();
  web.isUp = false;
  await clock.advance(60 * SECOND_MS);
  expect([web.requests.length, keys.hasFailed]).toEqual([2, true]);
  expect(await checker.check(await mint.issue())).toMatchObject({ kind: "valid" });
  keys.close();
  const { length } = web.requests;
  await clock.advance(600 * SECOND_MS);
  expect(web.requests.length).toBe(length);
});

test("a fresh token with a new key is postponed while the keys may not be read again, unless it is from another issuer", async () => {
  const { clock, mint, keys, checker } = await makeTokenRig();
  await keys.load();
  await keys.lookForNewKeys();
  clock.standStill(10 * SECOND_MS);
  await mint.addKey();
  const iat = Math.floor(clock.wallMs() / SECOND_MS);
  const token = await mint.issue({ iat });
  expect(await checker.check(token)).toEqual({ kind: "undecided", reason: "the token's key could not be read yet" });
  expect(await checker.check(await mint.issueWithoutKeyId({ iat }))).toMatchObject({ kind: "undecided" });
  expect(await checker.check(await mint.issue({ iat, iss: "https://other.example.com" }))).toMatchObject({ kind: "refused" });
  clock.standStill(20 * SECOND_MS);
  expect(await checker.check(token)).toMatchObject({ kind: "valid" });
});

test("a token with an unknown key is postponed while the issuer is down, and refused once the issuer lacks that key", async () => {
  const { clock, mint, web, keys, checker } = await makeTokenRig();
  await keys.load();
  const stranger = new TokenMint(mint.name, () => clock.wallMs());
  for (let count = 0; count < 2; count++) await stranger.addKey("ES256");
  const token = await stranger.issue({ iat: Math.floor(clock.wallMs() / SECOND_MS) });
  web.isUp = false;
  expect(await checker.check(token)).toMatchObject({ kind: "undecided" });
  web.isUp = true;
  await clock.advance(30 * SECOND_MS);
  expect(await checker.check(token)).toEqual({ kind: "refused", reason: "the issuer has no such key as the token names" });
});

test("an issuer that publishes an empty set leaves the broker without keys", async () => {
  const { mint, keys, checker } = await makeTokenRig();
  await keys.load();
  const token = await mint.issue();
  Object.defineProperty(mint, "keySet", { value: '{"keys":[]}' });
  await keys.load();
  expect(keys).toMatchObject({ hasFailed: true, isMissing: true });
  expect(await checker.check(token)).toMatchObject({ kind: "undecided" });
});

test("a token that comes while the keys are read waits for them", async () => {
  const { mint, keys, checker } = await makeTokenRig();
  const loading = keys.load();
  expect(await checker.check(await mint.issue())).toMatchObject({ kind: "valid" });
  await loading;
});

test.each([
  [["sign", "verify"], "valid"],
  [["encrypt"], "refused"],
])("the token of a key with the operations %j is %s", async (operations, kind) => {
  const { mint, keys, checker } = await makeTokenRig();
  await mint.addKey("ES256", { key_ops: operations });
  await keys.load();
  expect(await checker.check(await mint.issue())).toMatchObject({ kind });
});
