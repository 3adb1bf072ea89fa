// Watches: docs/try-on-your-cloud.md src/bench src/cli/remote/bench
/**
 * docs/try-on-your-cloud.md on three hosts. The first line of each `sh` block says where it runs. Every block is run, and prints what the page says.
 * The lengths of stalls depend on the machine, so they are not compared. They are in build/chaos/trial-page/, with all other output.
 *
 * | The page has | The test has |
 * | --- | --- |
 * | URLs, the bucket's port, `DEVICE`, and durations | `listReplacements` |
 * | `apt-get` and `systemctl` | the stand-ins of `empty-machine.ts` |
 * | a power-off, and a start in the cloud's console | a crash of the host, and a boot with its disks |
 * | a link to the set-up of docs/clouds.md | `setUp`, with the settings of that page |
 */
import { expect } from "bun:test";
import { appendFileSync, copyFileSync, existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import type { Host } from "../../chaos/hosts/host.ts";
import { CLUSTER_PREFIX, Hosts, whyNoHosts } from "../../chaos/hosts/hosts.ts";
import { readChildren, trySignal } from "../../chaos/hosts/namespaces.ts";
import { bootInstalledMachine, prepareEmptyMachine, whyNoEmptyMachine } from "../../conformance/docs/empty-machine.ts";
import { findBroken } from "../../conformance/docs/tour.ts";
import { LineProgram } from "../../support/line-program.ts";
import { canUseLoopDevices, LoopDevice, noLoopDevices } from "../../support/loop-device.ts";
import { readPage, readSection } from "../../support/manual.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";

const POWER_OFF = "systemctl poweroff --force --force";
const POWER_ON = "Start the third machine again";
const NEXT_LINE = "The bench's next line of progress";
const CTRL_C = "Press Ctrl-C in the bench's terminal";

const DEVICE = "/run/volume";
const DEVICE_BYTES = 2 * 1024 ** 3;
const BLOCK_TIMEOUT_MS = 180_000;
/** The page tells the reader to repeat `weir cluster`, until the cluster has got there. */
const REPEAT_TIMEOUT_MS = 60_000;
const OUTPUT_FOLDER = join(repositoryRoot, "build", "chaos", "trial-page");

const listReplacements = ({ bucket }: Hosts): readonly (readonly [string | RegExp, string])[] => [
  ["s3://BUCKET/PREFIX?region=us-east-1", bucket.urlOf(CLUSTER_PREFIX)],
  ["BACKUP-URL", bucket.urlOf("backup")],
  ["NEW-URL", bucket.urlOf("restored")],
  ["dport 443", `dport ${new URL(bucket.endpoint).port}`],
  ["DEVICE", DEVICE],
  [/--duration \dm/g, "--duration 5s"],
  ["sleep 60", "sleep 20"],
];

interface Step {
  /** The first line of a block, or the words of an action without a command. */
  readonly place: string;
  readonly script: string;
  readonly promised: string[];
}

/** A `text` block belongs to the last `sh` block or action before it. */
function readSteps(page: string): Step[] {
  const steps: Step[] = [];
  for (const [action, kind, text = ""] of page.matchAll(
    new RegExp(`^\`\`\`(\\w*)\\n(.*?)\\n\`\`\`$|${POWER_ON}|${NEXT_LINE}|${CTRL_C}`, "gms"),
  )) {
    const [place = "", ...lines] = text.split("\n");
    if (kind === "text") steps.at(-1)!.promised.push(place, ...lines);
    else if (kind === "sh") steps.push({ place, script: lines.join("\n"), promised: [] });
    else if (kind === undefined) steps.push({ place: action, script: "", promised: [] });
    else throw new Error(`a block is neither sh nor text: ${text}`);
  }
  return steps;
}

interface Outcome {
  readonly exitCode: number;
  /** Both stdout and stderr. */
  readonly output: string;
}

/** The person who follows the page. */
class Reader {
  /** The promised lines that were not printed. A command that fails ends the test at once. */
  readonly broken: string[] = [];
  readonly #hosts: Hosts;
  readonly #volumes: readonly LoopDevice[];
  #bench: { readonly program: LineProgram; readonly lines: string[] } | undefined;

  constructor(hosts: Hosts, volumes: readonly LoopDevice[]) {
    this.#hosts = hosts;
    this.#volumes = volumes;
  }

  /** `weir wal setup` needs udev and systemd, so the volume is only formatted. */
  async setUp(host: Host): Promise<void> {
    const [, indented = ""] = /```properties\n(.*?) *```/s.exec(readSection("clouds.md", "### Three machines with EBS")) ?? [];
    // The hosts share one network, so a zone's subnet is the address of its host.
    const subnets = this.#hosts.all.map(({ zone, address }) => `${zone}=${address}/32`).join();
    const settings = indented.replace(/^ +/gm, "").replace(/(?<=^zone\.subnets=).*/m, subnets);
    await prepareEmptyMachine(host);
    const script = [
      "apt-get install ./weir_0.8.0_amd64.deb",
      this.#attachVolume(host),
      "weir wal format DEVICE",
      `cat > /etc/weir/weir.properties <<END\n${settings}cloud=none\nEND`,
    ];
    await this.#type(host, script.join("\n"), []);
  }

  async follow({ place, script, promised }: Step): Promise<void> {
    const { all } = this.#hosts;
    const [first, , third] = all as [Host, Host, Host];
    note(`\n${place}\n${script}`);
    switch (place) {
      case "# On the first machine":
        return await this.#type(first, script, promised);
      case "# On each machine, one after the other":
        for (const host of all) await this.#type(host, script, promised);
        return;
      case "# On each machine, at the same time":
        await Promise.all(all.map((host) => this.#type(host, script, promised)));
        return;
      case "# On the third machine":
        expect(script).toBe(POWER_OFF);
        return await third.crash();
      case POWER_ON:
        await bootInstalledMachine(third);
        return await this.#type(third, `${this.#attachVolume(third)}\nsystemctl start weir`, promised);
      case "# In the bench's terminal":
        return await this.#startBench(first, script);
      case NEXT_LINE:
        return this.#compare(NEXT_LINE, { exitCode: 0, output: await this.#awaitProgress() }, promised);
      case CTRL_C:
        return this.#compare(CTRL_C, await this.#interruptBench(), promised);
      default:
        throw new Error(`a block does not say where it runs: ${place}`);
    }
  }

  /** A command that does what the cloud and udev do. */
  #attachVolume(host: Host): string {
    const { path } = this.#volumes[this.#hosts.all.indexOf(host)]!;
    return `mknod -m 0600 ${DEVICE} b $(stat -c '0x%t 0x%T' ${path}); chown weir ${DEVICE}`;
  }

  #toCommand(script: string): string[] {
    const typed = listReplacements(this.#hosts).reduce((text, [from, to]) => text.replaceAll(from, to), script);
    return ["bash", "--norc", "-e", "-o", "pipefail", "-c", `exec 2>&1\n${typed}`];
  }

  async #type(host: Host, script: string, promised: readonly string[]): Promise<void> {
    const mayRepeat = script.split("\n").every((line) => /^weir cluster( brokers)?$/.test(line));
    const deadline = performance.now() + (mayRepeat ? REPEAT_TIMEOUT_MS : 0);
    // The variables stand for the machine's role.
    const options = { environment: BUCKET_ENVIRONMENT, timeoutMs: BLOCK_TIMEOUT_MS };
    for (;;) {
      const { exitCode, stdout: output } = await host.run(this.#toCommand(script), options);
      const isKept = exitCode === 0 && findBroken(promised, output).length === 0;
      if (isKept || performance.now() >= deadline) return this.#compare(`${host.name}: ${script}`, { exitCode, output }, promised);
      await Bun.sleep(1_000);
    }
  }

  #compare(what: string, { exitCode, output }: Outcome, promised: readonly string[]): void {
    note(`[${new Date().toISOString()}]\n${output}`);
    expect(exitCode, `${what}\n${output}`).toBe(0);
    this.broken.push(...findBroken(promised, output).map((line) => `${what}: ${line}`));
  }

  async #startBench(host: Host, script: string): Promise<void> {
    const lines: string[] = [];
    const program = new LineProgram([...host.wrapper, ...this.#toCommand(`exec ${script}`)], (line) => lines.push(line));
    this.#bench = { program, lines };
    await this.#awaitProgress();
  }

  /** Resolves with the bench's next line of progress. */
  async #awaitProgress(): Promise<string> {
    const { program, lines } = this.#bench!;
    const seenCount = lines.length;
    for (;;) {
      expect(program.hasExited, lines.join("\n")).toBe(false);
      const line = lines.slice(seenCount).find((each) => each.includes("records/s"));
      if (line !== undefined) return line;
      await Bun.sleep(100);
    }
  }

  async #interruptBench(): Promise<Outcome> {
    const { program, lines } = this.#bench!;
    for (const pid of readChildren(program.pid)) trySignal(pid, "SIGINT");
    return { exitCode: await program.exited, output: lines.join("\n") };
  }
}

