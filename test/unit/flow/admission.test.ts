import { expect, test } from "bun:test";
import { Admission } from "../../../src/flow/admission.ts";
import { Bandwidth } from "../../../src/flow/network/bandwidth.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";

const LARGE = 1_000_000;

function makeAdmission() {
  const clock = new ManualClock();
  const bandwidth = new Bandwidth(clock);
  let listener = (_bytes: number, _tookMs: number, _isSideLast: boolean): void => {};
  const onDelivered = (given: typeof listener): void => {
    listener = given;
  };
  const side = { isSending: false, isSendingSince: () => side.isSending };
  const wal = { pendingBytes: 0, usedShare: 0, onDelivered, isVolumeLimiting: false };
  const logger = new RecordingLogger();
  const uploads = { backlogBytes: 0 };
  const options = {
    wal,
    bandwidth,
    clock,
    logger,
    metrics: NO_METRICS,
    getSide: () => side,
    getBacklogBytes: () => uploads.backlogBytes,
    isUploadAwaited: () => false,
  };
  const admission = new Admission(options);
  const admitted: string[] = [];
  const send = (name: string, bytes: number, sender: object = {}, signal?: AbortSignal) =>
    admission.admit(sender, bytes, signal, async () => {
      admitted.push(name);
      wal.pendingBytes += bytes;
    });
  const deliver = async (tookMs: number, isSideLast = true): Promise<void> => {
    await clock.advance(tookMs);
    const bytes = wal.pendingBytes;
    wal.pendingBytes = 0;
    listener(bytes, tookMs, isSideLast);
  };
  return { clock, bandwidth, wal, side, logger, uploads, admission, admitted, send, deliver };
}

test("large requests wait in their order, and a small sender passes them", async () => {
  const { admitted, send, deliver } = makeAdmission();
  for (const name of ["a", "b", "c"]) void send(name, LARGE);
  void send("small", 1_000);
  expect(admitted).toEqual(["a", "small"]);
  await deliver(1_000);
  expect(admitted).toEqual(["a", "small", "b"]);
});

test("a sender of many small requests is not small", () => {
  const { admitted, send } = makeAdmission();
  const sender = {};
  for (const name of ["a", "b"]) void send(name, LARGE);
  for (let count = 0; count < 1_000; count++) void send("many", 10_000, sender);
  expect(admitted.length).toBeWithin(2, 30);
});

test("a side whose bytes stay in the network makes it full, gives a throttle time, and is logged at its start and end", async () => {
  const { clock, bandwidth, side, logger, admission, send, deliver } = makeAdmission();
  for (const name of "abcdef") void send(name, LARGE);
  side.isSending = true;
  await deliver(1_000);
  expect({ ...admission.waitedMs, isFull: bandwidth.isFull, throttleMs: admission.throttle(1_000), silentMs: admission.silentMs }).toEqual({
    network: 950,
    volume: 0,
    isFull: true,
    throttleMs: 2_000,
    silentMs: 0,
  });
  side.isSending = false;
  for (let count = 0; count < 6; count++) await deliver(10);
  await clock.advance(20_000);
  expect(logger.events.map(({ event }) => event)).toEqual(["overload.started", "overload.ended"]);
  expect(clock.timerCount).toBe(0);
});

test("a server that responds late to bytes which it has received is no full network", async () => {
  const { bandwidth, logger, admission, send, deliver } = makeAdmission();
  for (let count = 0; count < 400; count++) void send("large", 100_000);
  for (const tookMs of [700, 900, 600, 2_500, 800, 3_000, 1_500, 700]) await deliver(tookMs);
  expect({ ...admission.waitedMs, wasFull: bandwidth.wasFull, throttleMs: admission.throttle(1_000), logged: logger.events }).toEqual({
    network: 0,
    volume: 0,
    wasFull: false,
    throttleMs: 0,
    logged: [],
  });
});

test("responses that pass the target time on their way up are no full network", async () => {
  const { bandwidth, send, deliver } = makeAdmission();
  for (let count = 0; count < 400; count++) void send("large", 50_000);
  for (const tookMs of [350, 420, 450, 480, 700, 900]) await deliver(tookMs);
  expect(bandwidth.wasFull).toBe(false);
});

test("behind a proxy, the network is full if the time of a delivery follows its bytes", async () => {
  const { bandwidth, wal, admission, send, deliver } = makeAdmission();
  for (let count = 0; count < 400; count++) void send("large", 50_000);
  for (let count = 0; count < 14; count++) await deliver(wal.pendingBytes / 1_000);
  expect(bandwidth.isFull).toBe(true);
  expect(admission.waitedMs.network).toBeGreaterThan(1_000);
});

test("a volume that stalls once is not full, and one that stays late is", async () => {
  const { bandwidth, admission, send, deliver } = makeAdmission();
  for (const name of "abcdef") void send(name, LARGE);
  await deliver(1_000, false);
  expect(admission.throttle(1_000)).toBe(0);
  await deliver(1_000, false);
  expect({ ...admission.waitedMs, isFull: bandwidth.isFull, throttleMs: admission.throttle(1_000) }).toEqual({
    network: 0,
    volume: 1_000,
    isFull: false,
    throttleMs: 2_000,
  });
});

