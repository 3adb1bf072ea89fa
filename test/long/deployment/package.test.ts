/**
 * What users download: the packages of scripts/package.ts hold what they should, and the Debian package is installed, started as its own user with its
 * own configuration, stopped, upgraded and removed in a bare Debian tree. The unit is verified by systemd's own tool, and its filter of
 * system calls against a trace of a broker.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { loadConfig } from "../../../src/config/load-config.ts";
import { registerSchema } from "../../support/costly-schemas.ts";
import { canOverlay, InstallTree } from "../../support/install-tree.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { canUseLoopDevices, LoopDevice } from "../../support/loop-device.ts";
import { listDeadLinks } from "../../support/page-links.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, repositoryRoot, runTool, testIf, tryRunToolSync } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const architecture = process.arch === "arm64" ? "arm64" : "amd64";
const { version } = JSON.parse(readFileSync(join(repositoryRoot, "package.json"), "utf8")) as { version: string };
const unitPath = join(repositoryRoot, "packaging", "systemd", "weir.service");
const configPath = join(repositoryRoot, "packaging", "weir.properties");
const readUnit = (name: string): string => readFileSync(join(dirname(unitPath), name), "utf8");
const unit = readFileSync(unitPath, "utf8");

const needsTree = "needs root, a debootstrap tree (see .ci/install) and overlay mounts";
const canPackage = hasWeir && hasTool("cargo") && hasTool("tar") && hasTool("gzip");
const noPackage = hasWeir ? "needs cargo, tar and gzip" : weirMissing;

/** As the unit starts it: user, configuration, working folder. */
const asUnit =
  "shift 2 && cd /var/lib/weir && umask 0077 && exec setpriv --reuid=weir --regid=weir --init-groups --no-new-privs --bounding-set=-all " +
  '/usr/bin/weir start --config /etc/weir/weir.properties "$@"';

function startInstalled(tree: InstallTree): Promise<WeirProcess> {
  return WeirProcess.start({
    folder: tree.folder.path,
    wrapper: tree.wrap(["sh", "-c", asUnit, "sh"]),
    settings: { wal: "file:/var/lib/weir/wal?size=64MiB", "object.store": "file:/var/lib/weir/objects" },
  });
}

