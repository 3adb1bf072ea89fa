/** Limits concurrent requests to an object store, gives each call a deadline, tracks the server's clock, and verifies what is read. */

import type { Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import type { Progress } from "../../base/waits/progress.ts";
import { checkPrefix } from "../keys.ts";
import type { BodyParts } from "../kinds/store-kind.ts";
import type { StoreCallOptions } from "../object-store.ts";
import { Semaphore } from "../semaphore.ts";
import { type StoreTroubleCode, type StoreTroubleContext, storeTrouble } from "../troubles.ts";
import { BULK_BYTES, BulkRequests } from "./bulk-requests.ts";
import { type Checksum, PIECE_BYTES, sumInPieces, sumWhole } from "./checksums.ts";
import type { CallFailure } from "./failures.ts";
import { readBodyInto } from "./read-body.ts";
import { type Send, sendRequest } from "./send-request.ts";

export interface StoreCallsOptions extends Pick<BodyParts, "clock" | "credentialWatch" | "isForSides" | "isForTables" | "transferJobs"> {
  readonly prefix: string;
  /** Receives the Date header of each response, and the monotonic time at which the request was sent (`CheckedClock.noteStoreTime`). */
  readonly onStoreTime?: ((dateMs: number, sentMs: number) => void) | undefined;
  /** The limit of concurrent requests. Further calls wait in a FIFO queue. */
  readonly maxConcurrentRequests?: number;
  /** The timeout of a call that has no deadline of its own. */
  readonly defaultDeadlineMs?: number;
  /** Advice for operators for each error code, in the cloud vendor's terms. It replaces the general advice. */
  readonly remedies?: Partial<Record<StoreTroubleCode, string>>;
}

export interface AnswerFacts {
  readonly serverUrl: string;
  /** The server's time, from the Date header of the response. */
  readonly dateMs: number | undefined;
}

/**
 * The limits of concurrent requests for a broker's two object store clients: `first` is for the main bucket, and `sides` is for WAL
 * replicas. Together they stay below the 256 concurrent fetches that the runtime allows a process. Requests for table files are limited by
 * `table/files/request-limiter.ts`.
 */
const MAX_CONCURRENT_REQUESTS = { first: 160, sides: 56 };
/** The maximum size of a latency-critical read (`isAwaited`) that is sent from the event loop. A larger one goes to the job thread. */
const AWAITED_READ_BYTES = 1024 * 1024;
const DEFAULT_DEADLINE_MS = 30_000;

export class StoreCalls {
  /** What the store puts before each key. It is "" or ends with "/". */
  readonly keyPrefix: string;
  readonly description: string;
  /** Sends large requests from the job thread. It is undefined if every request is sent from this thread. */
  readonly bulk: BulkRequests | undefined;
  /** The server's clock minus this machine's clock, and the server's URL. Both come from the last response. */
  clockSkewMs: number | undefined;
  serverUrl: string | undefined;
  readonly #options: StoreCallsOptions;
  readonly #permits: Semaphore;
  /**
   * The latency-critical calls, each identified by its abort signal. A produce acknowledgement or the metadata log waits for such a call.
   */
  readonly #awaited = new WeakSet<AbortSignal>();
  readonly #progresses = new WeakMap<AbortSignal, Progress>();

  /**
   * Throws a `Trouble` error with the code "store-bad-prefix" if the key prefix is invalid. `describe` builds the store's description from
   * the validated prefix.
   */
  constructor(options: StoreCallsOptions, describe: (prefix: string) => string) {
    const prefix = options.isForTables === true ? options.prefix : checkPrefix(options.prefix);
    this.keyPrefix = prefix === "" ? "" : `${prefix}/`;
    this.description = describe(prefix);
    this.bulk = options.transferJobs && new BulkRequests(options.transferJobs);
    this.#options = options;
    this.#permits = new Semaphore(
      options.maxConcurrentRequests ?? MAX_CONCURRENT_REQUESTS[options.isForSides === true ? "sides" : "first"],
    );
  }

  /**
   * Must be called when a request is sent. The returned function must be called when the response arrives, even an error response. It
   * records the server's URL and clock.
   */
  readonly onSent = (): ((facts: AnswerFacts) => void) => {
    const { clock, onStoreTime } = this.#options;
    const sentMs = clock.monotonicMs();
    return ({ serverUrl, dateMs }) => {
      this.serverUrl = serverUrl;
      if (dateMs === undefined) return;
      this.clockSkewMs = dateMs - clock.wallMs();
      onStoreTime?.(dateMs, sentMs);
    };
  };

  /** Runs one call within the concurrency limit and its deadline. Rejects with the error that `classify` returns for a failure. */
  async run<Answer>(
    operation: string,
    key: string,
    options: StoreCallOptions | undefined,
    send: (signal: AbortSignal) => Promise<Answer>,
    classify: (failure: CallFailure) => unknown,
  ): Promise<Answer> {
    options?.signal?.throwIfAborted();
    const progress = options?.progress?.beginAttempt();
    const timeout = new CallTimeout(this.#options.clock, this.getDeadlineMs(options), options?.signal, undefined, progress);
    if (progress !== undefined) this.#progresses.set(timeout.signal, progress);
    if (this.#isAwaited(options)) this.#awaited.add(timeout.signal);
    let sent = false;
    try {
      if (!this.#permits.tryTake()) await this.#permits.take(timeout.signal);
      try {
        sent = true;
        return await endingWith(timeout.signal, send(timeout.signal));
      } finally {
        this.#permits.give();
      }
    } catch (error) {
      throw classify({ ...this.getContext(operation, key, ""), error, sent, timedOut: timeout.expired, aborted: timeout.aborted });
    } finally {
      timeout.dispose();
      const returned = this.bulk?.whenReturned(timeout.signal);
      if (returned !== undefined) await returned;
    }
  }

  /** Returns the tracker of transfer progress for the store call that has this abort signal, if that call has one. */
  readonly getProgress = (signal: AbortSignal): Progress | undefined => this.#progresses.get(signal);

  /** Returns whether the store call that has this abort signal is latency-critical (`StoreCallOptions.isAwaited`). */
  isAwaited(signal: AbortSignal): boolean {
    return this.#awaited.has(signal);
  }

  /** Returns whether a write is sent from the job thread. `signal` identifies the call. */
  isBulkWrite(bytes: Uint8Array, signal: AbortSignal): boolean {
    return this.#isLong(bytes) && !this.#awaited.has(signal);
  }

  /**
   * Returns whether a read is sent from the job thread (a worker thread) instead of the event loop.
   * - A ranged read of `lengthBytes` uses the job thread, unless it is latency-critical and at most 1 MiB. Only segment objects are read in
   *   ranges, hundreds at a time.
   * - A read of a whole object (`lengthBytes` is undefined) uses the job thread only for table files. Other whole objects are metadata.
   */
  isBulkRead(lengthBytes: number | undefined, signal: AbortSignal): boolean {
    if (this.bulk === undefined) return false;
    if (lengthBytes === undefined) return this.#options.isForTables === true;
    return !this.#awaited.has(signal) || lengthBytes > AWAITED_READ_BYTES;
  }

  #isLong(bytes: Uint8Array): boolean {
    return this.bulk !== undefined && bytes.length > BULK_BYTES;
  }

  #isAwaited(options: StoreCallOptions | undefined): boolean {
    return this.#options.isForSides === true || options?.isAwaited === true;
  }

  /**
   * Returns the function that sends a request: on the job thread if `isBulk`, and otherwise on this thread. The job thread reads the
   * response body into `into`.
   */
  getSend(isBulk: boolean, into?: Uint8Array): Send {
    return isBulk && this.bulk !== undefined ? this.bulk.makeSend(into) : sendRequest;
  }

  /**
   * Reads a response body, into the caller's buffer `into` if there is one, and returns the bytes. Nothing is written to `into` after
   * `signal` has aborted. The store call rejects at that moment without waiting for this method, and the buffer's owner may reuse it.
   */
  async readBody(
    key: string,
    body: ReadableStream<Uint8Array> | null | undefined,
    into: Uint8Array | undefined,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const { bytes, receivedBytes } = await readBodyInto(body, into, signal);
    if (into !== undefined && receivedBytes > into.length) this.verifyLength(key, into.length, receivedBytes);
    return bytes;
  }

  /** The checksum that a write of `bytes` carries. */
  sum(bytes: Uint8Array, checksum: Checksum, options?: StoreCallOptions): string | Promise<string> {
    if (options?.hasWrongChecksum === true) return sumWhole(Buffer.concat([bytes, Uint8Array.of(1)]), checksum);
    if (this.#isLong(bytes) && !this.#isAwaited(options)) return this.bulk!.sum(bytes, checksum);
    const isLong = bytes.length > PIECE_BYTES && checksum.isSlow === true;
    return isLong ? sumInPieces(bytes, checksum, this.#options.clock) : sumWhole(bytes, checksum);
  }

  /** Rejects if `bytes` do not have the checksum `expected`. Nothing is checked if the store has sent no checksum. */
  async verifyChecksum(key: string, bytes: Uint8Array, checksum: Checksum, expected: string | undefined): Promise<void> {
    const actual = expected === undefined ? undefined : await this.sum(bytes, checksum);
    if (actual === expected) return;
    throw this.makeTrouble("store-checksum-mismatch", "get", key, `${checksum.name} is ${actual}, the store says ${expected}`);
  }

  verifyLength(key: string, expected: number, actual: number): void {
    if (actual !== expected) throw this.makeTrouble("store-object-short", "get", key, `asked for ${expected} bytes, got ${actual}`);
  }

  /**
   * Throws unless the response to a range request begins at `start`. A response without Content-Range is the whole object, which some
   * stores send for a range that they cannot satisfy.
   */
  verifyStart(key: string, start: number, contentRange: string | undefined): void {
    if (contentRange === undefined ? start === 0 : contentRange.startsWith(`${start}-`, "bytes ".length)) return;
    const detail = `asked for the bytes from ${start}, got ${contentRange?.slice(0, 80) ?? "the whole object"}`;
    throw this.makeTrouble("store-object-short", "get", key, detail);
  }

  makeTrouble(code: StoreTroubleCode, operation: string, key: string, detail: string): Trouble {
    return storeTrouble(code, { ...this.getContext(operation, key, detail), remedy: this.#options.remedies?.[code] });
  }

  getContext(operation: string, key: string, detail: string): StoreTroubleContext {
    return { store: this.description, operation, key: key === "" ? "" : this.keyPrefix + key, detail };
  }

  getDeadlineMs(options: StoreCallOptions | undefined): number {
    return options?.deadlineMs ?? this.#options.defaultDeadlineMs ?? DEFAULT_DEADLINE_MS;
  }
}

/**
 * Returns an object's total size from a Content-Range header: 100 for "bytes 0-9/100". Without that header the response is the whole
 * object, so its length is returned.
 */
export function findObjectSize(contentRange: string | undefined, receivedBytes: number): number {
  const size = Number(/\/(\d+)$/.exec(contentRange ?? "")?.[1]);
  return Number.isSafeInteger(size) ? size : receivedBytes;
}

/**
 * Returns the result of `call`, or rejects with the signal's reason if the signal aborts first. This is needed because the vendors'
 * libraries ignore the signal while they look for credentials.
 */
export function endingWith<T>(signal: AbortSignal, call: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    // The signal belongs to this one call, so the listener need not be removed.
    if (signal.aborted) reject(signal.reason);
    else signal.addEventListener("abort", () => reject(signal.reason));
    call.then(resolve, reject);
  });
}
