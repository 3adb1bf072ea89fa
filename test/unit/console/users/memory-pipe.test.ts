import { beforeEach, expect, test } from "bun:test";
import { openPipe } from "../../../../src/console/users/memory-pipe.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordedEnd } from "../../support/recorded-end.ts";

let clock: ManualClock;
let near: RecordedEnd;
let far: RecordedEnd;

beforeEach(() => {
  [clock, near, far] = [new ManualClock(), new RecordedEnd(), new RecordedEnd()];
  near.connection = openPipe(clock, "10.0.0.9:1", near, (connection) => Object.assign(far, { connection }));
});

test("copies arrive in order, in a later turn", async () => {
  const reused = Buffer.from("a");
  near.connection.write(reused);
  near.connection.write(reused.fill("b"));
  far.say("c");
  expect([far.events, near.events, far.connection.remoteAddress]).toEqual([[], [], "10.0.0.9:1"]);
  await clock.settle();
  expect([far.events, near.events]).toEqual([["a", "b"], ["c"]]);
});

test("a large write is taken whole", async () => {
  expect(near.say("x".repeat(12_000_000))).toBe(12_000_000);
  await clock.settle();
  expect(far.events.join("").length).toBe(12_000_000);
});

test("a pause holds back data and the end, also from inside a delivery", async () => {
  far.data = (chunk) => {
    RecordedEnd.prototype.data.call(far, chunk);
    if (far.events.length === 1) far.connection.pause();
  };
  near.say("a");
  near.say("b");
  near.connection.close();
  await clock.settle();
  expect([far.events, near.events]).toEqual([["a"], ["ended"]]);
  far.connection.resume();
  await clock.settle();
  expect(far.events).toEqual(["a", "b", "ended"]);
});

test("after a close nothing is taken, and each end ends once", async () => {
  near.say("last");
  far.say("unread");
  near.connection.close();
  expect([near.say("a"), far.say("b"), near.events]).toEqual([0, 0, []]);
  await clock.settle();
  far.connection.close();
  near.connection.terminate();
  await clock.settle();
  expect([far.events, near.events]).toEqual([["last", "ended"], ["ended"]]);
});

test("terminate drops what is under way, and ends a paused end too", async () => {
  far.connection.pause();
  near.say("lost");
  near.connection.terminate();
  await clock.settle();
  expect([far.events, near.events]).toEqual([["ended"], ["ended"]]);
});

test("a large chunk's memory is used again once it is recycled, and is freed at the end", async () => {
  const chunks: Uint8Array[] = [];
  near.data = (chunk) => void chunks.push(chunk);
  const receive = async (letter: string): Promise<Uint8Array> => {
    far.say(letter.repeat(100_000));
    await clock.settle();
    return chunks.at(-1)!;
  };
  const [kept, recycled] = [await receive("a"), await receive("b")];
  near.connection.recycle?.(recycled);
  const next = await receive("c");
  expect(next.buffer).toBe(recycled.buffer);
  near.connection.recycle?.(next);
  near.connection.close();
  await clock.settle();
  expect({ kept: Buffer.from(kept).toString(), nextBytes: next.length }).toEqual({ kept: "a".repeat(100_000), nextBytes: 0 });
});
