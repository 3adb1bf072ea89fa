/**
 * `npm install -g GIT-URL` leaves the commit nowhere in the package. But npm keeps the packed files in its cache, under the URL with the
 * commit. Such an entry counts only if its sources are the same as those at hand.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { tryCapture } from "./process.ts";

interface Entry {
  readonly commit: string;
  readonly integrity: string;
  readonly timeMs: number;
}

/** A line of the cache's index. */
const ENTRY = /"key":"pacote:tarball:[^"]*#([0-9a-f]{40,})","integrity":"(\w+-[^" ]+)[^"]*","time":(\d+)/g;
const SOURCE =
  /^package\/((?:src|scripts|native\/src|native\/parquet)\/.+|native\/(?:Cargo\..+|build\.rs)|bun\.lock|(?:package|tsconfig)\.json)$/;

/** Of several commits with the same sources, the one that was installed last. */
export async function tryFindInNpmCache(root: string): Promise<string | undefined> {
  const cache = join(process.env.npm_config_cache ?? tryCapture("npm", ["config", "get", "cache"]) ?? root, "_cacache");
  try {
    for (const { commit, integrity } of listEntries(cache).sort((left, right) => right.timeMs - left.timeMs)) {
      if (await hasSameSources(findContent(cache, integrity), root)) return commit;
    }
  } catch {
    // The cache is npm's. It may be missing, unreadable or of another layout.
  }
  return undefined;
}

function listEntries(cache: string): Entry[] {
  const files = readdirSync(join(cache, "index-v5"), { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files
    .flatMap(({ parentPath, name }) => [...readFileSync(join(parentPath, name), "utf8").matchAll(ENTRY)])
    .map(([, commit = "", integrity = "", time]) => ({ commit, integrity, timeMs: Number(time) }));
}

function findContent(cache: string, integrity: string): string {
  const [algorithm = "", digest = ""] = integrity.split("-");
  const hex = Buffer.from(digest, "base64").toString("hex");
  return join(cache, "content-v2", algorithm, hex.slice(0, 2), hex.slice(2, 4), hex.slice(4));
}

async function hasSameSources(tarball: string, root: string): Promise<boolean> {
  if (!existsSync(tarball)) return false;
  const files = await new Bun.Archive(readFileSync(tarball)).files();
  for (const [name, file] of files) {
    const path = SOURCE.exec(name)?.[1];
    if (path !== undefined && !(existsSync(join(root, path)) && readFileSync(join(root, path)).equals(await file.bytes()))) return false;
  }
  return files.has("package/src/main.ts");
}
