/**
 * Bun's runtime for another architecture, kept in build/toolchain. `bun build --target` would download it too, but without npm's settings
 * for the registry, and without the checksum in bun.lock.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { mustRun, repositoryRoot, ScriptFailure } from "./process.ts";

/** `name` is an npm package, such as "@oven/bun-linux-aarch64". Answers the path of its executable. */
export function ensureBunRuntime(name: string): string {
  const lock = readFileSync(join(repositoryRoot, "bun.lock"), "utf8");
  const [, version, integrity] = new RegExp(`\\["${name}@([^"]+)".*"sha512-([^"]+)"\\]`).exec(lock) ?? [];
  if (version === undefined) throw new ScriptFailure(`bun.lock pins no version of ${name}`);
  const toolchain = join(repositoryRoot, "build", "toolchain");
  const runtime = join(toolchain, `${name.replace("@oven/", "")}-${version}`);
  if (existsSync(runtime)) return runtime;

  console.error(`weir: getting ${name} ${version} from the npm registry (once)`);
  mkdirSync(toolchain, { recursive: true });
  const work = mkdtempSync(`${runtime}.new-`);
  try {
    const options = { cwd: work, purpose: "getting Bun for another architecture" };
    mustRun("npm", ["pack", "--loglevel=error", "--pack-destination", work, `${name}@${version}`], options);
    const [archive = ""] = readdirSync(work);
    const bytes = readFileSync(join(work, archive));
    if (createHash("sha512").update(bytes).digest("base64") !== integrity) {
      throw new ScriptFailure(`${archive} does not have the checksum in bun.lock; check npm's registry setting and its cache`);
    }
    mustRun("tar", ["-xzf", archive, "package/bin/bun"], options);
    renameSync(join(work, "package", "bin", "bun"), runtime);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return runtime;
}
