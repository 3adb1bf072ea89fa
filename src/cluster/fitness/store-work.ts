/**
 * Watches whether this broker's requests to buckets succeed. Each kind of request is tracked separately, because a bucket policy, a proxy
 * or a limit may affect only some HTTP methods and keys. In contrast, `objectstore/store-watch.ts` only checks whether the store responds
 * at all.
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Progress } from "../../base/waits/progress.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import { DATA_PREFIX, LOG_PREFIX } from "../../metadata/log/keys.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { watchCall } from "../../objectstore/scheduled-store.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "../../objectstore/store-decorator.ts";
import { WAL_PREFIX } from "../../storage/wal/sides/bucket-keys.ts";

export const WORKS = ["wal", "uploads", "log", "reads"] as const;
/**
 * The kinds of object store requests that are watched: PUTs of WAL objects, of segment objects and of metadata log entries, and GETs of
 * segment objects.
 */
export type Work = (typeof WORKS)[number];

export interface StoreRequest {
  /** The object's key, relative to the cluster's prefix in the bucket. */
  readonly key: string;
  readonly bytes: number;
}

/** A period of `forMs` in which requests have failed or transferred no bytes, and none has succeeded. */
export interface Stall extends StoreRequest {
  readonly forMs: number;
  /** The last error, or undefined if the requests get no response. */
  readonly trouble: Trouble | undefined;
}

/**
 * If a failed request to the bucket is not retried within this time, requests of its kind no longer count as stalled. The time is longer
 * than any retry backoff.
 */
const GIVEN_UP_MS = 10_000;
const SLOW_FROM_MS = 1_500;
const WRITTEN: readonly (readonly [prefix: string, work: Work])[] = [
  [WAL_PREFIX, "wal"],
  [DATA_PREFIX, "uploads"],
  [LOG_PREFIX, "log"],
];

interface Begun extends StoreRequest {
  readonly progress: Progress;
}

class Outcomes {
  readonly open = new Set<Begun>();
  succeededMs = Number.NEGATIVE_INFINITY;
  failure: (StoreRequest & { readonly sinceMs: number; readonly atMs: number; readonly trouble: Trouble }) | undefined;
}

export class StoreWork {
  readonly bandwidth: Bandwidth;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #outcomes = { wal: new Outcomes(), uploads: new Outcomes(), log: new Outcomes(), reads: new Outcomes() };

  constructor({ clock, bandwidth }: { readonly clock: Pick<Clock, "monotonicMs">; readonly bandwidth: Bandwidth }) {
    this.bandwidth = bandwidth;
    this.#clock = clock;
  }

  /**
   * Wraps `store`, so that the outcomes of its requests are recorded. Every object key must begin with a cluster's folder, as its first
   * path component.
   */
  watch(store: ObjectStore): ObjectStore {
    return new WorkingStore(store, this);
  }

  findStall(work: Work): Stall | undefined {
    const nowMs = this.#clock.monotonicMs();
    const { open, succeededMs } = this.#outcomes[work];
    const failure = this.#findFailure(work, nowMs);
    // A retry that is slow but still sending bytes is not a stall. On a slow network, the retry takes as long as the failed attempt did.
    const isRetrying = failure?.trouble.retryable === true && open.values().some(({ progress }) => isSendingSlowly(progress));
    if (failure !== undefined && !isRetrying) return { ...failure, forMs: nowMs - failure.sinceMs };
    // Find the oldest request that has been sent. One that still waits in the queue has an `ageMs` of 0. It is not stalled, and must not
    // hide a sent request that is.
    const oldest = open.values().find(({ progress }) => progress.ageMs > 0);
    const forMs = Math.min(oldest?.progress.silentMs ?? 0, nowMs - succeededMs);
    return oldest !== undefined && forMs > 0 ? { key: oldest.key, bytes: oldest.bytes, forMs, trouble: undefined } : undefined;
  }

  /** Records the outcome of a request. A request that its caller aborts is ignored. */
  async track<Value>(work: Work, request: Begun, signal: AbortSignal | undefined, call: () => Promise<Value>): Promise<Value> {
    const outcomes = this.#outcomes[work];
    const { key, bytes, progress } = request;
    outcomes.failure = this.#findFailure(work, this.#clock.monotonicMs());
    outcomes.open.add(request);
    try {
      const value = await call();
      outcomes.succeededMs = this.#clock.monotonicMs();
      outcomes.failure = undefined;
      return value;
    } catch (trouble) {
      if (trouble instanceof Trouble && signal?.aborted !== true) {
        const atMs = this.#clock.monotonicMs();
        const sinceMs =
          outcomes.failure?.sinceMs ?? Math.max(atMs - (progress.hasMoved ? progress.silentMs : progress.ageMs), outcomes.succeededMs);
        outcomes.failure = { key, bytes, sinceMs, atMs, trouble };
      }
      throw trouble;
    } finally {
      outcomes.open.delete(request);
    }
  }

  #findFailure(work: Work, nowMs: number): Outcomes["failure"] {
    const { open, failure } = this.#outcomes[work];
    return failure !== undefined && (open.size > 0 || nowMs - failure.atMs < GIVEN_UP_MS) ? failure : undefined;
  }
}

function isSendingSlowly(progress: Progress): boolean {
  return progress.ageMs >= SLOW_FROM_MS && progress.silentMs < SLOW_FROM_MS / 3 && progress.hasMoved;
}

class WorkingStore extends StoreDecorator {
  readonly #work: StoreWork;

  constructor(inner: ObjectStore, work: StoreWork) {
    super(inner);
    this.#work = work;
  }

  protected override pass<Answer>(call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    const { operation, key: fullKey, bytes, options } = call;
    const key = fullKey.slice(fullKey.indexOf("/") + 1);
    const work = findWork(operation, key);
    if (work === undefined) return send();
    const progress = watchCall(this.#work.bandwidth, call, options?.priority ?? "metadata");
    return this.#work.track(work, { key, bytes, progress }, options?.signal, () => send({ progress }));
  }
}

/** Returns the watched kind that a request belongs to, if any. `key` is relative to the cluster's folder. */
function findWork(operation: StoreCall["operation"], key: string): Work | undefined {
  if (operation === "createOnce" || operation === "put") return WRITTEN.find(([prefix]) => key.startsWith(prefix))?.[1];
  return (operation === "get" || operation === "getTail") && key.startsWith(DATA_PREFIX) ? "reads" : undefined;
}
