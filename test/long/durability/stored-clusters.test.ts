/** The executable opens each cluster in `test/fixtures` with its WALs, and restores their backups. */
import { expect } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { SERVED_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { decodeHeader, deviceBytesOf } from "../../../src/storage/wal/wal-format.ts";
import { expectMigrated, expectRefusal, killAtEachWrite, MIGRATION, startAll, testStored } from "../../chaos/stored-clusters/migration.ts";
import {
  expectRulesApply,
  RELEASE_0_1_0,
  RELEASE_0_1_1,
  RELEASE_0_1_2,
  RELEASE_0_1_3,
  RELEASE_0_2_0,
  RELEASE_0_3_0,
  RELEASE_0_4_0,
  RELEASE_0_5_0,
  STORED_CLUSTERS,
  type StoredCluster,
} from "../../chaos/stored-clusters/stored-clusters.ts";
import { LASTING } from "../../fixtures/fixture-cluster.ts";
import expected030 from "../../fixtures/release-6f9a63ef/expected.json";
import * as release030 from "../../fixtures/release-6f9a63ef/questions.ts";
import { type FixtureBrokers, toUrl } from "../../fixtures/release-a0c06d0e/brokers.ts";
import expected020 from "../../fixtures/release-a0c06d0e/expected.json";
import expected040 from "../../fixtures/release-ca43525f/expected.json";
import * as release040 from "../../fixtures/release-ca43525f/questions.ts";
import { spawnPeer } from "../../fixtures/release-f647b2c6/questions.ts";
import { readArchive } from "../../support/fixture-archive.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";

for (const stored of STORED_CLUSTERS) {
  testStored(stored, "opens completely, and goes on", async (cluster) => {
    if (stored.effects !== undefined) await expectRefusal(stored, cluster);
    await startAll(stored, cluster);
    const levels = cluster.brokers.flatMap((broker) => /cluster\.migrated .*fromLevel=(\d+)/.exec(broker.log())?.[1] ?? []);
    expect([...new Set(levels)]).toEqual(stored.formatLevel < SERVED_FORMAT ? [String(stored.formatLevel)] : []);
    await expectMigrated(stored, cluster);
  });
}

// `nightly/storage/killed-migrations.test.ts` kills each cluster, and at more points.
testStored(RELEASE_0_1_0, "opens completely after kill -9 before and after the migration's entry", async (cluster) => {
  const points = await killAtEachWrite(RELEASE_0_1_0, cluster, (point) => point.endsWith(MIGRATION));
  expect(points).toEqual([`before ${MIGRATION}`, `after ${MIGRATION}`]);
  await startAll(RELEASE_0_1_0, cluster);
  await expectMigrated(RELEASE_0_1_0, cluster);
});

testStored(RELEASE_0_1_1, "gets WAL replicas in the start that migrates it, and then gives up a device", async (cluster) => {
  const mirrors = [`mirror:${cluster.getDevice(2)},s3:`, `mirror:${cluster.getDevice(3)},peer:`];
  // A broker without a device looks for its former one at the registered path. Only the first start registers this folder.
  for (const first of [cluster.getDevice(1), "s3:"]) {
    await cluster.killBrokers();
    for (const [at, wal] of [first, ...mirrors].entries()) cluster.spawnNode(at + 1, { wal });
    await cluster.whenStarted();
  }
  await RELEASE_0_1_1.expectWhole(cluster);
});

const LOST_DEVICES: readonly (readonly [StoredCluster, readonly string[]])[] = [
  [RELEASE_0_1_2, ["wal-4", "wal-5", "wal-6"]],
  [RELEASE_0_1_3, ["wal-2"]],
  [{ ...RELEASE_0_2_0, goOn: async () => {} }, ["wal-2"]],
];
for (const [stored, files] of LOST_DEVICES) {
  testStored(stored, `opens completely with only the replicas of ${files.join(", ")}`, async (cluster) => {
    for (const name of files) rmSync(join(cluster.folder, name));
    await startAll(stored, cluster);
    await expectMigrated(stored, cluster);
  });
}

testStored(RELEASE_0_5_0, "opens with only the replica of a WAL that is smaller than its region", async (cluster) => {
  const path = join(cluster.folder, "wal-2");
  const decoded = decodeHeader(await Bun.file(path).slice(0, WAL_BLOCK_BYTES).bytes(), tableCrc32c);
  const sizes = decoded.kind === "valid" && { wal: deviceBytesOf(decoded.header), region: decoded.header.regionBlocks! * WAL_BLOCK_BYTES };
  expect(sizes).toEqual({ wal: 16 * 1024 * 1024, region: 32 * 1024 * 1024 });
  rmSync(path);
  const impatient = { "takeover.wait.ms": "1000", "takeover.side.wait.ms": "1000" };
  await spawnPeer(cluster, cluster.folder, 1, impatient).waitForLog("broker 2 has left the cluster", 120_000);
  await expectMigrated(RELEASE_0_5_0, cluster);
});

/** `expectRestored` gets one broker with an empty WAL. */
function testBackup(stored: StoredCluster<FixtureBrokers>, expectRestored: (cluster: FixtureBrokers) => Promise<void>): void {
  testStored(stored, "is restored from its backup alone", async (cluster) => {
    for (const key of [...cluster.bucket.objects.keys()]) if (!key.startsWith("vault/")) cluster.bucket.objects.delete(key);
    cluster.store = toUrl("restored");
    await cluster.runOffline(`restore --from ${toUrl("vault")} --accept-data-loss`);
    await startAll({ ...stored, nodeIds: [1], hasSource: false }, cluster);
    await expectRestored(cluster);
    await cluster.audit();
  });
}

testBackup(RELEASE_0_2_0, async (cluster) => {
  // Tables are not in a backup, so a restore turns them off.
  const configs = expected020.inBackup.salesConfigs.configs.map((each) => (each.name === "weir.table" ? { ...each, value: "off" } : each));
  expect(await cluster.ask()).toMatchObject({ ...expected020.inBackup, salesConfigs: { configs } });
  await expectRulesApply(cluster);
});
testBackup(RELEASE_0_3_0, async (cluster) => expect(await release030.ask(cluster)).toMatchObject(expected030.inBackup));
testBackup(RELEASE_0_4_0, async (cluster) => expect(await release040.ask(cluster)).toMatchObject(expected040.inBackup));

testIf(hasWeir, weirMissing)("backup-v1 is restored", async () => {
  using folder = new TemporaryFolder("stored");
  for (const [key, bytes] of await readArchive("backup-v1/backup.tar.gz")) await Bun.write(join(folder.path, "vault", key), bytes);
  const run = (command: string) => mustRunTool([weirExecutable, ...command.split(" ")], { cwd: folder.path });
  await run("restore --from file:vault --accept-data-loss --override object.store=file:store");
  await using broker = await WeirProcess.start({ folder: folder.path, settings: LASTING });
  const ask = (command: string) => run(`${command} --bootstrap-server ${broker.bootstrap}`);
  const read = async (topic: string) => (await ask(`consume ${topic} --from beginning --until-end`)).trim().split(/\s+/);
  expect({ t: await read("t"), paid: await read("paid") }).toEqual({ t: [..."012345"], paid: ["uploaded", "completed"] });
  expect(JSON.parse(await ask("group describe g --output json")).partitions).toMatchObject([{ topic: "t", committed: 3 }]);
});
