/** The source and the executable of a release, from the checkout's history. */
import { cpSync, existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import { cacheHome } from "./installed-tools.ts";
import type { Release } from "./releases.ts";
import { TemporaryFolder } from "./temporary.ts";
import { mustRunTool, runTool } from "./tools.ts";

export const RELEASE_BUILD_MS = 3_000_000;

/** `folder` must exist. */
export async function extractRelease({ version, commit }: Release, folder: string): Promise<void> {
  const { exitCode, stderr } = await runTool(["git", "cat-file", "-e", `${commit}^{commit}`]);
  if (exitCode !== 0) {
    const remedy = "in a shallow clone, run `git fetch --unshallow`, and in a workflow, check out with `fetch-depth: 0`";
    throw new Error(`the checkout lacks commit ${commit} of release ${version}; ${remedy} (${stderr.trim()})`);
  }
  await mustRunTool(["bash", "-o", "pipefail", "-c", 'git archive "$0" | tar -x -C "$1"', commit, folder]);
}

/** It is built once from its commit, with its own scripts. A variable such as TEST_WEIR_0_7_0 names a downloaded one instead. */
export async function findReleaseExecutable(release: Release): Promise<string> {
  const named = process.env[`TEST_WEIR_${release.version.replaceAll(".", "_")}`];
  if (named !== undefined) return named;
  const path = join(cacheHome, "weir-releases", `weir-${release.commit}`);
  if (!existsSync(path)) {
    using tree = new TemporaryFolder("release");
    await extractRelease(release, tree.path);
    await mustRunTool(["npm", "run", "build"], { cwd: tree.path, timeoutMs: RELEASE_BUILD_MS });
    // Another test may be building the same release.
    const unfinished = `${path}.${process.pid}`;
    cpSync(join(tree.path, "dist/weir"), unfinished);
    renameSync(unfinished, path);
  }
  return path;
}
