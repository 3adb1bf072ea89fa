#!/usr/bin/env bash
# make-image.sh TREE FOLDER: configures a tree of install-packages.sh, and writes root.img, kernel and key into a new folder. See image.ts.
set -euo pipefail
PATH=$PATH:/usr/sbin
folder=$2
root=$folder/root
mkdir "$folder"
cp --archive --link "$1" "$root"
# The other files are links to those of the tree, so only those of /etc are edited.
rm -r "${root:?}/etc"
cp --archive "$1/etc" "$root/etc"

# put PATH: writes stdin to a file below /etc.
put() { install -D -m 0644 /dev/stdin "$root/etc/$1"; }

put hostname <<< guest
put hosts <<< "127.0.0.1 localhost guest"
put machine-id <<< 0123456789abcdef0123456789abcdef
for file in resolv.conf apt/sources.list fstab; do put "$file" < /dev/null; done
put systemd/network/wired.network <<'END'
[Match]
Name=en* eth*
[Network]
DHCP=ipv4
LinkLocalAddressing=no
IPv6AcceptRA=no
END

# Nothing in the guest asks a metadata service. The keys stand for the role of an instance.
variables="WEIR_CLOUD=none AWS_EC2_METADATA_DISABLED=true AWS_ACCESS_KEY_ID=testaccess AWS_SECRET_ACCESS_KEY=testsecret123"
printf '[Manager]\nDefaultEnvironment=%s\nDefaultDeviceTimeoutSec=600\n' "$variables" | put systemd/system.conf.d/guest.conf
put sudoers.d/guest <<< 'Defaults env_keep += "WEIR_CLOUD AWS_*"'

ssh-keygen -q -t ed25519 -N '' -C guest -f "$folder/key"
put ssh/guest-keys < "$folder/key.pub"
put ssh/sshd_config.d/guest.conf <<END
HostKey /etc/ssh/ssh_host_ed25519_key
AuthorizedKeysFile /etc/ssh/guest-keys
UsePAM no
MaxSessions 64
SetEnv $variables
END
put systemd/system/ssh.service.d/guest.conf <<'END'
[Service]
TimeoutStartSec=infinity
ExecStartPre=
ExecStartPost=/bin/sh -c 'echo guest takes commands > /dev/console'
END

# QEMU 7 has a fixed NVMe model, and ignores FUA. With these rules its disks look like EBS volumes, which have no volatile cache.
sed '/nvme/s/\$attr{model}/Amazon Elastic Block Store/' "$root/usr/lib/udev/rules.d/60-persistent-storage.rules" |
  put udev/rules.d/60-persistent-storage.rules
put udev/rules.d/10-like-ebs.rules <<< 'ACTION=="add", KERNEL=="nvme*n1", ATTRS{serial}!="root*", ATTR{queue/write_cache}="write through"'

# Each process of a boot costs an emulated machine a good part of a second. So udev sees only disks and the network, and little else starts.
put systemd/system/systemd-udev-trigger.service.d/guest.conf <<'END'
[Service]
ExecStart=
ExecStart=udevadm trigger --action=add -s pci -s virtio -s scsi -s nvme -s block -s net
END
# The sandboxes of systemd's own services take seconds to set up. logind starts when it is asked for something.
for unit in systemd-{journald,udevd,networkd,logind}.service; do
  grep -Ev '^(SystemCall|Restrict|Protect|Private|MemoryDeny|LockPersonality|IPAddress|Device|ReadWrite|Watchdog)' \
    "$root/usr/lib/systemd/system/$unit" | put "systemd/system/$unit"
done
rm "$root/usr/lib/systemd/system/multi-user.target.wants/systemd-logind.service"
mkdir -p "$root/etc/systemd/system-generators"
for generator in "$root"/usr/lib/systemd/system-generators/*; do
  [[ $generator = *fstab* ]] || ln -s /dev/null "$root/etc/systemd/system-generators/${generator##*/}"
done
systemctl --quiet --root="$root" enable systemd-networkd.service
systemctl --quiet --root="$root" disable docker.service docker.socket containerd.service apparmor.service
systemctl --quiet --root="$root" mask {apt-daily,apt-daily-upgrade,dpkg-db-backup,e2scrub_all,fstrim,systemd-tmpfiles-clean}.timer \
  getty.target {getty-static,e2scrub_reap,modprobe@,ldconfig}.service proc-sys-fs-binfmt_misc.automount \
  {dev-hugepages,dev-mqueue,sys-kernel-debug,sys-kernel-tracing,sys-kernel-config,sys-fs-fuse-connections}.mount \
  systemd-{binfmt,firstboot,journal-catalog-update,modules-load,network-generator,pstore,random-seed,sysusers}.service \
  systemd-{update-done,update-utmp,update-utmp-runlevel}.service

cp "$root"/boot/vmlinuz-* "$folder/kernel"
mke2fs -q -t ext4 -L root -E assume_storage_prezeroed=1 -d "$root" "$folder/root.img" 16G
rm -rf --one-file-system "$root"
