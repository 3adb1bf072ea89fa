import { expect, test } from "bun:test";
import { SentShare } from "../../../../src/zones/compression/sent-share.ts";

function setUp() {
  const state = { nowMs: 0, objectBytes: 0, payloadBytes: 0, isCompressing: true };
  const share = new SentShare({ clock: { monotonicMs: () => state.nowMs }, storeUsage: state, isCompressing: () => state.isCompressing });
  const upload = (payloadBytes: number, uploadedShare: number): void => {
    state.nowMs += 120_000;
    state.payloadBytes += payloadBytes;
    state.objectBytes += payloadBytes * uploadedShare;
  };
  return { state, share, upload };
}

test("without a stream the share is that of the recent uploads, and 1 without compression", () => {
  const { state, share, upload } = setUp();
  expect(share.get()).toBe(1);
  upload(1e9, 0.2);
  share.note(1_000, 900);
  expect(share.get()).toBeCloseTo(0.2);
  upload(1e8, 0.9);
  expect(share.get()).toBeCloseTo(0.9);
  state.isCompressing = false;
  expect(share.get()).toBe(1);
});

test("a stream that did worse than the uploads is remembered for a day, but is no measurement", () => {
  const { state, share, upload } = setUp();
  upload(1e9, 0.2);
  share.note(1e6, 8e5);
  expect([share.get(), share.getMeasured()]).toEqual([expect.closeTo(0.8), expect.closeTo(0.8)]);
  upload(1e9, 0.1);
  expect([share.get(), share.getMeasured()]).toEqual([expect.closeTo(0.4), undefined]);
  state.nowMs += 86_400_000;
  expect(share.get()).toBeCloseTo(0.1);
  upload(1e9, 0.2);
  expect(share.get()).toBeCloseTo(0.2);
});
