/**
 * Each cluster in `test/fixtures`: how its brokers start, and what must be in it. `long/durability/stored-clusters.test.ts` opens them, and
 * `nightly/storage/killed-migrations.test.ts` kills their starts. A new fixture gets a row here.
 */
import { expect } from "bun:test";
import { join } from "node:path";
import { readCommitted } from "../../conformance/kafka/transactions-raw.ts";
import { GAP_LOGS } from "../../conformance/support/gap-logs.ts";
import { FixtureCluster, KEYS, type Settings } from "../../fixtures/fixture-cluster.ts";
import expected070 from "../../fixtures/release-4b77713a/expected.json";
import * as release070 from "../../fixtures/release-4b77713a/questions.ts";
import expected030 from "../../fixtures/release-6f9a63ef/expected.json";
import * as release030 from "../../fixtures/release-6f9a63ef/questions.ts";
import { FixtureBrokers as ZoneBrokers } from "../../fixtures/release-22e5ba6a/brokers.ts";
import expected013 from "../../fixtures/release-22e5ba6a/expected.json";
import expected060 from "../../fixtures/release-3575c8fe/expected.json";
import * as release060 from "../../fixtures/release-3575c8fe/questions.ts";
import * as release010 from "../../fixtures/release-7466fd3/questions.ts";
import { FixtureBrokers as TenantBrokers, toUrl } from "../../fixtures/release-a0c06d0e/brokers.ts";
import expected020 from "../../fixtures/release-a0c06d0e/expected.json";
import expected040 from "../../fixtures/release-ca43525f/expected.json";
import * as release040 from "../../fixtures/release-ca43525f/questions.ts";
import { FixtureBrokers as ThreeBrokers } from "../../fixtures/release-df883b9/brokers.ts";
import expected011 from "../../fixtures/release-df883b9/expected.json";
import expected050 from "../../fixtures/release-f647b2c6/expected.json";
import * as release050 from "../../fixtures/release-f647b2c6/questions.ts";
import { NODE_IDS, FixtureBrokers as SevenBrokers } from "../../fixtures/release-fabe7f39/brokers.ts";
import expected012 from "../../fixtures/release-fabe7f39/expected.json";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { hasReader, NO_READERS, queryTable } from "../../support/lake/readers.ts";
import { lakeOf, waitForOffsets } from "../../support/lake/table-rig.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { canOwnMachines } from "../../support/own-machine.ts";
import type { WeirProcess } from "../../support/weir-process.ts";

export interface StoredCluster<Cluster extends FixtureCluster = FixtureCluster> {
  /** The folder in `test/fixtures`. */
  readonly fixture: string;
  readonly formatLevel: number;
  /** What the migration gives a new effect. A start without consent must name each. */
  readonly effects?: readonly string[];
  /** Why this machine cannot run it. */
  readonly whyNot?: string | undefined;
  readonly Brokers: new (folder: string, executable: string) => Cluster;
  readonly nodeIds: readonly number[];
  readonly hasSource?: boolean;
  spawn(cluster: Cluster, nodeId: number): WeirProcess;
  /** Compares everything with what the brokers answered before their end. It changes nothing. */
  expectWhole(cluster: Cluster): Promise<void>;
  /** Changes the cluster, to show that what it has stored still works. */
  goOn?(cluster: Cluster): Promise<void>;
}

const define = <Cluster extends FixtureCluster>(stored: StoredCluster<Cluster>): StoredCluster<Cluster> => stored;
const AUTHORIZER = { "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer" };
const QUICK_UPLOADS = { "upload.interval.ms": "200" };

/** One broker with the file `wal` and the folder `store`. */
class LoneBroker extends FixtureCluster {
  constructor(folder: string, executable: string) {
    super(folder, executable, { host: "127.0.25.4" });
  }

  spawnNode(own: Settings = {}): WeirProcess {
    return this.launch({ wal: `file:${join(this.folder, "wal")}?size=16MiB`, ...own });
  }

  connect(): Promise<KafkaConnection> {
    return KafkaConnection.open(this.brokers[0]!.kafkaPort, this.brokers[0]!.host);
  }
}

const LONE = { Brokers: LoneBroker, nodeIds: [1], spawn: (cluster: LoneBroker) => cluster.spawnNode() };
const TENANTS = {
  Brokers: TenantBrokers,
  nodeIds: [1, 2],
  hasSource: true,
  spawn: (cluster: TenantBrokers, nodeId: number) => cluster.spawnNode(nodeId, QUICK_UPLOADS),
};

