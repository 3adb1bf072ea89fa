/** `weir audit` and `weir object inspect` against the bucket of a real broker: quiet while it works, exact when something is wrong. */

import { expect } from "bun:test";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, deleteTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, type ToolResult, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const TIMEOUT_MS = 300_000;
const testWeir = testIf(hasWeir, weirMissing);

class Stage {
  readonly folder = new TemporaryFolder("audit");

  start(settings: Readonly<Record<string, string>>): Promise<WeirProcess> {
    return WeirProcess.start({ folder: this.folder.path, settings });
  }

  get arguments(): readonly string[] {
    return ["--override", `object.store=file:${join(this.folder.path, "store")}`];
  }

  run(...args: readonly string[]): Promise<ToolResult> {
    return runTool([weirExecutable, ...args, ...this.arguments], { cwd: this.folder.path, timeoutMs: TIMEOUT_MS });
  }

  /** Paths of the segment objects. */
  objects(): readonly string[] {
    const store = join(this.folder.path, "store");
    const cluster = readdirSync(store).find((name) => existsSync(join(store, name, "data")));
    if (cluster === undefined) return [];
    return readdirSync(join(store, cluster, "data"))
      .sort()
      .map((name) => join(store, cluster, "data", name));
  }
}

async function produceObjects(stage: Stage, weir: WeirProcess, count: number): Promise<void> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  for (let written = 0; written < count; written++) {
    await produceValues(connection, "orders", 0, [`value ${written}`]);
    while (stage.objects().length <= written) await Bun.sleep(5);
  }
}

testWeir(
  "a bucket that brokers write, merge and delete in has no findings",
  async () => {
    const stage = new Stage();
    using _folder = stage.folder;
    const weir = await stage.start({ "upload.interval.ms": "10", "merge.interval.ms": "60", "replaced.object.retention.ms": "0" });
    using connection = await KafkaConnection.open(weir.kafkaPort);
    await createTopicRaw(connection, "orders");
    let isAuditing = true;
    const producing = (async () => {
      for (let value = 0; isAuditing; value++) await produceValues(connection, "orders", 0, [`value ${value}`]);
    })();
    for (let round = 0; round < 4; round++) {
      const { stdout, exitCode } = await stage.run("audit", "--scrub");
      expect(stdout).toContain("; 0 missing, 0 orphaned, 0 corrupt; checksums of ");
      expect(exitCode).toBe(0);
    }
    isAuditing = false;
    await producing;
    expect(stage.objects().some((path) => path.endsWith("-merged"))).toBe(true);
    expect(await weir.stop()).toBe(0);
  },
  TIMEOUT_MS,
);

testWeir(
  "damage is reported with what it costs, and a scrub that was ended continues",
  async () => {
    const stage = new Stage();
    using _folder = stage.folder;
    const weir = await stage.start({ "upload.interval.ms": "10", "merge.interval.ms": "-1" });
    {
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, "orders");
    }
    await produceObjects(stage, weir, 6);
    expect(await weir.stop()).toBe(0);
    const [removed = "", flipped = ""] = stage.objects();
    rmSync(removed);
    const bytes = readFileSync(flipped);
    bytes[60] = (bytes[60] ?? 0) ^ 1;
    writeFileSync(flipped, bytes);

    const audit = await stage.run("audit", "--output", "json");
    const lines = audit.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(lines).toMatchObject([
      { finding: "missing", unreadable: [{ topic: "orders", partition: 0, baseOffset: 0, endOffset: 1 }] },
      { summary: { missing: 1, orphaned: 0, corrupt: 0, verified: null } },
    ]);
    expect(removed).toEndWith(lines[0].key);
    expect(audit.exitCode).toBe(1);

    const slow = spawn(weirExecutable, ["audit", "--scrub", "--rate", "300", "--state", "place", ...stage.arguments], {
      cwd: stage.folder.path,
      stdio: "ignore",
    });
    const ended = new Promise((resolve) => slow.on("close", resolve));
    const state = join(stage.folder.path, "place");
    while (!existsSync(state) && slow.exitCode === null) await Bun.sleep(5);
    slow.kill("SIGKILL");
    await ended;
    const rest = await stage.run("audit", "--scrub", "--state", "place");
    expect(rest.stderr).toContain("continuing after ");
    expect(rest.stdout).toMatch(/^corrupt \S+: block 0 of .* is damaged: wrong CRC32C; cannot be read: orders-0 offsets 1 to 1$/m);
    expect(rest.stdout).toContain("; 1 missing, 0 orphaned, 1 corrupt; checksums of 5 objects ");
    expect(rest.exitCode).toBe(1);
    expect(existsSync(state)).toBe(false);

    const inspected = await stage.run("object", "inspect", flipped);
    expect(inspected.stdout).toMatch(/^orders +0 +block +1 to 1 .* yes +wrong$/m);
    expect(inspected.exitCode).toBe(1);
    expect(await stage.run("object", "inspect", removed)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining("orders-0 offsets 0 to 0"),
    });
  },
  TIMEOUT_MS,
);

testWeir(
  "the audit shows a deleted topic's bytes as dead, and merging removes them",
  async () => {
    const stage = new Stage();
    using _folder = stage.folder;
    const readSummary = async (...flags: string[]) => JSON.parse((await stage.run("audit", "--output", "json", ...flags)).stdout).summary;
    const first = await stage.start({ "upload.interval.ms": "3600000", "merge.interval.ms": "-1" });
    {
      using connection = await KafkaConnection.open(first.kafkaPort);
      for (const topic of ["busy", "quiet"]) await createTopicRaw(connection, topic);
      await produceValues(connection, "busy", 0, [randomBytes(300_000).toString("base64")]);
      await produceValues(connection, "quiet", 0, ["stays"]);
    }
    expect(await first.stop()).toBe(0);
    const whole = await readSummary();
    expect(whole).toMatchObject({ liveBytes: whole.all.bytes, deadBytes: 0 });
    expect(await readSummary("--skip-live-bytes")).toEqual({ ...whole, liveBytes: null, deadBytes: null });

    const second = await stage.start({ "merge.interval.ms": "-1", "deleted.topic.retention.ms": "0" });
    {
      using connection = await KafkaConnection.open(second.kafkaPort);
      await deleteTopicRaw(connection, "busy");
    }
    expect(await second.stop()).toBe(0);
    const { liveBytes, deadBytes } = await readSummary();
    expect(liveBytes).toBeLessThan(1_000);
    expect(liveBytes + deadBytes).toBe(whole.all.bytes);
    expect((await stage.run("audit")).stdout).toMatch(new RegExp(`^1 objects .*; ${liveBytes} B live of .* stored\n$`));

    const third = await stage.start({ "merge.interval.ms": "60" });
    while (stage.objects().length < 2) await Bun.sleep(5);
    using connection = await KafkaConnection.open(third.kafkaPort);
    while ((await readSummary()).deadBytes > 0) await Bun.sleep(5);
    expect(await readSummary()).toMatchObject({ referenced: { bytes: liveBytes }, keptAfterMerge: whole.all });
    expect((await fetchAll(connection, "quiet", 0)).map(({ value }) => String(value))).toEqual(["stays"]);
    expect(await third.stop()).toBe(0);
  },
  TIMEOUT_MS,
);
