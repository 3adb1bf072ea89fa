/** The Debian packages that a guest installs. Each function returns the path of a .deb, beside which lies its SHA256SUMS. */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { version } from "../../../package.json";
import { cacheHome } from "../installed-tools.ts";
import { extractRelease } from "../release-source.ts";
import { RELEASES } from "../releases.ts";
import { TemporaryFolder } from "../temporary.ts";
import { mustRunTool } from "../tools.ts";

const BUILD_MS = 3_000_000;
const QUICK = ["--target", "linux-x64", "--level", "1"];

/** Of dist/weir. */
export async function makePackage(folder: string): Promise<string> {
  await mustRunTool([process.execPath, "scripts/package.ts", ...QUICK, "--out", folder], { timeoutMs: BUILD_MS });
  return join(folder, `weir_${version}_amd64.deb`);
}

/** It is built once from its commit, with its own scripts. TEST_EARLIER_PACKAGE names a downloaded one instead. */
export async function findLastRelease(): Promise<string> {
  if (process.env.TEST_EARLIER_PACKAGE !== undefined) return process.env.TEST_EARLIER_PACKAGE;
  const release = RELEASES.at(-1)!;
  const folder = join(cacheHome, "weir-releases", release.commit);
  if (!existsSync(folder)) {
    using tree = new TemporaryFolder("release");
    const unfinished = `${folder}.new`;
    rmSync(unfinished, { recursive: true, force: true });
    mkdirSync(unfinished, { recursive: true });
    await extractRelease(release, tree.path);
    await mustRunTool(["npm", "run", "package", "--", ...QUICK, "--out", unfinished], { cwd: tree.path, timeoutMs: BUILD_MS });
    renameSync(unfinished, folder);
  }
  return join(folder, `weir_${release.version}_amd64.deb`);
}
