/**
 * Makes the files of a release for both architectures in dist/release/, and starts each package.
 * With --publish, GitHub's `gh` then uploads them as a draft release.
 *
 *   npm run release -- vVERSION [--publish]
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { architectures, hasRustLibrary } from "./lib/architectures.ts";
import { readCommit } from "./lib/commit.ts";
import { localBinary, mustRun, repositoryRoot, runMain, ScriptFailure, tryCapture } from "./lib/process.ts";
import { RELEASE_RUST, readReleaseNotes } from "./lib/release-rules.ts";

const OUT = "dist/release";
const NOTES = "build/release-notes.md";

/** Without the standard library of an architecture, its build would fetch another compiler. */
function checkCompiler(): void {
  const found = tryCapture("rustc", ["--version"])?.split(" ")[1];
  if (found !== RELEASE_RUST) throw new ScriptFailure(`a release is built with Rust ${RELEASE_RUST}, and this is ${found}`);
  for (const { triple } of Object.values(architectures))
    if (!hasRustLibrary(triple)) throw new ScriptFailure(`Rust has no standard library for ${triple}; run "rustup target add ${triple}"`);
}

await runMain(async () => {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: { publish: { type: "boolean", default: false } } });
  const [tag] = positionals;
  if (tag === undefined || positionals.length > 1) throw new ScriptFailure("usage: npm run release -- vVERSION [--publish]");
  const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };
  const notes = readReleaseNotes({
    tag,
    version,
    commit: await readCommit(repositoryRoot),
    changelog: readFileSync("CHANGELOG.md", "utf8"),
  });
  checkCompiler();
  // A release's page is outside the tree, so its links need the tag.
  writeFileSync(NOTES, notes.replaceAll("](docs/", `](../../blob/${tag}/docs/`));
  rmSync(OUT, { recursive: true, force: true });
  mustRun(localBinary("bun"), ["scripts/package.ts", "--target", "all", "--out", OUT, "--level", "9"], { purpose: "making the packages" });
  mustRun(localBinary("bun"), ["scripts/check-packages.ts", OUT], { purpose: "starting the packages" });
  if (!values.publish) return 0;
  const files = readdirSync(OUT).map((name) => join(OUT, name));
  const options = ["--draft", "--verify-tag", "--title", `Weir ${version}`, "--notes-file", NOTES];
  mustRun("gh", ["release", "create", tag, ...options, ...files], { purpose: "publishing the release" });
  return 0;
});
