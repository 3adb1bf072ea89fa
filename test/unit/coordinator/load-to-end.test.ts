import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { type LoadProblem, loadToEnd } from "../../../src/coordinator/load-to-end.ts";
import type { ShardLog } from "../../../src/coordinator/shard-log.ts";
import { ManualClock } from "../support/manual-clock.ts";

test("a log that cannot be read is tried less and less often, and loaded when it can", async () => {
  const clock = new ManualClock();
  const triedMs: number[] = [];
  const problems: LoadProblem[] = [];
  // An empty batch: nothing but a header.
  const batch = Buffer.alloc(61);
  batch.writeInt32BE(49, 8);
  let isReadable = false;
  const read = async () => {
    triedMs.push(clock.monotonicMs());
    if (!isReadable) throw new Trouble({ code: "damaged", message: "the object is damaged", retryable: true });
    return { bytes: batch, nextOffset: 1 };
  };
  const log = {
    log: { logStartOffset: 0, logEndOffset: 1, noteFailedRead: () => {} },
    read,
    sizes: { note: () => {} },
  } as unknown as ShardLog;
  const replayed: number[] = [];
  const loaded = loadToEnd({
    log,
    clock,
    bufferBytes: 1000,
    replay: (bytes) => void replayed.push(bytes.length),
    onProblem: (problem) => problems.push(problem),
    isClosed: () => false,
  });
  await clock.settle();
  await clock.advance(60_000);
  expect(triedMs.slice(0, 9)).toEqual([0, 100, 300, 700, 1500, 3100, 6300, 11_300, 16_300]);
  expect(new Set(problems.map(({ message }) => message))).toEqual(new Set(["the object is damaged"]));
  isReadable = true;
  await clock.advance(5000);
  expect(await loaded).toBe(1);
  expect(replayed.length).toBe(1);
});