describe("packages", () => {
  const out = new TemporaryFolder("packages");
  const deb = join(out.path, `weir_${version}_${architecture}.deb`);
  const tarball = join(out.path, `weir-${version}-linux-${process.arch}.tar.gz`);

  beforeAll(async () => {
    if (!canPackage) return;
    const script = join(repositoryRoot, "scripts", "package.ts");
    await mustRunTool([process.execPath, script, "--target", `linux-${process.arch}`, "--out", out.path, "--level", "1"]);
  }, 300_000);
  afterAll(() => out[Symbol.dispose]());

  testIf(canPackage, noPackage)(
    "the checksums are those of the archives, and the tarball's executable runs",
    async () => {
      expect(await mustRunTool(["sha256sum", "--check", "SHA256SUMS"], { cwd: out.path })).toContain(".deb: OK");
      await mustRunTool(["tar", "-xzf", tarball, "-C", out.path]);
      const folder = join(out.path, `weir-${version}-linux-${process.arch}`);
      expect(await mustRunTool([join(folder, "weir"), "version"])).toContain(`weir ${version}`);
      expect(await mustRunTool([`${folder}.bin`, "version"])).toMatch(/, commit (?:tree-)?[0-9a-f]{8}(?:-dirty)?\)\n$/);
      const dependencies = readFileSync(`${folder}.csv`, "utf8");
      expect(dependencies).toMatch(/^source,name,version,license\n(?:(?:[^,"\n]+,){3}[^,"\n]+\n)+$/);
      expect(dependencies).toMatch(/^npm,commander,[\d.]+,MIT$/m);
      const licenses = readFileSync(join(folder, "docs", "THIRD-PARTY-LICENSES.txt"), "utf8");
      for (const name of [
        "commander",
        "prom-client",
        "@aws-sdk/client-s3",
        "napi",
        "parquet",
        "snap",
        "lz4_flex",
        "Bun",
        "Rust standard library",
      ]) {
        expect([name, licenses.includes(`\n${name} `)]).toEqual([name, true]);
      }
    },
    300_000,
  );

  testIf(canPackage && hasTool("dpkg-deb"), canPackage ? "needs dpkg-deb" : noPackage)(
    "no link in the packages' pages is dead",
    async () => {
      using folder = new TemporaryFolder("pages");
      await mustRunTool(["tar", "-xzf", tarball, "-C", folder.path]);
      await mustRunTool(["dpkg-deb", "--extract", deb, join(folder.path, "deb")]);
      const pages = readdirSync(folder.path, { recursive: true, encoding: "utf8" }).filter((path) => path.endsWith(".md"));
      for (const name of ["CHANGELOG.md", "cli.md", "operations.md", "src/schema/avro/README.md", "packaging/helm/README.md"]) {
        expect([name, pages.filter((path) => path.endsWith(`/${name}`)).length]).toEqual([name, 2]);
      }
      expect(pages.flatMap((path) => listDeadLinks(join(folder.path, path)))).toEqual([]);
    },
    300_000,
  );

  testIf(canPackage && hasTool("dpkg-deb"), canPackage ? "needs dpkg-deb" : noPackage)("dpkg-deb reads the package", async () => {
    expect(await mustRunTool(["dpkg-deb", "--field", deb, "Package", "Version", "Architecture"])).toBe(
      `Package: weir\nVersion: ${version}\nArchitecture: ${architecture}\n`,
    );
    const contents = await mustRunTool(["dpkg-deb", "--contents", deb]);
    for (const path of ["./usr/bin/weir", "./usr/lib/systemd/system/weir.service", "./etc/weir/weir.properties"]) {
      expect(contents).toContain(` ${path}\n`);
    }
    for (const name of ["weir-backup.service", "weir-backup.timer"]) expect(contents).toContain(` ./usr/lib/systemd/system/${name}\n`);
  });

  testIf(canPackage && canOverlay(), needsTree)(
    "the Debian package is installed, started, stopped, upgraded and removed",
    async () => {
      using tree = new InstallTree();
      copyFileSync(deb, join(tree.changes, "weir.deb"));
      await tree.run("dpkg --force-unsafe-io -i /weir.deb && dpkg --verify weir");
      const modes = await tree.run("stat -c '%n %U:%G %a' /etc/weir /etc/weir/weir.properties /var/lib/weir /usr/bin/weir");
      expect(modes.split("\n")).toEqual([
        "/etc/weir root:weir 750",
        "/etc/weir/weir.properties root:weir 640",
        "/var/lib/weir weir:weir 700",
        "/usr/bin/weir root:root 755",
        "",
      ]);
      await serveOneRecord(tree, "first", ["one"]);

      await tree.run(
        'echo "num.partitions=3" >> /etc/weir/weir.properties; dpkg --force-unsafe-io -i /weir.deb; grep -q num.partitions=3 /etc/weir/weir.properties',
      );
      await serveOneRecord(tree, "second", ["one", "two"]);

      await tree.run("dpkg -r weir; test ! -e /usr/bin/weir; test -e /etc/weir/weir.properties; test -e /var/lib/weir/wal");
      expect(await tree.run("dpkg -P weir; test ! -e /etc/weir; test -e /var/lib/weir/wal")).toContain("/var/lib/weir is kept");
    },
    300_000,
  );

  /** Starts, produces one record more, finds all that were ever acknowledged, and drains. */
  async function serveOneRecord(tree: InstallTree, start: string, expected: readonly string[]): Promise<void> {
    await using weir = await startInstalled(tree);
    using connection = await KafkaConnection.open(weir.kafkaPort);
    if (expected.length === 1) expect((await createTopicRaw(connection, "kept")).errorCode).toBe(0);
    expect((await produceValues(connection, "kept", 0, expected.slice(-1))).errorCode).toBe(0);
    expect([start, (await fetchAll(connection, "kept", 0)).map((record) => record.value.toString())]).toEqual([start, [...expected]]);
    expect(readFileSync(`/proc/${weir.pid}/status`, "utf8")).toMatch(/^CapEff:\s+0+$/m);
    expect(listUndocumented(await weir.metrics())).toEqual([]);
    expect(await weir.stop()).toBe(0);
  }
});

