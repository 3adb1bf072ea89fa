import { beforeEach, expect, test } from "bun:test";
import { createCipheriv } from "node:crypto";
import { EndedSessions, MAX_SESSIONS } from "../../../../src/console/access/ended-sessions.ts";
import { SessionCookies } from "../../../../src/console/access/session-cookies.ts";
import { OwnResourceType } from "../../../../src/metadata/own-resources.ts";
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
let metadata: FakeMetadata;
let cookie: string;

const newBroker = (seed: number) =>
  new SessionCookies({
    clock,
    credentials,
    random: new SeededRandom(seed),
    hasher: new PasswordHasher(),
    ended: new EndedSessions(metadata, clock),
    purpose: "console",
  });

async function setPassword(user: string, password: string, mechanism: ScramMechanism = SHA512): Promise<void> {
  const saltedPassword = await saltPassword(mechanism, password, SALT, 2);
  await credentials.change(user, [{ mechanism, credential: makeCredential(mechanism, { saltedPassword, salt: SALT, iterations: 2 }) }], 1);
}

beforeEach(async () => {
  clock = new ManualClock();
  metadata = new FakeMetadata();
  credentials = new CredentialStore({ metadata, random: new SeededRandom(1) });
  await setPassword("vera", "secret");
  await setPassword("root", "secret");
  cookie = (await newBroker(2).seal("vera", "secret", clock.wallMs() + 1000))!;
});

test("many sessions of one user can end at once, also at several brokers", async () => {
  // All writers plan their change before the first one is applied.
  const alterConfigs: FakeMetadata["alterConfigs"] = (changes) => Promise.resolve().then(() => metadata.alterConfigs(changes));
  const brokers = [1, 2, 3].map(() => new EndedSessions({ image: metadata.image, alterConfigs }, clock));
  const sessions = Array.from({ length: 30 }, (_, index) => ({ user: "vera", id: `s${index}`, endsAtMs: clock.wallMs() + 1000 + index }));
  await Promise.all(sessions.map((session, index) => brokers[index % 3]!.end(session)));
  expect(sessions.filter((session) => !brokers[0]!.has(session))).toEqual([]);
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

const HOUR_MS = 3_600_000;
let seed = 100;
const logIn = async (user: string, lastsMs: number) => (await newBroker(seed++).seal(user, "secret", clock.wallMs() + lastsMs))!;
const logOut = (value: string) => newBroker(3).tryOpen(value)!.end();
const isOpen = (value: string): boolean => newBroker(4).tryOpen(value) !== undefined;
const listEntries = () => [...metadata.image.configuredResources(OwnResourceType.ENDED_SESSION)];

test("a process that starts later rejects a session that has logged out, but not the user's others", async () => {
  const other = await logIn("vera", 1000);
  await logOut(cookie);
  expect({ ended: isOpen(cookie), other: isOpen(other) }).toEqual({ ended: false, other: true });
});

test("a logout that cannot be stored fails", async () => {
  metadata.failure = new Error("the store is unavailable");
  await expect(logOut(cookie)).rejects.toThrow("unavailable");
});

test("any number of logouts takes bounded room, revives no session, and spares newer sessions and other users", async () => {
  const [ofRoot, ended] = [await logIn("root", 1000), [] as string[]];
  for (let count = 0; count < 3 * MAX_SESSIONS; count++) ended.push(await logIn("vera", HOUR_MS + ((count * 37) % 50)));
  const newer = await logIn("vera", 2 * HOUR_MS);
  for (const value of ended) if (isOpen(value)) await logOut(value);
  const { sessions } = JSON.parse(metadata.image.getConfigs(OwnResourceType.ENDED_SESSION, "vera")!.get("entry")!);
  // The operator has lowered console.session.ms.
  const shorter = await logIn("vera", 1000);
  expect({ stored: sessions.length, revived: ended.filter(isOpen), others: [ofRoot, newer, shorter].map(isOpen) }).toEqual({
    stored: MAX_SESSIONS,
    revived: [],
    others: [true, true, true],
  });
});

test("a logout deletes the entries of sessions that have long expired", async () => {
  await logOut(cookie);
  await clock.advance(HOUR_MS);
  await logOut(await logIn("root", 1000));
  expect(listEntries()).toEqual(["vera", "root"]);
  await clock.advance(2000);
  await logOut(await logIn("root", 1000));
  expect(listEntries()).toEqual(["root"]);
});

test("a changed, shortened or renamed cookie is refused", () => {
  const [name, text] = cookie.split(".") as [string, string];
  const sealed = Buffer.from(text, "base64url");
  const changed = [...sealed.keys()].flatMap((at) => [sealed.with(at, sealed[at]! ^ 1), sealed.subarray(0, at)]);
  const values = changed.map((bytes) => `${name}.${Buffer.from(bytes).toString("base64url")}`);
  const broker = newBroker(3);
  expect([...values, `${btoa("root")}.${text}`, `.${text}`, "", ".", "%"].filter((value) => broker.tryOpen(value))).toEqual([]);
});

test("neither what the bucket holds nor a cookie of 0.7.0, which may have logged out, makes a session", async () => {
  const sealWith = (proof: Uint8Array, purpose = "console"): string => {
    const [nonce, end] = [Buffer.alloc(12), Buffer.alloc(8)];
    end.writeDoubleBE(clock.wallMs() + 1000);
    const cipher = createCipheriv("aes-256-gcm", credentials.deriveKey("root")!, nonce).setAAD(Buffer.from(purpose));
    const sealed = Buffer.concat([nonce, cipher.update(end), cipher.update(proof), cipher.final(), cipher.getAuthTag()]);
    return `${btoa("root")}.${sealed.toString("base64url")}`;
  };
  const { storedKey, serverKey } = credentials.find("root", SHA512)!;
  const ofPassword = clientKeyOf(SHA512, await saltPassword(SHA512, "secret", SALT, 2));
  const users = [storedKey, serverKey, new Uint8Array(), ofPassword].map((proof) => newBroker(3).tryOpen(sealWith(proof))?.user);
  expect(users).toEqual([undefined, undefined, undefined, "root"]);
  expect(isOpen(sealWith(ofPassword, ""))).toBe(false);
});
