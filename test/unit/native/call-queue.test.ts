import { expect, test } from "bun:test";
import { CallQueue } from "../../../src/native/call-queue.ts";
import { ManualClock, settle } from "../support/manual-clock.ts";

function makeLine() {
  const clock = new ManualClock();
  const line = new CallQueue({ clock, maxRunning: 1, maxWaiting: 2, deadlineMs: 100, makeError: (cause) => new Error(cause) });
  const started: PromiseWithResolvers<string>[] = [];
  const call = (): Promise<string> => {
    const result = Promise.withResolvers<string>();
    started.push(result);
    return result.promise;
  };
  return { clock, line, started, run: () => line.run(call).catch((error: Error) => error.message) };
}

test("calls run in order, a failure makes room, and a full line refuses", async () => {
  const { clock, line, started, run } = makeLine();
  const results = [run(), run(), run(), run()];
  for (const index of [0, 1, 2]) {
    expect(started).toHaveLength(index + 1);
    if (index === 0) started[index]?.reject(new Error("failed"));
    else started[index]?.resolve(String(index));
    await settle();
  }
  expect(await Promise.all(results)).toEqual(["failed", "1", "2", "full"]);
  expect([line.isIdle, clock.timerCount]).toEqual([true, 0]);
});

test("a call that hangs keeps its place, and calls that were given up never start", async () => {
  const { clock, started, run } = makeLine();
  const late = [run(), run(), run()];
  await clock.advance(100);
  expect(await Promise.all(late)).toEqual(["late", "late", "late"]);
  const next = run();
  expect(started).toHaveLength(1);
  started[0]?.resolve("too late");
  await settle();
  started[1]?.resolve("next");
  expect([await next, started.length]).toEqual(["next", 2]);
});
