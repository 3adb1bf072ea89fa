/** PLAIN against the users of SCRAM and those of a JAAS line. */
import { expect, test } from "bun:test";
import { CredentialStore } from "../../../src/security/credential-store.ts";
import { parseJaas } from "../../../src/security/jaas.ts";
import { PasswordHasher } from "../../../src/security/sasl/password-hasher.ts";
import { PlainExchange } from "../../../src/security/sasl/plain-exchange.ts";
import { makeCredential, saltPassword } from "../../../src/security/scram.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { SeededRandom } from "../support/seeded-random.ts";

test("a stored and a listed user log in, nobody else", async () => {
  const store = new CredentialStore({ metadata: new FakeMetadata(), random: new SeededRandom(1) });
  const salt = Buffer.from("salt");
  const saltedPassword = await saltPassword("SCRAM-SHA-256", "secret", salt, 4096);
  const credential = makeCredential("SCRAM-SHA-256", { saltedPassword, salt, iterations: 4096 });
  await store.change("alice", [{ mechanism: "SCRAM-SHA-256", credential }], 1000);
  const options = { store, hasher: new PasswordHasher(), listed: new Map([["bob", "pw"]]) };
  const logIn = async (message: string) => {
    const step = await new PlainExchange(options).step(Buffer.from(message));
    return step.kind === "done" ? step.principal : step.kind === "failed" ? `${step.reason} ${step.user ?? ""}`.trim() : step.kind;
  };
  expect(await Promise.all(["\0alice\0secret", "alice\0alice\0secret", "\0bob\0pw"].map(logIn))).toEqual([
    "User:alice",
    "User:alice",
    "User:bob",
  ]);
  expect(await logIn("\0alice\0secre")).toBe("wrong password alice");
  expect(await logIn("\0bob\0secret")).toBe("wrong password bob");
  expect(await logIn("\0carol\0secret")).toBe("unknown user");
  expect(await logIn("alice\0bob\0pw")).toBe("the client's authorization id names another user");
  for (const message of ["", "\0alice", "\0alice\0", "\0\0secret", "\0a\0b\0c"])
    expect(await logIn(message)).toBe("the PLAIN message is malformed");

  // PLAIN prefers SCRAM-SHA-512, so a new credential of that kind replaces the password. It does not concern a listed user.
  const steps = await Promise.all(["\0alice\0secret", "\0bob\0pw"].map((text) => new PlainExchange(options).step(Buffer.from(text))));
  const listOld = () => steps.map((step) => step.kind === "done" && step.hasOldPassword?.());
  expect(listOld()).toEqual([false, false]);
  const other = { mechanism: "SCRAM-SHA-512", credential: { ...credential, salt: Buffer.from("other") } } as const;
  for (const user of ["alice", "bob"]) await store.change(user, [other], 1000);
  expect(listOld()).toEqual([true, false]);
});

test("a JAAS line is read as Java reads it", () => {
  const line = `org.apache.kafka.common.security.plain.PlainLoginModule required\n username="a" password='x;"=y' user_b="q\\"q" ;`;
  const entry = parseJaas(line);
  expect(entry?.loginModule).toBe("PlainLoginModule");
  expect([...(entry?.options ?? [])]).toEqual([
    ["username", "a"],
    ["password", `x;"=y`],
    ["user_b", `q"q`],
  ]);
  for (const wrong of ["", "X required", "X maybe a=b;", "X required a;", 'X required a="b']) expect(parseJaas(wrong)).toBeUndefined();
});