export const RELEASE_0_1_0 = define({
  fixture: "release-7466fd3",
  formatLevel: 1,
  ...LONE,
  spawn: (cluster) => cluster.spawnNode({ "transaction.abort.timed.out.transaction.cleanup.interval.ms": "200" }),
  async expectWhole(cluster) {
    using connection = await cluster.connect();
    const { records } = release010.BEFORE_KILL;
    // Its two open transactions have timed out, so each gets an abort marker.
    const aborted = ["paid-0", "long-0"].map((name) => {
      const stored = (records as Record<string, readonly object[]>)[name]!;
      return [name, [...stored, { offset: stored.length, value: expect.stringMatching(/^\0\0[\s\S]{4}$/) }]];
    });
    const isSettled = async (topic: string) => (await readCommitted(connection, topic)).lastStableOffset > 4;
    await askUntil(async () => (await isSettled("paid")) && (await isSettled("long")), Boolean, 120_000);
    expect(await release010.ask(connection)).toEqual({
      ...release010.BEFORE_KILL,
      records: { ...records, ...Object.fromEntries(aborted) },
    });
    expect((await readCommitted(connection, "long")).values).toEqual([]);
  },
});

const FORMAT_4 = define({
  fixture: "format-4",
  formatLevel: 4,
  ...LONE,
  // This setting gives the migration an effect.
  spawn: (cluster) => cluster.spawnNode({ ...AUTHORIZER, "super.users": "User:ANONYMOUS;Group:operators" }),
  effects: ["Group:operators in super.users"],
  async expectWhole(cluster) {
    using connection = await cluster.connect();
    for (const topic of ["table", "fork"])
      expect(await readCommitted(connection, topic)).toEqual({ values: ["second"], lastStableOffset: 6 });
  },
});

const GAPS = define({
  fixture: "gaps-df883b9",
  formatLevel: 5,
  ...LONE,
  async expectWhole(cluster) {
    using connection = await cluster.connect();
    for (const { topic, committed, end } of GAP_LOGS) {
      const values = committed.map((offset) => `v${offset}`);
      expect({ topic, ...(await readCommitted(connection, topic)) }).toEqual({ topic, values, lastStableOffset: end });
    }
  },
});

export const RELEASE_0_1_1 = define({
  fixture: "release-df883b9",
  formatLevel: 5,
  Brokers: ThreeBrokers,
  nodeIds: [1, 2, 3],
  spawn: (cluster, nodeId) => cluster.spawnNode(nodeId),
  async expectWhole(cluster) {
    expect(await cluster.ask()).toMatchObject(expected011);
  },
  async goOn(cluster) {
    const [allowed, byPrefix, denied, wrongPassword] = await Promise.all([
      cluster.runAs("alice", "consume orders --partition 2 --from 3 --until-end"),
      cluster.runAs("bob", "consume table --from 13 --until-end"),
      cluster.runAs("bob", "consume table-fork --from 13 --until-end"),
      cluster.runAs("alice", "topic list", "wrong"),
    ]);
    expect([allowed.stdout, byPrefix.stdout, denied.stdout]).toEqual(["in the WAL 2.2\n", "table\n", ""]);
    expect(denied.stderr).toContain("topic-authorization-failed");
    expect(wrongPassword.stderr).toMatch(/authentication/i);

    await cluster.run("produce table-fork --key-separator =", "e=later\n");
    expect((await cluster.readTopic("table-fork")).at(-1)).toMatchObject({ offset: 14, value: "later" });
    for (const broker of cluster.brokers) expect(await broker.stop()).toBe(0);
  },
});

export const RELEASE_0_1_2 = define({
  fixture: "release-fabe7f39",
  formatLevel: 10,
  Brokers: SevenBrokers,
  nodeIds: NODE_IDS,
  spawn: (cluster, nodeId) => cluster.spawnNode(nodeId),
  async expectWhole(cluster) {
    expect(await cluster.ask()).toMatchObject(expected012);
  },
  async goOn(cluster) {
    const jobs = await cluster.run("consume jobs --share-group workers --max-messages 2 --format json");
    const deliveries = jobs.trim().split("\n");
    expect(deliveries.map((line) => JSON.parse(line))).toMatchObject([
      { value: "job 4", deliveryCount: 2 },
      { value: "job 5", deliveryCount: 1 },
    ]);
  },
});

