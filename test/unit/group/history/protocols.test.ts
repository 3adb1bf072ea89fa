/** What each protocol tells the history. */
import { describe, expect, test } from "bun:test";
import { describeGroupEvent } from "../../../../src/client/admin/groups/group-history.ts";
import { judgeLag } from "../../../../src/client/admin/lag-attention.ts";
import type { GroupHistory } from "../../../../src/group/history/group-history.ts";
import { HIDDEN_TOPICS } from "../../../../src/protocol/cost-report.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { GROUP_HISTORY_CALL } from "../../../../src/protocol/groups/group-history.ts";
import { LAG_FINDINGS_CALL } from "../../../../src/protocol/lag/lag-report.ts";
import { leaveGroupApi, newLeaveGroupRequest } from "../../../../src/protocol/messages/leave-group.ts";
import { offsetCommitApi } from "../../../../src/protocol/messages/offset-commit.ts";
import { commitRequest, joinAndSync } from "../../api/groups-harness.ts";
import { GroupHarness, joinRequest, REBALANCE_MS, SESSION_MS, subscription } from "../classic/group-harness.ts";
import { ConsumerClient, ConsumerHarness } from "../consumer/consumer-harness.ts";
import { LagWorld, MINUTE_MS } from "../lag/lag-world.ts";
import { ShareWorld } from "../share/share-world.ts";
import { StreamsWorld } from "../streams/streams-world.ts";

/** The oldest first. Each has its cause, its number of members, and "open" if it has not ended. */
function listRebalances(history: GroupHistory): string[] {
  const events = history.read("g", 0).events.filter((event) => event.kind === "rebalance");
  return events.map(({ cause, memberCount, durationMs }) => `${cause} ${memberCount}${durationMs === null ? " open" : ""}`).reverse();
}

describe("a classic group", () => {
  test("has one entry for members that join together, and keeps a timeout during another's rebalance", async () => {
    const h = new GroupHarness();
    const [first] = await h.makeStable(2);
    const { history, clock } = h.host;
    h.join({ memberId: first!, protocols: [{ name: "range", metadata: subscription("t", "u") }], reason: "more topics" });
    expect(listRebalances(history)).toEqual(["joined 2", "subscription-changed 2 open"]);
    await clock.advance(SESSION_MS);
    h.sync(first!, h.group.generation);
    const [event] = history.read("g", 0).events;
    expect(event).toMatchObject({ durationMs: SESSION_MS, memberCount: 1, member: { clientId: "c0" } });
    expect(describeGroupEvent(event!)).toBe(
      'Changed its subscription. Its reason: "more topics" Meanwhile client "c1" was removed, because it sent no heartbeat within its session timeout.',
    );
  });

  test("names the member that a rebalance has waited a minute for, if it is alive", async () => {
    for (const [sessionTimeoutMs, findings] of [
      [SESSION_MS, [{ kind: "waiting", member: { clientId: "c0" }, forMs: 65_000 }]],
      [5 * MINUTE_MS, []],
    ] as const) {
      const h = new GroupHarness();
      const [busy] = await h.makeStable(1, { sessionTimeoutMs, rebalanceTimeoutMs: 5 * MINUTE_MS });
      h.joinDynamic();
      for (let beat = 0; beat < 13; beat++) {
        expect(h.host.history.listFindings()).toEqual([]);
        if (sessionTimeoutMs === SESSION_MS) h.heartbeat(busy!);
        await h.host.clock.advance(5_000);
      }
      expect(h.host.history.listFindings()).toMatchObject(findings);
    }
  });

  test.each([
    ["static", "i", "poll-timeout 0"],
    ["dynamic", undefined, "session-timeout 0"],
  ])("takes the silence of a %s member at its rebalance timeout for what it is", async (_, groupInstanceId, rebalance) => {
    const h = new GroupHarness();
    const joining = { groupInstanceId, requiresKnownMemberId: false, connectionId: 7 };
    const joined = h.join(joining);
    await h.host.clock.advance(h.host.initialRebalanceDelayMs);
    const { memberId, generation } = joined.now;
    h.sync(memberId, generation, {}, groupInstanceId);
    for (let aliveMs = 0; aliveMs < REBALANCE_MS; aliveMs += 3_000) {
      h.heartbeat(memberId, generation, groupInstanceId);
      await h.host.clock.advance(3_000);
    }
    await h.host.clock.advance(MINUTE_MS);
    h.join(joining);
    expect(listRebalances(h.host.history)[1]).toBe(rebalance);
  });

  test("reports members that send heartbeats and miss three rebalances", async () => {
    const h = new GroupHarness();
    let [busy] = await h.makeStable(1);
    for (const _ of [1, 2, 3]) {
      const { memberId } = h.joinDynamic();
      for (let waitedMs = 0; waitedMs < REBALANCE_MS; waitedMs += 5_000) {
        h.heartbeat(busy!);
        await h.host.clock.advance(5_000);
      }
      h.sync(memberId, h.group.generation);
      busy = memberId;
    }
    expect(h.host.history.listFindings()).toMatchObject([{ pattern: "slow", cause: "rebalance-timeout", count: 3 }]);
  });

  test.each([
    ["is still running", true, [{ pattern: "fencing" }]],
    ["has ended", false, []],
  ])("has no rebalance for a static member whose former process %s", async (_, isRunning, findings) => {
    const h = new GroupHarness();
    const first = h.join({ groupInstanceId: "i" });
    await h.host.clock.advance(h.host.initialRebalanceDelayMs);
    let former = first.now.memberId;
    h.sync(former, h.group.generation, {}, "i");
    for (const _ of [1, 2, 3]) {
      await h.host.clock.advance(5_000);
      const { memberId } = h.join({ groupInstanceId: "i" }).now;
      if (isRunning) expect(h.heartbeat(former, h.group.generation, "i")).toBe("fenced-instance");
      former = memberId;
    }
    expect(listRebalances(h.host.history)).toEqual(["joined 1"]);
    expect(h.host.history.listFindings()).toMatchObject(findings);
  });
});

