/**
 * Makes a host look like a new Debian machine with a role for the bucket. Its system folders become overlays, so nothing reaches the real ones.
 * `apt-get` and `systemctl` are stand-ins that use the package's own files. `../product/package.test.ts` installs the real package.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import { HTTP_PORT } from "../../chaos/hosts/host.ts";
import { DISK, type Machine } from "../../chaos/hosts/machine.ts";
import { hasTool, mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

const FILES = `${DISK}/files`;

/** It unpacks what the package has, and runs the package's script. */
const APT_GET = `#!/bin/sh -e
[ "$1" = install ] && [ -e "$2" ] || exit 100
touch /usr/bin/weir
mount --bind ${FILES}/weir /usr/bin/weir
install -D ${FILES}/weir.properties /etc/weir/weir.properties
sh ${FILES}/postinst configure
`;

/**
 * It runs the unit's command as the unit's user, without the sandbox and without restarts. A start returns when the broker is ready.
 * The backup's timer never fires.
 */
const SYSTEMCTL = `#!/bin/sh -e
unit() { sed -n "s/^$1=-\\?//p" ${FILES}/weir.service; }
start() {
  cd "$(unit WorkingDirectory)"
  set -f
  env -i WEIR_CLOUD=none AWS_EC2_METADATA_DISABLED=true $(cat "$(unit EnvironmentFile)") setpriv --reuid="$(unit User)" --regid="$(unit Group)" --clear-groups $(unit ExecStart) \\
    >> ${DISK}/journal 2>&1 < /dev/null &
  echo $! > /run/weir.pid
  scheme=$(grep -q ^http.listener=https: /etc/weir/weir.properties && echo https || echo http)
  until curl --silent --fail --insecure --output /dev/null $scheme://127.0.0.1:${HTTP_PORT}/readyz; do
    kill -0 $! || { cat ${DISK}/journal; exit 1; }
    sleep 0.05
  done
}
stop() {
  kill "$(cat /run/weir.pid)"
  while kill -0 "$(cat /run/weir.pid)" 2> /dev/null; do sleep 0.05; done
}
backup() {
  unit() { sed -n "s/^$1=-\\?//p" ${FILES}/weir-backup.service; }
  cd "$(unit WorkingDirectory)"
  env -i sh -fec "set -a; $(unit EnvironmentFile | sed 's/^/. /')
    exec setpriv --reuid=$(unit User) --regid=$(unit Group) --clear-groups env AWS_EC2_METADATA_DISABLED=true $(unit ExecStart)" \\
    >> ${DISK}/journal 2>&1 < /dev/null || { tail ${DISK}/journal; exit 1; }
}
case "$*" in
  "enable --now weir-backup.timer weir-backup") [ -e ${FILES}/weir-backup.timer ]; backup ;;
  "start weir-backup") backup ;;
  "enable --now weir" | "start weir") start ;;
  "disable --now weir" | "stop weir") stop ;;
  "restart weir") stop; start ;;
  *) exit 1 ;;
esac
`;

/** The argument is the executable. Changes to the system folders are on the disk, so they outlast a crash. */
const MOUNTS = `
  mount --bind "$1" ${FILES}/weir
  mount -t tmpfs tmpfs /run
  for folder in /etc /usr/bin /var/lib /var/log; do
    mkdir -p ${FILES}/upper$folder ${FILES}/work$folder
    mount -t overlay overlay -o lowerdir=$folder,upperdir=${FILES}/upper$folder,workdir=${FILES}/work$folder $folder
  done`;

/** The arguments are the executable and the lines of /etc/default/weir. */
const SETUP = `
  touch ${FILES}/weir ${DISK}/weir_0.8.0_amd64.deb
  ${MOUNTS}
  install ${FILES}/apt-get ${FILES}/systemctl /usr/bin
  shift
  printf '%s\\n' "$@" > /etc/default/weir`;

/** Why a host cannot be prepared here, or undefined. */
export function whyNoEmptyMachine(): string | undefined {
  const hasOverlays = /\boverlay\b/.test(readFileSync("/proc/filesystems", "utf8"));
  return hasOverlays && hasTool("curl") && hasTool("useradd") ? undefined : "needs overlayfs, curl and useradd";
}

export async function prepareEmptyMachine(machine: Machine): Promise<void> {
  const files = join(machine.diskPath, "files");
  mkdirSync(files);
  const units = { "weir.service": "systemd", "weir-backup.service": "systemd", "weir-backup.timer": "systemd" };
  const packaged = { "weir.properties": "", ...units, postinst: "debian" };
  for (const [name, folder] of Object.entries(packaged)) copyFileSync(join(repositoryRoot, "packaging", folder, name), join(files, name));
  writeFileSync(join(files, "apt-get"), APT_GET);
  writeFileSync(join(files, "systemctl"), SYSTEMCTL);
  const credentials = Object.entries(BUCKET_ENVIRONMENT).map(([name, value]) => `${name}=${value}`);
  await mustRunTool([...machine.wrapper, "bash", "-ec", SETUP, "setup", weirExecutable, ...credentials]);
}

/** Gives a prepared machine a stand-in for `scp FILES ubuntu@ADDRESS:`, which copies to the disk of one of `targets`. As in a cloud, root cannot log in. */
export async function addScp(machine: Machine, targets: readonly Machine[]): Promise<void> {
  const script = `#!/bin/bash -e
case "\${!#}" in
${targets.map(({ address, diskPath }) => `  ubuntu@${address}:) cp "\${@:1:$#-1}" '${diskPath}' ;;`).join("\n")}
  *) echo "scp: cannot copy to \${!#}" >&2; exit 1 ;;
esac
`;
  writeFileSync(join(machine.diskPath, "files", "scp"), script);
  await mustRunTool([...machine.wrapper, "install", `${FILES}/scp`, "/usr/bin"]);
}

/** Boots a machine that has crashed with the package installed. It does not start the service. */
export async function bootInstalledMachine(machine: Machine): Promise<void> {
  await machine.boot();
  await mustRunTool([...machine.wrapper, "bash", "-ec", `${MOUNTS}\nmount --bind ${FILES}/weir /usr/bin/weir`, "boot", weirExecutable]);
}
