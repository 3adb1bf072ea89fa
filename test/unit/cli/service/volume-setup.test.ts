import { expect, test } from "bun:test";
import { keepTrouble } from "../../../../src/base/trouble.ts";
import { DROP_IN_PATH, RULE_PATH, type SetupArguments, type SetupWorld, setUpVolumes } from "../../../../src/cli/service/volume-setup.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { shareAmongBrokers } from "../../../../src/config/several-brokers.ts";
import { readHeader } from "../../../../src/storage/wal/header-store.ts";
import { MemoryWalDevice } from "../../../../src/storage/wal/memory-wal-device.ts";
import { MBR, writeOver } from "../../storage/wal/content/foreign-data.ts";
import { crc32c, deviceBytes } from "../../storage/wal/wal-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const [ONE, TWO] = ["/dev/disk/by-id/one", "/dev/disk/by-id/two"];

const makeVolume = (link: string) => ({
  device: new MemoryWalDevice(deviceBytes(64)),
  content: "",
  usedBy: [] as string[],
  udev: `DEVLINKS=${link}`,
});

class Machine {
  readonly one = makeVolume(ONE);
  readonly two = makeVolume(TWO);
  readonly files = new Map<string, string>();
  readonly commands: string[] = [];
  readonly printed: string[] = [];
  readonly random = new SeededRandom(5);
  unit = "LoadState=loaded\nUnitFileState=disabled\nUser=weir";
  owner = "weir";
  agrees = true;

  /** The exit code, or the error's code and remedy. */
  setUp(args: Partial<SetupArguments> = {}): Promise<number | string> {
    const find = (path: string) => (path.endsWith(TWO) ? this.two : this.one);
    const world: SetupWorld = {
      ...{ crc32c, clock: new ManualClock(), logger: new RecordingLogger(), random: this.random, isRoot: true },
      awaitDevice: async () => {},
      inspectDevice: (path) => ({ exists: true, kind: "block", capacityBytes: 2 ** 30, ...find(path) }),
      openDevice: (path) => find(path).device,
      run: async (command) => {
        const [line, last] = [command.join(" "), command.at(-1)!];
        this.commands.push(line);
        const answers = {
          "systemctl show": this.unit,
          "udevadm info": find(last).udev,
          "systemd-escape": `${last.slice(-3)}.device`,
          stat: this.owner,
        };
        return { exitCode: 0, stdout: Object.entries(answers).find(([start]) => line.startsWith(start))?.[1] ?? "", stderr: "" };
      },
      readFile: (path) => this.files.get(path),
      writeFile: (path, text) => void this.files.set(path, text),
      print: (line) => void this.printed.push(line),
      confirm: async () => this.agrees,
    };
    return setUpVolumes({ devices: [ONE], force: false, dryRun: false, ...args }, world).catch(
      (error: unknown) => `${keepTrouble(error).code}: ${keepTrouble(error).remedy}`,
    );
  }

  async readWalId(): Promise<string | undefined> {
    const read = await readHeader(this.one.device, crc32c);
    return read.kind === "valid" ? read.header.walId : undefined;
  }

  async expectUnchanged(): Promise<void> {
    expect([await this.readWalId(), this.files.size, this.commands.filter((line) => /reload|trigger/.test(line))]).toEqual([
      undefined,
      0,
      [],
    ]);
  }
}

test("a second run keeps the WAL and the files, also with --force, and asks nothing", async () => {
  const machine = new Machine();
  expect(await machine.setUp()).toBe(0);
  const before = [await machine.readWalId(), new Map(machine.files)];
  expect(before[0]).toBeString();
  expect(machine.files.get(RULE_PATH)).toContain('SYMLINK=="disk/by-id/one", OWNER="weir"');
  expect(machine.files.get(DROP_IN_PATH)).toMatch(/BindsTo=one\.device\n.*WantedBy=one\.device\n/s);
  machine.one.content = "weir";
  machine.agrees = false;
  expect(await machine.setUp({ force: true })).toBe(0);
  expect([await machine.readWalId(), machine.files]).toEqual(before);
});

test("a dry run and a no show the steps, and change nothing", async () => {
  const machine = new Machine();
  expect(await machine.setUp({ dryRun: true })).toBe(0);
  expect(machine.printed.join("\n")).toMatch(/^format \/dev\/disk\/by-id\/one .*OWNER="weir".*BindsTo=.*daemon-reload/s);
  machine.agrees = false;
  expect(await machine.setUp()).toBe(1);
  await machine.expectUnchanged();
});

