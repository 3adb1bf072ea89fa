// Watches: src/backup
/** What brokers find of each feature in a restored cluster, while the original goes on. */
import { expect, test } from "bun:test";
import { createAcls, deleteAcls, everythingOf, findAcls } from "../../../src/client/admin/acl-requests.ts";
import { changeConfigs, topicResource } from "../../../src/client/admin/configs.ts";
import { findDeleted, undeleteTopic } from "../../../src/client/admin/deleted-topics.ts";
import { createFork } from "../../../src/client/admin/fork.ts";
import { commitOffsets, flattenCommitted, readCommitted } from "../../../src/client/admin/groups/committed-offsets.ts";
import { listTables } from "../../../src/client/admin/tables.ts";
import { deleteRecords, deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import { readUsers } from "../../../src/client/admin/users.ts";
import { LATEST } from "../../../src/client/consumer.ts";
import { ShareConsumer } from "../../../src/client/share-consumer.ts";
import { AcknowledgeType } from "../../../src/client/share-session.ts";
import { TABLE_POINTERS } from "../../../src/metadata/maps/table-pointers.ts";
import { SKIPPED_OFFSETS } from "../../../src/partition/offset-gap.ts";
import { alterClientQuotasApi } from "../../../src/protocol/messages/alter-client-quotas.ts";
import {
  alterUserScramCredentialsApi,
  newAlterUserScramCredentialsRequest,
} from "../../../src/protocol/messages/alter-user-scram-credentials.ts";
import { describeClientQuotasApi, newDescribeClientQuotasRequest } from "../../../src/protocol/messages/describe-client-quotas.ts";
import { openProducer } from "../../sim/links/link-clients.ts";
import { type Region, TwoRegions } from "../../sim/links/two-regions.ts";
import {
  backUp,
  expectSound,
  hasPages,
  makeSizes,
  PAGED_SIZES,
  read,
  startRegion,
  write,
  writeLarge,
} from "../../sim/restores/restored-region.ts";
import { listKeys } from "../../unit/backup/vault.ts";
import { blockCodecs } from "../../unit/protocol/block-codecs.ts";

const UNDELETE = "deleted.topic.retention.ms=600000";

const commit = (region: Region, offset: bigint) =>
  region.withClient((client) => commitOffsets(client, "g", [{ topic: "t", partition: 0, offset }], "no commit"));
const readOffsets = (region: Region) =>
  region.withClient(async (client) => flattenCommitted(await readCommitted(client, "g")).map(({ offset }) => offset));
const undelete = (region: Region, name: string) =>
  region.withClient(async (client) =>
    undeleteTopic(client, (await findDeleted(client, { name, topicId: undefined }))[0]!, { name, settings: [] }),
  );

function fork(region: Region, source: string, name: string, isUncleaned = false): void {
  const at = { kind: "place", timestamp: LATEST } as const;
  region.withClient(async (client) => createFork(client, (await client.owners([source]))[0]!, { name, settings: [], at, isUncleaned }));
}

test.each([
  [1, 1],
  [3, 2],
  [2, 7],
])("%d brokers take all partitions of a restore by node %d, and assign no offset or producer id again", (brokers, nodeId) => {
  const east = startRegion({ brokers: 3 });
  east.createTopic(1, "t", 3);
  write(east, "t", "a", "b");
  commit(east, 1n);
  const operator = backUp(east);
  write(east, "t", "later");
  const { producerId } = east.withClient((client) => openProducer(client, null));
  const restored = operator.restore({ brokers, nodeId });
  expect(restored.image.clusterId).not.toBe(east.image.clusterId);
  expect(restored.image.brokers()).toHaveLength(brokers);
  expect(write(restored, "t", "c")).toBe(2 + SKIPPED_OFFSETS);
  expect(restored.withClient((client) => openProducer(client, null)).producerId).toBeGreaterThan(producerId + 1_000_000);
  expect([read(restored, "t"), read(restored, "t", 2), readOffsets(restored)]).toEqual([["a", "b", "c"], [], [1n]]);
  expect(read(east, "t")).toEqual(["a", "b", "later"]);
  expectSound(restored);
});

test("ACLs, users and records that were deleted after the point come back, and quotas are as at the point", () => {
  const sizes = makeSizes(["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]);
  const east = startRegion({ sizes });
  east.createTopic(1, "t", 1);
  write(east, "t", "secret");
  const acl = { resourceType: 2, resourceName: "t", patternType: 3, principal: "User:ann", host: "*", operation: 3, permission: 3 };
  const user = { name: "ann", mechanism: 1 };
  const setQuota = (value: number) => ({
    entries: [{ entity: [{ entityType: "user", entityName: "ann" }], ops: [{ key: "producer_byte_rate", value, remove: false }] }],
    validateOnly: false,
  });
  east.withClient(async (client) => {
    await createAcls(client, [acl]);
    const upsertions = [{ ...user, iterations: 4_096, salt: new Uint8Array(16), saltedPassword: new Uint8Array(32) }];
    await (await client.any()).request(alterUserScramCredentialsApi, newAlterUserScramCredentialsRequest({ upsertions }));
    await (await client.any()).request(alterClientQuotasApi, setQuota(1_000));
  });
  const operator = backUp(east);
  east.withClient(async (client) => {
    await deleteAcls(client, [everythingOf(null)]);
    await deleteRecords(client, "t", 0, 1n);
    await (await client.any()).request(alterUserScramCredentialsApi, newAlterUserScramCredentialsRequest({ deletions: [user] }));
    await (await client.any()).request(alterClientQuotasApi, setQuota(2_000));
  });
  const describe = (region: Region) => [
    read(region, "t"),
    ...region.withClient(async (client) => [
      await findAcls(client, [everythingOf(null)]),
      (await readUsers(client, null)).map(({ name }) => name),
      (await (await client.any()).request(describeClientQuotasApi, newDescribeClientQuotasRequest({}))).entries?.[0]?.values[0]?.value,
    ]),
  ];
  expect(describe(east)).toEqual([[], [], [], 2_000]);
  expect(describe(operator.restore({ sizes }))).toEqual([["secret"], [acl], ["ann"], 1_000]);
});

test("a share group gets what it had not accepted at the point, and the records behind the gap", () => {
  const east = startRegion();
  east.createTopic(1, "t", 1);
  const queue = { title: "the queue", resourceType: 32, resourceName: "q" };
  east.withClient((client) => changeConfigs(client, queue, [["share.auto.offset.reset", "earliest"]]));
  const accept = (region: Region, count: number) =>
    region.withClient(async (client) => {
      const member = new ShareConsumer(client, "q", (await client.topics(["t"]))[0]!, blockCodecs);
      const offsets: number[] = [];
      while (offsets.length < count) {
        offsets.push(...(await member.poll(500, 50)).map(({ offset }) => Number(offset)));
        expect(await member.acknowledge(() => AcknowledgeType.accept)).toEqual([]);
      }
      await member.close();
      return offsets;
    });
  write(east, "t", "a");
  expect(accept(east, 1)).toEqual([0]);
  write(east, "t", "b");
  const restored = backUp(east).restore();
  const offset = write(restored, "t", "c");
  expect(accept(restored, 2)).toEqual([1, offset]);
});

test("forks, deleted topics and what log compaction has replaced are readable", () => {
  const sizes = makeSizes([UNDELETE, "log.cleaner.backoff.ms=1000", "replaced.object.retention.ms=600000"]);
  const east = startRegion({ sizes });
  east.createTopic(1, "t", 1, { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "segment.ms": "1000" });
  east.createTopic(1, "gone", 1);
  write(east, "t", "k=1", "k=2");
  write(east, "gone", "a");
  east.run(20_000);
  expect(read(east, "t")).toEqual(["k=2"]);
  fork(east, "gone", "fork");
  write(east, "fork", "b");
  east.withClient((client) => deleteTopic(client, "gone"));
  const restored = backUp(east).restore({ sizes });
  undelete(restored, "gone");
  fork(restored, "t", "uncleaned", true);
  write(restored, "t", "k=3");
  restored.run(20_000);
  expect(["gone", "fork", "uncleaned", "t"].map((topic) => read(restored, topic))).toEqual([["a"], ["a", "b"], ["k=1", "k=2"], ["k=3"]]);
  expectSound(restored);
});

test("no sweep deletes a member of a page, neither in a restored cluster nor in the one restored from its backup", () => {
  const sizes = PAGED_SIZES;
  let region = startRegion({ sizes });
  region.createTopic(1, "t", 1);
  const values: string[] = [];
  for (let generation = 0; generation < 2; generation++) {
    for (let count = 0; count < 6; count++) {
      values.push(`${generation}.${count}`);
      writeLarge(region, "t", values.at(-1)!);
    }
    region.runUntil("there are pages", () => hasPages(region));
    const operator = backUp(region);
    region.kill(1);
    region = operator.restore({ sizes });
    region.run(30_000);
    expect(read(region, "t")).toEqual(values);
    expectSound(region);
  }
});

test("tables are off, also after an undeletion, and one that is turned on has files of its own", () => {
  const sizes = makeSizes([UNDELETE, "table.workers=1"]);
  const east = startRegion({ sizes });
  for (const topic of ["t", "gone"]) {
    east.createTopic(1, topic, 1, { "weir.table": "append", "weir.table.interval.ms": "1000" });
    write(east, topic, "1", "2");
  }
  east.run(7_000);
  east.withClient((client) => deleteTopic(client, "gone"));
  const restored = backUp(east).restore({ sizes });
  undelete(restored, "gone");
  write(restored, "t", "3");
  restored.run(7_000);
  expect(restored.withClient((client) => listTables(client)).tables).toEqual([]);
  expect(restored.withClient(() => listKeys(restored.brokers.bucket, "tables/"))).toEqual([]);
  restored.withClient((client) => changeConfigs(client, topicResource("t"), [["weir.table", "append"]]));
  restored.run(10_000);
  expect(restored.withClient((client) => listTables(client)).tables).toMatchObject([{ state: "current", rows: 3 }]);
  expect(TABLE_POINTERS.get(restored.image, "t")!.location).not.toBe(TABLE_POINTERS.get(east.image, "t")!.location);
  expect(restored.history.findings).toEqual([]);
});

test("topics of a link are writable in each state, and nothing is copied or forwarded", () => {
  const regions = new TwoRegions({ sizes: makeSizes() });
  const { east, west } = regions;
  const topics = ["t", "promoted", "failed-over", "stopped", "resynced"];
  for (const topic of topics) {
    const home = topic === "resynced" ? west : east;
    home.createTopic(1, topic, 1);
    write(home, topic, "a");
  }
  commit(east, 1n);
  west.linkFrom(east);
  east.linkFrom(west);
  for (const topic of topics.slice(0, -1)) west.awaitState(east, topic, "following");
  east.awaitState(west, "resynced", "following");
  west.command({ verb: "promote", name: "east", topics: ["promoted"], isDryRun: false, isForced: true });
  west.command({ verb: "failover", name: "east", topics: ["failed-over"], acceptsLoss: true });
  east.command({ verb: "failover", name: "west", topics: ["resynced"], acceptsLoss: true });
  east.withClient((client) => deleteTopic(client, "stopped"));
  west.awaitState(east, "stopped", "stopped");
  west.run(5_000);
  west.command({ verb: "resync", name: "east", topics: ["resynced"] });
  west.awaitState(east, "resynced", "following");
  const restored = backUp(west).restore();
  write(east, "t", "later");
  for (const topic of topics) expect(write(restored, topic, "b")).toBeGreaterThan(SKIPPED_OFFSETS);
  expect(readOffsets(restored)).toEqual([1n]);
  commit(restored, 2n ** 40n);
  restored.run(10_000);
  expect(topics.map((topic) => read(restored, topic))).toEqual(topics.map(() => ["a", "b"]));
  expect([read(east, "t"), read(east, "resynced"), readOffsets(east)]).toEqual([["a", "later"], ["a"], [1n]]);
  expect(restored.command({ verb: "status", name: null }).links).toEqual([]);
  expectSound(restored);
});
