/** A broker that stood still reads the metadata log before its clients are served, and does not make them wait for a bucket that is away. */
import { expect, test } from "bun:test";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { createTopic, drive, startBroker } from "./cluster-harness.ts";

/** While it hangs, reads are not answered. */
class HangingStore extends MemoryStore {
  hanging: Promise<void> | undefined;

  override async get(...request: Parameters<MemoryStore["get"]>): ReturnType<MemoryStore["get"]> {
    await this.hanging;
    return super.get(...request);
  }
}

test("what others have written is known after catching up; a bucket that hangs is waited for once, a short time", async () => {
  const clock = new ManualClock();
  const store = new HangingStore(clock);
  const sleeper = await drive(clock, startBroker({ store, clock, nodeId: 1, seed: 1 }));
  const other = await drive(clock, startBroker({ store, clock, nodeId: 2, seed: 2 }));
  const topicId = await drive(clock, createTopic(other, "created"));
  const timeOf = async (work: Promise<void>): Promise<number> => {
    const startedMs = clock.monotonicMs();
    await drive(clock, work);
    return clock.monotonicMs() - startedMs;
  };
  expect(sleeper.image.getTopic("created")).toBeUndefined();
  await timeOf(sleeper.catchUp());
  expect(sleeper.image.getTopic("created")?.topicId).toBe(topicId);

  const answered = Promise.withResolvers<void>();
  store.hanging = answered.promise;
  expect(await timeOf(sleeper.catchUp())).toBeWithin(1_000, 5_000);
  expect(await timeOf(sleeper.catchUp())).toBe(0);
  answered.resolve();
});