/** "name type" of exposed metrics that docs/metrics.md does not have. */
function listUndocumented(exposition: string): readonly string[] {
  const documents = readFileSync(join(repositoryRoot, "docs", "metrics.md"), "utf8");
  const documented = new Set([...documents.matchAll(/^\| `(\w+)` \| (\w+) \|/gm)].map((match) => `${match[1]} ${match[2]}`));
  const exposed = [...exposition.matchAll(/^# TYPE (\w+) (\w+)$/gm)].map((match) => `${match[1]} ${match[2]}`);
  expect(exposed.length).toBeGreaterThan(20);
  return exposed.filter((metric) => !documented.has(metric));
}

describe("the systemd unit", () => {
  const setting = (key: string): string | undefined => new RegExp(`^${key}=(.*)$`, "m").exec(unit)?.[1];

  testIf(hasTool("systemd-analyze"), "needs systemd-analyze (Debian package systemd)")("systemd-analyze verify finds nothing", async () => {
    using folder = new TemporaryFolder("unit");
    const copy = join(folder.path, "weir.service");
    // Where the package is not installed, its executable is missing; that is all that may differ.
    writeFileSync(copy, unit.replace("ExecStart=/usr/bin/weir", "ExecStart=/bin/true"));
    const backup = ["weir-backup.service", "weir-backup.timer"].map((name) => join(folder.path, name));
    for (const path of backup) writeFileSync(path, readUnit(basename(path)).replace("ExecStart=/usr/bin/weir", "ExecStart=/bin/true"));
    const result = await runTool(["systemd-analyze", "verify", "--man=no", copy, ...backup]);
    expect([result.exitCode, result.stdout, result.stderr.split("\n").filter((line) => line.includes("weir"))]).toEqual([0, "", []]);
  });

  test("waits longer than the drain, restarts what may mend itself and not what cannot, and leaves the JIT its memory", () => {
    const { config, warnings } = loadConfig({
      file: { path: configPath, text: readFileSync(configPath, "utf8") },
      environment: {},
      overrides: [],
      inMemory: false,
      memoryLimitBytes: 1024 ** 3,
      hostName: "localhost",
    });
    expect(warnings).toEqual([]);
    expect(Number(setting("TimeoutStopSec")) * 1_000).toBeGreaterThan(config.getNumber("drain.timeout.ms"));
    expect(setting("RestartForceExitStatus")).toBe("70");
    expect(setting("RestartPreventExitStatus")).toBe("2");
    // No number of failed starts keeps a broker down for good.
    expect([setting("Restart"), setting("RestartSec"), setting("StartLimitIntervalSec")]).toEqual(["on-failure", "5", "0"]);
    // Several brokers are drained and started again by their own supervisor.
    expect([setting("KillMode"), setting("OOMPolicy")]).toEqual(["mixed", "continue"]);
    expect(setting("LimitNOFILE")).toBe("1048576");
    expect(setting("MemoryDenyWriteExecute")).toBeUndefined();
    expect(setting("PrivateDevices")).toBeUndefined();
  });

  testIf(hasWeir && hasTool("strace") && hasTool("systemd-analyze"), hasWeir ? "needs strace and systemd-analyze" : weirMissing)(
    "a broker and a backup make no system call that the filter of their unit forbids",
    async () => {
      using folder = new TemporaryFolder("system-calls");
      const trace = join(folder.path, "trace");
      // A block device is written with other calls than a file.
      using device = canUseLoopDevices ? LoopDevice.tryCreate(folder.path, 64 * 1024 ** 2) : undefined;
      if (device !== undefined) await mustRunTool([weirExecutable, "wal", "format", device.path]);
      const weir = await WeirProcess.start({
        folder: folder.path,
        settings: device === undefined ? {} : { wal: `block:${device.path}`, "wal.write.method": "aio" },
        wrapper: ["strace", "--follow-forks", "--summary-only", "--output", trace, "--interruptible=never"],
      });
      try {
        using connection = await KafkaConnection.open(weir.kafkaPort);
        expect((await createTopicRaw(connection, "traced")).errorCode).toBe(0);
        expect((await produceValues(connection, "traced", 0, ["one"])).errorCode).toBe(0);
        expect((await registerSchema(weir, "traced-value", "AVRO", '"string"')).status).toBe(200);
        // strace's only child is the broker.
        process.kill(Number(readFileSync(`/proc/${weir.pid}/task/${weir.pid}/children`, "utf8").trim()), "SIGTERM");
        expect(await weir.waitExit()).toBe(0);
      } finally {
        await weir.kill();
      }
      const readCalls = (): string[] =>
        [...readFileSync(trace, "utf8").matchAll(/^\s*[\d.]+\s+[\d.]+\s+\d+\s+\d+\s+(?:\d+\s+)?([a-z]\w+)$/gm)].map(
          ([, name = ""]) => name,
        );
      const called = readCalls();
      expect(called).toContain(device === undefined ? "openat" : "io_submit");
      expect(called).toContain("seccomp");
      expect(listForbidden(called, unit)).toEqual([]);

      const service = readUnit("weir-backup.service");
      writeFileSync(join(folder.path, "weir.properties"), "object.store=file:store\n");
      const command = /^ExecStart=\/usr\/bin\/weir (.*)$/m.exec(service)![1]!.replace("/etc/weir/", "");
      const script = `strace --follow-forks --summary-only --output trace "$0" ${command}`;
      const environment = { URL: "file:vault", OPTIONS: "--keep 30d" };
      expect(await mustRunTool(["sh", "-c", script, weirExecutable], { cwd: folder.path, environment })).toStartWith("point 1 of ");
      expect(readCalls()).toContain("openat");
      expect(listForbidden(readCalls(), service)).toEqual([]);
    },
    300_000,
  );

  function listForbidden(calls: readonly string[], unitText: string): readonly string[] {
    const [set = "", ...singleCalls] = /^SystemCallFilter=(.*)$/m.exec(unitText)![1]!.split(" ");
    const allowed = expandFilter(set, new Set(singleCalls));
    return calls.filter((name) => name !== "total" && !allowed.has(name));
  }

  /** The names in a set of system calls, sets within it included. */
  function expandFilter(set: string, known = new Set<string>()): ReadonlySet<string> {
    for (const line of (tryRunToolSync(["systemd-analyze", "syscall-filter", set]) ?? "").split("\n")) {
      const name = line.trim();
      if (!line.startsWith(" ") || name.startsWith("#") || known.has(name)) continue;
      known.add(name);
      if (name.startsWith("@")) expandFilter(name, known);
    }
    return known;
  }
});
