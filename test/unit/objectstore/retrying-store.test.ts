/** What is repeated and what is not; faults that are the same for the same seed; metering; the probe against stores that lie. */
import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { Progress } from "../../../src/base/waits/progress.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { MeteredStore } from "../../../src/objectstore/metered-store.ts";
import type { PutResult, StoreCallOptions, TailOptions } from "../../../src/objectstore/object-store.ts";
import { probeConditionalWrites } from "../../../src/objectstore/probe-store.ts";
import { RetryBudget } from "../../../src/objectstore/retry-budget.ts";
import { DEFAULT_RETRY_POLICY, RetryingStore } from "../../../src/objectstore/retrying-store.ts";
import { WatchedStore } from "../../../src/objectstore/store-watch.ts";
import { storeTrouble } from "../../../src/objectstore/troubles.ts";
import type { Metrics } from "../../../src/telemetry/telemetry.ts";
import { FaultyStore, NO_FAULTS } from "../../support/faulty-store.ts";
import { drive } from "../controller/cluster-harness.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";

type Code = Parameters<typeof storeTrouble>[0];

/** Answers the given troubles first, then works. */
class ScriptedStore extends MemoryStore {
  calls = 0;
  troubles: Code[] = [];

  #next(): void {
    this.calls++;
    const code = this.troubles.shift();
    if (code !== undefined) throw storeTrouble(code, { store: "scripted", operation: "test", key: "a", detail: "as told" });
  }

  override async createOnce(key: string, bytes: Uint8Array): Promise<PutResult> {
    this.#next();
    return super.createOnce(key, bytes);
  }

  override async get(key: string, range?: { start: number; end: number }): Promise<Uint8Array | undefined> {
    this.#next();
    return super.get(key, range);
  }
}

function newWorld(troubles: Code[]) {
  const clock = new ManualClock();
  const inner = new ScriptedStore(clock);
  inner.troubles = troubles;
  return { clock, inner, store: new RetryingStore(inner, clock, new SeededRandom(1)) };
}

const X = Buffer.from("x");

describe("retrying store", () => {
  test("repeats a create after outcomes that certainly left nothing", async () => {
    const { clock, inner, store } = newWorld(["store-unavailable", "store-conflict", "store-full"]);
    expect(await drive(clock, store.createOnce("a", X))).toEqual({ outcome: "created" });
    expect(inner.calls).toBe(4);
  });

  test("never repeats a create after an unknown outcome", async () => {
    for (const code of ["store-outcome-unknown", "store-timeout"] as const) {
      const { clock, inner, store } = newWorld([code]);
      await expect(drive(clock, store.createOnce("a", X))).rejects.toMatchObject({ code });
      expect(inner.calls).toBe(1);
    }
  });

  test("repeats a read after anything retryable, and nothing that is not", async () => {
    const patient = newWorld(["store-unavailable", "store-timeout", "store-checksum-mismatch", "store-outcome-unknown"]);
    expect(await drive(patient.clock, patient.store.get("a"))).toBeUndefined();
    expect(patient.inner.calls).toBe(5);
    const denied = newWorld(["store-access-denied"]);
    await expect(drive(denied.clock, denied.store.get("a"))).rejects.toMatchObject({ code: "store-access-denied" });
    expect(denied.inner.calls).toBe(1);
  });

  test("gives up after its attempts, at its deadline, and when told to", async () => {
    const endless = () => Array.from({ length: 100 }, (): Code => "store-unavailable");
    const spent = newWorld(endless());
    await expect(drive(spent.clock, spent.store.get("a"))).rejects.toMatchObject({ code: "store-unavailable" });
    expect(spent.inner.calls).toBe(6);
    const late = newWorld(endless());
    await expect(drive(late.clock, late.store.get("a", undefined, { deadlineMs: 1 }), 1)).rejects.toBeInstanceOf(Trouble);
    expect(late.inner.calls).toBeLessThan(3);
    const stopped = newWorld(endless());
    const controller = new AbortController();
    const call = stopped.store.get("a", undefined, { signal: controller.signal });
    controller.abort(new Error("stopped"));
    await expect(drive(stopped.clock, call)).rejects.toThrow("stopped");
  });
});

describe("faulty store", () => {
  test("does the same for the same seed", async () => {
    const run = async (seed: number): Promise<string> => {
      const clock = new ManualClock();
      const rates = { ...NO_FAULTS, maxLatencyMs: 10, unavailable: 0.2, conflict: 0.1, lostReply: 0.2, delayed: 0.1, duplicate: 0.1 };
      const store = new FaultyStore(new MemoryStore(clock), clock, new SeededRandom(seed), rates);
      const seen: string[] = [];
      for (let index = 0; index < 60; index++) {
        const key = `k${index % 20}`;
        seen.push(
          await drive(
            clock,
            store.createOnce(key, X).then(
              ({ outcome }) => outcome,
              (error: Trouble) => error.code,
            ),
          ),
        );
      }
      return `${seen.join(" ")} ${clock.monotonicMs()}`;
    };
    expect(await run(4)).toBe(await run(4));
    expect(await run(4)).not.toBe(await run(5));
  });
});

