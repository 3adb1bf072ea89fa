/**
 * `brokers=3`: one command runs three brokers. One that is killed is started again, all end with their supervisor, however that ends, and records are never lost.
 */
import { expect } from "bun:test";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tryReadFile } from "../../../../src/base/system/try-read-file.ts";
import { readMemoryLimitBytes } from "../../../../src/config/memory-limit.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { hasWeir, type WeirOptions, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const BROKERS = 3;
const TIMEOUT_MS = 300_000;

/** Process ids of the brokers, by node id. */
function findBrokers({ pid }: WeirProcess): ReadonlyMap<number, number> {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
  return new Map(
    children.flatMap((child) => {
      // One that has just ended has no command line. The last value of a setting is the one in force.
      const nodeId = existsSync(`/proc/${child}`) && /.*\0node\.id=(\d+)\0/s.exec(readFileSync(`/proc/${child}/cmdline`, "utf8"))?.[1];
      return nodeId ? [[Number(nodeId), Number(child)] as const] : [];
    }),
  );
}

async function waitUntil(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
  const startedMs = performance.now();
  while (!(await isSo())) {
    if (performance.now() - startedMs > 30_000) throw new Error(`not within 30 s: ${what}`);
    await Bun.sleep(10);
  }
}

const isReady = async (port: number): Promise<boolean> => {
  try {
    return (await fetch(`http://127.0.0.1:${port}/readyz`)).ok;
  } catch {
    return false;
  }
};

class Command {
  readonly weir: WeirProcess;

  private constructor(weir: WeirProcess) {
    this.weir = weir;
  }

  static async start(options: WeirOptions): Promise<Command> {
    const command = new Command(await WeirProcess.start(options));
    await command.waitReady();
    return command;
  }

  waitReady(): Promise<void> {
    const ports = Array.from({ length: BROKERS }, (_, index) => this.weir.httpPort + index);
    return waitUntil("every broker is ready", async () => (await Promise.all(ports.map(isReady))).every(Boolean));
  }

  async produce(values: readonly string[]): Promise<void> {
    const stdin = values.map((value) => `${value}\n`).join("");
    await mustRunTool([weirExecutable, "produce", "orders", "--bootstrap-server", this.weir.bootstrap], { stdin });
  }

  /** Through the last broker, so that clients find the others by themselves. */
  async consume(): Promise<readonly string[]> {
    const bootstrap = `127.0.0.1:${this.weir.kafkaPort + BROKERS - 1}`;
    const options = ["--from", "beginning", "--until-end", "--bootstrap-server", bootstrap];
    return (await mustRunTool([weirExecutable, "consume", "orders", ...options])).trim().split("\n").sort();
  }
}

testIf(hasWeir, weirMissing)(
  "three brokers survive kill -9 of one and of their supervisor, and a drain of all",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    const ports = getFreePortRun(2 * BROKERS);
    const options: WeirOptions = {
      folder: folder.path,
      kafkaPort: ports,
      httpPort: ports + BROKERS,
      settings: { brokers: String(BROKERS), wal: `file:${join(folder.path, "wal")}?size=64MiB` },
    };
    const values = Array.from({ length: 300 }, (_, index) => `${index}`).sort();

    const first = await Command.start(options);
    await using killed = first.weir;
    await mustRunTool([weirExecutable, "topic", "create", "orders", "--partitions", "6", "--bootstrap-server", killed.bootstrap]);
    await first.produce(values.slice(0, 100));
    const before = findBrokers(killed);
    expect([...before.keys()].sort()).toEqual([1, 2, 3]);
    const shareBytes = Math.floor(readMemoryLimitBytes(tryReadFile) / BROKERS);
    expect(readFileSync(`/proc/${before.get(1)}/environ`, "utf8").split("\0")).toContain(`BUN_JSC_forceRAMSize=${shareBytes}`);
    process.kill(before.get(2) ?? 0, "SIGKILL");
    await killed.waitForLog("supervisor.restarts");
    await waitUntil("broker 2 runs again", () => (findBrokers(killed).get(2) ?? before.get(2)) !== before.get(2));
    await first.waitReady();
    await first.produce(values.slice(100, 200));
    expect(await first.consume()).toEqual(values.slice(0, 200));

    const left = [...findBrokers(killed).values()];
    await killed.kill();
    await waitUntil("no broker outlives its supervisor", () => left.every((pid) => !existsSync(`/proc/${pid}`)));

    for (const count of [300, 300]) {
      const next = await Command.start(options);
      await using weir = next.weir;
      await next.produce(values.slice((await next.consume()).length, count));
      expect(await next.consume()).toEqual(values);
      expect(await weir.stop()).toBe(0);
      expect(weir.errorOutput()).toBe("");
      // Each line says whose it is, and is whole.
      const lines = weir.log().trim().split("\n");
      for (const line of lines) expect(line).toMatch(/^\S+Z (?:INFO|WARN) (?:supervisor\.|.* broker=[123](?: |$))/);
      expect(lines.filter((line) => line.includes(" broker.stopped "))).toHaveLength(BROKERS);
    }
  },
  TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)(
  "a mistake that one broker finds ends all with one line and exit code 2",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    const ports = getFreePortRun(4);
    const options = { folder: folder.path, kafkaPort: ports, httpPort: ports + 2 };
    const wal = `file:${join(folder.path, "wal")}?size=64MiB`;
    const single = await WeirProcess.start({ ...options, settings: { wal: wal.replace("wal?", "wal-2?") } });
    expect(await single.stop()).toBe(0);
    // wal-2 belongs to broker 1 now.
    await using weir = WeirProcess.spawn({ ...options, settings: { brokers: "2", wal } });
    expect(await weir.waitExit()).toBe(2);
    expect(weir.errorOutput()).toMatch(/^weir: wal=file:\S+wal-2 .* belongs to node\.id=1 .*\(wal-foreign\)\n$/);
  },
  TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)(
  "brokers that choose their node ids name them in their log lines",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    const ports = getFreePortRun(2 * BROKERS);
    const settings = { brokers: String(BROKERS), wal: "s3:" };
    const options = { folder: folder.path, kafkaPort: ports, httpPort: ports + BROKERS, settings, choosesNodeId: true };
    await using weir = (await Command.start(options)).weir;
    const listStarted = (): string[] =>
      Array.from(weir.log().matchAll(/broker\.started .* broker=(\d+) .* nodeId=(\d+) /g), ([, broker, nodeId]) => `${broker}:${nodeId}`);
    await waitUntil("all have logged their start", () => listStarted().length === BROKERS);
    expect(listStarted().sort()).toEqual(["1:1", "2:2", "3:3"]);
    await weir.stop();

    // Ids are never reused, so these are not the brokers' positions.
    await using next = (await Command.start(options)).weir;
    const [child] = readFileSync(`/proc/${next.pid}/task/${next.pid}/children`, "utf8").trim().split(" ");
    process.kill(Number(child), "SIGKILL");
    await next.waitForLog("supervisor.restarts");
    expect(next.log()).toMatch(/ supervisor\.restarts .* broker=[456] /);
    expect(next.errorOutput()).toBe("");
  },
  TIMEOUT_MS,
);