function note(text: string): void {
  appendFileSync(join(OUTPUT_FOLDER, "output.txt"), `${text}\n`);
}

function keepJournals({ all }: Hosts): void {
  for (const { name, diskPath } of all)
    if (existsSync(join(diskPath, "journal"))) copyFileSync(join(diskPath, "journal"), join(OUTPUT_FOLDER, `${name}.log`));
}

const whyNot = whyNoHosts() ?? whyNoEmptyMachine() ?? (canUseLoopDevices ? undefined : noLoopDevices);

testIf(whyNot === undefined, whyNot ?? "")(
  "a kill, a blocked bucket, a rolling restart and a restore have the results that the page promises",
  async () => {
    // The tests of long/cluster/ run the shorter trials, which follow the numbered steps.
    const page = readPage("try-on-your-cloud.md").split("\n## The bench\n")[0]!;
    const steps = readSteps(page);
    expect(steps.filter(({ script }) => script !== "")).toHaveLength(page.split("```sh").length - 1);
    rmSync(OUTPUT_FOLDER, { recursive: true, force: true });
    mkdirSync(OUTPUT_FOLDER, { recursive: true });

    using cleanup = new DisposableStack();
    const folder = cleanup.use(new TemporaryFolder("volumes")).path;
    const volumes = ["a", "b", "c"].map((name) =>
      cleanup.use(LoopDevice.tryCreate(folder, DEVICE_BYTES, name) ?? expect.unreachable(noLoopDevices)),
    );
    await using hosts = await Hosts.create({ wal: "auto", fastBuckets: false });
    using _journals = { [Symbol.dispose]: () => keepJournals(hosts) };
    const reader = new Reader(hosts, volumes);
    const machines = await Promise.all(volumes.map(() => hosts.add()));
    await Promise.all(machines.map((host) => reader.setUp(host)));

    for (const step of steps) await reader.follow(step);
    for (const [, report = ""] of page.matchAll(/--report (\S+)/g)) expect(readdirSync(hosts.all[0]!.diskPath)).toContain(report);
    expect(reader.broken, `all output is in ${OUTPUT_FOLDER}`).toEqual([]);
  },
  600_000,
);
