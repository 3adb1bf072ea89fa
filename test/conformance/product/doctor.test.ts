/** `weir doctor` beside real brokers, and on real file systems. */
import { expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Check } from "../../../src/cli/doctor/doctor-rows.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const test = testIf(hasWeir, weirMissing);
const TIMEOUT_MS = 120_000;

async function readRows(...words: string[]): Promise<Record<string, string>> {
  const { stdout } = await runTool([weirExecutable, ...words, "--output", "json"]);
  return Object.fromEntries((JSON.parse(stdout) as Check[]).map(({ check, verdict, detail }) => [check, `${verdict}: ${detail}`]));
}

function examine(settings: Record<string, string>): Promise<Record<string, string>> {
  const all = { cloud: "none", listeners: "PLAINTEXT://127.0.0.1:0", "http.listener": "", ...settings };
  return readRows("doctor", ...Object.entries(all).flatMap(([name, value]) => ["--override", `${name}=${value}`]));
}

const storeIn = (folder: string) => ({ wal: `file:${folder}/wal?size=64MiB`, "object.store": `file:${folder}/store` });

test(
  "a WAL and a store on tmpfs are not called durable, and a WAL must fit its file system",
  async () => {
    const folder = mkdtempSync("/dev/shm/weir-doctor-");
    using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) };
    const inMemory = expect.stringMatching(/^warning: .* in memory \(tmpfs\)/);
    const rows = await examine(storeIn(folder));
    expect(rows).toMatchObject({ device: inMemory, bucket: inMemory });
    expect(JSON.stringify(rows)).not.toContain("durable");
    const large = await examine({ wal: `file:${folder}/wal?size=8000GiB`, "object.store": "memory:" });
    expect(large).toMatchObject({ device: expect.stringMatching(/^failed: .* free$/), bucket: expect.stringMatching(/^warning/) });

    await using weir = await WeirProcess.start({ folder, settings: storeIn(folder) });
    expect(await examine(storeIn(folder))).toMatchObject({ device: inMemory });
    const { wal } = await readRows("cluster", "checklist", "--bootstrap-server", weir.bootstrap);
    expect(wal).toMatch(/^failed: .* in memory \(tmpfs\)/);
  },
  TIMEOUT_MS,
);

test(
  "a broker is recognized at a listener with a login, and neither its address nor its WAL passes for another cluster",
  async () => {
    using folder = new TemporaryFolder("doctor");
    const kafkaPort = getFreePortRun(2);
    const listeners = `PLAINTEXT://127.0.0.1:${kafkaPort},SASL_PLAINTEXT://127.0.0.1:${kafkaPort + 1}`;
    const settings = { ...storeIn(folder.path), listeners, "sasl.enabled.mechanisms": "SCRAM-SHA-256" };
    await using weir = await WeirProcess.start({ folder: folder.path, kafkaPort, settings });
    expect((await examine(settings))["advertised SASL_PLAINTEXT"]).toStartWith("ok");
    const other = storeIn(join(folder.path, "other"));
    const beside = await examine({ ...other, "advertised.listeners": `PLAINTEXT://${weir.bootstrap}` });
    expect(beside["advertised PLAINTEXT"]).toMatch(/^failed: .* responds as another broker/);
    await weir.stop();
    expect((await examine({ ...other, wal: settings.wal })).device).toMatch(/^failed: .* belongs to cluster/);
    expect((await examine(settings)).device).not.toStartWith("failed");
  },
  TIMEOUT_MS,
);
