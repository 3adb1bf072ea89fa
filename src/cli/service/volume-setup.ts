/**
 * `weir wal setup DEVICE...` prepares volumes for the packaged systemd service. It formats them as WALs, writes a udev rule that makes the
 * service's user their owner, and writes a systemd drop-in that makes the service depend on them. All checks come before the first change.
 * A second run skips the finished steps and reloads udev and systemd again, so it also completes an interrupted run.
 */
import { mistake, nonRetryable } from "../../base/trouble.ts";
import { refuseOtherContent } from "../../storage/wal/content/device-content.ts";
import { examine, formatIfBlank, inspectPresent, refuseUsed, type WalCommandWorld } from "../offline/wal-command.ts";
import { SERVICE } from "./packaged-service.ts";

export interface SetupArguments {
  readonly devices: readonly string[];
  /** Whether to format a device that has unrecognized data, such as the random bytes of a new encrypted volume. */
  readonly force: boolean;
  readonly dryRun: boolean;
}

export interface SetupWorld extends WalCommandWorld {
  readonly isRoot: boolean;
  run(command: readonly string[]): Promise<{ readonly exitCode: number; readonly stdout: string; readonly stderr: string }>;
  /** Returns undefined if the file does not exist. */
  readFile(path: string): string | undefined;
  /** Replaces the file atomically, and creates its folder. */
  writeFile(path: string, text: string): void;
  print(line: string): void;
  /** Asks the user a yes/no question. Without a terminal, or with `--yes`, it resolves with true at once. */
  confirm(question: string): Promise<boolean>;
}

interface Step {
  readonly text: string;
  /** Performs the step. It is absent if the step is only printed, because it is already done or because another step does it. */
  readonly act?: () => unknown;
}

