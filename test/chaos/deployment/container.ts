/**
 * Runs the image on one of the hosts, in place of a container engine. A container has the image's files, user and entry point, and its program is
 * process 1. It shares the host's network. It has no cgroup and no filter of system calls.
 */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Machine } from "../hosts/machine.ts";
import type { Image } from "./image.ts";

/** No test may ask a cloud's metadata service. */
const NO_CLOUD = { WEIR_CLOUD: "none", AWS_EC2_METADATA_DISABLED: "true" };

export interface ContainerOptions {
  /** They replace the image's CMD. */
  readonly args?: readonly string[] | undefined;
  readonly environment?: Readonly<Record<string, string>>;
  /** UID:GID. The default is the image's. */
  readonly user?: string;
  readonly isReadOnly?: boolean;
  /** It replaces the image's /weir. */
  readonly executable?: string | undefined;
  /** Path in the container -> folder outside. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** Path in the container -> block device outside. */
  readonly devices?: Readonly<Record<string, string>>;
  /** UID:GID. The default is the user, as with `device_ownership_from_security_context`. */
  readonly deviceOwner?: string;
}

const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

/**
 * Writes a program that runs the container, for `machine.run` or as the executable of `host.start`. It ignores its own arguments, passes on
 * SIGTERM, and ends with the container's exit code. The image's volumes outlive a run.
 */
export function createContainer(machine: Pick<Machine, "diskPath">, image: Image, options: ContainerOptions = {}): string {
  const { config } = image;
  const { args = config.Cmd, user = config.User, mounts = {}, devices = {}, deviceOwner = user } = options;
  const folder = mkdtempSync(join(machine.diskPath, "container-"));
  const volumes = Object.keys(config.Volumes).filter((path) => !(path in mounts));
  const variables = Object.entries({ ...options.environment, ...NO_CLOUD }).map(([name, value]) => `${name}=${value}`);
  const [uid, gid] = user.split(":");
  const inner = [
    `cd ${quote(folder)}`,
    "mkdir -p layers root volumes && mount -t tmpfs tmpfs layers && mkdir layers/upper layers/work",
    `mount -t overlay overlay -o ${quote(`lowerdir=${image.root},upperdir=layers/upper,workdir=layers/work`)} root`,
    "mkdir -p root/{proc,sys,dev} && mount -t proc proc root/proc && mount --rbind /sys root/sys && mount -t tmpfs tmpfs root/dev",
    "mount --bind {,root}/proc/sys/kernel/random/boot_id",
    "cp -a /dev/{null,zero,random,urandom,fd,stdin,stdout,stderr} root/dev",
    "mkdir -m 1777 root/dev/shm",
    "touch root/etc/hosts && mount --bind /etc/hosts root/etc/hosts",
    ...(options.executable === undefined ? [] : [`mount --bind ${quote(options.executable)} root/weir`]),
    ...volumes.map(
      (path, index) => `[ -e volumes/${index} ] || cp -a root${path} volumes/${index}; mount --bind volumes/${index} root${path}`,
    ),
    ...Object.entries(mounts).map(([path, source]) => `mkdir -p root${path} && mount --bind ${quote(source)} root${path}`),
    ...Object.entries(devices).map(([path, source]) => `cp -a ${source} root${path} && chown ${deviceOwner} root${path}`),
    ...(options.isReadOnly === true ? ["mount -o remount,bind,ro root"] : []),
    `exec env -i ${[...(config.Env ?? []), ...variables].map(quote).join(" ")} "$(command -v unshare)" --root=root --wd=${config.WorkingDir} \\`,
    `  --setuid=${uid} --setgid=${gid} ${[...config.Entrypoint, ...args].map(quote).join(" ")}`,
  ];
  // The first child of a process that has unshared its process ids is number 1.
  const outer = [
    `bash -e ${quote(join(folder, "inner"))} <&0 & child=$!`,
    "trap 'interrupted=1; kill -TERM $child' TERM",
    'while interrupted=; wait $child; code=$?; [ -n "$interrupted" ]; do :; done',
    "exit $code",
  ];
  writeFileSync(join(folder, "inner"), inner.join("\n"));
  writeFileSync(join(folder, "run"), `#!/bin/sh\nexec unshare --mount --pid bash --norc -c ${quote(outer.join("\n"))}\n`, { mode: 0o755 });
  return join(folder, "run");
}
