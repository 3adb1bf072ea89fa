import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import {
  GRACE_MS,
  RETRY_PAUSE_MS,
  RunningOpenings,
  SILENT_MS,
  SLOW_FAILURE_MS,
} from "../../../../src/partition/opening/running-openings.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const FAILURE = new Trouble({ code: "store-unavailable", message: "the store is unavailable", retryable: true });
const idOf = (partition: number) => ({ topicId: "t", partition });

function start() {
  const clock = new ManualClock();
  const attempts: PromiseWithResolvers<string>[] = [];
  const bucket = { progress: 0 };
  const openings = new RunningOpenings<string>({
    clock,
    open: () => attempts[attempts.push(Promise.withResolvers()) - 1]!.promise,
    getProgress: () => bucket.progress,
    onFailure: () => {},
  });
  const watch = (promise: Promise<string>) => {
    const seen = { outcome: "waits" };
    promise.catch((error: Trouble) => error.code).then((outcome) => Object.assign(seen, { outcome }));
    return seen;
  };
  const ask = (partition: number) => watch(openings.joinForClient(idOf(partition)));
  const fail = async (partition: number): Promise<void> => {
    watch(openings.join(idOf(partition)));
    await clock.advance(SLOW_FAILURE_MS);
    attempts.at(-1)!.reject(FAILURE);
    await clock.settle();
  };
  return { clock, attempts, bucket, openings, watch, ask, fail };
}

test("a client waits for minutes while any opening makes progress", async () => {
  const { clock, attempts, bucket, ask } = start();
  const client = ask(0);
  for (let read = 0; read < 40; read++) {
    await clock.advance(SILENT_MS - 1_000);
    bucket.progress += 1;
  }
  attempts[0]!.resolve("open");
  await clock.settle();
  expect({ outcome: client.outcome, timers: clock.timerCount }).toEqual({ outcome: "open", timers: 0 });
});

test("silence ends a client's wait once, its retries do not wait, and the opening goes on", async () => {
  const { clock, attempts, openings, ask, watch } = start();
  const [client, coordinator] = [ask(0), watch(openings.join(idOf(0)))];
  await clock.advance(SILENT_MS - 1);
  expect({ outcome: client.outcome, promising: openings.promisingCount }).toEqual({ outcome: "waits", promising: 1 });
  await clock.advance(1);
  expect({ outcome: client.outcome, promising: openings.promisingCount }).toEqual({ outcome: "partition-not-open", promising: 0 });
  const retry = ask(0);
  await clock.settle();
  expect({ retry: retry.outcome, coordinator: coordinator.outcome }).toEqual({ retry: "partition-not-open", coordinator: "waits" });
  attempts[0]!.resolve("open");
  await clock.settle();
  expect({ coordinator: coordinator.outcome, attempts: attempts.length }).toEqual({ coordinator: "open", attempts: 1 });
});

test("during known silence another partition gets only the grace time, and after progress the full time again", async () => {
  const { clock, bucket, ask } = start();
  ask(0);
  await clock.advance(SILENT_MS);
  const second = ask(1);
  await clock.advance(GRACE_MS - 1);
  expect(second.outcome).toBe("waits");
  await clock.advance(1);
  expect(second.outcome).toBe("partition-not-open");
  bucket.progress += 1;
  const third = ask(2);
  await clock.advance(SILENT_MS - 1);
  expect(third.outcome).toBe("waits");
});

test("a standstill of the process is not taken for silence", async () => {
  const { clock, ask } = start();
  const client = ask(0);
  clock.standStill(10 * SILENT_MS);
  await clock.advance(1_000);
  expect(client.outcome).toBe("waits");
});

test("after a failure a client waits only for the grace time, although other reads are answered", async () => {
  const { clock, bucket, ask, fail } = start();
  await fail(0);
  const [retry, other] = [ask(0), ask(1)];
  bucket.progress += 1;
  await clock.advance(GRACE_MS);
  expect({ retry: retry.outcome, other: other.outcome }).toEqual({ retry: "store-unavailable", other: "waits" });
});

test("after two slow failures clients cause no attempt during a pause", async () => {
  const { clock, attempts, ask, fail } = start();
  await fail(0);
  await fail(0);
  const early = ask(0);
  await clock.settle();
  await clock.advance(RETRY_PAUSE_MS);
  expect({ outcome: early.outcome, attempts: attempts.length }).toEqual({ outcome: "store-unavailable", attempts: 2 });
  const late = ask(0);
  attempts[2]!.resolve("open");
  await clock.settle();
  expect(late.outcome).toBe("open");
});

test("the failures of a partition that has left do not count when it returns", async () => {
  const { clock, openings, ask, fail } = start();
  await fail(0);
  await fail(0);
  openings.forget(idOf(0));
  const client = ask(0);
  await clock.advance(2 * GRACE_MS);
  expect(client.outcome).toBe("waits");
});