/** The link copies a new record of its source, and has kept the group's offset. */
async function expectLinkFollows(cluster: ZoneBrokers | TenantBrokers): Promise<void> {
  await cluster.run("produce linked", "linked 4\n", cluster.source);
  await askUntil(
    () => cluster.read("linked"),
    ({ length }) => length === 4,
  );
  expect(await cluster.run("group describe readers")).toMatch(/linked +0 +2 +4 /);
}

async function expectUndeleted(cluster: ZoneBrokers | TenantBrokers, values: readonly string[]): Promise<void> {
  await cluster.run("topic undelete gone");
  expect(await cluster.read("gone")).toMatchObject(values.map((value) => ({ value })));
}

export const RELEASE_0_1_3 = define({
  fixture: "release-22e5ba6a",
  formatLevel: 15,
  whyNot: hasReader("duckdb") ? undefined : NO_READERS,
  Brokers: ZoneBrokers,
  nodeIds: [1, 2],
  hasSource: true,
  spawn: (cluster, nodeId) => cluster.spawnNode(nodeId, QUICK_UPLOADS),
  async expectWhole(cluster) {
    expect(await cluster.ask()).toMatchObject(expected013);
    expect(cluster.bucket.requests.some(({ method, key }) => method === "GET" && key.includes("-page"))).toBe(true);
  },
  async goOn(cluster) {
    await expectUndeleted(cluster, ["deleted 1", "deleted 2"]);
    await expectLinkFollows(cluster);
    await cluster.run("link verify old");

    const broker = cluster.brokers[0]!;
    await cluster.run("produce sales --value-schema sales-value", '{"item":"jam","cents":310}\n');
    await waitForOffsets(broker, "sales", [3]);
    const s3 = { endpoint: cluster.bucket.endpoint, accessKeyId: KEYS.AWS_ACCESS_KEY_ID, secretAccessKey: KEYS.AWS_SECRET_ACCESS_KEY };
    const rows = await queryTable("duckdb", { ...lakeOf(broker), s3 }, "sales");
    expect(rows.map(({ item, cents }) => `${item} ${cents}`).sort()).toEqual(["Käse 799", "jam 310", "tea 250"]);
  },
});

/** The rules of the tenants and topics of `RELEASE_0_2_0`. */
export async function expectRulesApply(cluster: TenantBrokers): Promise<void> {
  await expect(cluster.runAs("shop.sam", "topic create shop.events --partitions 3")).rejects.toThrow("(policy-violation)");
  await expect(cluster.runAs("shop.app", "produce shop.orders", "denied\n")).rejects.toThrow("authorization-failed)");
  await expect(cluster.runAs("former.fay", "topic list")).rejects.toThrow("the tenant former is closed");
  await expect(cluster.run("produce shop.sales", "no Avro\n")).rejects.toThrow("(invalid-record)");
}

async function countRows(cluster: TenantBrokers, topic: string, endOffset: number): Promise<object> {
  const { table } = await waitForOffsets(cluster.brokers[0]!, topic, [endOffset]);
  return { rows: Number(table?.rows), errorRows: Number(table?.errorRows) };
}

export const RELEASE_0_2_0 = define({
  fixture: "release-a0c06d0e",
  formatLevel: 16,
  ...TENANTS,
  async expectWhole(cluster) {
    expect(await cluster.ask()).toMatchObject(expected020.beforeKill);
  },
  async goOn(cluster) {
    await expectRulesApply(cluster);
    await cluster.run("tenant reopen former");
    expect(await cluster.read("former.notes", "former.fay")).toMatchObject([{ value: "of a closed tenant" }]);
    await expectUndeleted(cluster, ["deleted 1", "deleted 2"]);
    await expectLinkFollows(cluster);

    await cluster.run("produce shop.sales --value-schema :.shop:sales-value", '{"item":"jam","cents":310}\n');
    await cluster.run("produce plain", "\x06two\n");
    expect(await countRows(cluster, "shop.sales", 3)).toEqual({ rows: 3, errorRows: 0 });
    expect(await countRows(cluster, "plain", 2)).toEqual({ rows: 2, errorRows: 0 });
    expect(await cluster.runOffline(`backup create ${toUrl("vault")}`)).toStartWith("point 3 ");
  },
});

