/**
 * An emulated Debian 12 machine with systemd, udev and Docker, whose disks lose unflushed writes at a power cut. It needs no KVM.
 * It is slow, so a test waits for conditions and asserts no times. It reaches nothing but the servers that the test names.
 *
 * The disks are served by this process. While it is blocked, for example in `spawnSync`, they do not answer.
 */
import { copyFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { LineProgram } from "../line-program.ts";
import { getFreePortRun } from "../ports.ts";
import { TemporaryFolder } from "../temporary.ts";
import { hasTool, isRoot, mustRunTool, runTool, type ToolResult } from "../tools.ts";
import { ensureImage, type GuestImage } from "./image.ts";
import { VolatileDisk } from "./volatile-disk.ts";

const PROGRAMS = ["qemu-system-x86_64", "qemu-img", "mmdebstrap", "systemctl", "ssh", "socat"];
export const hasGuest = isRoot && process.arch === "x64" && PROGRAMS.every(hasTool);
export const guestMissing = `needs root on x86-64, and ${PROGRAMS.join(", ")} (see .ci/install)`;

/** The address at which the guest reaches `servers`. */
export const SERVER_ADDRESS = "10.0.2.100";
/** A time limit for a test with a guest. The first one also builds the image. */
export const GUEST_TEST_TIMEOUT_MS = 3_600_000;

const WAIT_MS = 900_000;
/** make-image.sh prints it on the console. */
const READY_LINE = "guest takes commands";
/** The features that are left out are slow under emulation. */
const CPU = "max,-la57,-erms,-fsrm,-smap,-pku";
/** The host's disk may stall under other tests. With the usual NVMe timeout of 30 s, the guest would then lose its root disk. */
const KERNEL_ARGUMENTS =
  "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off cryptomgr.notests no_timer_check init_on_alloc=0 audit=0 " +
  "nowatchdog tsc=reliable norandmaps nokaslr module_blacklist=kvm nvme_core.io_timeout=900 nvme_core.admin_timeout=900";

export interface GuestDisk {
  /**
   * | Kind | Cache | Name in /dev/disk/by-id |
   * | --- | --- | --- |
   * | nvme | None, like EBS | nvme-Amazon_Elastic_Block_Store_SERIAL |
   * | virtio | Volatile, with flushes | virtio-SERIAL |
   * | scsi | Volatile, with flushes and FUA | scsi-0QEMU_QEMU_HARDDISK_SERIAL |
   * | liar | Volatile, and it ignores flushes | virtio-SERIAL |
   */
  readonly kind: "nvme" | "virtio" | "scsi" | "liar";
  /** At most 20 letters and digits. */
  readonly serial: string;
  /** The default is 6 GiB. The file is sparse. */
  readonly sizeMiB?: number;
  /** A file of the host with which the disk begins. For a large file this is much faster than `copy`. */
  readonly content?: string;
}

export interface GuestOptions {
  /** Their order decides their names in /dev. The root disk is /dev/nvme0n1. */
  readonly disks?: readonly GuestDisk[];
  /** Ports of the guest that appear on 127.0.0.1 under the same number. */
  readonly ports?: readonly number[];
  /** Ports of 127.0.0.1 that the guest reaches at `SERVER_ADDRESS`. */
  readonly servers?: readonly number[];
  readonly memoryMiB?: number;
  /**
   * While the guest computes, its clock advances by 4 ns for each instruction, and so falls behind the host's. Without it, a busy guest on a
   * busy host can spend all its time on timers, and miss its deadlines.
   */
  readonly hasOwnClock?: boolean;
}

export interface RunOptions {
  readonly stdin?: string;
  readonly timeoutMs?: number;
}

export class Guest implements AsyncDisposable {
  readonly #folder = new TemporaryFolder("guest");
  readonly #image: GuestImage;
  readonly #options: GuestOptions;
  readonly #sshPort = getFreePortRun(1);
  /** Every disk that the machine ever had, by serial. */
  readonly #disks = new Map<string, { readonly disk: GuestDisk; readonly server: VolatileDisk }>();
  #bootDisks: readonly GuestDisk[];
  #qemu: LineProgram | undefined;
  #console: string[] = [];
  #boots = 0;

  private constructor(image: GuestImage, options: GuestOptions) {
    this.#image = image;
    this.#options = options;
    this.#bootDisks = options.disks ?? [];
  }

  /** A new machine, booted. */
  static async create(options: GuestOptions = {}): Promise<Guest> {
    const guest = new Guest(await ensureImage(), options);
    try {
      await mustRunTool(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", guest.#image.rootDisk, guest.#path("root.qcow2")]);
      await guest.boot();
      return guest;
    } catch (error) {
      await guest[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** What the console has shown since the last boot. */
  get consoleText(): string {
    return this.#console.join("\n");
  }

  /** Returns when the machine takes commands. Other services may still be starting. Without `disks`, it has those of the last boot. */
  async boot(options: Pick<GuestOptions, "disks"> = {}): Promise<void> {
    if (this.#qemu !== undefined) throw new Error("the guest is running: call cut() or awaitOff() first");
    this.#bootDisks = options.disks ?? this.#bootDisks;
    for (const disk of this.#bootDisks) this.#provide(disk);
    this.#boots++;
    this.#console = [];
    const qemu = new LineProgram(this.#qemuCommand(), (line) => this.#console.push(line));
    this.#qemu = qemu;
    await this.#waitFor("boot", () => {
      if (qemu.hasExited) throw new Error(`QEMU has ended:\n${qemu.errors}\n${this.consoleText.slice(-3000)}`);
      return this.#console.some((line) => line.includes(READY_LINE));
    });
  }

  /** Runs a command of bash as root. */
  run(command: string, options: RunOptions = {}): Promise<ToolResult> {
    return runTool([...this.#sshCommand(), command], { timeoutMs: WAIT_MS, ...options });
  }

  /** Returns stdout, or throws if the command fails. */
  async mustRun(command: string, options: RunOptions = {}): Promise<string> {
    const { exitCode, stdout, stderr } = await this.run(command, options);
    if (exitCode === 0) return stdout;
    const shown = `${`${stdout}\n${stderr}`.slice(-3000)}\nIts console shows:\n${this.consoleText.slice(-1500)}`;
    throw new Error(`in the guest, ${command} exited with ${exitCode}:\n${shown}`);
  }

  /** Copies one file with its mode, and creates its folder. */
  async copy(hostPath: string, guestPath: string): Promise<void> {
    const mode = (statSync(hostPath).mode & 0o777).toString(8);
    const install = `install -D -m ${mode} /dev/stdin '${guestPath}'`;
    await mustRunTool(["bash", "-c", 'exec "$@" < "$0"', hostPath, ...this.#sshCommand(), install], { timeoutMs: WAIT_MS });
  }

  /** Cuts the power. Returns the number of sectors that each disk had not flushed, by serial. */
  async cut(): Promise<Map<string, number>> {
    const unflushed = new Map([...this.#disks].map(([serial, { server }]) => [serial, server.cut()]));
    await this.#qemu?.kill();
    this.#qemu = undefined;
    return unflushed;
  }

  /** Waits until the machine has switched itself off. After `reboot` it stays off too. */
  async awaitOff(): Promise<void> {
    await this.#waitFor("switch off", () => this.#qemu?.hasExited ?? true);
    await this.cut();
  }

  /** Unplugs a disk. Its content stays. */
  async detach(serial: string): Promise<void> {
    await this.#tellQemu("device_del", { id: `disk-${serial}` });
    await this.#waitFor(`release ${serial}`, async () => {
      const devices = await this.#tellQemu("qom-list", { path: "/machine/peripheral" });
      return !devices.includes(`"disk-${serial}"`);
    });
  }

  /** Plugs in a disk that the machine has had before. udev may not have seen it yet when this returns. */
  async attach(serial: string): Promise<void> {
    const known = this.#disks.get(serial);
    if (known === undefined) throw new Error(`the guest never had a disk ${serial}`);
    await this.#tellQemu("device_add", describeDevice(known.disk));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cut();
    for (const { server } of this.#disks.values()) server[Symbol.dispose]();
    this.#disks.clear();
    this.#folder[Symbol.dispose]();
  }

  #path(name: string): string {
    return join(this.#folder.path, name);
  }

  #provide(disk: GuestDisk): void {
    if (this.#disks.has(disk.serial)) return;
    const path = this.#path(`${disk.serial}.img`);
    if (disk.content !== undefined) copyFileSync(disk.content, path);
    const server = new VolatileDisk(path, (disk.sizeMiB ?? 6144) * 2 ** 20, disk.kind === "liar");
    this.#disks.set(disk.serial, { disk, server });
  }

  #qemuCommand(): string[] {
    const { ports = [], servers = [], memoryMiB = 2048, hasOwnClock = false } = this.#options;
    const network = [
      `user,id=net,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:${this.#sshPort}-:22`,
      ...ports.map((port) => `hostfwd=tcp:127.0.0.1:${port}-:${port}`),
      ...servers.map((port) => `guestfwd=tcp:${SERVER_ADDRESS}:${port}-cmd:socat -lf/dev/null - TCP:127.0.0.1:${port}`),
    ];
    const hasScsi = [...this.#disks.values()].some(({ disk }) => disk.kind === "scsi");
    return [
      // QEMU ends with this process, however that ends.
      ["setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", "-accel", "tcg", "-cpu", CPU, "-m", `${memoryMiB}`],
      ["-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio", "-qmp", `unix:${this.#path("qmp")},server=on,wait=off`],
      ["-kernel", this.#image.kernel, "-append", KERNEL_ARGUMENTS],
      ["-drive", `if=none,id=root,file=${this.#path("root.qcow2")},cache.no-flush=on`, "-device", "nvme,drive=root,serial=root"],
      ["-netdev", network.join(","), "-device", "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci"],
      hasOwnClock ? ["-icount", "shift=2"] : [],
      hasScsi ? ["-device", "virtio-scsi-pci"] : [],
      ...[...this.#disks].map(([serial, { server }]) => [
        "-blockdev",
        `driver=nbd,node-name=nbd-${serial},server.type=unix,server.path=${server.socketPath}`,
      ]),
      ...this.#bootDisks.map((disk) => [
        "-device",
        Object.entries(describeDevice(disk))
          .map((pair) => pair.join("="))
          .join(","),
      ]),
    ].flat();
  }

  /** The commands of one boot share a connection, because a login takes seconds. */
  #sshCommand(): string[] {
    const options = [
      ["BatchMode=yes", "IdentitiesOnly=yes", "IdentityAgent=none", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null"],
      ["LogLevel=error", "KexAlgorithms=curve25519-sha256"],
      ["ControlMaster=auto", "ControlPersist=yes", `ControlPath=${this.#path(`ssh-${this.#boots}`)}`],
    ].flat();
    return [
      "ssh",
      "-F",
      "/dev/null",
      "-i",
      this.#image.key,
      "-p",
      `${this.#sshPort}`,
      ...options.map((each) => `-o${each}`),
      "root@127.0.0.1",
    ];
  }

  /** Sends one command of QEMU's machine protocol, and returns the line that answers it. */
  async #tellQemu(execute: string, parameters: Readonly<Record<string, string>>): Promise<string> {
    let answer: string | undefined;
    const socat = new LineProgram(["socat", "-", `UNIX-CONNECT:${this.#path("qmp")}`], (line) => {
      if (line.includes('"id": "asked"')) answer = line;
    });
    socat.writeLine(JSON.stringify({ execute: "qmp_capabilities" }));
    socat.writeLine(JSON.stringify({ execute, arguments: parameters, id: "asked" }));
    await this.#waitFor(`answer ${execute}`, () => answer !== undefined || socat.hasExited);
    await socat.kill();
    if (answer === undefined || !answer.includes('"return"')) throw new Error(`QEMU did not do ${execute}: ${answer ?? socat.errors}`);
    return answer;
  }

  async #waitFor(verb: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    const deadline = Date.now() + WAIT_MS;
    while (!(await isDone())) {
      if (Date.now() > deadline) throw new Error(`the guest did not ${verb}. Its console shows:\n${this.consoleText.slice(-3000)}`);
      await Bun.sleep(200);
    }
  }
}

function describeDevice({ kind, serial }: GuestDisk): Record<string, string> {
  const common = { id: `disk-${serial}`, drive: `nbd-${serial}`, serial };
  if (kind === "nvme") return { driver: "nvme", ...common, "write-cache": "off" };
  if (kind === "scsi") return { driver: "scsi-hd", ...common, dpofua: "on" };
  return { driver: "virtio-blk-pci", ...common };
}