describe("a consumer group", () => {
  async function start() {
    const h = new ConsumerHarness({ "group.consumer.migration.policy": "upgrade" });
    h.addTopic("t", 2);
    const client = new ConsumerClient(h, "a", { topics: ["t"] });
    await client.beat();
    return { h, client, history: h.host.history, clock: h.host.clock };
  }

  test("has an entry for each change, which ends when all members have their partitions", async () => {
    const { h, client, history, clock } = await start();
    const other = new ConsumerClient(h, "b", { topics: ["t", "u"] });
    await other.beat();
    expect(listRebalances(history)).toEqual(["joined 1", "joined 2 open"]);
    const settle = async (...clients: ConsumerClient[]) => {
      for (const _ of [1, 2, 3]) for (const each of clients) await each.beat();
    };
    await settle(client, other);
    h.addTopic("u", 1);
    await settle(client, other);
    client.subscription = { topics: ["t", "v"] };
    await h.send({ memberId: "a", memberEpoch: client.epoch, ...client.subscription });
    await settle(client, other);
    await clock.advance(45_000);
    expect(listRebalances(history).slice(1)).toEqual(["joined 2", "topics-changed 2", "subscription-changed 2", "session-timeout 0"]);
  });

  test("takes a leave at the rebalance timeout for a poll timeout once the same member id is back", async () => {
    const { h, history, clock } = await start();
    await clock.advance(REBALANCE_MS);
    await h.send({ memberId: "a", memberEpoch: -1 });
    expect(listRebalances(history)).toEqual(["joined 1", "left 0"]);
    await new ConsumerClient(h, "a", { topics: ["t"] }).beat();
    expect(listRebalances(history)).toEqual(["joined 1", "poll-timeout 0", "joined 1"]);
  });

  test.each([
    ["commits and leaves at its next poll", 30_000, true, "poll-timeout 0"],
    ["loses its session", 60_000, true, "poll-timeout 0"],
    ["loses its session, but fell silent early", 60_000, false, "session-timeout 0"],
  ])("knows librdkafka's poll timeout, after which it sends no heartbeats and %s", async (_, silentMs, isAtTimeout, rebalance) => {
    const { h, client, history, clock } = await start();
    for (let aliveMs = 5_000; isAtTimeout && aliveMs < REBALANCE_MS; aliveMs += 5_000) {
      await clock.advance(5_000);
      await client.beat();
    }
    await clock.advance(silentMs);
    history.noteCommit("g", h.group.getMembership("a"), []);
    await h.send({ memberId: "a", memberEpoch: -1 });
    await new ConsumerClient(h, "a", { topics: ["t"] }).beat();
    expect(listRebalances(history)).toEqual(["joined 1", rebalance, "joined 1"]);
  });

  test("names the member that has not given up its partitions for a minute", async () => {
    const h = new ConsumerHarness();
    h.addTopic("t", 2);
    const joining = { topics: ["t"], rebalanceTimeoutMs: 5 * MINUTE_MS, owned: new Map() };
    await h.send({ ...joining, memberId: "a" });
    await h.send({ ...joining, memberId: "b" });
    for (let beat = 0; beat < 13; beat++) {
      expect(h.host.history.listFindings()).toEqual([]);
      for (const { memberId, progress } of [...h.group.members()]) await h.send({ memberId, memberEpoch: progress.epoch });
      await h.host.clock.advance(5_000);
    }
    expect(h.host.history.listFindings()).toMatchObject([{ kind: "waiting", member: { memberId: "a" }, forMs: 65_000 }]);
  });

  test("keeps the reasons of its classic members", async () => {
    const { h, history } = await start();
    const { memberId } = await h.served.join(h.group, joinRequest({ requiresKnownMemberId: false, reason: "starting" }));
    await h.served.leaveMany(h.group, [{ memberId, groupInstanceId: undefined, reason: "consumer poll timeout has expired." }]);
    expect(history.read("g", 0).events[0]).toMatchObject({ cause: "joined", reason: "starting", removed: [{ cause: "poll-timeout" }] });
  });
});

