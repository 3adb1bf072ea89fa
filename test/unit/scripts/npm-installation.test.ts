// Slow: `npm test` leaves this file to CI.
/** The `weir` command of `npm install -g GIT-URL`: what npm packs is complete, and scripts/weir.sh builds the executable once and then becomes it. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, isRoot, mustRunTool, repositoryRoot, runTool, testIf } from "../../support/tools.ts";

const manifest = JSON.parse(readFileSync(join(repositoryRoot, "package.json"), "utf8")) as {
  readonly bin: Readonly<Record<string, string>>;
  readonly scripts: Readonly<Record<string, string>>;
};
const TIMEOUT_MS = 300_000;

/** In place of the build: what it would make, a program that says its arguments, and a line for each time that it ran. */
const FAKE_BUILD = `import { appendFileSync, chmodSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
const root = dirname(import.meta.dirname);
for (const input of ["LICENSE", "package.json", "bun.lock", "tsconfig.json", "src/main.ts", "scripts/task.ts", "native/Cargo.toml", "native/Cargo.lock", "native/src/lib.rs", "native/parquet/src/lib.rs"]) {
  if (!existsSync(join(root, input))) throw new Error(input + " is missing");
}
console.log("building");
appendFileSync(process.env.BUILDS, "built\\n");
mkdirSync(join(root, "dist"));
writeFileSync(join(root, "dist", "weir"), "#!/bin/sh\\necho \\"$PWD: $*\\"\\n");
chmodSync(join(root, "dist", "weir"), 0o755);
`;

const folder = new TemporaryFolder("npm");
/** As npm unpacks it. */
const installed = join(folder.path, "package");
const builds = join(folder.path, "builds");
const isPossible = hasTool("npm") && hasTool("tar") && hasTool("flock");
const reason = "needs npm, tar and flock";

beforeAll(async () => {
  if (!isPossible) return;
  await mustRunTool(["npm", "pack", "--ignore-scripts", "--silent", "--pack-destination", folder.path], { cwd: repositoryRoot });
  const archive = readdirSync(folder.path).find((name) => name.endsWith(".tgz")) ?? "";
  await mustRunTool(["tar", "-xzf", archive], { cwd: folder.path });
  writeFileSync(join(installed, "scripts", "bootstrap.mjs"), FAKE_BUILD);
  writeFileSync(builds, "");
  for (const path of [folder.path, builds]) chmodSync(path, 0o777);
}, TIMEOUT_MS);
afterAll(() => folder[Symbol.dispose]());

/** npm prepares a git dependency that has one of these, and then leaves a global installation linked to the deleted folder of that preparation. */
test("package.json has no script that makes npm prepare a git dependency", () => {
  const names = ["postinstall", "build", "preinstall", "install", "prepack", "prepare"];
  expect(names.filter((name) => (manifest.scripts[name] ?? "") !== "")).toEqual([]);
});

const command = join(installed, manifest.bin.weir ?? "");
const countBuilds = (): number => readFileSync(builds, "utf8").split("\n").length - 1;

testIf(isPossible, reason)(
  "the first calls build once, in the caller's folder nothing changes, and output is the program's alone",
  async () => {
    const elsewhere = join(folder.path, "elsewhere");
    mkdirSync(elsewhere);
    const call = (argument: string) => runTool([command, "topic", argument], { cwd: elsewhere, environment: { BUILDS: builds } });
    const first = await Promise.all([call("one"), call("two")]);
    expect(first.map(({ exitCode, stdout }) => [exitCode, stdout])).toEqual([
      [0, `${elsewhere}: topic one\n`],
      [0, `${elsewhere}: topic two\n`],
    ]);
    expect(first.filter(({ stderr }) => /takes a few minutes\nbuilding\n/.test(stderr)).length).toBe(1);
    expect([await call("three"), countBuilds()]).toEqual([{ exitCode: 0, stdout: `${elsewhere}: topic three\n`, stderr: "" }, 1]);
    expect(readdirSync(elsewhere)).toEqual([]);
    expect(readdirSync(installed).filter((name) => name.startsWith(".building"))).toEqual([]);
  },
  TIMEOUT_MS,
);

testIf(isPossible && isRoot && hasTool("setpriv"), "needs root and setpriv")(
  "where another user installed it, the executable is built in the caller's cache",
  async () => {
    await mustRunTool(["rm", "-r", join(installed, "dist")]);
    const cache = join(folder.path, "cache");
    const before = countBuilds();
    for (const _ of ["first", "second"]) {
      const call = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", command, "version"];
      const { exitCode, stdout } = await runTool(call, { cwd: folder.path, environment: { BUILDS: builds, XDG_CACHE_HOME: cache } });
      expect([exitCode, stdout]).toEqual([0, `${folder.path}: version\n`]);
    }
    expect([countBuilds() - before, existsSync(join(installed, "dist"))]).toEqual([1, false]);
  },
  TIMEOUT_MS,
);
