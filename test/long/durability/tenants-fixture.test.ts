/**
 * The clusters that releases 0.2.0 to 0.7.0 have left in `test/fixtures` open with their tenants, and their backups are restored.
 * All name the same address of their bucket, so their tests share this file and never run at once.
 */
import { expect } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { decodeHeader, deviceBytesOf } from "../../../src/storage/wal/wal-format.ts";
import expectedOfFormat19 from "../../fixtures/release-4b77713a/expected.json";
import { ask as askOfFormat19, startBroker as startOfFormat19 } from "../../fixtures/release-4b77713a/questions.ts";
import expectedOfFormat17 from "../../fixtures/release-6f9a63ef/expected.json";
import { ask, restoreOrders } from "../../fixtures/release-6f9a63ef/questions.ts";
import expectedOfFormat18 from "../../fixtures/release-3575c8fe/expected.json";
import { ask as askOfFormat18, startBroker } from "../../fixtures/release-3575c8fe/questions.ts";
import { FixtureBrokers, toUrl } from "../../fixtures/release-a0c06d0e/brokers.ts";
import expected from "../../fixtures/release-a0c06d0e/expected.json";
import expectedOfOffers from "../../fixtures/release-ca43525f/expected.json";
import { ask as askOfOffers, THIRD, tellFounding } from "../../fixtures/release-ca43525f/questions.ts";
import expectedOfPeers from "../../fixtures/release-f647b2c6/expected.json";
import { ask as askOfPeers, spawnPeer } from "../../fixtures/release-f647b2c6/questions.ts";
import { waitForOffsets } from "../../support/lake/table-rig.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { canOwnMachines } from "../../support/own-machine.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";

const test = (name: string, run: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, run, 240_000);
const testOnMachines = (name: string, run: () => Promise<void>) =>
  testIf(hasWeir && canOwnMachines, hasWeir ? "needs root and unshare" : weirMissing)(name, run, 240_000);

async function unpack(commit = "a0c06d0e"): Promise<TemporaryFolder> {
  const folder = new TemporaryFolder("upgraded");
  await mustRunTool(["tar", "-xzf", join(import.meta.dir, `../../fixtures/release-${commit}/cluster.tar.gz`), "-C", folder.path]);
  return folder;
}

async function expectRulesApply(cluster: FixtureBrokers): Promise<void> {
  await expect(cluster.runAs("shop.sam", "topic create shop.events --partitions 3")).rejects.toThrow("(policy-violation)");
  await expect(cluster.runAs("shop.app", "produce shop.orders", "denied\n")).rejects.toThrow("authorization-failed)");
  await expect(cluster.runAs("former.fay", "topic list")).rejects.toThrow("the tenant former is closed");
  await expect(cluster.run("produce shop.sales", "no Avro\n")).rejects.toThrow("(invalid-record)");
}

async function countRows(cluster: FixtureBrokers, topic: string, endOffset: number): Promise<object> {
  const { table } = await waitForOffsets(cluster.brokers[0]!, topic, [endOffset]);
  return { rows: Number(table?.rows), errorRows: Number(table?.errorRows) };
}

test("the cluster of commit a0c06d0e opens completely, and goes on", async () => {
  using folder = await unpack();
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  await cluster.start({ "upload.interval.ms": "200" });
  expect(await cluster.ask()).toMatchObject(expected.beforeKill);
  await expectRulesApply(cluster);

  await cluster.run("tenant reopen former");
  expect(await cluster.read("former.notes", "former.fay")).toMatchObject([{ value: "of a closed tenant" }]);
  await cluster.run("topic undelete gone");
  expect(await cluster.read("gone")).toMatchObject([{ value: "deleted 1" }, { value: "deleted 2" }]);

  await cluster.run("produce linked", "linked 4\n", cluster.source);
  await askUntil(
    () => cluster.read("linked"),
    ({ length }) => length === 4,
  );
  expect(await cluster.run("group describe readers")).toMatch(/linked +0 +2 +4 /);

  await cluster.run("produce shop.sales --value-schema :.shop:sales-value", '{"item":"jam","cents":310}\n');
  await cluster.run("produce plain", "\x06two\n");
  expect(await countRows(cluster, "shop.sales", 3)).toEqual({ rows: 3, errorRows: 0 });
  expect(await countRows(cluster, "plain", 2)).toEqual({ rows: 2, errorRows: 0 });

  expect(await cluster.runOffline(`backup create ${toUrl("vault")}`)).toStartWith("point 3 ");
  await cluster.runOffline("audit --scrub");
});