test("a share group's rebalance ends when each member has heard of it", async () => {
  const world = await ShareWorld.start();
  const { history } = world.harness.shard;
  for (const memberId of ["a", "a", "a", "b"]) await world.beat(memberId);
  expect(listRebalances(history).at(-1)).toBe("joined 2 open");
  await world.beat("a");
  await world.beat("b", { memberEpoch: -1 });
  await world.beat("a");
  expect(listRebalances(history)).toEqual(["joined 1", "coordinator 1", "joined 2", "left 1"]);
});

test("a streams group has its joins, leaves and session timeouts", async () => {
  const world = await StreamsWorld.start();
  const [a, b] = [world.member("a"), world.member("b")];
  await world.settle(a);
  await world.settle(a, b);
  await b.send({ memberEpoch: -1 });
  await world.settle(a);
  await world.api.clock.advance(MINUTE_MS);
  expect(listRebalances(world.api.services.groups.history)).toEqual(["joined 1", "joined 2", "left 1", "session-timeout 0"]);
});

describe("a client", () => {
  test("gets the reason of a LeaveGroup in the history and in a finding, if it may describe the group", async () => {
    const world = await LagWorld.start();
    const reason = "consumer poll timeout has expired.";
    for (const _ of [1, 2, 3]) {
      const { memberId } = await joinAndSync(world.h);
      await world.h.callOverWire(
        leaveGroupApi,
        5,
        newLeaveGroupRequest({ groupId: "g", members: [{ memberId, groupInstanceId: null, reason }] }),
      );
    }
    expect((await world.ask(GROUP_HISTORY_CALL, { group: "g" })).events[0]).toMatchObject({ cause: "poll-timeout", reason });
    const [finding] = judgeLag([await world.ask(LAG_FINDINGS_CALL, {})]);
    expect(finding).toMatchObject({ code: "group-rebalancing", group: "g", remedy: expect.stringContaining("max.poll.interval.ms") });
    expect<unknown>(await world.ask(GROUP_HISTORY_CALL, { group: "g" }, ["g"])).toMatchObject({
      code: ErrorCodes.GROUP_AUTHORIZATION_FAILED,
    });
    expect(judgeLag([await world.ask(LAG_FINDINGS_CALL, {}, ["g"])])).toEqual([]);
  });

  test("is not referred to the broker's setting if the commit has set its own retention", async () => {
    const world = await LagWorld.start({ "offsets.retention.check.interval.ms": "10000" });
    await world.h.callOverWire(offsetCommitApi, 4, commitRequest(1n, { retentionTimeMs: 30_000n }));
    await world.run(MINUTE_MS);
    await joinAndSync(world.h);
    const [finding] = judgeLag([await world.ask(LAG_FINDINGS_CALL, {})]);
    expect(finding?.message).toContain("the retention that the client had set (30 s)");
    expect(finding?.remedy).not.toContain("offsets.retention.minutes");
  });

  test("sees the expiry of a deleted group's offsets, without the topics that it may not describe", async () => {
    const world = await LagWorld.start({ "offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "10000" });
    await world.commit(1);
    await world.run(2 * MINUTE_MS);
    expect(await world.h.services.groups.describe("g")).toBe("group-not-found");
    const expiry = { kind: "offsets-expired", partitions: 1, retentionMs: MINUTE_MS };
    expect((await world.ask(GROUP_HISTORY_CALL, { group: "g" })).events).toMatchObject([{ ...expiry, topics: ["t"] }]);
    expect((await world.ask(GROUP_HISTORY_CALL, { group: "g" }, ["t"])).events).toMatchObject([{ ...expiry, topics: [HIDDEN_TOPICS] }]);
    await joinAndSync(world.h);
    expect(judgeLag([await world.ask(LAG_FINDINGS_CALL, {})])).toMatchObject([{ code: "group-offsets-expired", group: "g" }]);
    expect((await world.ask(LAG_FINDINGS_CALL, {}, ["t"])).history).toMatchObject([{ topics: [HIDDEN_TOPICS] }]);
  });
});
