/** The clusters that earlier releases have left in `test/fixtures` open, and get a remote side by the steps of docs/upgrade.md. */
import { expect } from "bun:test";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { KEYS, FixtureBrokers as TwoBrokers } from "../../fixtures/release-22e5ba6a/brokers.ts";
import { type Answers, FixtureBrokers } from "../../fixtures/release-df883b9/brokers.ts";
import { FixtureBrokers as SevenBrokers } from "../../fixtures/release-fabe7f39/brokers.ts";
import { hasReader, NO_READERS, queryTable } from "../../support/lake/readers.ts";
import { lakeOf, waitForOffsets } from "../../support/lake/table-rig.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const FIXTURES = join(import.meta.dir, "../../fixtures");
const take = testIf(hasWeir, weirMissing);

async function unpack(name: string): Promise<TemporaryFolder> {
  const folder = new TemporaryFolder("upgraded");
  await mustRunTool(["tar", "-xzf", join(FIXTURES, name, "cluster.tar.gz"), "-C", folder.path]);
  return folder;
}

take("three killed brokers of commit df883b9 start with three kinds of remote side after the raise", async () => {
  using folder = await unpack("release-df883b9");
  const before: Answers = JSON.parse(readFileSync(join(FIXTURES, "release-df883b9", "expected.json"), "utf8"));
  {
    await using upgraded = await FixtureBrokers.start(folder.path, weirExecutable);
    await upgraded.run("features upgrade weir.format=6");
    await Promise.all(upgraded.brokers.map((broker) => broker.kill()));
  }
  const toWal = (device: string, nodeId: number): string => ["s3:", `mirror:${device},s3:`, `mirror:${device},peer:`][nodeId - 1] ?? device;
  await using changed = await FixtureBrokers.start(folder.path, weirExecutable, {}, [], toWal);
  expect(await changed.ask()).toMatchObject(before);
});

take("the broker of commit 7466fd3 is refused a remote side before the raise, and has its records with one afterwards", async () => {
  using folder = await unpack("release-7466fd3");
  const { counts } = JSON.parse(readFileSync(join(FIXTURES, "release-7466fd3", "expected.json"), "utf8"));
  const path = join(folder.path, "wal");
  // The fixture is read years after it was made.
  const withWal = (wal: string) => ({ folder: folder.path, settings: { wal, "log.retention.ms": "-1" } });
  const run = (weir: WeirProcess, command: string) =>
    mustRunTool([weirExecutable, ...command.split(" "), "--bootstrap-server", weir.bootstrap]);

  const bytes = readFileSync(path);
  for (const wal of ["s3:", `mirror:file:${path},peer:`])
    await expect(WeirProcess.start(withWal(wal))).rejects.toThrow("cluster-format-old");
  expect(readFileSync(path).equals(bytes)).toBe(true);

  const upgraded = await WeirProcess.start(withWal(`file:${path}`));
  await run(upgraded, "features upgrade weir.format=6").finally(() => upgraded.kill());
  const changed = await WeirProcess.start(withWal(`mirror:file:${path},s3:`));
  const read = await run(changed, "consume many --from beginning --until-end").finally(() => changed.kill());
  expect(read).toBe(Array.from({ length: counts.many }, (_, index) => `${index}\n`).join(""));
});

for (const [what, lostFiles] of [
  ["its devices", []],
  ["only the remote sides of three mirrors", ["wal-4", "wal-5", "wal-6"]],
] as const) {
  take(`the cluster of commit fabe7f39 opens completely with ${what}`, async () => {
    using folder = await unpack("release-fabe7f39");
    const before = JSON.parse(readFileSync(join(FIXTURES, "release-fabe7f39", "expected.json"), "utf8"));
    for (const name of lostFiles) rmSync(join(folder.path, name));
    await using cluster = new SevenBrokers(folder.path, weirExecutable);
    await cluster.whenStarted();
    expect(await cluster.ask()).toMatchObject(before);
    const jobs = await cluster.run("consume jobs --share-group workers --max-messages 2 --format json");
    const deliveries = jobs.trim().split("\n");
    expect(deliveries.map((line) => JSON.parse(line))).toMatchObject([
      { value: "job 4", deliveryCount: 2 },
      { value: "job 5", deliveryCount: 1 },
    ]);
    await cluster.audit(folder.path);
  });
}

for (const [what, lostFiles] of [
  ["its device", []],
  ["only the fast buckets", ["wal-2"]],
] as const) {
  testIf(hasWeir && hasReader("duckdb"), hasWeir ? NO_READERS : weirMissing)(
    `the cluster of commit 22e5ba6a opens completely with ${what}, and goes on`,
    async () => {
      using folder = await unpack("release-22e5ba6a");
      const before = JSON.parse(readFileSync(join(FIXTURES, "release-22e5ba6a", "expected.json"), "utf8"));
      for (const name of lostFiles) rmSync(join(folder.path, name));
      await using cluster = new TwoBrokers(folder.path, weirExecutable, { "upload.interval.ms": "200" });
      await cluster.whenStarted();
      expect(await cluster.ask()).toMatchObject(before);
      expect(cluster.bucket.requests.some(({ method, key }) => method === "GET" && key.includes("-page"))).toBe(true);
      const readValues = async (topic: string) => (await cluster.read(topic)).map(({ value }) => value);

      await cluster.run("topic undelete gone");
      expect(await readValues("gone")).toEqual(["deleted 1", "deleted 2"]);

      await cluster.run("produce linked", "linked 4\n", cluster.source);
      await askUntil(
        () => readValues("linked"),
        ({ length }) => length === 4,
      );
      await cluster.run("link verify old");
      expect(await cluster.run("group describe readers")).toMatch(/linked +0 +2 +4 /);

      const [broker] = cluster.brokers as [WeirProcess];
      await cluster.run("produce sales --value-schema sales-value", '{"item":"jam","cents":310}\n');
      await waitForOffsets(broker, "sales", [3]);
      const s3 = { endpoint: cluster.bucket.endpoint, accessKeyId: KEYS.AWS_ACCESS_KEY_ID, secretAccessKey: KEYS.AWS_SECRET_ACCESS_KEY };
      const rows = await queryTable("duckdb", { ...lakeOf(broker), s3 }, "sales");
      expect(rows.map(({ item, cents }) => `${item} ${cents}`).sort()).toEqual(["Käse 799", "jam 310", "tea 250"]);
      await cluster.audit();
    },
  );
}
