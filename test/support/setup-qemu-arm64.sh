#!/usr/bin/env bash
# Unpacks QEMU's user mode and the C library for arm64 from Debian into build/toolchain/qemu-arm64.
# An installation would register QEMU with the kernel.
set -euo pipefail
home=$(cd "$(dirname "$0")/../.." && pwd)/build/toolchain/qemu-arm64
[ ! -e "$home/ready" ] || exit 0
mkdir -p "$home" && cd "$home"
download() { rm -f ./*.deb && apt-get download qemu-user-static libc6-arm64-cross; }
# The lists of packages may be missing, or name versions that Debian has replaced.
download || { apt-get update -qq && download; }
dpkg-deb --fsys-tarfile qemu-user-static_*.deb | tar -x ./usr/bin/qemu-aarch64-static
dpkg-deb -x libc6-arm64-cross_*.deb .
rm ./*.deb
touch ready
