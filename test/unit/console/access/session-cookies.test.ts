import { beforeEach, expect, test } from "bun:test";
import { createCipheriv } from "node:crypto";
import { EndedSessions } from "../../../../src/console/access/ended-sessions.ts";
import { SessionCookies } from "../../../../src/console/access/session-cookies.ts";
import { CredentialStore } from "../../../../src/security/credential-store.ts";
import { PasswordHasher } from "../../../../src/security/sasl/password-hasher.ts";
import { clientKeyOf, makeCredential, type ScramMechanism, saltPassword } from "../../../../src/security/scram.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const SHA512 = "SCRAM-SHA-512";
const SALT = Buffer.from("salt");
let clock: ManualClock;
let credentials: CredentialStore;
let cookie: string;

const newBroker = (seed: number) =>
  new SessionCookies({
    clock,
    credentials,
    random: new SeededRandom(seed),
    hasher: new PasswordHasher(),
    ended: new EndedSessions({ handle: () => {}, request: () => Promise.reject() }, () => [2]),
  });

async function setPassword(user: string, password: string, mechanism: ScramMechanism = SHA512): Promise<void> {
  const saltedPassword = await saltPassword(mechanism, password, SALT, 2);
  await credentials.change(user, [{ mechanism, credential: makeCredential(mechanism, { saltedPassword, salt: SALT, iterations: 2 }) }], 1);
}

beforeEach(async () => {
  clock = new ManualClock();
  credentials = new CredentialStore({ metadata: new FakeMetadata(), random: new SeededRandom(1) });
  await setPassword("vera", "secret");
  await setPassword("root", "secret");
  cookie = (await newBroker(2).seal("vera", "secret", clock.wallMs() + 1000))!;
});

test("another process accepts the cookie until it expires", async () => {
  const session = newBroker(3).tryOpen(cookie)!;
  await clock.advance(999);
  expect([session.user, session.isValid()]).toEqual(["vera", true]);
  await clock.advance(1);
  expect([session.isValid(), newBroker(3).tryOpen(cookie)]).toEqual([false, undefined]);
});

test.each<[string, () => Promise<unknown>, boolean]>([
  ["a new password", () => setPassword("vera", "other"), false],
  ["a password for the other mechanism", () => setPassword("vera", "other", "SCRAM-SHA-256"), false],
  ["the deletion of the user", () => credentials.change("vera", [{ mechanism: SHA512, credential: undefined }], 1), false],
  ["another user's new password", () => setPassword("root", "other"), true],
])("a session after %s", async (_, change, lives) => {
  const session = newBroker(3).tryOpen(cookie)!;
  await change();
  expect([session.isValid(), newBroker(3).tryOpen(cookie) !== undefined]).toEqual([lives, lives]);
});

test("a broker refuses a session that was ended there, but not the user's others", async () => {
  const broker = newBroker(3);
  const other = (await broker.seal("vera", "secret", clock.wallMs() + 1000))!;
  await broker.tryOpen(cookie)!.end();
  expect([broker.tryOpen(cookie), broker.tryOpen(other)?.user]).toEqual([undefined, "vera"]);
});

test("a changed, shortened or renamed cookie is refused", () => {
  const [name, text] = cookie.split(".") as [string, string];
  const sealed = Buffer.from(text, "base64url");
  const changed = [...sealed.keys()].flatMap((at) => [sealed.with(at, sealed[at]! ^ 1), sealed.subarray(0, at)]);
  const values = changed.map((bytes) => `${name}.${Buffer.from(bytes).toString("base64url")}`);
  const broker = newBroker(3);
  expect([...values, `${btoa("root")}.${text}`, `.${text}`, "", ".", "%"].filter((value) => broker.tryOpen(value))).toEqual([]);
});

test("what the bucket holds makes no cookie", async () => {
  const sealWith = (proof: Uint8Array): string => {
    const [nonce, end] = [Buffer.alloc(12), Buffer.alloc(8)];
    end.writeDoubleBE(clock.wallMs() + 1000);
    const cipher = createCipheriv("aes-256-gcm", credentials.deriveKey("root")!, nonce);
    const sealed = Buffer.concat([nonce, cipher.update(end), cipher.update(proof), cipher.final(), cipher.getAuthTag()]);
    return `${btoa("root")}.${sealed.toString("base64url")}`;
  };
  const { storedKey, serverKey } = credentials.find("root", SHA512)!;
  const ofPassword = clientKeyOf(SHA512, await saltPassword(SHA512, "secret", SALT, 2));
  const users = [storedKey, serverKey, new Uint8Array(), ofPassword].map((proof) => newBroker(3).tryOpen(sealWith(proof))?.user);
  expect(users).toEqual([undefined, undefined, undefined, "root"]);
});
