import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { LEASE_MS, Lease } from "../../../src/cluster/lease.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";

function setUp() {
  const [clock, logger, holder] = [new ManualClock(), new RecordingLogger(), { confirmedMs: Number.NEGATIVE_INFINITY }];
  return {
    clock,
    logger,
    holder,
    lease: new Lease({ clock, logger, metrics: NO_METRICS, onBug, getHolderConfirmedMs: () => holder.confirmedMs }),
  };
}

test("the lease ends during a freeze, and a poll that began before the freeze does not bring it back", () => {
  const { clock, lease } = setUp();
  clock.standStill(LEASE_MS - 1);
  expect(lease.isHeld).toBe(true);
  const beganMs = clock.monotonicMs();
  clock.standStill(20_000);
  lease.notePoll(beganMs, true);
  expect(lease.isHeld).toBe(false);
  lease.notePoll(clock.monotonicMs(), true);
  lease.notePoll(beganMs, true);
  expect(lease.isHeld).toBe(true);
});

test("the holder keeps the lease without the log, and each change is logged once", async () => {
  const { clock, logger, holder, lease } = setUp();
  holder.confirmedMs = 8_000;
  await clock.advance(17_000);
  expect([lease.isHeld, logger.names()]).toEqual([true, []]);
  await clock.advance(5_000);
  expect(lease.isHeld).toBe(false);
  lease.notePoll(clock.monotonicMs(), true);
  await clock.advance(5_000);
  expect(logger.names()).toEqual(["broker.lease-lost", "broker.lease-renewed"]);
});

test("a replica in a bucket is checked only while the log is overdue, and keeps the lease until its checks fail", async () => {
  const { clock, lease } = setUp();
  const replica = { checks: 0, works: true };
  lease.checkReplicaBy(async () => {
    replica.checks++;
    if (!replica.works) throw new Trouble({ code: "store-unavailable", message: "503", retryable: true });
  });
  for (let poll = 0; poll < 5; poll++) {
    await clock.advance(4_000);
    lease.notePoll(clock.monotonicMs(), true);
  }
  expect(replica.checks).toBe(0);
  await clock.advance(60_000);
  expect({ isHeld: lease.isHeld, checks: replica.checks }).toEqual({ isHeld: true, checks: 56 });
  replica.works = false;
  await clock.advance(LEASE_MS);
  expect(lease.isHeld).toBe(false);
});

test("slow checks of the replica overlap, and each counts from its begin", async () => {
  const { clock, logger, lease } = setUp();
  let checkMs = 4_500;
  lease.checkReplicaBy(() => clock.sleep(checkMs));
  await clock.advance(30_000);
  checkMs = 8_000;
  await clock.advance(30_000);
  expect(logger.names()).toEqual([]);
  checkMs = LEASE_MS;
  await clock.advance(30_000);
  expect(lease.isHeld).toBe(false);
});
