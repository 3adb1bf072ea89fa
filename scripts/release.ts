/**
 * Makes the files of a release for both architectures in dist/release/. With --publish, GitHub's `gh` uploads them as a draft release.
 *
 *   npm run release -- vVERSION [--publish]
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { readCommit } from "./lib/commit.ts";
import { localBinary, mustRun, repositoryRoot, runMain, ScriptFailure } from "./lib/process.ts";
import { readReleaseNotes } from "./lib/release-rules.ts";

const OUT = "dist/release";
const NOTES = "build/release-notes.md";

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
  // A release's page is outside the tree, so its links need the tag.
  writeFileSync(NOTES, notes.replaceAll("](docs/", `](../../blob/${tag}/docs/`));
  rmSync(OUT, { recursive: true, force: true });
  mustRun(localBinary("bun"), ["scripts/package.ts", "--target", "all", "--out", OUT, "--level", "9"], { purpose: "making the packages" });
  if (!values.publish) return 0;
  const files = readdirSync(OUT).map((name) => join(OUT, name));
  const options = ["--draft", "--verify-tag", "--title", `Weir ${version}`, "--notes-file", NOTES];
  mustRun("gh", ["release", "create", tag, ...options, ...files], { purpose: "publishing the release" });
  return 0;
});
