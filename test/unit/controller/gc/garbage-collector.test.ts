/** How objects that nothing refers to are deleted: all of them in a pass, at a bounded rate, and each only until the store has confirmed it. */
import { describe, expect, test } from "bun:test";
import type { BrokerMetadata } from "../../../../src/controller/broker-metadata.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import type { KeptObject } from "../../../../src/objectstore/object-store.ts";
import { storeTrouble } from "../../../../src/objectstore/troubles.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { commitRange, createTopic, DEADLINE_MS, drive, objectCommit, startBroker } from "../cluster-harness.ts";

const GRACE_MS = 60_000;

/** Deletes what `mayDelete` allows, and remembers what it was asked. */
class PartialStore extends MemoryStore {
  readonly asked: { readonly atMs: number; readonly keys: readonly string[] }[] = [];
  mayDelete: (key: string) => boolean = () => true;
  isThrottled = false;

  private readonly time: ManualClock;

  constructor(time: ManualClock) {
    super(time);
    this.time = time;
  }

  override async delete(keys: readonly string[]): Promise<readonly KeptObject[]> {
    const data = keys.filter((key) => key.includes("/data/"));
    if (data.length > 0) this.asked.push({ atMs: this.time.monotonicMs(), keys: data });
    const refuse = (key: string) => storeTrouble("store-unavailable", { store: "test", operation: "delete", key, detail: "SlowDown" });
    if (this.isThrottled && data.length > 0) throw refuse(data[0]!);
    await super.delete(keys.filter(this.mayDelete));
    return keys.filter((key) => !this.mayDelete(key)).map((key) => ({ key, trouble: refuse(key) }));
  }
}

async function startWorld() {
  const clock = new ManualClock();
  const store = new PartialStore(clock);
  const logger = new RecordingLogger();
  const broker = await drive(clock, startBroker({ store, clock, logger, garbageGraceMs: GRACE_MS }));
  const pass = (ms: number): Promise<void> => drive(clock, clock.sleep(ms), 500);
  return { clock, store, logger, broker, pass };
}

/** A topic with `count` objects, numbered from `first`, that is deleted. */
async function makeGarbage(broker: BrokerMetadata, clock: ManualClock, first: number, count: number): Promise<void> {
  const topicId = await drive(clock, createTopic(broker, "short-lived"));
  const commits = Array.from({ length: count }, (_, index) => {
    const key = `data/${broker.brokerEpoch}-${String(first + index).padStart(8, "0")}`;
    return broker.commitObject(objectCommit(key, first + index, [commitRange(topicId, 0, index, index + 1)]));
  });
  await drive(clock, Promise.all(commits));
  expect(broker.image.parts.objects.size - broker.image.parts.garbage.size).toBe(count);
  await drive(clock, broker.deleteTopics([topicId], DEADLINE_MS));
}

const troublesOf = ({ events }: RecordingLogger) => events.filter(({ event }) => event === "objects.delete-failed");

test("a topic with 5,000 objects takes 5 requests of 1,000, one a second, and a slot of the log for each", async () => {
  const { clock, store, broker, pass } = await startWorld();
  await makeGarbage(broker, clock, 0, 5_000);
  const slotBefore = broker.image.slot;
  await pass(GRACE_MS + 5_000);
  expect(broker.image.parts.objects.size).toBe(0);
  expect(broker.image.slot - slotBefore).toBe(5);
  expect(store.asked.map(({ keys }) => keys.length)).toEqual(new Array(5).fill(1_000));
  const pauses = store.asked.slice(1).map(({ atMs }, index) => atMs - store.asked[index]!.atMs);
  expect(Math.min(...pauses)).toBeGreaterThanOrEqual(1_000);
  await drive(clock, broker.close());
});

// 250 MB/s in objects of 8 MiB, the smallest default, and as many merged objects.
test("deletion keeps up with a broker at full capacity, of which 3,600 objects expire a minute", async () => {
  const { clock, broker, pass } = await startWorld();
  const left: number[] = [];
  for (let minute = 0; minute < 6; minute++) {
    const keys = Array.from({ length: 3_600 }, (_, index) => `data/${broker.brokerEpoch}-${minute}-${index}`);
    await drive(clock, Promise.all(keys.map((key) => broker.writeOffObject(key))));
    await pass(60_000);
    left.push(broker.image.parts.garbage.size);
  }
  expect(Math.max(...left)).toBeLessThanOrEqual(2 * 3_600);
  await drive(clock, broker.close());
});

describe("a bulk delete that the store refuses in part", () => {
  test("is confirmed for good where it was, asked again for the rest, and said once a pass", async () => {
    const { clock, store, logger, broker, pass } = await startWorld();
    await makeGarbage(broker, clock, 0, 1_000);
    const left: number[] = [];
    for (let round = 1; round <= 4; round++) {
      // Another 100 at each pass.
      store.mayDelete = (key) => Number(key.slice(-8)) < 100 * round;
      await pass(GRACE_MS + 1_000);
      left.push(broker.image.parts.garbage.size);
    }
    expect(left).toEqual([900, 800, 700, 600]);
    expect(store.asked.map(({ keys }) => keys.length)).toEqual([1_000, 900, 800, 700]);
    expect(troublesOf(logger).map(({ fields }) => [fields.deleted, fields.count, fields.code])).toEqual(
      left.map((count) => [100, count, "store-unavailable"]),
    );
    store.mayDelete = () => true;
    await pass(GRACE_MS + 1_000);
    expect(broker.image.parts.garbage.size).toBe(0);
    expect(troublesOf(logger).length).toBe(4);
    await drive(clock, broker.close());
  });

  test("holds up no other objects, also when some are refused for ever", async () => {
    const { clock, store, logger, broker, pass } = await startWorld();
    await makeGarbage(broker, clock, 0, 5_000);
    store.mayDelete = (key) => Number(key.slice(-8)) % 5 !== 0;
    await pass(GRACE_MS + 5_000);
    expect(broker.image.parts.garbage.size).toBe(1_000);
    expect(troublesOf(logger).map(({ fields }) => [fields.deleted, fields.count])).toEqual([[4_000, 1_000]]);
    await drive(clock, broker.close());
  });
});

test("a request that fails as a whole ends the pass, with one line; the next pass begins anew", async () => {
  const { clock, store, logger, broker, pass } = await startWorld();
  await makeGarbage(broker, clock, 0, 3_000);
  store.isThrottled = true;
  await pass(GRACE_MS + 10_000);
  expect(store.asked.length).toBe(1);
  expect(troublesOf(logger).map(({ fields }) => [fields.deleted, fields.count])).toEqual([[0, 1_000]]);
  store.isThrottled = false;
  await pass(GRACE_MS + 10_000);
  expect(broker.image.parts.garbage.size).toBe(0);
  await drive(clock, broker.close());
});

test("a broker that closes in the middle of a pass deletes nothing more and complains of nothing", async () => {
  const { clock, store, logger, broker, pass } = await startWorld();
  await makeGarbage(broker, clock, 0, 5_000);
  await pass(GRACE_MS + 1_500);
  const asked = store.asked.length;
  expect(asked).toBeGreaterThan(0);
  await drive(clock, broker.close());
  await pass(GRACE_MS);
  expect(store.asked.length).toBe(asked);
  expect(troublesOf(logger)).toEqual([]);
});
