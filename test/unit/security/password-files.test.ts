/** `scram.password.files.follow`: which password a user has after its file or the cluster has changed. */
import { expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mistake } from "../../../src/base/trouble.ts";
import { CredentialStore } from "../../../src/security/credential-store.ts";
import { createMissingUsers, makeFirstUser, readFirstUser } from "../../../src/security/first-users.ts";
import { PasswordFiles } from "../../../src/security/password-files.ts";
import { isPasswordOf, type ScramMechanism } from "../../../src/security/scram.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";

class Cluster {
  readonly metadata = new FakeMetadata();
  readonly credentials = new CredentialStore({ metadata: this.metadata, random: new SeededRandom(3) });
  readonly logger = new RecordingLogger();
  readonly deadlineMs = 1000;
  readonly nodeId = 1;
  readonly #folder = new TemporaryFolder("password-files");

  [Symbol.dispose](): void {
    this.#folder[Symbol.dispose]();
  }

  /** A broker whose own file has this password. */
  async start(password: string) {
    const file = join(this.#folder.path, crypto.randomUUID());
    writeFileSync(file, password);
    const users = [await readFirstUser(`SCRAM-SHA-512=[name=alice,password-file=${file}]`, this.credentials.random)];
    await createMissingUsers(users, this);
    const files = new PasswordFiles(this);
    await files.follow(users);
    return { file, read: () => files.follow(users) };
  }

  async setPassword(password: string, mechanism = "SCRAM-SHA-512"): Promise<void> {
    await this.credentials.change("alice", [await makeFirstUser({ user: "alice", password, mechanism }, this.credentials.random)], 1000);
  }

  accepts(password: string, mechanism: ScramMechanism = "SCRAM-SHA-512"): Promise<boolean> {
    return isPasswordOf(mechanism, password, this.credentials.find("alice", mechanism)!);
  }

  count(name: string): number {
    return this.logger.events.filter(({ event }) => event === name).length;
  }
}

test("a file that has changed between two starts replaces the password of both mechanisms", async () => {
  using cluster = new Cluster();
  await cluster.start("leaked");
  await cluster.setPassword("leaked", "SCRAM-SHA-256");
  await cluster.start("new");
  expect([await cluster.accepts("leaked"), await cluster.accepts("new")]).toEqual([false, true]);
  expect(await cluster.accepts("new", "SCRAM-SHA-256")).toBe(true);
  expect(cluster.credentials.users()).toEqual(["alice"]);
});

test("a broker that gets the new file late does not undo the change of another", async () => {
  using cluster = new Cluster();
  const [early, late] = [await cluster.start("leaked"), await cluster.start("leaked")];
  writeFileSync(early.file, "new");
  await early.read();
  await late.read();
  expect(await cluster.accepts("new")).toBe(true);
  writeFileSync(late.file, "new");
  await late.read();
  expect(cluster.count("user.password-changed")).toBe(1);
});

test.each([true, false])("an unchanged file never replaces a password that was set by command (seen before: %p)", async (isSeen) => {
  using cluster = new Cluster();
  if (isSeen) await cluster.start("leaked");
  await cluster.setPassword("by command");
  await cluster.start("leaked");
  expect([await cluster.accepts("by command"), cluster.count("user.password-differs")]).toEqual([true, 1]);
  await cluster.start("new");
  expect(await cluster.accepts("new")).toBe(true);
});

test("a missing file or a failed write is logged once, and the change is made later", async () => {
  using cluster = new Cluster();
  const { file, read } = await cluster.start("leaked");
  rmSync(file);
  await read();
  writeFileSync(file, "new");
  cluster.metadata.failure = mistake("usage", "no controller", "wait");
  await read();
  expect([await cluster.accepts("leaked"), cluster.count("user.password-file-failed")]).toEqual([true, 1]);
  cluster.metadata.failure = undefined;
  await read();
  expect(await cluster.accepts("new")).toBe(true);
});

test("a changed file does not bring a deleted user back", async () => {
  using cluster = new Cluster();
  const { file, read } = await cluster.start("first");
  await cluster.credentials.change("alice", [{ mechanism: "SCRAM-SHA-512", credential: undefined }], 1000);
  writeFileSync(file, "new");
  await read();
  await cluster.start("newer");
  expect(cluster.credentials.users()).toEqual([]);
});
