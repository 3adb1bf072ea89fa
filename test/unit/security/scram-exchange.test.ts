/** SCRAM as RFC 7677 shows it, and what a login must not accept. */
import { describe, expect, test } from "bun:test";
import type { Random } from "../../../src/base/random.ts";
import { CredentialStore } from "../../../src/security/credential-store.ts";
import { PasswordHasher } from "../../../src/security/sasl/password-hasher.ts";
import { ScramClient } from "../../../src/security/sasl/scram-client.ts";
import { decodeName, ScramExchange } from "../../../src/security/sasl/scram-exchange.ts";
import { makeCredential, type ScramMechanism, saltPassword, toRandomText } from "../../../src/security/scram.ts";
import { TokenStore } from "../../../src/security/token-store.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const textOf = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

async function makeOptions(
  users: Record<string, string>,
  mechanism: ScramMechanism = "SCRAM-SHA-256",
  random: Random = new SeededRandom(7),
) {
  const metadata = new FakeMetadata();
  const clock = new ManualClock();
  const store = new CredentialStore({ metadata, random });
  const tokens = new TokenStore({ metadata, clock, secretKey: "key" });
  for (const [user, password] of Object.entries(users)) {
    const salt = Buffer.from("W22ZaJ0SNY7soEsUEjb6gQ==", "base64");
    const saltedPassword = await saltPassword(mechanism, password, salt, 4096);
    const credential = makeCredential(mechanism, { saltedPassword, salt, iterations: 4096 });
    expect(await store.change(user, [{ mechanism, credential }], 1000)).toBe("done");
  }
  return { store, tokens, hasher: new PasswordHasher(), clock };
}