test("the cluster of commit a0c06d0e opens with only the remote side of its mirror", async () => {
  using folder = await unpack();
  rmSync(join(folder.path, "wal-2"));
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  await cluster.start();
  expect(await cluster.read("shop.orders", "shop.app")).toMatchObject(expected.beforeKill.orders);
});

test("the backup of commit a0c06d0e is restored with its tenants, without the cluster's own objects", async () => {
  using folder = await unpack();
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  for (const key of [...cluster.bucket.objects.keys()]) if (key.startsWith("cluster/")) cluster.bucket.objects.delete(key);
  await cluster.runOffline(`restore --from ${toUrl("vault")} --accept-data-loss`, toUrl("restored"));
  await cluster.startOn(toUrl("restored"));
  // Tables are not in a backup, so a restore turns them off.
  const configs = expected.inBackup.salesConfigs.configs.map((each) => (each.name === "weir.table" ? { ...each, value: "off" } : each));
  expect(await cluster.ask()).toMatchObject({ ...expected.inBackup, salesConfigs: { configs } });
  await expectRulesApply(cluster);
  await cluster.runOffline("audit --scrub", toUrl("restored"));
});

test("the cluster of commit 6f9a63ef opens completely, and goes on with its link and the restore of a topic", async () => {
  using folder = await unpack("6f9a63ef");
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  await cluster.start({ "upload.interval.ms": "200" });
  expect(await ask(cluster)).toMatchObject(expectedOfFormat17.beforeKill);
  await expect(cluster.runAs("pay.app", "produce shop.orders", "denied\n")).rejects.toThrow("authorization-failed)");
  await expect(cluster.run("tenant create trial")).rejects.toThrow("deleted");

  await cluster.run("produce clicks", "click 3\n", cluster.source);
  await askUntil(
    () => cluster.read("ads.clicks"),
    ({ length }) => length === 3,
  );

  expect(await cluster.run("config describe topic unfinished")).toContain("weir.restore");
  await restoreOrders(cluster, "unfinished");
  expect(await cluster.read("unfinished")).toMatchObject(
    expectedOfFormat17.inBackup.restored.map(({ partition, offset, value }) => ({ partition, offset, value })),
  );

  expect(await cluster.runOffline(`backup create ${toUrl("vault")}`)).toStartWith("point 3 ");
  await cluster.runOffline("audit --scrub");
});

test("the backup of commit 6f9a63ef is restored without the cluster's own objects", async () => {
  using folder = await unpack("6f9a63ef");
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  for (const key of [...cluster.bucket.objects.keys()]) if (key.startsWith("cluster/")) cluster.bucket.objects.delete(key);
  await cluster.runOffline(`restore --from ${toUrl("vault")} --accept-data-loss`, toUrl("restored"));
  await cluster.startOn(toUrl("restored"));
  expect(await ask(cluster)).toMatchObject(expectedOfFormat17.inBackup);
});

test("the cluster of commit ca43525f opens completely, with the record of a WAL whose recovery was interrupted", async () => {
  using folder = await unpack("ca43525f");
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  await cluster.start({ "upload.interval.ms": "200" });
  await cluster.spawn(THIRD).waitForLog("broker.started", 120_000);
  expect(await askOfOffers(cluster)).toMatchObject(expectedOfOffers.beforeKill);
  expect(await cluster.read("shop.orders", "shop.app")).toMatchObject(expected.beforeKill.orders);
  await cluster.runOffline("audit --scrub");
});

