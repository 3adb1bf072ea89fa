/**
 * Recognizes Fetch requests that arrive again and again with the same bytes, and decodes each of them once. An idle consumer without a
 * session sends such requests. So do many consumers that follow the same partitions.
 *
 * Invariant: callers never modify a cached request. It has its own copy of the bytes, and does not refer to a connection's receive buffer.
 */
import type { Clock } from "../../base/clock.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { type FetchRequest, fetchApi } from "../../protocol/messages/fetch.ts";
import { Reader } from "../../protocol/reader.ts";

/**
 * The number of times that the same request must arrive before it is cached. If only a few consumer groups follow a busy topic, each
 * request repeats only a few times, and caching would cost more than it saves.
 */
export const REPEATS = 8;
/** The maximum size of a Fetch request that is cached. It is enough for about 120 partitions. */
const MAX_REQUEST_BYTES = 4096;
/**
 * The maximum total size of all cached requests, as encoded. Once decoded, and with its response, a request takes about 20 times as much.
 */
export const MAX_KEPT_BYTES = 2 * 1024 * 1024;
/** The interval of the cache sweep. A request is evicted if it has not arrived for one to two intervals. */
export const UNUSED_MS = 10_000;
/** The size of the hash table that counts how often each Fetch request has arrived. It must be a power of two. */
const COUNTERS = 32_768;

export interface RepeatedRequest<Kept> {
  readonly request: FetchRequest;
  readonly version: number;
  readonly namePrefix: string;
  readonly bytes: Uint8Array;
  readonly hash: number;
  isUsed: boolean;
  /** A value that the caller caches with the request. */
  kept: Kept | undefined;
}

export class RepeatedRequests<Kept> {
  readonly #clock: Clock;
  readonly #crc32c: Crc32c;
  readonly #byHash = new Map<number, RepeatedRequest<Kept>>();
  /**
   * Counts how often each request has arrived. The low bits of a request's hash select the counter. The counter holds the hash's high bits
   * plus the count. A request with other high bits takes the counter over.
   */
  readonly #counters = new Int32Array(COUNTERS);
  #last: RepeatedRequest<Kept> | undefined;
  #keptBytes = 0;
  #sweptMs = 0;

  constructor(clock: Clock, crc32c: Crc32c) {
    this.#clock = clock;
    this.#crc32c = crc32c;
  }

  get keptBytes(): number {
    return this.#keptBytes;
  }

  /** Decodes a Fetch request, or returns it from the cache. It replaces the codec's `readRequest`. */
  readonly read = (reader: Reader, version: number): FetchRequest => {
    this.#last = reader.remaining > MAX_REQUEST_BYTES ? undefined : this.#recognize(reader, version);
    if (this.#last === undefined) return fetchApi.readRequest(reader, version);
    reader.pos = reader.limit;
    return this.#last.request;
  };

  /** Returns the cache entry of `request`, or undefined if it is not cached. It works only for the request that `read` returned last. */
  find(request: FetchRequest): RepeatedRequest<Kept> | undefined {
    return this.#last?.request === request ? this.#last : undefined;
  }

  has(repeated: RepeatedRequest<Kept>): boolean {
    return this.#byHash.get(repeated.hash) === repeated;
  }

  forget(repeated: RepeatedRequest<Kept>): void {
    repeated.kept = undefined;
    if (!this.has(repeated)) return;
    this.#byHash.delete(repeated.hash);
    this.#keptBytes -= repeated.bytes.length;
  }

  #recognize(reader: Reader, version: number): RepeatedRequest<Kept> | undefined {
    const { namePrefix } = reader;
    const hash = this.#crc32c(reader.bytes, reader.pos, reader.limit) ^ version;
    const known = this.#byHash.get(hash);
    if (known?.version === version && known.namePrefix === namePrefix && isRestOf(reader, known.bytes)) {
      known.isUsed = true;
      return known;
    }
    this.#sweep();
    if (known !== undefined || !this.#count(hash) || this.#keptBytes + reader.remaining > MAX_KEPT_BYTES) return undefined;
    const bytes = copyBytes(reader.bytes.subarray(reader.pos, reader.limit));
    const request = fetchApi.readRequest(Object.assign(new Reader(bytes), { namePrefix }), version);
    const repeated = { request, version, namePrefix, bytes, hash, isUsed: true, kept: undefined };
    this.#byHash.set(hash, repeated);
    this.#keptBytes += bytes.length;
    return repeated;
  }

  /** Counts a hash, and returns true when it has arrived REPEATS times. Its count then starts again. */
  #count(hash: number): boolean {
    const [index, rest] = [hash & (COUNTERS - 1), hash & -COUNTERS];
    const counter = this.#counters[index]!;
    const count = (counter & -COUNTERS) === rest ? counter - rest + 1 : 1;
    this.#counters[index] = rest + (count % REPEATS);
    return count === REPEATS;
  }

  #sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#sweptMs < UNUSED_MS) return;
    this.#sweptMs = nowMs;
    for (const repeated of this.#byHash.values()) {
      if (repeated.isUsed) repeated.isUsed = false;
      else this.forget(repeated);
    }
  }
}

function isRestOf({ bytes, pos, remaining }: Reader, expected: Uint8Array): boolean {
  if (remaining !== expected.length) return false;
  for (let at = 0; at < remaining; at++) if (bytes[pos + at] !== expected[at]) return false;
  return true;
}