test.each([
  ["a file system", { content: "ext4" }, true, "wal-device-not-blank"],
  ["what only udev recognizes", { udev: `DEVLINKS=${TWO}\nID_FS_TYPE=linux_raid_member` }, true, "wal-device-not-blank"],
  ["a mount", { usedBy: ["/data"] }, true, "wal-device-mounted"],
  ["unknown data", { content: "data" }, false, "wal-device-not-blank"],
])("%s on one of the volumes stops everything", async (_, state, force, code) => {
  const machine = new Machine();
  Object.assign(machine.two, state);
  expect(await machine.setUp({ devices: [ONE, TWO], force })).toStartWith(code);
  await machine.expectUnchanged();
});

test.each([
  ["a partition table", { content: "weir" }, MBR],
  ["what only udev recognizes", { content: "weir", udev: `DEVLINKS=${ONE}\nID_FS_TYPE=linux_raid_member` }, []],
])("a former WAL under %s is not given to the service, also with --force", async (_, state, marks) => {
  const machine = new Machine();
  await machine.setUp();
  machine.files.clear();
  Object.assign(machine.one, state);
  await writeOver(machine.one.device, marks);
  expect(await machine.setUp({ force: true })).toMatch(/^wal-device-not-blank: .*wipefs/);
  expect(machine.files.size).toBe(0);
});

test("two names of one volume are rejected", async () => {
  const machine = new Machine();
  for (const volume of [machine.one, machine.two]) volume.udev += "\nDEVNAME=/dev/nvme1n1";
  expect(await machine.setUp({ devices: [ONE, TWO] })).toStartWith("setup-same-volume");
  await machine.expectUnchanged();
});

test("the steps name a volume that the service loses, and none that it keeps", async () => {
  const machine = new Machine();
  await machine.setUp();
  await machine.setUp({ devices: [ONE, TWO], dryRun: true });
  expect(machine.printed.join("\n")).not.toContain("TAKE");
  await machine.setUp({ devices: [TWO], dryRun: true });
  expect(machine.printed.join("\n")).toContain(`TAKE ${ONE} from the service`);
});

test("--force formats unknown data, and says so first", async () => {
  const machine = new Machine();
  machine.one.content = "data";
  expect(await machine.setUp({ force: true })).toBe(0);
  expect(machine.printed[0]).toContain("DESTROY");
  expect(await machine.readWalId()).toBeString();
});

test("a name that a reboot can change is rejected with the lasting one", async () => {
  const machine = new Machine();
  expect(await machine.setUp({ devices: ["/dev/nvme1n1"] })).toBe(`setup-unstable-name: use ${ONE}`);
  await machine.expectUnchanged();
});

test("the loss of one of several volumes does not stop the unit", async () => {
  const machine = new Machine();
  expect(await machine.setUp({ devices: [ONE, TWO] })).toBe(0);
  expect(machine.files.get(DROP_IN_PATH)).not.toMatch(/BindsTo|DeviceAllow=\n/);
  expect(machine.printed.at(-1)).toEndWith(`wal=mirror:block:${ONE},${TWO},auto: with brokers=2`);
});

test("the settings that are printed for several volumes give each broker one of them", async () => {
  const machine = new Machine();
  await machine.setUp({ devices: [ONE, TWO] });
  for (const line of machine.printed.slice(-2)) {
    const overrides = [...line.match(/\b(?:wal=\S+|brokers=\d+)/g)!, "object.store=s3://bucket/weir?region=us-east-1"];
    const small = { cores: 2, memoryLimitBytes: 4 * 1024 ** 3 };
    const { config } = loadConfig({ overrides, environment: {}, inMemory: false, hostName: "host", ...small });
    expect(shareAmongBrokers(config, small).map(({ wal }) => wal)).toEqual([`block:${ONE}`, `block:${TWO}`]);
  }
});

test("the last line recommends a WAL with a replica", async () => {
  const machine = new Machine();
  await machine.setUp();
  expect(machine.printed.at(-1)).toMatch(/recommended .* wal=mirror:block:\/dev\/disk\/by-id\/one,auto:$/);
});

test("a drop-in that was there is kept as a copy, and an enabled unit is linked to its volume", async () => {
  const machine = new Machine();
  machine.files.set(DROP_IN_PATH, "by hand");
  machine.unit = machine.unit.replace("disabled", "enabled");
  expect(await machine.setUp()).toBe(0);
  expect(machine.files.get(`${DROP_IN_PATH}.old`)).toBe("by hand");
  expect(machine.commands).toContain("systemctl reenable weir.service");
});

test("a missing unit and a rule without effect are errors", async () => {
  expect(await Object.assign(new Machine(), { unit: "LoadState=not-found" }).setUp()).toStartWith("setup-no-service");
  expect(await Object.assign(new Machine(), { owner: "root" }).setUp()).toStartWith("setup-failed");
});