describe("metered store", () => {
  test("counts requests, bytes and errors by operation", async () => {
    const clock = new ManualClock();
    const counts = new Map<string, number>();
    const metrics: Metrics = {
      ...NO_METRICS,
      counter: (name, _help, labels = {}) => ({
        add: (value) => {
          const id = [name, ...Object.values(labels)].join(" ");
          counts.set(id, (counts.get(id) ?? 0) + value);
        },
      }),
    };
    const inner = new ScriptedStore(clock);
    const store = new MeteredStore(inner, clock, metrics);
    await store.createOnce("a", Buffer.from("12345"));
    await store.get("a");
    inner.troubles = ["store-unavailable"];
    await expect(store.get("a")).rejects.toBeInstanceOf(Trouble);
    expect(Object.fromEntries(counts)).toEqual({
      weir_store_sent_bytes_total: 5,
      weir_store_received_bytes_total: 5,
      weir_store_request_dollars_total: expect.closeTo(0.0000058, 9),
      "weir_store_requests_total createOnce": 1,
      "weir_store_requests_total get": 2,
      "weir_store_errors_total get store-unavailable": 1,
    });
  });
});

describe("the probe of conditional writes", () => {
  const refused = { code: "store-no-conditional-writes", retryable: false };

  test("refuses a store that overwrites, and one that says it created again", async () => {
    const clock = new ManualClock();
    class Overwriting extends MemoryStore {
      override async createOnce(key: string, bytes: Uint8Array): Promise<PutResult> {
        await this.put(key, bytes);
        return { outcome: "created" };
      }
    }
    class Forgetful extends MemoryStore {
      override async createOnce(key: string, bytes: Uint8Array): Promise<PutResult> {
        await super.createOnce(key, bytes);
        return { outcome: "created" };
      }
    }
    for (const store of [new Overwriting(clock), new Forgetful(clock)]) {
      await expect(probeConditionalWrites(store, new SeededRandom(1))).rejects.toMatchObject(refused);
      expect((await store.list("probe/")).objects).toEqual([]);
    }
  });

  test("is not confused by a first answer that was lost", async () => {
    const { clock, inner } = newWorld(["store-outcome-unknown"]);
    await drive(clock, probeConditionalWrites(inner, new SeededRandom(1)));
  });
});

test("the size that a caller knows reaches the body with each attempt to read a tail", async () => {
  const clock = new ManualClock();
  const seen: unknown[] = [];
  const body = new (class extends MemoryStore {
    override async getTail(key: string, lengthBytes: number, options?: TailOptions) {
      if (seen.push(options?.objectBytes) === 1) throw storeTrouble("store-unavailable", { store: "", operation: "", key, detail: "" });
      return super.getTail(key, lengthBytes);
    }
  })(clock);
  await body.put("a", new Uint8Array(9));
  const store = new RetryingStore(new MeteredStore(body, clock, NO_METRICS), clock, new SeededRandom(1));
  expect(await drive(clock, store.getTail("a", 4, { objectBytes: 9 }))).toEqual({ bytes: new Uint8Array(4), sizeBytes: 9 });
  expect(seen).toEqual([9, 9]);
});

test("a read that hangs is sent again after 4 s, unless the store has been slow", async () => {
  const clock = new ManualClock();
  const deadlinesMs: (number | undefined)[] = [];
  let takesMs = 10;
  class TimedStore extends MemoryStore {
    override async get(_key: string, _range?: unknown, options?: StoreCallOptions): Promise<undefined> {
      deadlinesMs.push(options?.deadlineMs);
      await clock.sleep(takesMs);
    }
  }
  const store = new RetryingStore(new TimedStore(clock), clock, new SeededRandom(1));
  for (takesMs of [10, 3_000, 3_000]) await drive(clock, store.get("a", undefined, { progress: new Progress(clock) }));
  expect({ afterQuick: deadlinesMs[1], afterSlow: deadlinesMs[2] }).toEqual({ afterQuick: 4_000, afterSlow: 15_000 });
});

test("an upload is given up after 4 s only if one of a similar size has been quick", async () => {
  const clock = new ManualClock();
  let deadlineMs: number | undefined;
  class NotingStore extends MemoryStore {
    override async createOnce(_key: string, _bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
      deadlineMs = options?.deadlineMs;
      return { outcome: "created" };
    }
  }
  const store = new RetryingStore(new NotingStore(clock), clock, new SeededRandom(1));
  const upload = async (mebibytes: number): Promise<number | undefined> => {
    await store.createOnce("a", new Uint8Array(mebibytes * 1024 ** 2), { priority: "uploads", progress: new Progress(clock) });
    return deadlineMs;
  };
  const deadlinesMs = { first: await upload(1), similar: await upload(1), larger: await upload(3) };
  expect(deadlinesMs).toEqual({ first: 19_000, similar: 4_000, larger: 27_000 });
});

test("many reads that are given up early because the store has become slow are no outage, and all succeed", async () => {
  const [clock, logger] = [new ManualClock(), new RecordingLogger()];
  let takesMs = 10;
  class SlowStore extends MemoryStore {
    override async get(key: string, _range?: unknown, options?: StoreCallOptions): Promise<undefined> {
      await clock.sleep(Math.min(takesMs, options!.deadlineMs!));
      if (takesMs > options!.deadlineMs!) throw storeTrouble("store-timeout", { store: "slow", operation: "get", key, detail: "late" });
    }
  }
  const watched = new WatchedStore(new SlowStore(clock), clock, logger, NO_METRICS);
  const store = new RetryingStore(watched, clock, new SeededRandom(1), DEFAULT_RETRY_POLICY, { budget: new RetryBudget() });
  const read = () => store.get("a", undefined, { progress: new Progress(clock) });
  await drive(clock, read());
  takesMs = 5_000;
  const settled = Promise.allSettled(Array.from({ length: 64 }, read));
  for (let ms = 0; ms < 40_000; ms += 250) await clock.advance(250);
  const failedCount = (await settled).filter(({ status }) => status === "rejected").length;
  expect({ failedCount, logged: logger.names() }).toEqual({ failedCount: 0, logged: [] });
});
