import { describe, expect, test } from "bun:test";
import { describeHistoryFinding } from "../../../../src/client/admin/findings/describe-history-findings.ts";
import { HistoryWorld, MINUTE_MS, POLL_INTERVAL_MS, SESSION_MS } from "./history-world.ts";

const POLL_REASON = "consumer poll timeout has expired.";

describe("poll timeouts", () => {
  test("are a finding from the third on, which ends after the trouble", async () => {
    const w = new HistoryWorld();
    for (const _ of [1, 2]) await w.visit(8_000, "left", POLL_REASON);
    expect(w.messages).toEqual([]);
    await w.visit(8_000, "left", POLL_REASON);
    expect(w.messages).toEqual([`Client "app" left group "g" 3 times in 16 s. Its reason: "${POLL_REASON}"`]);
    await w.clock.advance(3 * MINUTE_MS + 1);
    expect(w.messages).toEqual([]);
  });

  test("stay a finding between two of them with the default interval, and are none if they are rare", async () => {
    for (const [everyMs, patterns] of [
      [6 * MINUTE_MS, ["slow"]],
      [20 * MINUTE_MS, []],
    ] as const) {
      const w = new HistoryWorld();
      for (const _ of [1, 2, 3]) await w.visit(everyMs, "left", POLL_REASON);
      await w.clock.advance(6 * MINUTE_MS);
      expect(w.patterns).toEqual([...patterns]);
    }
  });

  test.each([
    ["at the interval after its join, and the same connection returns", 0, POLL_INTERVAL_MS + 500, true, "poll-timeout"],
    ["at the interval after an automatic commit", 20 * MINUTE_MS, POLL_INTERVAL_MS - 4_000, true, "poll-timeout"],
    ["at the interval, and another process joins", 0, POLL_INTERVAL_MS + 500, false, "left"],
    ["before the interval", 0, MINUTE_MS, true, "left"],
    ["long after the interval, as on a quiet topic", 0, 2 * POLL_INTERVAL_MS, true, "left"],
    ["at the interval after its join, but soon after a commit", POLL_INTERVAL_MS - 500, 1_000, true, "left"],
  ] as const)("a leave without a reason %s", async (_, worksMs, silentMs, isSameConnection, cause) => {
    const w = new HistoryWorld();
    const member = w.join("app", 1);
    await w.clock.advance(worksMs);
    if (worksMs > 0) w.commit(member);
    await w.clock.advance(silentMs);
    w.remove(member);
    await w.clock.advance(1_000);
    w.join("app", isSameConnection ? 1 : 2);
    expect(w.history.read("g", 0).events[1]).toMatchObject({ cause, reason: null });
  });
});

describe("session timeouts", () => {
  test("of a process that restarts before its former session has ended are a chain", async () => {
    const w = new HistoryWorld();
    const members = [];
    for (const _ of [1, 2, 3]) {
      members.push(w.join());
      await w.clock.advance(10_000);
    }
    await w.clock.advance(SESSION_MS - 25_000);
    for (const member of members) {
      expect(w.patterns).toEqual([]);
      w.remove(member, "session-timeout");
      await w.clock.advance(10_000);
    }
    expect(w.patterns).toEqual(["expiring"]);
  });

  test.each([
    ["a job that ends without closing", false, false, "info", /Usually the process crashes/],
    ["a process that crashes beside a member that stays", true, false, "warning", /Usually the process crashes/],
    ["a blocked consumer that returns on its connection", false, true, "warning", /keeps running.*session timeout/],
  ] as const)("of %s", async (_, hasNeighbour, isSameConnection, severity, remedy) => {
    const w = new HistoryWorld();
    if (hasNeighbour) w.join("service");
    for (const time of [1, 2, 3]) {
      await w.clock.advance(1_000);
      const member = w.join("app", isSameConnection ? 1 : time);
      await w.clock.advance(SESSION_MS + 1_000);
      w.remove(member, "session-timeout");
    }
    expect(w.history.listFindings().map(describeHistoryFinding)).toMatchObject([{ severity, remedy: expect.stringMatching(remedy) }]);
  });

  test("of a redeployment that kills every member are no finding, also twice in a row", async () => {
    const w = new HistoryWorld();
    const members = Array.from({ length: 10 }, () => w.join());
    for (const _ of [1, 2]) {
      const old = members.splice(0);
      for (const _ of old) members.push(w.join());
      await w.clock.advance(SESSION_MS);
      for (const member of old) {
        await w.clock.advance(1_000);
        w.remove(member, "session-timeout");
      }
    }
    expect(w.patterns).toEqual([]);
  });

  test("of members that have worked for long are no finding", async () => {
    const w = new HistoryWorld();
    for (const _ of [1, 2, 3, 4]) await w.visit(4 * MINUTE_MS, "session-timeout");
    expect(w.patterns).toEqual([]);
  });

  test("of a job that commits and ends without closing are no finding", async () => {
    const w = new HistoryWorld();
    for (const _ of [1, 2, 3, 4]) {
      const member = w.join();
      w.commit(member);
      await w.clock.advance(SESSION_MS + 5_000);
      w.remove(member, "session-timeout");
    }
    expect(w.patterns).toEqual([]);
  });
});

describe("clean leaves", () => {
  test.each([1, 8])("of a job with %d workers that runs every 30 s are no finding", async (workers) => {
    const w = new HistoryWorld();
    for (let run = 0; run < 30; run++) {
      const members = [];
      for (let worker = 0; worker < workers; worker++) {
        members.push(w.join());
        await w.clock.advance(500);
      }
      for (const member of members) {
        await w.clock.advance(500);
        w.remove(member);
      }
      expect(w.patterns).toEqual([]);
      await w.clock.advance(30_000 - workers * 1_000);
    }
  });

  test.each([
    ["consumer", ["leaving"]],
    ["share", []],
  ])("beside a member that stays, in a %s group", async (protocolType, patterns) => {
    const w = Object.assign(new HistoryWorld(), { protocolType });
    w.join("service");
    await w.clock.advance(1);
    for (const _ of [1, 2, 3]) await w.visit(20_000);
    expect(w.patterns).toEqual(patterns);
  });

  test("of a new consumer for each request are a finding within a minute", async () => {
    const w = new HistoryWorld();
    for (let request = 0; request < 12; request++) await w.visit(4_000);
    expect(w.messages).toEqual(['Client "app" joined group "g" and soon left it, 12 times in 48 s.']);
  });
});

describe("rebalances of the same members", () => {
  test.each([
    ["every 5 s for a minute", "consumer", 5_000, 12, ["rejoining"]],
    ["in a short burst", "consumer", 1_000, 12, []],
    ["once a minute, as Streams probes", "consumer", MINUTE_MS, 12, []],
    ["for new connectors", "connect", 5_000, 12, []],
  ])("%s", async (_, protocolType, everyMs, times, patterns) => {
    const w = Object.assign(new HistoryWorld(), { protocolType });
    const member = w.join();
    for (let time = 0; time < times; time++) {
      await w.clock.advance(everyMs);
      w.rejoin(member);
    }
    expect(w.patterns).toEqual(patterns);
  });

  test("are no finding as the second rounds of a group that grows", async () => {
    const w = new HistoryWorld();
    const first = w.join();
    for (let time = 0; time < 20; time++) {
      w.join();
      await w.clock.advance(5_000);
      w.rejoin(first);
    }
    expect(w.patterns).toEqual([]);
  });
});
