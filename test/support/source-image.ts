/**
 * The image of the Dockerfile at the top, built by buildah from a fresh clone of HEAD. Nothing is pulled. A Debian 12 with a C compiler stands in
 * for Debian's image and, with this machine's Rust, for Rust's. This machine's Node and npm stand in for Node's.
 * The build gets its packages from the real registries.
 */
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Image } from "../chaos/deployment/image.ts";
import { cacheHome } from "./installed-tools.ts";
import { mustRunTool, repositoryRoot } from "./tools.ts";

const DEBIAN_TREE = join(cacheHome, "weir", "tools", "debian-12-with-gcc");
const LOG = join(repositoryRoot, "build", "test", "source-image.log");

/** The clone has the settings of git for Windows. A push fills it, because git does not clone the checkout of another user. */
const BUILD = `
  git init --quiet --initial-branch none $WORK/clone
  git -C $WORK/clone config receive.shallowUpdate true
  git push --quiet --no-verify $WORK/clone HEAD:refs/heads/main
  git -C $WORK/clone -c core.autocrlf=true checkout --quiet main

  if [ ! -d $DEBIAN_TREE ]; then
    rm -rf $DEBIAN_TREE.new && mkdir -p $(dirname $DEBIAN_TREE)
    mmdebstrap --quiet --variant=apt --include=ca-certificates,gcc,libc6-dev bookworm $DEBIAN_TREE.new
    rm -rf $DEBIAN_TREE.new/usr/share/{locale,man,info}/*
    mv $DEBIAN_TREE.new $DEBIAN_TREE
  fi
  driver=overlay
  [ $(stat --file-system --format %T $WORK) != overlayfs ] || driver=vfs
  buildah="buildah --root $WORK/storage --runroot $WORK/run --storage-driver $driver"
  name() { echo localhost/$(grep '^FROM' $WORK/clone/Dockerfile | grep -o "$1:[^ ]*"); }

  container=$($buildah from scratch)
  cp -a $DEBIAN_TREE/. $($buildah mount $container)
  # This machine may reach the registries through a proxy with its own certificate authority.
  bundle=/etc/ssl/certs/ca-certificates.crt
  $buildah add --quiet $container $bundle $bundle
  $buildah config --env NODE_EXTRA_CA_CERTS=$bundle --env PIP_CERT=$bundle --env PATH=/opt/rust/bin:/usr/local/bin:/usr/sbin:/usr/bin $container
  [ -z "$CARGO_BUILD_JOBS" ] || $buildah config --env CARGO_BUILD_JOBS=$CARGO_BUILD_JOBS $container
  $buildah commit --quiet $container $(name debian)
  $buildah tag $(name debian) $(name rust)

  container=$($buildah from scratch)
  $buildah add --quiet $container $(node -p process.execPath) /usr/local/bin/node
  $buildah add --quiet $container $(dirname $(dirname $(realpath $(command -v npm)))) /usr/local/lib/node_modules/npm
  $buildah commit --quiet $container $(name node)

  # BuildKit sets these two itself, and the buildah of Debian 12 does not.
  arch=$(dpkg --print-architecture)
  options="--build-arg BUILDPLATFORM=linux/$arch --build-arg TARGETARCH=$arch --volume $(rustc --print sysroot):/opt/rust:ro"
  $buildah build --pull-never --isolation chroot --format docker $options -t localhost/weir:source $WORK/clone
  cp -a "$($buildah mount "$($buildah from --pull-never localhost/weir:source)")" $WORK/root
  $buildah inspect --type image localhost/weir:source > $WORK/image.json`;

/** Compiles for minutes. The image's files are in `folder`. */
export async function buildImageFromSource(folder: string, timeoutMs: number): Promise<Image> {
  mkdirSync(join(LOG, ".."), { recursive: true });
  const script = `(set -e; ${BUILD}) 2>&1 | tee $LOG`;
  await mustRunTool(["unshare", "--mount", "bash", "--norc", "-o", "pipefail", "-c", script], {
    environment: { WORK: folder, DEBIAN_TREE, LOG },
    timeoutMs,
  });
  return { root: join(folder, "root"), config: JSON.parse(readFileSync(join(folder, "image.json"), "utf8")).OCIv1.config };
}
