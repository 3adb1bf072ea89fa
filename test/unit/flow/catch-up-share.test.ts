import { expect, test } from "bun:test";
import { CatchUpShare } from "../../../src/flow/catch-up-share.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";

const PARTITION = {};
const CHECK_INTERVAL_MS = 50;

interface Load {
  /** Both in bytes a millisecond. Producers always offer `offered`. */
  readonly offered: number;
  readonly read: number;
  readonly isSending: boolean;
  readonly isFull: boolean;
}

function makeShare() {
  const clock = new ManualClock();
  const share = new CatchUpShare({ clock, logger: new RecordingLogger(), metrics: NO_METRICS });
  const [closing, socket] = [new AbortController(), { bytes: 0, agoMs: 0, isSending: false }];
  const reader = { closed: closing.signal, readMovement: () => ({ ...socket }) };
  share.noteResponse(reader, 1_000, [PARTITION]);
  let queuedMs = Number.NEGATIVE_INFINITY;
  /** Returns the rate that producers got. */
  const run = async (forMs: number, { offered, read, isSending, isFull }: Load): Promise<number> => {
    let producedBytes = 0;
    for (let ms = 0; ms < forMs; ms += CHECK_INTERVAL_MS) {
      await clock.advance(CHECK_INTERVAL_MS);
      if (share.mayProduce) {
        share.noteProduced(offered * CHECK_INTERVAL_MS);
        producedBytes += offered * CHECK_INTERVAL_MS;
      }
      Object.assign(socket, { bytes: socket.bytes + read * CHECK_INTERVAL_MS, isSending });
      if (isFull) queuedMs = clock.monotonicMs();
      share.check(clock.monotonicMs() - queuedMs);
    }
    return producedBytes / forMs;
  };
  return { share, reader, closing, run };
}

const STARVED = { offered: 480, read: 40, isSending: true, isFull: true };

test("a slow bucket limits no consumer whose responses leave at once", async () => {
  const { share, reader, run } = makeShare();
  expect(await run(5_000, { offered: 500, read: 20_000, isSending: false, isFull: true })).toBe(500);
  expect(share.findLimit(reader)).toBeUndefined();
});

test("a consumer on a slow link limits no producer while the network has room", async () => {
  const { share, reader, run } = makeShare();
  expect(await run(5_000, { ...STARVED, isFull: false })).toBe(480);
  expect(share.findLimit(reader)).toBeUndefined();
});

test("a consumer that stays slow takes at most half from producers, and only until 10 s after the last queue", async () => {
  const { share, run } = makeShare();
  await run(1_050, STARVED);
  expect(await run(8_000, { ...STARVED, isFull: false })).toBeWithin(240, 300);
  await run(2_050, { ...STARVED, isFull: false });
  expect(share.isInForce).toBe(false);
});

test.each(["reaches the end", "disconnects"])("the limits end within two seconds when the consumer %s", async (how) => {
  const { share, reader, closing, run } = makeShare();
  await run(1_050, STARVED);
  expect(share.isInForce).toBe(true);
  if (how === "disconnects") closing.abort();
  else share.noteResponse(reader, 1_000, undefined);
  await run(2_000, STARVED);
  expect(share.isInForce).toBe(false);
});

test("a consumer pays for a large response with a short pause, and carries no debt into the next overload", async () => {
  const { share, reader, run } = makeShare();
  await run(1_050, STARVED);
  share.noteResponse(reader, 50_000_000, [PARTITION]);
  expect(share.findLimit(reader)?.pauseMs).toBe(2_000);
  await run(1_000, { ...STARVED, isSending: false });
  expect(share.findLimit(reader)).toBeUndefined();
  await run(1_000, STARVED);
  expect(share.findLimit(reader)?.pauseMs).toBe(0);
});

test("the limit of producers does not lower itself while other traffic keeps the network full", async () => {
  const { run } = makeShare();
  await run(30_000, STARVED);
  expect(await run(10_000, STARVED)).toBeGreaterThan(235);
});

test("a consumer gets what light producers leave of the network", async () => {
  const { share, reader, run } = makeShare();
  await run(3_000, { offered: 10, read: 980, isSending: true, isFull: true });
  // A response may have what the limit allows in 500 ms.
  expect(share.findLimit(reader)!.maxBytes / 500).toBeGreaterThan(800);
});
