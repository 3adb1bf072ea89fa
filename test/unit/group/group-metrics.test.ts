/** The counters count alike for groups of all types. */
import { expect, spyOn, test } from "bun:test";
import { newTxnOffsetCommitRequest, txnOffsetCommitApi } from "../../../src/protocol/messages/txn-offset-commit.ts";
import { commitRequest, SETTINGS } from "../api/groups-harness.ts";
import { ApiHarnessOver } from "../support/api-harness.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { FakeStorage } from "../support/fake-storage.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";
import { ScriptedGate } from "../support/transactions.ts";
import { ConsumerClient, ConsumerHarness } from "./consumer/consumer-harness.ts";
import { ShareWorld } from "./share/share-world.ts";
import { StreamsWorld } from "./streams/streams-world.ts";

/** Counts for the harnesses that are constructed after it. */
function watchCounters() {
  const counts = new Map<string, number>();
  const read = (name: string): number => counts.get(name) ?? 0;
  const spy = spyOn(NO_METRICS, "counter").mockImplementation((name) => ({ add: (amount) => void counts.set(name, read(name) + amount) }));
  return {
    read,
    rebalances: () => ({ started: read("weir_group_rebalances_total"), completed: read("weir_group_rebalances_completed_total") }),
    [Symbol.dispose]: () => spy.mockRestore(),
  };
}

test("a consumer group's rebalance is completed once, when all members have their partitions", async () => {
  using counters = watchCounters();
  const h = new ConsumerHarness({});
  h.addTopic("t", 2);
  const [a, b] = [new ConsumerClient(h, "a", { topics: ["t"] }), new ConsumerClient(h, "b", { topics: ["t"] })];
  await a.beat();
  await b.beat();
  expect(counters.rebalances()).toEqual({ started: 2, completed: 1 });
  for (const _ of [1, 2, 3, 4]) for (const each of [a, b]) await each.beat();
  expect(counters.rebalances()).toEqual({ started: 2, completed: 2 });
});

test("a share group's rebalance is completed when each member has heard of it", async () => {
  using counters = watchCounters();
  const world = await ShareWorld.start();
  for (const memberId of ["a", "a", "a", "b"]) await world.beat(memberId);
  expect(counters.rebalances()).toEqual({ started: 3, completed: 2 });
  await world.beat("a");
  expect(counters.rebalances()).toEqual({ started: 3, completed: 3 });
});

test("a streams group's rebalance is completed and logged, unless it leaves the group empty", async () => {
  using counters = watchCounters();
  const world = await StreamsWorld.start();
  const member = world.member("a");
  await world.settle(member);
  expect(counters.rebalances()).toEqual({ started: 1, completed: 1 });
  await member.send({ memberEpoch: -1 });
  expect(counters.rebalances()).toEqual({ started: 2, completed: 1 });
  expect(world.api.logger.names().filter((name) => name === "group.rebalanced")).toHaveLength(1);
});

test("an offset that is committed in a transaction counts as a commit", async () => {
  using counters = watchCounters();
  const api = new ApiHarnessOver(SETTINGS, new FakeStorage(), new FakeMetadata(), new ScriptedGate());
  api.metadata.addTopic("t", 2);
  await api.services.groups.findCoordinator("g");
  const producer = { transactionalId: "tx", producerId: 7n, producerEpoch: 0 };
  await api.call(txnOffsetCommitApi, 4, newTxnOffsetCommitRequest({ ...producer, groupId: "g", topics: commitRequest(5n).topics }));
  expect(counters.read("weir_group_offset_commits_total")).toBe(1);
});