test("the backups of commit ca43525f go on only from their own bucket, and not after it was set back", async () => {
  using folder = await unpack("ca43525f");
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  await cluster.start({ "upload.interval.ms": "200" });
  await cluster.spawn(THIRD).waitForLog("broker.started", 120_000);
  const backUp = (prefix: string) => cluster.runOffline(`backup create ${toUrl(prefix)}`);

  cluster.bucket.intercept = tellFounding(cluster, "Sat, 02 Jan 2027 12:00:00 GMT");
  await expect(backUp("vault")).rejects.toThrow("(backup-other-bucket)");
  cluster.bucket.intercept = tellFounding(cluster);
  expect(await backUp("vault")).toStartWith("point 4 ");
  // Only a refusal that comes from the marker names it.
  await expect(backUp("set-back")).rejects.toThrow(/delete set-back\/0+1-[0-9a-f]+ in the backup/);
});

test("the backup of commit ca43525f is restored without the cluster's own objects", async () => {
  using folder = await unpack("ca43525f");
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  for (const key of [...cluster.bucket.objects.keys()]) if (!key.startsWith("vault/")) cluster.bucket.objects.delete(key);
  await cluster.runOffline(`restore --from ${toUrl("vault")} --accept-data-loss`, toUrl("restored"));
  await cluster.startOn(toUrl("restored"));
  expect(await askOfOffers(cluster)).toMatchObject(expectedOfOffers.inBackup);
});

testOnMachines("the cluster of commit f647b2c6 opens completely, with a WAL that is smaller than its region", async () => {
  using folder = await unpack("f647b2c6");
  const decoded = decodeHeader(await Bun.file(join(folder.path, "wal-2")).slice(0, WAL_BLOCK_BYTES).bytes(), tableCrc32c);
  const sizes = decoded.kind === "valid" && { wal: deviceBytesOf(decoded.header), region: decoded.header.regionBlocks! * WAL_BLOCK_BYTES };
  expect(sizes).toEqual({ wal: 16 * 1024 * 1024, region: 32 * 1024 * 1024 });

  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  const brokers = ([1, 2] as const).map((nodeId) => spawnPeer(cluster, folder.path, nodeId, { "takeover.wait.ms": "60000" }));
  for (const broker of brokers) await broker.waitForLog("broker.started", 120_000);
  expect(await askOfPeers(cluster)).toEqual(expectedOfPeers.beforeKill);
  await cluster.runOffline("audit --scrub");
});

testOnMachines("the cluster of commit f647b2c6 opens with only the replica of that WAL", async () => {
  using folder = await unpack("f647b2c6");
  rmSync(join(folder.path, "wal-2"));
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  const impatient = { "takeover.wait.ms": "1000", "takeover.side.wait.ms": "1000" };
  await spawnPeer(cluster, folder.path, 1, impatient).waitForLog("broker 2 has left the cluster", 120_000);
  expect(await askOfPeers(cluster)).toEqual(expectedOfPeers.beforeKill);
  await cluster.runOffline("audit --scrub");
});

test("the cluster of commit 3575c8fe opens completely, with slow partitions and a backlog in the WAL's order", async () => {
  using folder = await unpack("3575c8fe");
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  expect(await askOfFormat18(cluster, await startBroker(cluster, folder.path))).toEqual(expectedOfFormat18.beforeKill);
  await cluster.runOffline("audit --scrub");
});

test("the cluster of commit 4b77713a opens completely, with the settings of format 19 and a deleted topic", async () => {
  using folder = await unpack("4b77713a");
  await using cluster = new FixtureBrokers(folder.path, weirExecutable);
  const broker = await startOfFormat19(cluster, folder.path);
  expect(await askOfFormat19(cluster, broker)).toEqual(expectedOfFormat19.beforeKill);
  await cluster.run("topic undelete gone");
  expect(await cluster.read("gone")).toMatchObject([{ value: "deleted" }]);
  await cluster.runOffline("audit --scrub");
});
