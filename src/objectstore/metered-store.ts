/** Counts and times every request to the wrapped object store, by operation. It is below the retry layer, so it sees each attempt. */

import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { noteWork } from "../base/work/loop-work.ts";
import type { Counter, Histogram, Metrics } from "../telemetry/telemetry.ts";
import type { GetOptions, ObjectStore, ObjectTail, TailOptions } from "./object-store.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "./store-decorator.ts";
import { priceOfRequests, STORE_OPERATIONS, type StoreOperation, StoreUsage } from "./store-usage.ts";

const LATENCY_BUCKETS_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];

type StoreMetrics = Pick<Metrics, "counter" | "histogram" | "observedGauge">;

interface OperationMeters {
  readonly dollars: number;
  readonly requests: Counter;
  readonly seconds: Histogram;
}

export class MeteredStore extends StoreDecorator {
  readonly #clock: Clock;
  readonly #metrics: StoreMetrics;
  readonly #meters: ReadonlyMap<StoreOperation, OperationMeters>;
  readonly #usage: StoreUsage;
  readonly #dollars: Counter;
  readonly #sentBytes: Counter;
  readonly #receivedBytes: Counter;
  /** The counters of failed requests, by operation and error code. The map stays small, because the codes are a fixed set. */
  readonly #errors = new Map<string, Counter>();

  constructor(inner: ObjectStore, clock: Clock, metrics: StoreMetrics, usage = new StoreUsage()) {
    super(inner);
    this.#clock = clock;
    this.#metrics = metrics;
    this.#usage = usage;
    this.#dollars = metrics.counter(
      "weir_store_request_dollars_total",
      "Price of the object store requests in dollars, by the settings cost.write.requests, cost.read.requests and cost.zone.buckets.",
    );
    this.#sentBytes = metrics.counter("weir_store_sent_bytes_total", "Bytes of objects sent to the object store.");
    this.#receivedBytes = metrics.counter("weir_store_received_bytes_total", "Bytes of objects received from the object store.");
    metrics.observedGauge(
      "weir_store_clock_skew_seconds",
      "How far the object store's clock is ahead of this machine's, from its last response. NaN if the store sends no time.",
      () => (inner.clockSkewMs ?? Number.NaN) / 1_000,
    );
    this.#meters = new Map(
      STORE_OPERATIONS.map((operation) => [
        operation,
        { ...metersOf(metrics, operation), dollars: priceOfRequests(operation, 1, usage.prices) },
      ]),
    );
  }

  override async get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    const bytes = await super.get(key, range, options);
    this.#noteReceived(bytes?.length ?? 0);
    return bytes;
  }

  override async getTail(key: string, lengthBytes: number, options?: TailOptions): Promise<ObjectTail | undefined> {
    const tail = await super.getTail(key, lengthBytes, options);
    this.#noteReceived(tail?.bytes.length ?? 0);
    return tail;
  }

  protected override async pass<Answer>({ operation, key, bytes, options }: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    if (operation === "createOnce" || operation === "put") {
      this.#sentBytes.add(bytes);
      this.#usage.sentBytes += bytes;
    }
    const meters = this.#meters.get(operation)!;
    const startMs = this.#clock.monotonicMs();
    meters.requests.add(1);
    this.#dollars.add(meters.dollars);
    this.#usage.noteRequest(operation, key);
    try {
      return await send();
    } catch (error) {
      // A request that its caller has cancelled is not counted as an error of the store. For example, of two hedged (duplicate) requests,
      // the slower one is cancelled.
      if (options?.signal?.aborted !== true) this.#errorCounter(operation, error instanceof Trouble ? error.code : "other").add(1);
      throw error;
    } finally {
      noteWork("a response of the object store");
      meters.seconds.observe((this.#clock.monotonicMs() - startMs) / 1_000);
    }
  }

  #noteReceived(bytes: number): void {
    this.#receivedBytes.add(bytes);
    this.#usage.receivedBytes += bytes;
  }

  #errorCounter(operation: StoreOperation, code: string): Counter {
    const name = `${operation} ${code}`;
    return this.#errors.getOrInsertComputed(name, () =>
      this.#metrics.counter("weir_store_errors_total", "Failed object store requests.", { operation, code }),
    );
  }
}

function metersOf(metrics: StoreMetrics, operation: StoreOperation): Omit<OperationMeters, "dollars"> {
  return {
    requests: metrics.counter("weir_store_requests_total", "Object store requests, each attempt counted.", { operation }),
    seconds: metrics.histogram("weir_store_request_seconds", "Duration of object store requests.", LATENCY_BUCKETS_SECONDS, { operation }),
  };
}
