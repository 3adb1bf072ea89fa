/**
 * Runs the long poll of a Fetch request that arrives again and again with the same bytes (`repeated-requests.ts`). All such requests get
 * one cached `SharedResponse`. If that response does not apply, before or after the wait, the request is served in the ordinary way.
 */
import { type FetchRequest, type FetchResponse, fetchApi } from "../../protocol/messages/fetch.ts";
import type { Counter } from "../../telemetry/telemetry.ts";
import { hasClosed, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { RecordCounts } from "../topics/record-counts.ts";
import { type FetchTarget, releaseRead, tryReadTargets } from "./fetch-read.ts";
import { mayHaveDuplicates } from "./fetch-sessions.ts";
import { listTargets } from "./fetch-targets.ts";
import type { FetchWaitServices } from "./fetch-wait.ts";
import { type RepeatedRequest, RepeatedRequests } from "./repeated-requests.ts";
import { SharedResponse, writeResponse } from "./shared-response.ts";

type Services = FetchWaitServices & Pick<ApiServices, "metrics" | "quotas" | "storage">;

/**
 * The maximum number of cached Fetch responses that contain records. Only the newest are kept, because their consumers move on to other
 * offsets.
 */
const RESPONSES_WITH_RECORDS = 64;

export type RepeatedFetch = RepeatedRequest<SharedResponse>;

export interface RepeatedFetchesOptions {
  readonly services: Services;
  readonly counts: RecordCounts;
  readonly bytesOut: Counter;
  /** Serves a request without a shared response. `waitedMs` is the part of its maximum wait that has already passed. */
  serve(request: FetchRequest, context: RequestContext, targets: FetchTarget[], waitedMs: number): Promise<FetchResponse | undefined>;
}

type Resolve = (answer: FetchResponse | undefined | Promise<FetchResponse | undefined>) => void;

/**
 * The state of one Fetch request during its long poll. It is a small object and not a suspended async function, which would take much more
 * memory. That matters because thousands of waiting requests survive each garbage collection.
 */
class Poll {
  readonly #owner: RepeatedFetches;
  readonly repeated: RepeatedFetch;
  readonly context: RequestContext;
  readonly maxBytes: number;
  readonly beganMs: number;
  readonly resolve: Resolve;
  /** The response that the request would have received when its last wait began. */
  awaited: SharedResponse | undefined;

  constructor(
    owner: RepeatedFetches,
    repeated: RepeatedFetch,
    context: RequestContext,
    maxBytes: number,
    beganMs: number,
    resolve: Resolve,
  ) {
    this.#owner = owner;
    this.repeated = repeated;
    this.context = context;
    this.maxBytes = maxBytes;
    this.beganMs = beganMs;
    this.resolve = resolve;
  }

  resume(): void {
    this.awaited?.logs.follow();
    try {
      this.#owner.check(this);
    } catch (error) {
      this.resolve(Promise.reject(error));
    }
  }
}

export class RepeatedFetches {
  /** The Fetch codec for the handler to use. It caches decoded requests and encoded responses that repeat. */
  readonly api: typeof fetchApi;
  readonly requests: RepeatedRequests<SharedResponse>;
  readonly #options: RepeatedFetchesOptions;
  readonly #withRecords: RepeatedFetch[] = [];
  readonly #shared: Counter;

  constructor(options: RepeatedFetchesOptions) {
    const { clock, crc32c, metrics } = options.services;
    this.#options = options;
    this.requests = new RepeatedRequests(clock, crc32c);
    this.api = { ...fetchApi, readRequest: this.requests.read, writeResponse };
    this.#shared = metrics.counter("weir_fetch_shared_responses_total", "Fetch responses that were encoded once for equal requests.");
  }

  /**
   * Serves a repeated Fetch request, with a shared response if possible. The request must neither use nor create a fetch session.
   * `maxBytes` is the limit for this client.
   */
  serve(repeated: RepeatedFetch, context: RequestContext, maxBytes: number): Promise<FetchResponse | undefined> {
    const beganMs = this.#options.services.clock.monotonicMs();
    return new Promise((resolve) => this.check(new Poll(this, repeated, context, maxBytes, beganMs, resolve), beganMs));
  }

  /** Responds to a Fetch request, or makes it wait for more records. It is public only so that `Poll` can call it after a wait. */
  check(poll: Poll, nowMs = this.#options.services.clock.monotonicMs()): void {
    const { repeated, context, beganMs, awaited } = poll;
    if (this.#tryShare(poll, nowMs)) return;
    // Reuse the partition list from the read before the wait, because it remembers the topic name for each topic id. If the topic was
    // deleted during the wait, its name decides which error the client gets.
    const targets = awaited?.copyTargets() ?? listTargets(repeated.request);
    poll.resolve(hasClosed(context.connection) ? undefined : this.#options.serve(repeated.request, context, targets, nowMs - beganMs));
  }

  #tryShare(poll: Poll, nowMs: number): boolean {
    const { services, counts, bytesOut } = this.#options;
    const { waiters, fencing } = services;
    const { repeated, context, maxBytes } = poll;
    const stopWaiting = context.stopWaiting ?? context.connection.closed;
    const response = this.#findResponse(repeated, context, maxBytes, nowMs);
    if (response === undefined || response.recordsBytes > maxBytes || stopWaiting.aborted || waiters.isDraining) return false;
    const { logs, recordsBytes } = response;
    const missingBytes = Math.min(repeated.request.minBytes, maxBytes) - recordsBytes;
    const deadlineMs = poll.beganMs + repeated.request.maxWaitMs;
    if (missingBytes > 0 && nowMs < deadlineMs) {
      poll.awaited = response;
      waiters.add([logs], missingBytes, deadlineMs, stopWaiting, logs.isReadCommitted, poll);
      logs.follow();
      return true;
    }
    if (recordsBytes === 0 && fencing?.hasLease() === false) return false;
    services.storage.admission.catchUp.noteResponse(context.connection, recordsBytes, undefined);
    bytesOut.add(recordsBytes);
    this.#shared.add(1);
    poll.resolve(response.deliver(services, counts, context));
    return true;
  }

  #findResponse(repeated: RepeatedFetch, context: RequestContext, maxBytes: number, nowMs: number): SharedResponse | undefined {
    const { services } = this.#options;
    if (repeated.kept?.isValid(services, context, nowMs) === true) return repeated.kept;
    if (!this.requests.has(repeated)) return undefined;
    const { request, version, namePrefix } = repeated;
    const targets = listTargets(request);
    const isReadCommitted = request.isolationLevel === 1;
    const options = { context, usesTopicIds: version >= 13, isReadCommitted, maxBytes };
    const read = mayHaveDuplicates(targets) ? undefined : tryReadTargets(services, targets, options);
    const response = read && SharedResponse.tryMake(read, options, namePrefix, nowMs);
    if (read !== undefined) releaseRead(read);
    repeated.kept = response;
    if (response === undefined) this.requests.forget(repeated);
    else if (response.recordsBytes > 0 && this.#withRecords.push(repeated) > RESPONSES_WITH_RECORDS)
      this.requests.forget(this.#withRecords.shift()!);
    return response;
  }
}
