// Slow: `npm test` leaves this file to CI.
/** A small project is copied in each way in which people get the sources, with the real git and npm. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { appendFileSync, cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { COMMIT_FILE, readCommit } from "../../../scripts/lib/commit.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { setVariables } from "../../support/variables.ts";

const folder = new TemporaryFolder("commit");
const checkout = join(folder.path, "checkout");
const git = (...args: string[]) => mustRunTool(["git", "-c", "user.name=test", "-c", "user.email=", ...args], { cwd: checkout });
const readId = async (name: string) => (await git("rev-parse", name)).slice(0, 8);
let variables: Disposable;

beforeAll(async () => {
  variables = setVariables({ npm_config_cache: join(folder.path, "cache") });
  // Git sorts the folder `a` after `a.ts`.
  const files = { "package.json": '{"name":"sample","version":"1.0.0"}', "src/main.ts": "1", "src/a/b.ts": "2", "src/a.ts": "3" };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(checkout, path)), { recursive: true });
    writeFileSync(join(checkout, path), text);
  }
  cpSync(join(repositoryRoot, ".gitattributes"), join(checkout, ".gitattributes"));
  mkdirSync(join(checkout, "scripts"));
  writeFileSync(join(checkout, COMMIT_FILE), "$Format:%H$\n");
  for (const args of [["init"], ["add", "."], ["commit", "-m", "First"]]) await git(...args);
});
afterAll(() => {
  variables[Symbol.dispose]();
  folder[Symbol.dispose]();
});

test("a checkout is its commit, and dirty only if what is built has changed", async () => {
  writeFileSync(join(checkout, "notes.txt"), "");
  expect(await readCommit(checkout)).toBe(await readId("HEAD"));
  writeFileSync(join(checkout, "src/new.ts"), "");
  expect(await readCommit(checkout)).toBe(`${await readId("HEAD")}-dirty`);
  await git("clean", "--force");
});

test("an archive of git names its commit", async () => {
  await git("archive", "--prefix=archive/", "--output", join(folder.path, "archive.tar"), "HEAD");
  await mustRunTool(["tar", "-xf", "archive.tar"], { cwd: folder.path });
  expect(await readCommit(join(folder.path, "archive"))).toBe(await readId("HEAD"));
});

test("an installation from a git URL names its commit, although a later one was installed elsewhere", async () => {
  const install = async (prefix: string): Promise<string> => {
    await mustRunTool(["npm", "install", "--global", "--offline", "--prefix", prefix, `git+file://${checkout}`], { cwd: folder.path });
    return join(folder.path, prefix, "lib/node_modules/sample");
  };
  const first = await install("first");
  appendFileSync(join(checkout, "src/a.ts"), "4");
  await git("commit", "--all", "-m", "Second");
  const second = await install("second");
  expect([await readCommit(first), await readCommit(second)]).toEqual([await readId("HEAD~"), await readId("HEAD")]);

  using _ = setVariables({ npm_config_cache: join(folder.path, "another-cache") });
  expect(await readCommit(second)).toBe(`tree-${await readId("HEAD:src")}`);
});
