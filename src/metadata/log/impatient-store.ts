/**
 * Hedges the object store requests of the metadata log. A pooled connection may lead into a zone that has failed, and the HTTP client gives
 * up on it only after many seconds. So when a request transfers no bytes for 500 ms, it is sent again on another connection. The first
 * response is used.
 *
 * A repeated `createOnce` may find the object that the first request has created. `slot-writer.ts` recognizes that object by its nonce.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
import { Progress, whenSilent } from "../../base/waits/progress.ts";
import type { ObjectInfo, ObjectStore, PutResult, StoreCallOptions } from "../../objectstore/object-store.ts";

/**
 * If an object store request for the metadata log makes no progress, it is sent again after 500 ms. The pause grows for each further
 * duplicate, up to 2 s.
 */
const REPEAT = { firstPauseMs: 500, maxPauseMs: 2_000 };
/** A large PUT may take longer before it counts as stalled and is sent again. It gets one more millisecond for every 4,096 bytes. */
const BYTES_PER_MS = 4_096;

export class ImpatientStore {
  readonly #store: ObjectStore;
  readonly #clock: Pick<Clock, "schedule" | "monotonicMs">;

  constructor(store: ObjectStore, clock: Pick<Clock, "schedule" | "monotonicMs">) {
    this.#store = store;
    this.#clock = clock;
  }

  head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined> {
    return this.#repeat((each) => this.#store.head(key, each), options);
  }

  get(key: string, _range?: undefined, options?: StoreCallOptions): Promise<Uint8Array | undefined> {
    return this.#repeat((each) => this.#store.get(key, undefined, each), options);
  }

  createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    return this.#repeat((each) => this.#store.createOnce(key, bytes, each), options, bytes.length / BYTES_PER_MS);
  }

  /**
   * Sends an object store request (`call`), and sends duplicates for as long as it stalls. The first success is returned. The original
   * request stays open, because the store may only be slow, but each duplicate aborts the duplicate before it. The promise rejects only if
   * the original request fails.
   */
  async #repeat<Value>(call: (options: StoreCallOptions) => Promise<Value>, options: StoreCallOptions = {}, extraMs = 0): Promise<Value> {
    const progress = new Progress(this.#clock, { getSendingMs: () => extraMs, getPauseMs: () => 0 });
    const send = ({ signal }: AbortController): Promise<Value> => call({ ...options, progress, signal });
    const { promise, resolve, reject } = Promise.withResolvers<Value>();
    const first = new LinkedController(options.signal);
    let repetition: AbortController | undefined;
    let timer: Pick<TimerHandle, "cancel"> | undefined;
    const schedule = (count: number): void => {
      timer = whenSilent(this.#clock, progress, longestPauseMs(REPEAT, count) + (count > 1 ? extraMs : 0), () => {
        repetition?.abort();
        repetition = new LinkedController(options.signal);
        send(repetition).then(resolve, () => {});
        schedule(count + 1);
      });
    };
    send(first).then(resolve, reject);
    schedule(1);
    try {
      return await promise;
    } finally {
      timer?.cancel();
      if (repetition === undefined) first.unlink();
      else for (const open of [first, repetition]) open.abort();
    }
  }
}