/** Runs two brokers, of which the second has the only partition and one record. */
async function startWithRecordOnSecond(options: WeirOptions): Promise<WeirProcess> {
  const weir = await WeirProcess.start({ ...options, settings: { ...options.settings, brokers: "2" } });
  await waitUntil("both are ready", async () => (await fetch(`http://127.0.0.1:${weir.httpPort}/readyz?machine`)).ok);
  const run = (args: string[], stdin = "") => mustRunTool([weirExecutable, ...args, "--bootstrap-server", weir.bootstrap], { stdin });
  await run(["topic", "create", "orders", "--partitions", "1"]);
  await run(["cluster", "move", "orders:0", "--to", "2"]);
  await run(["produce", "orders"], "one\n");
  return weir;
}

function makeOptions(folder: string): WeirOptions {
  const ports = getFreePortRun(2 * BROKERS);
  return { folder, kafkaPort: ports, httpPort: ports + BROKERS, settings: { wal: `file:${join(folder, "wal")}?size=64MiB` } };
}

testIf(hasWeir, weirMissing)(
  "after a clean stop, a single broker serves the partitions of its neighbour, also without their WALs",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    const options = makeOptions(folder.path);
    await using both = await startWithRecordOnSecond(options);
    expect(await both.stop()).toBe(0);
    for (const name of ["wal", "wal-2"]) rmSync(join(folder.path, name));
    await using weir = await WeirProcess.start(options);
    const consume = ["consume", "orders", "--from", "beginning", "--until-end", "--bootstrap-server", weir.bootstrap];
    expect(await mustRunTool([weirExecutable, ...consume])).toBe("one\n");
  },
  TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)(
  "a surplus WAL must be kept if the object store is older than the WAL",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    const [store, copy] = [join(folder.path, "store"), join(folder.path, "copy")];
    const common = makeOptions(folder.path);
    const options = { ...common, settings: { ...common.settings, "object.store": `file:${store}` } };
    await using single = await WeirProcess.start(options);
    await single.stop();
    cpSync(store, copy, { recursive: true });
    await using both = await startWithRecordOnSecond(options);
    await both.stop();
    rmSync(store, { recursive: true });
    renameSync(copy, store);
    rmSync(join(folder.path, "wal"));
    await using weir = await WeirProcess.start(options);
    await weir.waitForLog("broker.started");
    expect(weir.log().match(/ wal\.surplus\S* /g)).toEqual([" wal.surplus-needed "]);
  },
  TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)(
  "a surplus WAL with records and a damaged header is reported",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    const options = makeOptions(folder.path);
    await using both = await startWithRecordOnSecond(options);
    const children = [...findBrokers(both).values()];
    await both.kill();
    await waitUntil("all have ended", () => children.every((pid) => !existsSync(`/proc/${pid}`)));
    writeFileSync(join(folder.path, "wal-2"), Buffer.alloc(1 << 20), { flag: "r+" });
    // With cluster.brokers=one, the start ends after the report if broker 2 has happened to register last.
    await using weir = await WeirProcess.start({ ...options, settings: { ...options.settings, "cluster.brokers": "many" } });
    await weir.waitForLog("wal.surplus-needed");
    expect(weir.log()).toContain("wal-2, which must be kept: it is missing, or its WAL header is damaged");
    expect(await weir.stop()).toBe(1);
    expect(weir.log()).toMatch(/ broker\.stopped .*wal-2 must be kept/);
  },
  TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)(
  "a broker that cannot start after a crash is reported by its neighbour, and the stop does not exit with 0",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    await using weir = await startWithRecordOnSecond(makeOptions(folder.path));
    const second = findBrokers(weir).get(2)!;
    // The broker's next start finds a folder in the place of its WAL.
    process.kill(second, "SIGSTOP");
    renameSync(join(folder.path, "wal-2"), join(folder.path, "kept"));
    mkdirSync(join(folder.path, "wal-2"));
    process.kill(second, "SIGKILL");
    const read = async (path: string): Promise<string> => (await fetch(`http://127.0.0.1:${weir.httpPort}${path}`)).text();
    const report = /broker 2 of this machine does not run: .*wal-2/;
    await waitUntil("the neighbour has the last error", async () => report.test(await read("/readyz")));
    expect(await read("/readyz?machine")).toMatch(report);
    expect(await weir.readMetric("weir_machine_brokers_down")).toBe(1);
    expect(await weir.stop()).toBe(1);
    expect(weir.log()).toMatch(/ supervisor\.undrained .* nodeIds=2/);
  },
  TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)(
  "an added broker does not take the node id of another machine, and a start that has not read its WAL does not exit with 0",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    const ports = getFreePortRun(8);
    const describe = (wal: string, port: number, more: Record<string, string>): WeirOptions => {
      const settings = { "cluster.brokers": "many", wal: `file:${join(folder.path, wal)}?size=64MiB`, ...more };
      return { folder: folder.path, kafkaPort: port, httpPort: port + 2, settings };
    };
    await using other = await WeirProcess.start(describe("other", ports, { "node.id": "2" }));
    await using locked = WeirProcess.spawn(describe("other", ports + 1, { "node.id": "2" }));
    await locked.waitForLog("broker.waiting");
    expect(await locked.stop()).toBe(1);

    await using weir = WeirProcess.spawn(describe("wal", ports + 4, { "node.id": "1", brokers: "2" }));
    await weir.waitForLog("supervisor.gives-up");
    await weir.waitForLog("broker.started");
    expect(weir.errorOutput()).toMatch(/^weir: .* node\.id=2, .*\(node-id-foreign\)\n$/);
    expect(await other.stop()).toBe(0);
    expect(await weir.stop()).toBe(0);
  },
  TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)(
  "the number of brokers changes with one restart, also after kill -9, and every record stays",
  async () => {
    using folder = new TemporaryFolder("several-brokers");
    const ports = getFreePortRun(2 * BROKERS);
    const wal = `file:${join(folder.path, "wal")}?size=64MiB`;
    const values: string[] = [];
    // The topic has one partition, and is moved to the last broker. So the only copy of its newest record is in a WAL that is left over.
    const steps = [
      [1, "kill"],
      [3, "kill"],
      [2, "kill"],
      [1, "stop"],
      [3, "stop"],
      [1, "stop"],
    ] as const;
    let mostBrokers = 0;
    for (const [brokers, end] of steps) {
      const settings = { brokers: String(brokers), wal, "upload.interval.ms": "3600000" };
      await using weir = await WeirProcess.start({ folder: folder.path, kafkaPort: ports, httpPort: ports + BROKERS, settings });
      await waitUntil("all are ready", async () => (await fetch(`http://127.0.0.1:${weir.httpPort}/readyz?machine`)).ok);
      const run = (args: string[], stdin = "") => mustRunTool([weirExecutable, ...args, "--bootstrap-server", weir.bootstrap], { stdin });
      if (values.length === 0) await run(["topic", "create", "orders", "--partitions", "1"]);
      expect((await run(["consume", "orders", "--from", "beginning", "--until-end"])).split("\n").filter(Boolean)).toEqual(values);
      if (brokers > 1) await run(["cluster", "move", "orders:0", "--to", String(brokers)]);
      values.push(`record ${values.length}`);
      await run(["produce", "orders"], `${values.at(-1)}\n`);
      expect(weir.log().match(/ wal\.surplus /g)?.length ?? 0).toBe(Math.max(0, mostBrokers - brokers));
      mostBrokers = Math.max(mostBrokers, brokers);
      const children = brokers > 1 ? [...findBrokers(weir).values()] : [];
      if (end === "stop") expect(await weir.stop()).toBe(0);
      else await weir.kill();
      await waitUntil("all have ended", () => children.every((pid) => !existsSync(`/proc/${pid}`)));
    }
  },
  TIMEOUT_MS,
);
