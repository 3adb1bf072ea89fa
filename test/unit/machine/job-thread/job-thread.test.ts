/** A real job thread: what crosses to it and back, and what follows its failures. */
import { expect, spyOn, test } from "bun:test";
import type { JobKind } from "../../../../src/base/jobs.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { JobThread } from "../../../../src/machine/job-thread/job-thread.ts";
import type { TrialJob } from "./trial-thread.ts";

function open() {
  const bug = Promise.withResolvers<unknown>();
  const thread = new JobThread({ entry: `${import.meta.dir}/trial-thread.ts`, getSettings: () => undefined, onBug: bug.resolve });
  const start = () => thread.start({ name: "trial" } as JobKind<undefined, TrialJob, never>, undefined);
  return { thread, start, job: start(), bug: bug.promise };
}

const shared = open();

test("a job writes to lent memory, and its result names parts of that memory or brings its own", async () => {
  const memory = new Uint8Array(8);
  const { part, own } = await shared.job.step("fill", { into: memory.subarray(2, 6), value: 5 });
  expect([...memory]).toEqual([0, 0, 5, 5, 5, 5, 0, 0]);
  expect([part.byteOffset, part.length]).toEqual([3, 2]);
  expect(part.buffer).toBe(memory.buffer);
  expect(own).toEqual(Uint8Array.of(5));
});

test("a view that a job keeps after its step reaches nothing", async () => {
  const memory = new Uint8Array(4);
  await shared.job.step("fill", { into: memory, value: 5 });
  expect([await shared.job.step("fillKept", 6), ...memory]).toEqual([0, 5, 5, 5, 5]);
});

test("lent memory that the caller has dropped is not collected", async () => {
  const steps = Array.from({ length: 200 }, (_, value) => shared.job.step("fill", { into: new Uint8Array(16 + 1_000 * value), value }));
  Bun.gc(true);
  expect((await Promise.all(steps)).map(({ part }) => part[0])).toEqual(steps.map((_, value) => value));
});

test("an aborted step ends after the job's last write, with the caller's reason", async () => {
  const [abort, memory, reason] = [new AbortController(), new Uint8Array(2), new Error("left")];
  const step = shared.job.step("fillAfterAbort", memory, abort.signal);
  abort.abort(reason);
  expect(await step.catch((error) => [error === reason, ...memory])).toEqual([true, 7, 7]);
  expect(shared.thread.openSteps).toBe(0);
});

test("a long step lets the steps of other jobs pass", async () => {
  const long = shared.start().step("computeUntilReleased", undefined);
  await shared.job.step("fill", { into: new Uint8Array(4), value: 1 });
  expect(shared.thread.openSteps).toBe(1);
  await shared.job.step("release", undefined);
  await long;
});

test("a Trouble arrives as one", async () => {
  const error = await shared.job.step("refuse", undefined).catch((thrown) => thrown);
  expect(error).toBeInstanceOf(Trouble);
  expect(error).toMatchObject({ code: "segment-damaged", message: "wrong CRC32C", retryable: true, remedy: "wait" });
  expect(error.cause.message).toBe("below");
});

test("a thread that the system refuses to start fails one step with a retryable Trouble, and the next step starts it", async () => {
  const { thread, job } = open();
  const fill = () => job.step("fill", { into: new Uint8Array(4), value: 5 });
  {
    using _refusal = spyOn(globalThis, "Worker").mockImplementation((() => {
      throw new TypeError("Failed to spawn worker thread");
    }) as never);
    const error = await fill().catch((thrown) => thrown);
    expect(error).toBeInstanceOf(Trouble);
    expect(error).toMatchObject({ code: "thread-not-started", retryable: true });
  }
  expect(thread.openSteps).toBe(0);
  expect((await fill()).own).toEqual(Uint8Array.of(5));
});

test("an instance of a class is refused before it is sent", async () => {
  await expect(shared.job.step("fill", { into: new Map() as never, value: 0 })).rejects.toThrow("plain data");
  expect(shared.thread.openSteps).toBe(0);
});

test.each([
  ["failAssertion", "the trial holds"],
  ["throwLater", "outside of a step"],
  ["end", "the job thread has ended"],
] as const)("a job thread that breaks in the step %s is reported as a bug of the whole process", async (name, text) => {
  const { job, bug } = open();
  job.step(name, undefined).catch(() => {});
  expect(String(await bug)).toContain(text);
});

test("closing a job waits for its steps, refuses later ones, and leaves the thread alone", async () => {
  using terminate = spyOn(Worker.prototype, "terminate");
  const { job, start } = open();
  const [closing, abort] = [start(), new AbortController()];
  const step = closing.step("fillAfterAbort", new Uint8Array(1), abort.signal);
  closing.close();
  await expect(closing.step("release", undefined)).rejects.toThrow("closed");
  expect(await job.step("countClosed", undefined)).toBe(0);
  abort.abort();
  expect(await step.catch((error) => error.name)).toBe("AbortError");
  expect(await job.step("countClosed", undefined)).toBe(1);
  job.close();
  expect(terminate).not.toHaveBeenCalled();
});