export const RELEASE_0_3_0 = define({
  fixture: "release-6f9a63ef",
  formatLevel: 17,
  ...TENANTS,
  async expectWhole(cluster) {
    expect(await release030.ask(cluster)).toMatchObject(expected030.beforeKill);
  },
  async goOn(cluster) {
    await expect(cluster.runAs("pay.app", "produce shop.orders", "denied\n")).rejects.toThrow("authorization-failed)");
    await expect(cluster.run("tenant create trial")).rejects.toThrow("deleted");

    await cluster.run("produce clicks", "click 3\n", cluster.source);
    await askUntil(
      () => cluster.read("ads.clicks"),
      ({ length }) => length === 3,
    );

    expect(await cluster.run("config describe topic unfinished")).toContain("weir.restore");
    await release030.restoreOrders(cluster, "unfinished");
    expect(await cluster.read("unfinished")).toMatchObject(
      expected030.inBackup.restored.map(({ partition, offset, value }) => ({ partition, offset, value })),
    );
    expect(await cluster.runOffline(`backup create ${toUrl("vault")}`)).toStartWith("point 3 ");
  },
});

export const RELEASE_0_4_0 = define({
  fixture: "release-ca43525f",
  formatLevel: 17,
  ...TENANTS,
  nodeIds: [1, 2, 3],
  spawn: (cluster, nodeId) => (nodeId === 3 ? cluster.spawn(release040.THIRD) : TENANTS.spawn(cluster, nodeId)),
  async expectWhole(cluster) {
    expect(await release040.ask(cluster)).toMatchObject(expected040.beforeKill);
    expect(await cluster.read("shop.orders", "shop.app")).toMatchObject(expected020.beforeKill.orders);
  },
  /** Its backups go on only from their own bucket, and not after it was set back. */
  async goOn(cluster) {
    const backUp = (prefix: string) => cluster.runOffline(`backup create ${toUrl(prefix)}`);
    cluster.bucket.intercept = release040.tellFounding(cluster, "Sat, 02 Jan 2027 12:00:00 GMT");
    await expect(backUp("vault")).rejects.toThrow("(backup-other-bucket)");
    cluster.bucket.intercept = release040.tellFounding(cluster);
    expect(await backUp("vault")).toStartWith("point 4 ");
    // Only a refusal that comes from the marker names it.
    await expect(backUp("set-back")).rejects.toThrow(/delete set-back\/0+1-[0-9a-f]+ in the backup/);
  },
});

export const RELEASE_0_5_0 = define({
  fixture: "release-f647b2c6",
  formatLevel: 17,
  whyNot: canOwnMachines ? undefined : "needs root and unshare",
  Brokers: TenantBrokers,
  nodeIds: [1, 2],
  spawn: (cluster, nodeId) => release050.spawnPeer(cluster, cluster.folder, nodeId as 1 | 2, { "takeover.wait.ms": "60000" }),
  async expectWhole(cluster) {
    expect(await release050.ask(cluster)).toEqual(expected050.beforeKill);
  },
});

const RELEASE_0_6_0 = define({
  fixture: "release-3575c8fe",
  formatLevel: 18,
  Brokers: TenantBrokers,
  nodeIds: [1],
  spawn: (cluster) => release060.spawnBroker(cluster),
  async expectWhole(cluster) {
    expect(await release060.ask(cluster, cluster.brokers[0]!)).toEqual(expected060.beforeKill);
  },
});

const RELEASE_0_7_0 = define({
  fixture: "release-4b77713a",
  formatLevel: 19,
  Brokers: TenantBrokers,
  nodeIds: [1],
  spawn: (cluster) => release070.spawnBroker(cluster),
  async expectWhole(cluster) {
    expect(await release070.ask(cluster, cluster.brokers[0]!)).toEqual(expected070.beforeKill);
  },
  goOn: (cluster) => expectUndeleted(cluster, ["deleted"]),
});

export const STORED_CLUSTERS: readonly StoredCluster[] = [
  RELEASE_0_1_0,
  FORMAT_4,
  GAPS,
  RELEASE_0_1_1,
  RELEASE_0_1_2,
  RELEASE_0_1_3,
  RELEASE_0_2_0,
  RELEASE_0_3_0,
  RELEASE_0_4_0,
  RELEASE_0_5_0,
  RELEASE_0_6_0,
  RELEASE_0_7_0,
];
