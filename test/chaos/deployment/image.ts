/**
 * The container image, built by buildah from the unchanged Dockerfile. Nothing is pulled: a tree with this machine's glibc and a few of its
 * programs stands in for `debian:12-slim`. The result is kept in build/image until an input changes.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LICENSES_FILE } from "../../../scripts/lib/licenses.ts";
import { ensureLicenses } from "../../../scripts/lib/steps.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { whyNoHosts } from "../hosts/hosts.ts";

export const DOCKER_FOLDER = join(repositoryRoot, "packaging", "docker");
/** Relative to the root of an image. */
export const IMAGE_LICENSES = "usr/share/doc/weir/THIRD-PARTY-LICENSES.txt";
const CACHE = join(repositoryRoot, "build", "image");

/** Fills the folder `$base` with the stand-in for `debian:12-slim`. It runs in a checkout, on Debian 12. */
export const MAKE_BASE_TREE = `
  mkdir -p $base/tmp
  programs=$(for name in sh bash sleep ldd grep mkdir dirname cp chmod ln tr; do echo /bin/$name; done; echo /lib/*-linux-gnu/libgssapi_krb5.so.2)
  libraries=$(ldd $programs dist/weir 2> /dev/null | grep -o '/[^ ]*\\.so[^ :]*' | sort -u)
  cp -L --parents $programs $libraries /lib/*-linux-gnu/{libnss_dns,libnss_files,libresolv}.so.2 $base
  for file in $programs $libraries; do dpkg --search $file $(realpath $file) 2> /dev/null || true; done | grep -v ^diversion | cut -d: -f1 |
    sort -u | while read -r package; do cp -L --parents /usr/share/doc/$package/copyright $base; done
  cp -L --parents /usr/share/common-licenses/* $base`;

/** The arguments are a working folder and the place for the image's files. It prints the image's description. */
const BUILD = `
  base=$1/base
  ${MAKE_BASE_TREE}
  buildah="buildah --root $1/storage --runroot $1/run --storage-driver vfs"
  container=$($buildah from scratch)
  $buildah add --quiet $container $base / >&2
  $buildah commit --quiet $container localhost/debian:12-slim >&2
  $buildah build --pull-never --isolation chroot --format docker -f packaging/docker/Dockerfile -t localhost/weir:test . >&2
  mv "$($buildah mount "$($buildah from --pull-never localhost/weir:test)")" "$2"
  $buildah inspect --type image localhost/weir:test`;

export interface Image {
  /** The folder with its files. */
  readonly root: string;
  readonly config: {
    readonly User: string;
    readonly Env?: readonly string[];
    readonly Entrypoint: readonly string[];
    readonly Cmd: readonly string[];
    readonly Volumes: Readonly<Record<string, unknown>>;
    readonly WorkingDir: string;
  };
}

/** Why the image cannot be built and run here, or undefined. */
export function whyNoImage(): string | undefined {
  const canBuild = hasTool("buildah") && existsSync("/etc/debian_version");
  const hasOverlays = /\boverlay\b/.test(readFileSync("/proc/filesystems", "utf8"));
  return whyNoHosts() ?? (canBuild && hasOverlays ? undefined : "needs Debian, buildah and overlayfs");
}

export async function buildImage(): Promise<Image> {
  ensureLicenses();
  const inputs = [
    import.meta.path,
    join(repositoryRoot, "dist", "weir"),
    join(repositoryRoot, LICENSES_FILE),
    ...readdirSync(DOCKER_FOLDER).map((name) => join(DOCKER_FOLDER, name)),
  ];
  const stamp = inputs.reduce((seed, path) => Bun.hash.wyhash(readFileSync(path), seed), 0n).toString(16);
  const [root, description] = [join(CACHE, "root"), join(CACHE, `${stamp}.json`)];
  if (!existsSync(description)) {
    rmSync(CACHE, { recursive: true, force: true });
    mkdirSync(CACHE, { recursive: true });
    using folder = new TemporaryFolder("image");
    writeFileSync(
      description,
      await mustRunTool(["unshare", "--mount", "--net", "bash", "--norc", "-ec", BUILD, "build", folder.path, root]),
    );
  }
  return { root, config: JSON.parse(readFileSync(description, "utf8")).OCIv1.config };
}
