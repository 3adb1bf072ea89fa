import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { Undo } from "../../../src/broker/undo.ts";
import type { World } from "../../../src/broker/world.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { findCluster, watchFence } from "../../../src/recovery/existing-cluster.ts";
import { commitRange, createTopic, drive, objectCommit, startBroker } from "../controller/cluster-harness.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";

test("a broker that comes back before anybody waits for that ends no process", async () => {
  const replaced = new Trouble({ code: "broker-fenced", message: "replaced", retryable: false });
  const fenced = watchFence({ onFenced: (listener) => listener(replaced) });
  // A rejection that nobody handles is known one turn later, and fails the test.
  await new Promise((resolve) => setImmediate(resolve));
  await expect(Promise.race([fenced])).rejects.toBe(replaced);
});

test("a process that acts for a broker deletes no replaced object, because the brokers may keep it longer than the default", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const broker = await drive(clock, startBroker({ store, clock }));
  const topicId = await drive(clock, createTopic(broker, "t"));
  const [replacedKey, garbageKey] = [`data/${broker.brokerEpoch}-replaced`, `data/${broker.brokerEpoch}-garbage`];
  await drive(clock, broker.commitObject(objectCommit(replacedKey, 1, [commitRange(topicId, 0, 0, 10)])));
  const range = { stream: { topicId, partition: 0 }, baseOffset: 0, endOffset: 10, maxTimestampMs: 5, sizeBytes: 7 };
  const replacements = [{ ...range, objectKeys: [replacedKey], checkpointKey: undefined }];
  await drive(clock, broker.replaceRanges({ objectKey: `data/${broker.brokerEpoch}-merged`, objectSizeBytes: 100, replacements }));
  await drive(clock, broker.writeOffObject(garbageKey));
  await drive(clock, broker.close());
  await clock.advance(2 * 86_400_000);

  const telemetry = { logger: new RecordingLogger(), metrics: NO_METRICS };
  const world: Partial<World> = {
    clock,
    random: new SeededRandom(2),
    crc32c: tableCrc32c,
    openObjectStore: async () => store,
    ...telemetry,
  };
  const open = await drive(clock, findCluster(world as World, new Undo()));
  const cluster = await drive(clock, open(1));
  const actor = await drive(clock, cluster.register({ walId: "wal-1", rack: undefined, listeners: [] }));
  await drive(clock, clock.sleep(300_000), 1_000);
  expect([...actor.image.parts.garbage.values()].map(({ object }) => object.key)).toEqual([replacedKey]);
  await drive(clock, actor.close());
});
