import { expect, test } from "bun:test";
import { DeliveryWindow, LEAST_WINDOW_BYTES } from "../../../../src/flow/network/delivery-window.ts";

const makeWindow = () => new DeliveryWindow({ queueMs: 400, firstBytes: 1_000_000 });

/** A sender that always fills the window. Answers the rate and the time of its last delivery. */
function settle(window: DeliveryWindow, bytesPerMs: number, latencyMs: number, rounds: number) {
  let [nowMs, bytes, tookMs] = [0, 0, 0];
  for (let round = 0; round < rounds; round++) {
    bytes = window.bytes;
    tookMs = Math.max(latencyMs, bytes / bytesPerMs);
    nowMs += tookMs;
    window.note(bytes, tookMs, nowMs);
  }
  return { rate: Math.round(bytes / tookMs), tookMs: Math.round(tookMs) };
}

test.each([
  [1_000, 5, 2],
  [1_000_000, 5, 4],
  [100_000, 150, 6],
])("a network of %d bytes a millisecond and %d ms is full after %d deliveries, with a queue of 400 ms", (bytesPerMs, latencyMs, rounds) => {
  expect(settle(makeWindow(), bytesPerMs, latencyMs, rounds)).toEqual({ rate: bytesPerMs, tookMs: 400 });
});

test("a destination that is slow for every request does not close the window", () => {
  const window = makeWindow();
  for (let count = 0; count < 60; count++) window.noteUsual(1_500);
  expect(settle(window, 20_000, 1_500, 20).rate).toBe(20_000);
});

test("a destination that becomes slow for every request gets its rate back", () => {
  const window = makeWindow();
  settle(window, 20_000, 30, 10);
  expect(settle(window, 20_000, 800, 30).rate).toBe(20_000);
});

test("a few late bytes leave the window as it is, and many shrink it at once", () => {
  const window = makeWindow();
  window.note(1_000, 5_000, 5_000);
  expect(window.bytes).toBe(1_000_000);
  window.note(1_000_000, 2_000, 7_000);
  expect(window.bytes).toBe(200_000);
});

test("one late delivery is a hiccup, and the window reopens at once after it", () => {
  const window = makeWindow();
  expect(window.note(1_000_000, 2_000, 2_000)).toBe("late");
  window.note(200_000, 20, 2_020);
  expect(window.bytes).toBe(1_600_000);
});

test("a third of the bytes that takes just as long shows a slow server, and the window returns", () => {
  const window = makeWindow();
  window.note(600_000, 1_200, 1_200);
  expect(window.bytes).toBe(200_000);
  expect(window.note(200_000, 1_100, 2_300)).toBe("quick");
  expect(window.bytes).toBe(600_000);
});

test("the same deliveries are a queue if their bytes were seen in the network", () => {
  const window = makeWindow();
  window.note(600_000, 1_200, 1_200, true);
  expect(window.note(200_000, 1_100, 2_300, true)).toBe("queued");
  expect(window.bytes).toBe(LEAST_WINDOW_BYTES);
});

test("small requests that wait in a full network do not raise the target time, and quick ones still lower it", () => {
  const window = new DeliveryWindow({ queueMs: 400, firstBytes: 1_000_000 });
  window.noteUsual(100);
  for (let count = 0; count < 100; count++) window.noteUsual(600, true);
  expect(window.targetMs).toBe(550);
  window.noteUsual(20, true);
  expect(window.targetMs).toBeLessThan(550);
});