test("the example of RFC 7677", async () => {
  const options = await makeOptions({ user: "pencil" });
  const exchange = new ScramExchange("SCRAM-SHA-256", { ...options, makeNonce: () => "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0" });
  const first = await exchange.step(Buffer.from("n,,n=user,r=rOprNGfwEbeRWgbNEkqO"));
  expect(textOf(first.message)).toBe("r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
  const last = await exchange.step(
    Buffer.from("c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="),
  );
  expect(last).toMatchObject({ kind: "done", principal: "User:user" });
  expect(textOf(last.message)).toBe("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
});

test.each(["SCRAM-SHA-256", "SCRAM-SHA-512"] as const)("%s: our client logs in with the right password only", async (mechanism) => {
  const name = "Jörg, =3D=admin";
  const options = await makeOptions({ [name]: "pässword" }, mechanism);
  const logIn = async (user: string, password: string) => {
    const client = new ScramClient(mechanism, { user, password }, "nonce");
    const exchange = new ScramExchange(mechanism, options);
    const challenge = await exchange.step(client.first());
    expect(challenge.kind).toBe("continue");
    const end = await exchange.step(await client.answer(challenge.message ?? new Uint8Array()));
    if (end.kind === "done") client.verify(end.message);
    return end;
  };
  expect(await logIn(name, "pässword")).toMatchObject({ kind: "done", principal: `User:${name}` });
  expect(await logIn(name, "password")).toMatchObject({ kind: "failed", reason: "wrong password", fault: "wrong-password", user: name });
  expect(await logIn("nobody", "pässword")).toMatchObject({ kind: "failed", reason: "unknown user", fault: "unknown-user" });
});

test("a password that is changed during the exchange counts as old", async () => {
  const options = await makeOptions({ alice: "secret" });
  const client = new ScramClient("SCRAM-SHA-256", { user: "alice", password: "secret" }, "nonce");
  const exchange = new ScramExchange("SCRAM-SHA-256", options);
  const challenge = await exchange.step(client.first());
  const credential = { ...options.store.find("alice", "SCRAM-SHA-256")!, salt: Buffer.from("other") };
  await options.store.change("alice", [{ mechanism: "SCRAM-SHA-256", credential }], 1000);
  const end = await exchange.step(await client.answer(challenge.message ?? new Uint8Array()));
  expect(end.kind === "done" && end.hasOldPassword?.()).toBe(true);
});

test("a recorded login cannot be repeated, and a header cannot be changed", async () => {
  const options = await makeOptions({ alice: "secret" });
  const client = new ScramClient("SCRAM-SHA-256", { user: "alice", password: "secret" }, "nonce");
  const recorded = new ScramExchange("SCRAM-SHA-256", options);
  const challenge = await recorded.step(client.first());
  const final = await client.answer(challenge.message ?? new Uint8Array());
  expect((await recorded.step(final)).kind).toBe("done");
  const replayed = new ScramExchange("SCRAM-SHA-256", options);
  await replayed.step(client.first());
  expect(await replayed.step(final)).toMatchObject({ kind: "failed", reason: "the nonce belongs to another authentication" });
  const changed = new ScramExchange("SCRAM-SHA-256", options);
  const answer = await changed.step(Buffer.from("y,,n=alice,r=nonce"));
  const nonce = /^r=([^,]+)/.exec(textOf(answer.message))?.[1];
  expect(await changed.step(Buffer.from(`c=biws,r=${nonce},p=AAAA`))).toMatchObject({ kind: "failed" });
});

test("a client that repeats its nonce logs in, as older ones of librdkafka do", async () => {
  const client = new ScramClient("SCRAM-SHA-256", { user: "alice", password: "secret" }, "nonce");
  const exchange = new ScramExchange("SCRAM-SHA-256", await makeOptions({ alice: "secret" }));
  const challenge = await exchange.step(client.first());
  expect((await exchange.step(await client.answer(challenge.message ?? new Uint8Array(), "nonce"))).kind).toBe("done");
});

test.each([
  ["channel binding", "p=tls-unique,,n=alice,r=x"],
  ["another user's permissions", "n,a=bob,n=alice,r=x"],
  ["an unknown mandatory extension", "n,,m=x,n=alice,r=x"],
  ["a name with a bare equals sign", "n,,n=al=ice,r=x"],
  ["no name", "n,,n=,r=x"],
  ["nothing", ""],
])("%s is refused at the first message", async (_, message) => {
  const exchange = new ScramExchange("SCRAM-SHA-256", await makeOptions({ alice: "secret" }));
  expect((await exchange.step(Buffer.from(message))).kind).toBe("failed");
});

test("an unknown user gets the same salt each time and on each broker, in the form of a real one", async () => {
  const metadata = new FakeMetadata();
  const [one, other] = [1, 2].map((seed) => new CredentialStore({ metadata, random: new SeededRandom(seed) }));
  if (one === undefined || other === undefined) throw new Error("no stores");
  const salt = Buffer.from("abc");
  const credential = { iterations: 8192, salt, storedKey: salt, serverKey: salt };
  await one.change("alice", [{ mechanism: "SCRAM-SHA-256", credential }], 1000);
  const decoy = one.makeDecoy("bob", "SCRAM-SHA-256");
  expect(decoy).toEqual(other.makeDecoy("bob", "SCRAM-SHA-256"));
  expect(decoy.iterations).toBe(8192);
  expect(textOf(decoy.salt)).toMatch(/^[0-9a-z]{20,26}$/);
  expect(one.makeDecoy("carol", "SCRAM-SHA-256").salt).not.toEqual(decoy.salt);
  expect(one.users()).toEqual(["alice"]);
  expect(toRandomText(new Uint8Array(17).fill(255)).length).toBe(26);
});

describe("with a delegation token", () => {
  const MECHANISM = "SCRAM-SHA-256";
  const owned = { owner: "User:alice", requester: "User:bob", renewers: [], issuedMs: 0 };

  async function start() {
    const options = await makeOptions({ alice: "secret" });
    const { tokens, clock } = options;
    const expiresMs = clock.wallMs() + 1000;
    await tokens.change(["id"], { ...owned, expiresMs, maxMs: expiresMs }, 1000);
    const logIn = async (user: string, password: string, isToken = true) => {
      const client = new ScramClient(MECHANISM, { user, password, isToken }, "nonce");
      const exchange = new ScramExchange(MECHANISM, options);
      const challenge = await exchange.step(client.first());
      const end = await exchange.step(await client.answer(challenge.message ?? new Uint8Array()));
      if (end.kind === "done") client.verify(end.message);
      return end;
    };
    return { ...options, expiresMs, logIn };
  }

  test("a client is its owner until the token expires or is removed", async () => {
    const { tokens, clock, expiresMs, logIn } = await start();
    const end = await logIn("id", tokens.makePassword("id"));
    expect(end).toMatchObject({ kind: "done", principal: "User:alice", isByToken: true, expiresAtMs: expiresMs });
    if (end.kind !== "done") throw new Error("no login");
    await clock.advance(1000);
    expect(end.isValid()).toBe(true);
    await clock.advance(1);
    expect(end.isValid()).toBe(false);
    expect(await logIn("id", tokens.makePassword("id"))).toMatchObject({ reason: "the delegation token has expired" });
    await tokens.change(["id"], undefined, 1000);
    expect(await logIn("id", tokens.makePassword("id"))).toMatchObject({ reason: "unknown user" });
  });

  test("neither another token's HMAC nor a password lets anybody in", async () => {
    const { tokens, logIn } = await start();
    expect(await logIn("id", tokens.makePassword("other"))).toMatchObject({ reason: "wrong password" });
    expect(await logIn("other", tokens.makePassword("other"))).toMatchObject({ reason: "unknown user" });
    expect(await logIn("alice", "secret")).toMatchObject({ reason: "unknown user" });
  });

  test("a client that cannot say so is known by the id", async () => {
    const { tokens, logIn } = await start();
    expect(await logIn("id", tokens.makePassword("id"), false)).toMatchObject({ kind: "done", principal: "User:alice", isByToken: true });
  });

  test("the challenge does not tell whether there is such a token", async () => {
    const options = await start();
    const ask = async (name: string) =>
      textOf((await new ScramExchange(MECHANISM, options).step(Buffer.from(`n,,n=${name},r=x,tokenauth=true`))).message);
    const withoutNonce = (text: string) => text.replace(/^r=[^,]+/, "");
    for (const name of ["id", "other"]) {
      expect(withoutNonce(await ask(name))).toBe(withoutNonce(await ask(name)));
      expect(await ask(name)).toMatch(/,s=[A-Za-z0-9+/=]+,i=4096$/);
    }
  });
});

test("names are decoded as in RFC 5802", () => {
  expect(decodeName("a=2Cb=3Dc")).toBe("a,b=c");
  expect(decodeName("a=2cb")).toBeUndefined();
});
