/** A broker wakes up after its lease has ended. No poll renews the lease if the metadata log has fenced the broker meanwhile. */
import { expect, spyOn, test } from "bun:test";
import type { RegisteredParts } from "../../../src/broker/parts.ts";
import { wireLease } from "../../../src/broker/wal/wire-fencing.ts";
import { LEASE_MS } from "../../../src/cluster/lease.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { createTopic, drive, startBroker } from "./cluster-harness.ts";

/** The sleeper has a clock of its own, so it polls only in `wake`. */
async function startSleeper() {
  const [clock, ownClock] = [new ManualClock(), new ManualClock()];
  const store = new MemoryStore(clock);
  const sleeper = await drive(ownClock, startBroker({ store, clock: ownClock, nodeId: 1 }));
  const other = await drive(clock, startBroker({ store, clock, nodeId: 2, seed: 2, snapshotEverySlots: 3 }));
  await drive(ownClock, sleeper.reach(other.image.slot));
  const world = { clock: ownClock, logger: new RecordingLogger(), metrics: NO_METRICS, onBug };
  const parts = { config: { walRemote: {} }, world, metadata: sleeper } as unknown as RegisteredParts;
  const lease = wireLease(parts, { confirmedAtMs: Number.NEGATIVE_INFINITY } as Parameters<typeof wireLease>[1])!;
  const replace = () => drive(clock, startBroker({ store, clock, nodeId: 1, seed: 3 }));
  const wake = async () => {
    const seen = { wasRenewed: false, isFenced: false };
    sleeper.onFenced(() => Object.assign(seen, { isFenced: true }));
    ownClock.standStill(LEASE_MS);
    for (let passedMs = 0; passedMs < 5_000; passedMs += 50) {
      await ownClock.advance(50);
      await ownClock.endTurn();
      seen.wasRenewed ||= lease.isHeld;
    }
    return seen;
  };
  return { clock, store, sleeper, other, replace, wake };
}

test("a broker that was not fenced renews its lease", async () => {
  const { wake } = await startSleeper();
  expect(await wake()).toEqual({ wasRenewed: true, isFenced: false });
});

test("a poll whose entry is applied by a message does not take it for the end of the log", async () => {
  const { clock, store, sleeper, other, replace, wake } = await startSleeper();
  await drive(clock, createTopic(other, "t"));
  const copy = other.newestSlot!;
  await replace();
  const head = store.head.bind(store);
  spyOn(store, "head").mockImplementationOnce((key) => sleeper.accept(copy).then(() => head(key)));
  expect(await wake()).toEqual({ wasRenewed: false, isFenced: true });
});

test("a poll does not take a deleted entry for the end of the log", async () => {
  const { clock, other, replace, wake } = await startSleeper();
  await replace();
  for (let count = 0; count < 12; count++) await drive(clock, createTopic(other, `t${count}`));
  expect(await wake()).toEqual({ wasRenewed: false, isFenced: true });
});
