/** The source of a published release, from the checkout's history. */
import type { Release } from "./releases.ts";
import { mustRunTool, runTool } from "./tools.ts";

/** `folder` must exist. */
export async function extractRelease({ version, commit }: Release, folder: string): Promise<void> {
  const { exitCode, stderr } = await runTool(["git", "cat-file", "-e", `${commit}^{commit}`]);
  if (exitCode !== 0) {
    const remedy = "in a shallow clone, run `git fetch --unshallow`, and in a workflow, check out with `fetch-depth: 0`";
    throw new Error(`the checkout lacks commit ${commit} of release ${version}; ${remedy} (${stderr.trim()})`);
  }
  await mustRunTool(["bash", "-o", "pipefail", "-c", 'git archive "$0" | tar -x -C "$1"', commit, folder]);
}
