/** `--add-scram`: what it takes, what it refuses, and that it never changes a user. */
import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { CredentialStore } from "../../../src/security/credential-store.ts";
import { createMissingUsers, makeFirstUser, readFirstUser } from "../../../src/security/first-users.ts";
import { makeCredential, saltPassword } from "../../../src/security/scram.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const random = new SeededRandom(3);

test("a password from a file, and Kafka's salted password, give the same credential", async () => {
  using folder = new TemporaryFolder("first-users");
  const file = join(folder.path, "password");
  writeFileSync(file, "secret\n");
  const { user, mechanism, credential } = await readFirstUser(
    `SCRAM-SHA-512=[name="alice, admin",iterations=8192,password-file=${file}]`,
    random,
  );
  expect([user, mechanism, credential.iterations]).toEqual(["alice, admin", "SCRAM-SHA-512", 8192]);
  const saltedPassword = await saltPassword("SCRAM-SHA-512", "secret", credential.salt, 8192);
  expect(makeCredential("SCRAM-SHA-512", { ...credential, saltedPassword })).toEqual(credential);
  const [salt, salted] = [credential.salt, saltedPassword].map((bytes) => Buffer.from(bytes).toString("base64"));
  const text = `SCRAM-SHA-512=[name=alice,iterations=8192,salt="${salt}",saltedpassword="${salted}"]`;
  expect((await readFirstUser(text, random)).credential).toEqual(credential);
});

test.each(["utf8", "utf16le"] as const)("a byte-order mark of %s and CRLF are no part of the password", async (encoding) => {
  using folder = new TemporaryFolder("first-users");
  const file = join(folder.path, "password");
  writeFileSync(file, Buffer.from("\uFEFFGrüße\r\n", encoding));
  const { credential } = await readFirstUser(`SCRAM-SHA-512=[name=alice,password-file=${file}]`, random);
  const saltedPassword = await saltPassword("SCRAM-SHA-512", "Grüße", credential.salt, credential.iterations);
  expect(makeCredential("SCRAM-SHA-512", { ...credential, saltedPassword })).toEqual(credential);
});

test.each([
  "alice",
  "GSSAPI=[name=alice,password-file=x]",
  "SCRAM-SHA-512=[name=alice,password=s3cret]",
  "SCRAM-SHA-512=[name=alice]",
  "SCRAM-SHA-512=[password-file=x]",
  "SCRAM-SHA-512=[name=alice,password-file=/nowhere/s]",
  "SCRAM-SHA-512=[name=alice,saltedpassword=YQ==]",
  "SCRAM-SHA-512=[name=alice,iterations=100,password-file=x]",
  "SCRAM-SHA-512=[name=alice,secret=s3cret]",
  "SCRAM-SHA-512=[name=alice,s3cret]",
])("%s is refused without a word of what may be a password", async (text) => {
  const error = await readFirstUser(text, random).catch((reason: unknown) => reason);
  expect(error).toMatchObject({ code: "usage", exitCode: 2 });
  expect(String(error)).not.toContain("s3cret");
});

test("a user is created once and never changed", async () => {
  const store = new CredentialStore({ metadata: new FakeMetadata(), random });
  const logger = new RecordingLogger();
  const make = async (password: string) => {
    const salt = Buffer.from("salt");
    const saltedPassword = await saltPassword("SCRAM-SHA-256", password, salt, 4096);
    return {
      user: "alice",
      mechanism: "SCRAM-SHA-256",
      credential: makeCredential("SCRAM-SHA-256", { saltedPassword, salt, iterations: 4096 }),
    } as const;
  };
  const [first, second] = [await make("one"), await make("two")];
  for (const user of [first, second]) await createMissingUsers([user], { credentials: store, logger, deadlineMs: 1000, nodeId: 1 });
  expect(store.find("alice", "SCRAM-SHA-256")).toEqual(first.credential);
  expect(logger.events.map(({ event }) => event)).toEqual(["user.created", "user.exists"]);
});

describe("a first user", () => {
  const mechanism = "SCRAM-SHA-512";
  const make = (user: string) => makeFirstUser({ user, password: "secret", mechanism }, random);

  function makeCluster() {
    const metadata = new FakeMetadata();
    metadata.brokers.push({ ...metadata.brokers[0]!, nodeId: 2 });
    const credentials = new CredentialStore({ metadata, random });
    return {
      /** Starts a broker with these first users, and returns the cluster's users. */
      async start(nodeId: number, ...names: string[]): Promise<readonly string[]> {
        const parts = { credentials, logger: new RecordingLogger(), deadlineMs: 1000, nodeId };
        await createMissingUsers(await Promise.all(names.map(make)), parts);
        return credentials.users();
      },
      /** The same, for a broker that follows the users' password-files. */
      async startFollowing(nodeId: number, ...names: string[]): Promise<readonly string[]> {
        const followed = await Promise.all(names.map(make));
        await createMissingUsers(followed, { credentials, logger: new RecordingLogger(), deadlineMs: 1000, nodeId, followed });
        return credentials.users();
      },
      haveFollowed: async (user: string) => credentials.setOfFile(await make(user), 1000),
      create: async (user: string) => credentials.change(user, [await make(user)], 1000),
      remove: (user: string) => credentials.change(user, [{ mechanism, credential: undefined }], 1000),
      /** Stores what 0.7.0 leaves of users that it has created and deleted. */
      haveUsersOfEarlierRelease() {
        const resource = { kind: "other", type: OwnResourceType.USER, name: "" } as const;
        return metadata.alterConfigs([{ resource, sets: [{ name: "decoy-key", expected: undefined, value: "a2V5" }] }]);
      },
    };
  }

  test("that was deleted does not return at a restart, and a new name ends a lock-out", async () => {
    const cluster = makeCluster();
    expect(await cluster.start(1, "admin")).toEqual(["admin"]);
    await cluster.remove("admin");
    expect(await cluster.start(2, "admin")).toEqual([]);
    expect(await cluster.start(1, "admin", "carol")).toEqual(["carol"]);
  });

  test("is created in a cluster whose users all came from clients", async () => {
    const cluster = makeCluster();
    await cluster.create("ops");
    expect(await cluster.start(1, "carol")).toEqual(["carol", "ops"]);
  });

  test("that an earlier release has deleted does not return, even if only the last broker of the upgrade lists it", async () => {
    const cluster = makeCluster();
    await cluster.haveUsersOfEarlierRelease();
    expect(await cluster.start(1, "first")).toEqual([]);
    expect(await cluster.start(2, "admin")).toEqual([]);
    expect(await cluster.start(2, "first", "admin", "carol")).toEqual(["carol"]);
  });

  test("that is added with the upgrade is created only if the earlier release has recorded its password-files", async () => {
    const [recorded, unrecorded] = [makeCluster(), makeCluster()];
    for (const cluster of [recorded, unrecorded]) await cluster.haveUsersOfEarlierRelease();
    await recorded.haveFollowed("admin");
    expect(await recorded.startFollowing(1, "admin", "prometheus")).toEqual(["prometheus"]);
    expect(await recorded.start(2, "unfollowed")).toEqual(["prometheus"]);
    expect(await unrecorded.startFollowing(1, "admin", "prometheus")).toEqual([]);
  });
});
