/**
 * A pool for `weir-attach-volume`: the real script and the real AWS CLI, with `fake-ec2.ts` as EC2 and loop devices as volumes. Small
 * scripts stand in for `lsblk`, udev and systemd. Each run has an environment and a /run of its own, so it reaches only these stand-ins.
 */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { FakeEc2, type FakeVolume } from "./fake-ec2.ts";
import { canUseLoopDevices, LoopDevice } from "./loop-device.ts";
import { TemporaryFolder } from "./temporary.ts";
import { hasTool, repositoryRoot, runTool, type ToolResult } from "./tools.ts";
import { hasWeir, weirExecutable } from "./weir-process.ts";

const SCRIPT = join(repositoryRoot, "packaging", "aws", "weir-attach-volume");
const AWS_CLI = join(repositoryRoot, "build", "aws-cli", "bin", "aws");

export const canRunPool = hasWeir && canUseLoopDevices && existsSync(AWS_CLI) && hasTool("curl") && hasTool("unshare");
export const noPool = "needs dist/weir, root, loop devices, curl and build/aws-cli (see .ci/install)";

/** The files in $FOLDER/devices have the device of each volume. */
const STUBS: Readonly<Record<string, string>> = {
  lsblk: `id=$(curl --silent "$AWS_EC2_METADATA_SERVICE_ENDPOINT/attached"); serial=$(echo "$id" | tr -d -)
case "$*" in *NAME*) echo "/dev/null vol0ffff"; [ -z "$id" ] || echo "$(cat "$FOLDER/devices/$id") $serial" ;; *) echo "$serial" ;; esac`,
  udevadm: 'cp /run/udev/rules.d/* "$FOLDER/udev-rule"',
  systemctl: 'cat "$FOLDER/unit-state"',
  journalctl: '[ "$1" = --sync ] || cat "$FOLDER/journal"',
  aws: `exec ${AWS_CLI} "$@"`,
};

export type PoolVolume = FakeVolume & { readonly path: string };

export class VolumePool implements AsyncDisposable {
  readonly ec2 = new FakeEc2();
  readonly folder = new TemporaryFolder("pool");
  readonly #devices = new DisposableStack();

  constructor() {
    for (const name of ["bin", "devices"]) mkdirSync(join(this.folder.path, name));
    for (const [name, text] of Object.entries(STUBS))
      writeFileSync(join(this.folder.path, "bin", name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }

  /** A blank volume of the pool "main". */
  add(tags: readonly string[] = [], more: Partial<FakeVolume> = {}): PoolVolume {
    const id = `vol-0a${this.ec2.volumes.length}`;
    const device = this.#devices.use(LoopDevice.tryCreate(this.folder.path, 64 * 1024 ** 2, id) as LoopDevice);
    this.#devices.use(device.keepOwner());
    writeFileSync(join(this.folder.path, "devices", id), device.path);
    const volume = { id, path: device.path, tags: new Map([["weir:pool", "main"], ...tags.map((key) => [key, ""] as const)]), ...more };
    this.ec2.volumes.push(volume);
    return volume;
  }

  linkOf(instanceId: string): string {
    return join(this.folder.path, `wal-${instanceId}`);
  }

  attach(instanceId: string, ...options: string[]): Promise<ToolResult> {
    return this.#run(instanceId, ["attach", "--pool", "main", "--user", "nobody", "--wait-seconds", "100", ...options]);
  }

  /** After `weir.service` has ended with this exit code and this log. */
  release(instanceId: string, exitCode: number, journal: string): Promise<ToolResult> {
    const state = `ExecMainCode=1\nExecMainStatus=${exitCode}\nActiveState=${exitCode === 0 ? "inactive" : "failed"}\n`;
    writeFileSync(join(this.folder.path, "unit-state"), state);
    writeFileSync(join(this.folder.path, "journal"), journal);
    return this.#run(instanceId, ["release"]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.ec2[Symbol.asyncDispose]();
    this.#devices.dispose();
    this.folder[Symbol.dispose]();
  }

  #run(instanceId: string, args: readonly string[]): Promise<ToolResult> {
    const environment = {
      PATH: [join(this.folder.path, "bin"), dirname(weirExecutable), "/usr/sbin:/usr/bin:/sbin:/bin"].join(":"),
      HOME: this.folder.path,
      FOLDER: this.folder.path,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: `${this.ec2.endpoint}/${instanceId}`,
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_ENDPOINT_URL: this.ec2.endpoint,
      AWS_ACCESS_KEY_ID: "test",
      AWS_SECRET_ACCESS_KEY: "test",
    };
    const ownRun = ["unshare", "--mount", "sh", "-ec", 'mount -t tmpfs run /run; mkdir /run/udev; exec "$@"', "sh"];
    const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`);
    return runTool([...ownRun, "env", "-i", ...variables, SCRIPT, ...args, "--link", this.linkOf(instanceId), "--poll-seconds", "0"]);
  }
}
