/**
 * The guest's image. The first test that needs it builds it, which takes minutes. Each of the two scripts of its recipe fills a folder of the
 * cache. The folder's name is a hash of the scripts, so a changed recipe is built again.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cacheHome } from "../installed-tools.ts";
import { mustRunTool } from "../tools.ts";

const HOME = join(cacheHome, "weir", "guest");
const INSTALL_PACKAGES = join(import.meta.dir, "install-packages.sh");
const MAKE_IMAGE = join(import.meta.dir, "make-image.sh");
const BUILD_TIMEOUT_MS = 3_600_000;

export interface GuestImage {
  readonly rootDisk: string;
  readonly kernel: string;
  /** The private key of root's login. */
  readonly key: string;
}

export async function ensureImage(): Promise<GuestImage> {
  const tree = join(HOME, `tree-${hashOf([INSTALL_PACKAGES])}`);
  const image = join(HOME, `image-${hashOf([INSTALL_PACKAGES, MAKE_IMAGE])}`);
  if (!existsSync(image)) {
    await fillOnce(tree, [INSTALL_PACKAGES]);
    await fillOnce(image, [MAKE_IMAGE, tree]);
  }
  return { rootDisk: join(image, "root.img"), kernel: join(image, "kernel"), key: join(image, "key") };
}

function hashOf(scripts: readonly string[]): string {
  const hash = createHash("sha256");
  for (const script of scripts) hash.update(readFileSync(script));
  return hash.digest("hex").slice(0, 16);
}

/** Several test files may ask at once, and a build may be killed. So there is a lock, and the folder gets its name when it is complete. */
async function fillOnce(folder: string, command: readonly string[]): Promise<void> {
  mkdirSync(HOME, { recursive: true });
  const script = '[ -e "$0" ] || { rm -rf --one-file-system "$0.new" && "$@" "$0.new" && mv "$0.new" "$0"; }';
  await mustRunTool(["flock", join(HOME, "lock"), "bash", "-c", script, folder, ...command], { timeoutMs: BUILD_TIMEOUT_MS });
}