test("waiting for an outage is no load, and may time out", async () => {
  const { clock, bandwidth, admission, send } = makeAdmission();
  for (const name of "ab") void send(name, LARGE);
  await clock.advance(10_000);
  expect([admission.waitedMs, bandwidth.isFull, admission.silentMs]).toEqual([{ network: 0, volume: 0 }, false, Infinity]);
});

test("producers wait for uploads that are behind and still send, but not for ones that hang", async () => {
  const { clock, bandwidth, uploads, admitted, send } = makeAdmission();
  const progress = bandwidth.watch("uploads", LARGE);
  const endMs = clock.monotonicMs() + 5_000;
  progress.watch(() => ({ bytes: Math.min(clock.monotonicMs(), endMs), agoMs: Math.max(0, clock.monotonicMs() - endMs), isSending: true }));
  bandwidth.uploads.begin({ bytes: LARGE, progress }, undefined);
  uploads.backlogBytes = bandwidth.uploads.window.bytes;
  await clock.advance(2_000);
  void send("a", LARGE);
  await clock.advance(3_000);
  expect(admitted).toEqual([]);
  await clock.advance(4_100);
  expect(admitted).toEqual(["a"]);
});

test("after a burst, producers get three quarters of what uploads deliver, and do not wait for the whole backlog", async () => {
  const { clock, bandwidth, wal, uploads, admission } = makeAdmission();
  const backlogBytes = 4 * bandwidth.uploads.window.bytes;
  const fill = (): number => {
    let count = 0;
    for (; admission.tryAdmit({}, LARGE); count++) uploads.backlogBytes += LARGE;
    return count;
  };
  uploads.backlogBytes = backlogBytes;
  admission.tryAdmit({}, LARGE);
  wal.pendingBytes = 1;
  const progress = bandwidth.watch("uploads", LARGE);
  progress.watch(() => ({ bytes: clock.monotonicMs(), agoMs: 0, isSending: true }));
  bandwidth.uploads.begin({ bytes: LARGE, progress }, undefined);
  await clock.advance(2_000);
  expect(fill()).toBe(0);
  for (let upload = 0; upload < 3; upload++) {
    uploads.backlogBytes -= 40 * LARGE;
    expect(fill()).toBe(30);
    await clock.advance(1_000);
  }
  uploads.backlogBytes -= 40 * LARGE;
  wal.usedShare = 0.9;
  expect(fill()).toBe(0);
});

test("producers do not wait for an upload whose bytes the bucket has received", async () => {
  const { clock, bandwidth, uploads, admitted, send } = makeAdmission();
  const progress = bandwidth.watch("uploads", LARGE);
  progress.watch(() => ({ bytes: LARGE, agoMs: clock.monotonicMs(), isSending: false }));
  bandwidth.uploads.begin({ bytes: LARGE, progress }, undefined);
  uploads.backlogBytes = bandwidth.uploads.window.bytes;
  await clock.advance(1_500);
  void send("a", LARGE);
  expect(admitted).toEqual(["a"]);
});

test("a sender that has left is not admitted, and closing lets all others go on", async () => {
  const { admission, admitted, send } = makeAdmission();
  const leaving = new AbortController();
  void send("a", LARGE);
  const left = send("left", LARGE, {}, leaving.signal).catch(String);
  void send("b", LARGE);
  leaving.abort("gone");
  admission.close();
  expect([await left, admitted]).toEqual(["gone", ["a", "b"]]);
});

test("a WAL that keeps to the limit of its volume is a warning, although no producer waits here", () => {
  const { admission, wal } = makeAdmission();
  expect(admission.getWarnings()).toEqual([]);
  wal.isVolumeLimiting = true;
  expect(admission.getWarnings()).toEqual([expect.stringContaining("the volume of this broker's WAL is at its limit")]);
});

test.each([
  ["volume", false],
  ["network", true],
])("a process that is late itself does not blame the %s", async (_, isSideLast) => {
  const { clock, bandwidth, wal, logger, admission, send, deliver } = makeAdmission();
  // Each timer runs 150 ms late, so the process stands still for three quarters of the time.
  const schedule = clock.schedule.bind(clock);
  clock.schedule = (afterMs, run) => schedule(afterMs + 150, run);
  for (let count = 0; count < 400; count++) void send("large", 50_000);
  for (let count = 0; count < 14; count++) await deliver(wal.pendingBytes / 1_000, isSideLast);
  expect([admission.waitedMs, bandwidth.wasFull, logger.events]).toEqual([{ network: 0, volume: 0 }, false, []]);
});

test("background appends wait before senders have to, and on a full network only for their pace", () => {
  const { bandwidth, admission, send } = makeAdmission();
  expect(admission.mustBackgroundWait).toBe(false);
  void send("a", LARGE / 2);
  expect(admission.mustBackgroundWait).toBe(true);
  bandwidth.noteFull();
  expect(admission.mustBackgroundWait).toBe(false);
  bandwidth.backgroundLimiter.spend(LARGE);
  expect(admission.mustBackgroundWait).toBe(true);
});
