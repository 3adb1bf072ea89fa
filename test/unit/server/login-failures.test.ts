/** When an address is banned, and for how long. */
import { expect, test } from "bun:test";
import { LoginFailures, MAX_FAILURES } from "../../../src/server/login-failures.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";

function make(busyShare: number) {
  const [clock, logger] = [new ManualClock(), new RecordingLogger()];
  const processor = { readBusyMs: () => busyShare * clock.monotonicMs() };
  const failures = new LoginFailures({ clock, logger, metrics: NO_METRICS, processor });
  const isBanned = (host = "10.0.0.1"): boolean => failures.isBanned(`${host}:1`);
  const fail = (times: number, everyMs: number, host = "10.0.0.1"): void => {
    for (let time = 0; time < times; time++) {
      clock.standStill(everyMs);
      failures.note({ remote: `${host}:${10_000 + time}`, listener: "L", reason: "wrong password" });
    }
  };
  return { clock, logger, failures, isBanned, fail };
}

test("an address whose failures keep the event loop busy is banned for a second, and no other", () => {
  const { clock, logger, failures, isBanned, fail } = make(1);
  const areBanned = () => [isBanned("10.0.0.1"), isBanned("10.0.0.2")];
  fail(MAX_FAILURES - 1, 3);
  fail(10, 1, "10.0.0.2");
  expect(areBanned()).toEqual([false, false]);
  fail(1, 1);
  clock.standStill(999);
  failures.sweep();
  expect(areBanned()).toEqual([true, false]);
  clock.standStill(1);
  fail(MAX_FAILURES - 1, 1);
  expect(areBanned()).toEqual([false, false]);
  expect(logger.events.filter(({ fields }) => fields.reason === "failed-logins").map(({ fields }) => fields.listener)).toEqual(["L"]);
  expect(logger.names()).toContain("connection.ignored");
});

test("a burst of failures bans nobody, although the event loop is busy while it lasts", () => {
  const { isBanned, fail } = make(1);
  fail(2 * MAX_FAILURES, 0.01);
  expect(isBanned()).toBe(false);
});

test.each([
  ["many failures on a broker with time to spare", 0.8, 1],
  ["a hundred failures a second on a saturated broker", 1, 10],
  ["many failures where the kernel reports no busy time", Number.NaN, 1],
])("%s ban nobody", (_, busyShare, everyMs) => {
  const { logger, fail } = make(busyShare);
  fail(10 * MAX_FAILURES, everyMs);
  expect(new Set(logger.events.map(({ fields }) => fields.reason))).toEqual(new Set(["wrong password"]));
});
