import { expect, test } from "bun:test";
import { openNotifySocket } from "../../../../src/machine/systemd/notify-socket.ts";
import { readWatchdogMs, ServiceReporter, toSystemd } from "../../../../src/machine/systemd/service-reporter.ts";
import { NotifyReceiver } from "../../../support/notify-receiver.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { ManualClock } from "../../support/manual-clock.ts";

function report(watchdogMs?: number) {
  const systemd = { clock: new ManualClock(), messages: [] as string[], isFull: false };
  const send = (message: string): boolean => !systemd.isFull && systemd.messages.push(message) > 0;
  const getDrainMs = (): number => 100_000;
  const count = (line: string): number => systemd.messages.filter((message) => message.split("\n").includes(line)).length;
  return { systemd, count, reporter: new ServiceReporter(systemd.clock, toSystemd(send, getDrainMs), watchdogMs) };
}

test("a start is extended for as long as it lasts, and is reported as ready once", async () => {
  const { systemd, count, reporter } = report();
  await systemd.clock.advance(600_000);
  expect([count("EXTEND_TIMEOUT_USEC=90000000"), count("READY=1")]).toEqual([121, 0]);
  reporter.follow(() => ({ phase: "serving", status: "serving" }));
  await systemd.clock.advance(60_000);
  expect([count("EXTEND_TIMEOUT_USEC=90000000"), count("READY=1")]).toEqual([121, 1]);
});

test("a stop is extended once, beyond the deadline of its drain", async () => {
  const { systemd, count, reporter } = report();
  reporter.follow(() => ({ phase: "stopping", status: "stopping" }));
  await systemd.clock.advance(600_000);
  expect([count("STOPPING=1"), count("EXTEND_TIMEOUT_USEC=115000000")]).toEqual([1, 1]);
});

test("a report that systemd has not taken is repeated", async () => {
  const { systemd, count, reporter } = report();
  systemd.isFull = true;
  reporter.follow(() => ({ phase: "serving", status: "serving" }));
  systemd.isFull = false;
  await systemd.clock.advance(1_000);
  expect(count("READY=1")).toBe(1);
});

test.each([400, 6_000, 60_000])("a watchdog of %d ms is answered at least four times in its period", async (watchdogMs) => {
  const { systemd, count } = report(readWatchdogMs({ WATCHDOG_USEC: `${watchdogMs}000` }));
  await systemd.clock.advance(watchdogMs);
  expect(count("WATCHDOG=1")).toBeGreaterThan(4);
});

test("a busy event loop whose turns take 15 s answers the watchdog in each turn", async () => {
  const clock = new ManualClock();
  const busyClock = { monotonicMs: () => clock.monotonicMs(), schedule: (_: number, run: () => void) => clock.schedule(15_000, run) };
  const reportedAtMs: number[] = [];
  const startMs = clock.monotonicMs();
  new ServiceReporter(busyClock, () => reportedAtMs.push(clock.monotonicMs() - startMs) > 0, 60_000);
  await clock.advance(60_000);
  expect(reportedAtMs).toEqual([0, 15_000, 30_000, 45_000, 60_000]);
});

test("a status can neither add a field nor exceed the size of a message", () => {
  const { systemd, count, reporter } = report();
  reporter.follow(() => ({ phase: "starting", status: `a\nREADY=1\n${"\u0001".repeat(5_000)}` }));
  expect(count("READY=1")).toBe(0);
  expect(Buffer.byteLength(systemd.messages.at(-1)!)).toBeLessThan(4_096);
});

test.each(["", "@"])("the socket %pPATH gets whole messages, and a missing or full one holds nobody up", (prefix) => {
  using folder = new TemporaryFolder("notify");
  const name = `${prefix}${folder.path}/socket`;
  const send = openNotifySocket(name);
  expect(send("READY=1")).toBe(false);
  using receiver = new NotifyReceiver(name);
  let sent = 0;
  while (send("STATUS=größer\nWATCHDOG=1")) sent++;
  expect(sent).toBeGreaterThan(0);
  expect(receiver.read()).toEqual(Array(sent).fill("STATUS=größer\nWATCHDOG=1"));
});
