/** `weir doctor` beside real brokers, and on real file systems. */
import { expect } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Check } from "../../../src/cli/doctor/doctor-rows.ts";
import { TestAuthority } from "../../support/certificates.ts";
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
  "a broker is recognized at each kind of listener, and neither its address nor its WAL passes for another cluster",
  async () => {
    using folder = new TemporaryFolder("doctor");
    const kafkaPort = getFreePortRun(4);
    const names = ["PLAINTEXT", "SASL_PLAINTEXT", "SASL_SSL", "SSL"];
    const authority = new TestAuthority();
    const { key, cert } = authority.issue("localhost");
    const settings = {
      ...storeIn(folder.path),
      listeners: names.map((name, index) => `${name}://127.0.0.1:${kafkaPort + index}`).join(),
      "sasl.enabled.mechanisms": "SCRAM-SHA-256",
      "ssl.keystore.location": join(folder.path, "broker.pem"),
      "ssl.truststore.location": join(folder.path, "ca.pem"),
      "listener.name.ssl.ssl.client.auth": "required",
    };
    writeFileSync(settings["ssl.keystore.location"], key + cert);
    writeFileSync(settings["ssl.truststore.location"], authority.cert);
    await using weir = await WeirProcess.start({ folder: folder.path, kafkaPort, settings });
    expect(await examine(settings)).toMatchObject(
      Object.fromEntries(names.map((name) => [`advertised ${name}`, expect.stringMatching(/^ok/)])),
    );
    const other = storeIn(join(folder.path, "other"));
    const beside = await examine({ ...other, "advertised.listeners": `PLAINTEXT://${weir.bootstrap}` });
    expect(beside["advertised PLAINTEXT"]).toMatch(/^failed: .* responds as another broker/);
    await weir.stop();
    expect((await examine({ ...other, wal: settings.wal })).device).toMatch(/^failed: .* belongs to cluster/);
    expect((await examine(settings)).device).not.toStartWith("failed");
  },
  TIMEOUT_MS,
);
