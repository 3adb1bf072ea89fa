// Watches: src/backup
/** The buckets of earlier releases are backed up and restored, and so is a stored backup. */
import { expect, test } from "bun:test";
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { flattenCommitted, readCommitted } from "../../../src/client/admin/groups/committed-offsets.ts";
import { getRegistryNote, isRegistryTopic } from "../../../src/metadata/registry-notes.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { expectSound, hasPages, Operator, read, startRegion, write } from "../../sim/restores/restored-region.ts";
import { readArchive, readBucket } from "../../support/fixture-archive.ts";
import { fetchRequest } from "../../support/raw-client.ts";
import { fill } from "../../unit/backup/vault.ts";

test.each([
  ["release-7466fd3", 9],
  ["format-4", 9],
  ["release-df883b9", 1],
  ["gaps-df883b9", 9],
  ["release-fabe7f39", 1],
  ["release-22e5ba6a", 9],
  ["release-a0c06d0e", 9],
  ["release-6f9a63ef", 9],
  ["release-ca43525f", 9],
  ["release-f647b2c6", 9],
  ["release-3575c8fe", 9],
  ["release-4b77713a", 9],
])("broker 1 serves all topics of %s after a restore by node %d", async (fixture, nodeId) => {
  const objects = await readBucket(fixture);
  const operator = new Operator(startRegion());
  const bucket = fill(new MemoryStore(operator.vault.world.clock), objects);
  const { image } = operator.run(({ world }) => openAuditedCluster(bucket, world)).log;
  operator.beginPoint(bucket)();
  const restored = operator.restore({ nodeId });
  restored.run(5_000);
  // A topic whose own restore was interrupted has no leader.
  const topics = [...image.topics()].filter((topic) => !topic.isInternal && !topic.configs.has("weir.restore"));
  expect(topics).not.toEqual([]);
  for (const { name, partitions } of topics) {
    for (const [partition, { logStartOffset, committedEndOffset }] of partitions.entries()) {
      const request = fetchRequest(name, partition, Math.min(logStartOffset, committedEndOffset));
      const [answer] = restored.ask(1, (connection) => connection.request(fetchApi, 12, request)).responses[0]!.partitions;
      expect([name, answer!.errorCode, answer!.lastStableOffset]).toEqual([name, 0, answer!.highWatermark]);
      expect(answer!.highWatermark).toBeGreaterThanOrEqual(committedEndOffset);
      expect((answer!.records as Uint8Array).length).toBeGreaterThan(0);
    }
  }
  for (const { name, partitions } of topics.filter((topic) => !isRegistryTopic(topic) && topic.configs.size === 0))
    expect(write(restored, name, "new")).toBeGreaterThan(partitions[0]!.committedEndOffset);
  expect(getRegistryNote(restored.image, "ids-to-skip")).toBe([...image.topics()].some(isRegistryTopic) ? 10_000 : 0);
  expectSound(restored);
});

test("a backup of format 1 is restored", async () => {
  const objects = await readArchive("backup-v1/backup.tar.gz");
  expect([...objects.keys()]).toContainEqual(expect.stringMatching(/^data\/0-p2-/));
  const operator = new Operator(startRegion({}, "other", 7));
  fill(operator.vault.memory, objects);
  expect(operator.run(async (vault) => [await vault.listNumbers(), await vault.listFaults()])).toEqual([[1, 2], []]);
  const restored = operator.restore();
  expect([read(restored, "t").join(), read(restored, "paid").join(), hasPages(restored)]).toEqual([
    "0,1,2,3,4,5",
    "uploaded,completed",
    true,
  ]);
  expect(restored.withClient(async (client) => flattenCommitted(await readCommitted(client, "g")))).toMatchObject([{ offset: 3n }]);
  expectSound(restored);
});
