/** The partitions of a backlog that does not fit into the ring are opened from what the scan has kept. */
import { expect, spyOn, test } from "bun:test";
import { MemoryWalDevice } from "../../../../src/storage/wal/memory-wal-device.ts";
import { createTopic } from "../../controller/cluster-harness.ts";
import { checkedBatch, MovingCluster, readAll, tryAppend } from "../moving-harness.ts";

const [PARTITIONS, ROUNDS] = [40, 30];
const VALUE = "v".repeat(900);

/** Broker 1 is killed during an outage of the bucket, and starts again without opening its partitions. */
async function crashWithBacklog() {
  const cluster = new MovingCluster();
  const first = await cluster.start(1);
  const topicId = await cluster.drive(createTopic(first.metadata, "t", PARTITIONS));
  const heir = await cluster.start(2);
  const ids = Array.from({ length: PARTITIONS }, (_, partition) => ({ topicId, partition }));
  const logs = await cluster.drive(Promise.all(ids.map(({ partition }) => first.open(topicId, partition))));
  cluster.isBucketAway = true;
  for (let round = 0; round < ROUNDS; round++) {
    for (const log of logs) expect(tryAppend(first, log, checkedBatch(round % 3, Math.floor(round / 3), VALUE))?.kind).toBe("appended");
    await cluster.drive(first.storage.whenDurable());
  }
  cluster.kill(1);
  cluster.isBucketAway = false;
  return { cluster, ids, heir, restarted: await cluster.start(1, { opensRecovered: false }) };
}

test("opening reads nothing from the device, and knows each producer's last batch", async () => {
  const { cluster, ids, restarted } = await crashWithBacklog();
  expect(ids.every((id) => restarted.storage.isRecoveredFromDevice(id))).toBe(true);
  using reads = spyOn(MemoryWalDevice.prototype, "read");
  const logs = await cluster.drive(Promise.all(ids.map(({ topicId, partition }) => restarted.open(topicId, partition))));
  expect(reads).not.toHaveBeenCalled();
  for (const log of logs) {
    expect(tryAppend(restarted, log, checkedBatch(1, 9, VALUE))).toMatchObject({ kind: "duplicate", baseOffset: ROUNDS - 2 });
    expect(tryAppend(restarted, log, checkedBatch(1, 10, VALUE))?.kind).toBe("appended");
  }
});

test("an evacuation that takes minutes goes on, reads the device in few pieces, and leaves the new leader nothing to replay", async () => {
  const { cluster, ids, heir, restarted } = await crashWithBacklog();
  const { commitObject } = restarted.metadata;
  restarted.metadata.commitObject = (commit) => commitObject.call(restarted.metadata, commit).finally(() => cluster.clock.sleep(5_000));
  using reads = spyOn(MemoryWalDevice.prototype, "read");
  const [beganMs, moving] = [cluster.clock.monotonicMs(), restarted.handOver.handOverIdle(ids)];
  while (restarted.storage.getWaitingBytes(ids) > 0 && cluster.clock.monotonicMs() < beganMs + 600_000)
    await cluster.clock.advance(500).then(() => cluster.clock.settle());
  expect((await cluster.drive(moving)).moved).toEqual(ids);
  expect(cluster.clock.monotonicMs() - beganMs).toBeGreaterThan(60_000);
  expect(reads.mock.calls.length).toBeLessThan((PARTITIONS * ROUNDS) / 30);
  await cluster.drive(heir.metadata.reach(restarted.metadata.image.slot));
  for (const { topicId, partition } of ids) expect(await cluster.drive(heir.open(topicId, partition).then(readAll))).toHaveLength(ROUNDS);
  const replayed = heir.logger.events.filter(({ event }) => event === "partition.opened").map(({ fields }) => fields?.batches);
  expect(new Set(replayed)).toEqual(new Set([0]));
});