/** The path of the udev rule. Its name sorts after all rules that create the device's symbolic links. */
export const RULE_PATH = "/etc/udev/rules.d/99-weir.rules";
export const DROP_IN_PATH = `/etc/systemd/system/${SERVICE.unit}.d/device.conf`;
const HEADER = "# Written by `weir wal setup`, which replaces this file.\n";
/** Matches device paths that have no character with a special meaning in a udev rule or in a systemd unit. */
const PLAIN_PATH = /^\/dev\/[\w#+.:=@/-]+$/;
/** Matches device names that change when a volume is attached again. */
const PASSING_NAME = /^\/dev\/(?:block|disk\/by-diskseq)\//;

/** Runs `weir wal setup`, and resolves with its exit code. Rejects with a Trouble. */
export async function setUpVolumes({ devices: named, force, dryRun }: SetupArguments, world: SetupWorld): Promise<number> {
  const devices = [...new Set(named)];
  if (!world.isRoot) throw mistake("setup-not-root", "only root can set a volume up", "repeat the command with sudo");
  const state = await mustRun(world, ["systemctl", "show", SERVICE.unit, "--property=LoadState,UnitFileState,User"]);
  const user = /^User=(.+)$/m.exec(state)?.[1] ?? "root";
  if (!/^LoadState=loaded$/m.test(state) || (await world.run(["id", user])).exitCode !== 0) {
    throw mistake("setup-no-service", `${SERVICE.unit} or its user is not installed`, "install the package first");
  }
  // Waits for udev, which may still be examining a volume that was just attached or formatted. A timeout is ignored, because udev may be
  // stuck on an unrelated device.
  await world.run(["udevadm", "settle", "--timeout=30"]);
  const steps: Step[] = [];
  const units: string[] = [];
  const namesByNode = new Map<string, string>();
  for (const device of devices) {
    steps.push(await planFormat(device, force, namesByNode, world));
    units.push(await mustRun(world, ["systemd-escape", "--path", "--suffix=device", device]));
  }
  const commands = [
    ["udevadm", "control", "--reload"],
    ["udevadm", "trigger", "--settle", ...devices],
    // The drop-in adds the devices to `WantedBy=`, which takes effect only when the service is enabled again.
    ...(/^UnitFileState=enabled$/m.test(state) ? [["systemctl", "reenable", SERVICE.unit]] : []),
    ["systemctl", "daemon-reload"],
  ];
  steps.push(...planLosses(devices, world));
  steps.push(planFile(RULE_PATH, renderRules(devices, user), world), planFile(DROP_IN_PATH, renderDropIn(devices, units), world));
  const isChanging = steps.some(({ act }) => act !== undefined);
  steps.push(...commands.map((command) => ({ text: `run ${command.join(" ")}`, act: () => mustRun(world, command) })));

  for (const { text } of steps) world.print(text);
  if (dryRun || (isChanging && !(await world.confirm("Continue?")))) {
    world.print("Nothing was changed.");
    return dryRun ? 0 : 1;
  }
  for (const { act } of steps) await act?.();
  for (const device of devices) await checkOwner(device, user, world);
  const brokers = devices.length > 1 ? ` with brokers=${devices.length}` : "";
  const wal = `block:${devices.join(",")}`;
  world.print(
    `Done. A single machine can use wal=${wal}${brokers}. That WAL has no replica, so its newest records are lost with a volume.`,
  );
  world.print(`On several machines, the recommended setting for ${SERVICE.configFile} is wal=mirror:${wal},auto:${brokers}`);
  return 0;
}

async function mustRun(world: SetupWorld, command: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await world.run(command);
  if (exitCode === 0) return stdout.trim();
  const message = `\`${command.join(" ")}\` has failed with exit code ${exitCode}: ${stderr.trim()}`;
  throw nonRetryable("setup-failed", message, "the command needs a running systemd and udev, and can be repeated");
}

/**
 * Checks a device, and returns the setup step that formats it or keeps its WAL. `namesByNode` detects a volume that the user has named
 * twice. It maps the kernel's name of each device checked so far, such as /dev/nvme1n1, to the user's name for it. This device is added to
 * it.
 */
async function planFormat(device: string, force: boolean, namesByNode: Map<string, string>, world: SetupWorld): Promise<Step> {
  await world.awaitDevice(device);
  const inspection = inspectPresent(device, world);
  if (inspection.kind !== "block")
    throw mistake("wal-device-unsuitable", `${device} is not a block device`, "a WAL in a file needs no set-up");
  const properties = await mustRun(world, ["udevadm", "info", "--query=property", `--name=${device}`]);
  const getProperty = (name: string): string | undefined => new RegExp(`^${name}=(.+)$`, "m").exec(properties)?.[1];
  refusePassingName(device, getProperty("DEVLINKS")?.split(" ") ?? []);
  const first = namesByNode.getOrInsert(getProperty("DEVNAME") ?? device, device);
  if (first !== device) throw mistake("setup-same-volume", `${first} and ${device} are the same volume`, "name each volume once");
  if (inspection.usedBy.length > 0) await refuseUsed(device, inspection, world, "formats");
  const { content, header } = await examine(device, inspection, world);
  // The device is also refused if udev sees a file system or a partition table on it. udev recognizes more kinds of content than Weir does.
  // It also acts on what it finds, for example by assembling a RAID.
  const name = getProperty("ID_FS_TYPE") ?? getProperty("ID_PART_TABLE_TYPE");
  if (content.kind === "foreign") refuseOtherContent(device, content);
  if (name !== undefined) refuseOtherContent(device, { kind: "foreign", name, hasHeader: header !== undefined });
  if (header !== undefined) {
    const owner = header.claimedBy === undefined ? "" : ` of cluster ${header.claimedBy.clusterId} node ${header.claimedBy.nodeId}`;
    return { text: `keep the WAL ${header.walId}${owner} on ${device}` };
  }
  if (!force) await refuseUsed(device, inspection, world, "formats");
  const what = content.kind === "blank" ? "which is blank" : "and DESTROY the unknown data on it";
  const size = `${(inspection.capacityBytes / 1024 ** 3).toFixed(1)} GiB`;
  return { text: `format ${device} (${size}), ${what}`, act: () => formatIfBlank(device, force, world) };
}

function refusePassingName(device: string, links: readonly string[]): void {
  const lasting = links.filter((link) => PLAIN_PATH.test(link) && !PASSING_NAME.test(link));
  if (lasting.includes(device)) return;
  const byId = lasting.filter((link) => link.startsWith("/dev/disk/by-id/"));
  const remedy = lasting.length === 0 ? "give the volume a serial number" : `use ${(byId.length > 0 ? byId : lasting).sort().join(" or ")}`;
  throw mistake("setup-unstable-name", `${device} is not a lasting name from udev, so it may be another volume after a reboot`, remedy);
}

/**
 * Returns a warning step for each volume of an earlier setup that this command does not name. Each run replaces the list of volumes, and a
 * user who meant to add one would otherwise notice only at the next start.
 */
function planLosses(devices: readonly string[], world: SetupWorld): readonly Step[] {
  const former = [...(world.readFile(RULE_PATH) ?? "").matchAll(/SYMLINK=="([^"]+)"/g)].map(([, link]) => `/dev/${link}`);
  const lost = former.filter((device) => !devices.includes(device));
  return lost.map((device) => ({ text: `TAKE ${device} from the service; if a broker still needs it, name it in this command too` }));
}

function planFile(path: string, text: string, world: SetupWorld): Step {
  const present = world.readFile(path);
  if (present === text) return { text: `keep ${path}` };
  const lines = text
    .slice(HEADER.length)
    .trimEnd()
    .replace(/^(?=.)/gm, "    ");
  // The previous file is kept with the suffix ".old", which both udev and systemd ignore.
  const copy = `${path}.old`;
  return {
    text: `${present === undefined ? `write ${path}` : `replace ${path}, and keep the present one as ${copy}`}\n${lines}`,
    act: () => {
      if (present !== undefined) world.writeFile(copy, present);
      world.writeFile(path, text);
    },
  };
}

function renderRules(devices: readonly string[], user: string): string {
  const rules = devices.map((device) => `SUBSYSTEM=="block", SYMLINK=="${device.slice("/dev/".length)}", OWNER="${user}", MODE="0600"\n`);
  return HEADER + rules.join("");
}

/**
 * Returns the text of the systemd drop-in file for the WAL volumes.
 * - With one volume, the service stops if that volume is detached. The service may open no other disk.
 * - With several volumes, it keeps running for the brokers on the other volumes. It also keeps the unit's `DeviceAllow=` entries that allow
 *   whole types of disk, because a detached volume may return under another device number.
 */
function renderDropIn(devices: readonly string[], units: readonly string[]): string {
  const allowed = devices.map((device) => `DeviceAllow=${device} rw\n`).join("");
  const service =
    devices.length === 1 ? `[Unit]\nBindsTo=${units[0]}\nAfter=${units[0]}\n[Service]\nDeviceAllow=\n${allowed}` : `[Service]\n${allowed}`;
  return `${HEADER}${service}[Install]\nWantedBy=${units.join(" ")}\n`;
}

async function checkOwner(device: string, user: string, world: SetupWorld): Promise<void> {
  const owner = await mustRun(world, ["stat", "--dereference", "--format=%U", device]);
  if (owner === user) return;
  const remedy = `look for another rule that sets its owner, with \`udevadm test ${device}\``;
  throw nonRetryable("setup-failed", `udev has given ${device} to ${owner} instead of ${user}`, remedy);
}
