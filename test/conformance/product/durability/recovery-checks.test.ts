/** `weir restore` gives up no WAL that is still there, and none whose broker may be running. */
import { expect } from "bun:test";
import { renameSync, writeFileSync } from "node:fs";
import { TestAuthority } from "../../../support/certificates.ts";
import { LossStage } from "../../../support/loss-stage.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { createTopicRaw, produceValues } from "../../../support/raw-client.ts";
import { hasTool, isRoot, testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const RESTORE = ["restore", "--accept-data-loss"];
const refusal = (text: string) => ({ exitCode: 2, stdout: "", stderr: expect.stringContaining(text) });
const testIsolated = testIf(hasWeir && isRoot && hasTool("unshare"), "needs dist/weir, root and unshare");

/** Runs a command in a mount namespace of its own, with another boot id, and with other files at the given paths. */
function elsewhere(stage: LossStage, files: Record<string, string> = {}): readonly string[] {
  writeFileSync(stage.path("boot_id"), `${crypto.randomUUID()}\n`);
  const mounts = Object.entries({ "/proc/sys/kernel/random/boot_id": stage.path("boot_id"), ...files });
  const script = mounts.map(([path, file]) => `mount --bind '${file}' '${path}' && `).join("");
  return ["unshare", "--mount", "sh", "-c", `${script}exec "$@"`, "sh"];
}

testIsolated("after a reboot, the lock and the header of a WAL still protect it", async () => {
  await using stage = new LossStage();
  const weir = await stage.start(1, "wal", { "advertised.listeners": `PLAINTEXT://127.0.0.1:${getFreePorts(1)[0]}` });
  await createTopicRaw(await stage.connect(weir), "orders");
  expect(await stage.run(RESTORE, elsewhere(stage))).toMatchObject(refusal("has locked its WAL"));
  await weir.kill();
  expect(await stage.run(RESTORE, elsewhere(stage))).toMatchObject(refusal("(wal-present)"));
});

testIf(hasWeir, weirMissing)(
  "a WAL is found where it was before another one replaced it, and where the configuration names it",
  async () => {
    await using stage = new LossStage();
    const first = await stage.start(1, "first");
    const connection = await stage.connect(first);
    await createTopicRaw(connection, "orders");
    await produceValues(connection, "orders", 0, ["one"]);
    await first.kill();
    await (await stage.start(1, "second")).kill();
    expect(await stage.run(RESTORE)).toMatchObject(refusal(`it is at file:${stage.path("first")}`));
    renameSync(stage.path("first"), stage.path("moved"));
    const wal = `file:${stage.path("moved")}`;
    expect(await stage.run([...RESTORE, "--override", `wal=${wal}`])).toMatchObject(refusal(`it is at ${wal}`));

    // Another cluster's broker has locked its own WAL at the old path.
    await stage.start(1, "first", { "object.store": `file:${stage.path("other")}` });
    expect(await stage.run(RESTORE)).toMatchObject({ exitCode: 0, stderr: "" });
  },
);

for (const protocol of ["TLSv1.2", "TLSv1.3"]) {
  testIsolated(`a broker that requires client certificates with ${protocol} is not taken for dead`, async () => {
    await using stage = new LossStage();
    const authority = new TestAuthority();
    const { key, cert } = authority.issue("localhost");
    writeFileSync(stage.path("broker.pem"), key + cert);
    writeFileSync(stage.path("ca.pem"), authority.cert);
    writeFileSync(stage.path("blank"), Buffer.alloc(1 << 20));
    await stage.start(1, "wal", {
      listeners: `SSL://127.0.0.1:${getFreePorts(1)[0]}`,
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": stage.path("broker.pem"),
      "ssl.truststore.location": stage.path("ca.pem"),
      "ssl.client.auth": "required",
      "ssl.enabled.protocols": protocol,
    });
    const otherMachine = elsewhere(stage, { [stage.path("wal")]: stage.path("blank") });
    expect(await stage.run(RESTORE, otherMachine)).toMatchObject(refusal("broker 1 may be running"));
    const twin = stage.spawn(1, "twin");
    await twin.waitForLog("(broker-alive)", 10_000);
  });
}
