/**
 * Sends a slow object store request of the metadata log again on another connection. A pooled connection may lead into a zone that has
 * died, and the client gives it up only after many seconds. So a request whose bytes have stopped moving is sent again on another
 * connection, and the first answer counts.
 *
 * A repeated `createOnce` may meet the object of the first request. `slot-writer.ts` recognizes it by its nonce.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { Progress, whenSilent } from "../../base/network/progress.ts";
import type { ObjectInfo, ObjectStore, PutResult, StoreCallOptions } from "../../objectstore/object-store.ts";

/** The pause before each repetition. */
const REPEAT = { firstPauseMs: 500, maxPauseMs: 2_000 };
/** A large slot gets a millisecond more for so many bytes. */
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

  /** The first request stays open, because the store may only be slow, and only its failure ends the call. One repetition is open. */
  async #repeat<Value>(call: (options: StoreCallOptions) => Promise<Value>, options: StoreCallOptions = {}, extraMs = 0): Promise<Value> {
    const progress = new Progress(this.#clock, { getSendingMs: () => extraMs, getPauseMs: () => 0 });
    const send = (abort: AbortController): Promise<Value> =>
      call({ ...options, progress, signal: options.signal === undefined ? abort.signal : AbortSignal.any([options.signal, abort.signal]) });
    const { promise, resolve, reject } = Promise.withResolvers<Value>();
    const first = new AbortController();
    let repetition: AbortController | undefined;
    let timer: Pick<TimerHandle, "cancel"> | undefined;
    const schedule = (count: number): void => {
      timer = whenSilent(this.#clock, progress, longestPauseMs(REPEAT, count) + (count > 1 ? extraMs : 0), () => {
        repetition?.abort();
        repetition = new AbortController();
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
      if (repetition !== undefined) for (const open of [first, repetition]) open.abort();
    }
  }
}
