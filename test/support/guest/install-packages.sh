#!/usr/bin/env bash
# install-packages.sh TREE: installs the guest's Debian 12 into a new folder. It is the slow half of the image's recipe. See image.ts.
set -euo pipefail
tree=$1

mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Identifier: Packages' | sed -n 1p)
[ -n "$mirror" ] || { echo "apt knows no mirror of Debian. Run apt-get update." >&2; exit 1; }

system=linux-image-cloud-amd64,systemd-sysv,udev,dbus,openssh-server,iproute2,procps,sudo,adduser,ca-certificates
tools=curl,kcat,xfsprogs,e2fsprogs
containers=docker.io,apparmor

# The kernel has NVMe and ext4 built in, so no initrd is made. In a namespace, no mount outlives a failure.
unshare --mount mmdebstrap --variant=apt --include="$system,$tools,$containers" \
  --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/man/*/*' --dpkgopt='path-exclude=/usr/share/locale/*/*' \
  --essential-hook='chroot "$1" dpkg-divert --quiet --no-rename --add /usr/sbin/update-initramfs && ln -s /bin/true "$1/usr/sbin/update-initramfs"' \
  bookworm "$tree" "$mirror"
