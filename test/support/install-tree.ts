/** A bare Debian system that a test installs packages into. */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { cacheHome } from "./installed-tools.ts";
import { TemporaryFolder } from "./temporary.ts";
import { hasTool, isRoot, mustRunTool, tryRunToolSync } from "./tools.ts";

const debianTree = process.env.TEST_DEBIAN_TREE ?? join(cacheHome, "weir", "debian");
const hasDebianTree = existsSync(join(debianTree, "usr", "bin", "dpkg"));

/** Overlay file systems cannot lie on each other everywhere; a container's own one often refuses. */
export function canOverlay(): boolean {
  if (!isRoot || !hasTool("unshare") || !hasTool("chroot") || !hasDebianTree) return false;
  using tree = new InstallTree();
  return tryRunToolSync(tree.wrap(["true"])) !== undefined;
}

/** A Debian system of a test's own: what it changes is laid over the shared tree, which stays as it is. */
export class InstallTree {
  readonly folder = new TemporaryFolder("install");
  readonly changes = join(this.folder.path, "changes");
  private readonly root = join(this.folder.path, "root");
  private readonly work = join(this.folder.path, "work");

  constructor() {
    for (const path of [this.changes, this.root, this.work]) mkdirSync(path);
  }

  /** A command line that runs `command` inside; the process is the command itself in the end, so that signals reach it. */
  wrap(command: readonly string[]): string[] {
    const script =
      'mount -t overlay overlay -o "lowerdir=$LOWER,upperdir=$UPPER,workdir=$WORK" "$ROOT" && mount --rbind /proc "$ROOT/proc" && ' +
      'mount --rbind /dev "$ROOT/dev" && exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive WEIR_CLOUD=none chroot "$ROOT" "$@"';
    const places = [`LOWER=${debianTree}`, `UPPER=${this.changes}`, `WORK=${this.work}`, `ROOT=${this.root}`];
    return ["unshare", "--mount", "env", ...places, "sh", "-c", script, "sh", ...command];
  }

  run(script: string): Promise<string> {
    return mustRunTool(this.wrap(["sh", "-ec", script]));
  }

  [Symbol.dispose](): void {
    this.folder[Symbol.dispose]();
  }
}
