/**
 * Keeps the requests of one connection in order. They take effect one after the other, and their responses are sent in that order. Only
 * their waits for durable writes overlap (decision 0066).
 *
 * | Handler                  | It begins when                              | The next request may begin when |
 * | ------------------------ | ------------------------------------------- | ------------------------------- |
 * | serial                   | all earlier requests are answered           | it is answered                  |
 * | serial with `mayOverlap` | the previous request is applied or admitted | it is applied, or else answered |
 * | pipelined (Produce)      | the previous request is applied or admitted | it is admitted                  |
 *
 * For example, a client sends commits of the offsets 10, 20 and 30, and then an OffsetFetch. The commits are appended in this order and
 * share a write. The OffsetFetch begins when all three are answered, and returns 30.
 *
 * Invariant: of the requests that have begun, only the last one can still be unapplied.
 *
 * A Fetch does not wait for records while a FindCoordinator is queued behind it. The reason is librdkafka, which sends both on one
 * connection. After a failed commit, it sends FindCoordinator, and retries the commit after 100 ms. If a long poll of 500 ms delays the
 * coordinator's address, the retry fails inside the client, which starts over. It sends no heartbeats in this loop, so its session can
 * expire.
 */

import type { ConnectionView, RequestContext } from "../api/handler.ts";
import { FREE_WORK_BYTES, type WorkAccount } from "../api/work-memory.ts";
import { PlainSignal, type Signal } from "../base/waits/plain-signal.ts";
import { type FetchRequest, fetchApi } from "../protocol/messages/fetch.ts";
import { findCoordinatorApi } from "../protocol/messages/find-coordinator.ts";
import type { Output } from "../protocol/writer.ts";
import type { Dispatcher, Rejection, RoutedRequest } from "./dispatcher.ts";
import { awaitsAcknowledgement, hasLastingEffect } from "./lasting-effects.ts";
import type { MemoryLease } from "./memory-gate.ts";
import { releasePiece } from "./output-queue.ts";

interface Entry {
  request: RoutedRequest | Rejection;
  readonly lease: MemoryLease;
  /** The account of its work memory, which lasts until the response is handed to the connection. It stays if `request` is replaced. */
  readonly account: WorkAccount;
  state: "waiting" | "running" | "answered";
  /** The encoded response, or undefined if none is sent. */
  output: Output | undefined;
}

export interface RequestQueueEvents {
  /** Returns why the request is not allowed now, for example because the client must authenticate first. */
  findRefusal(request: RoutedRequest): Rejection | undefined;
  /**
   * Returns whether a Produce that gets a response may begin. If not, the queue asks again after the next response, or after `goOn`. The call
   * closes the queue if the client has given the request up. `isNext` says that all earlier requests are answered.
   */
  mayProduce(request: RoutedRequest, isNext: boolean): boolean;
  /** Sends a response. The calls are in request order. */
  send(output: Output): void;
  /** Ends the connection because of a rejected request. All earlier responses have been sent. */
  rejected(rejection: Rejection): void;
  /** Ends the connection because a handler has failed. After `finish`, the later requests go on instead. */
  failed(request: RoutedRequest, error: unknown): void;
  /** Called when a request has left the queue, or no longer blocks later ones, so that the connection may read more requests. */
  shortened(): void;
}

export class RequestQueue {
  readonly #dispatcher: Dispatcher;
  readonly #view: ConnectionView;
  readonly #events: RequestQueueEvents;
  readonly #entries: Entry[] = [];
  /** The index of the first queued request that has not begun. */
  #nextToBegin = 0;
  /**
   * The running request that has not taken effect yet and has no response. No later request begins while this field is set. A Produce
   * request is never stored here. It blocks later requests through `#isAdmissionPending` instead.
   */
  #unapplied: Entry | undefined;
  #isAdmissionPending = false;
  #isHeldBack = false;
  #isClosed = false;
  #isFinishing = false;
  #isDecoding = false;
  #isAdvancing = false;
  /** The signal that ends the long poll of a Fetch early. The connection's fetches share it until it has fired. */
  #stopWaiting: PlainSignal | undefined;

  constructor(dispatcher: Dispatcher, view: ConnectionView, events: RequestQueueEvents) {
    this.#dispatcher = dispatcher;
    this.#view = view;
    this.#events = events;
  }

  get length(): number {
    return this.#entries.length;
  }

  /** True if a request has not begun. */
  get hasWaiting(): boolean {
    return this.#entries.length > this.#nextToBegin;
  }

  /** True if a request is queued behind a Produce that waits, for example for room in the WAL. */
  get isHeldUp(): boolean {
    return (this.#isAdmissionPending || this.#isHeldBack) && this.hasWaiting;
  }

  /**
   * True while a request runs that may delete this connection's own user, such as AlterUserScramCredentials. No other request of the
   * connection runs then.
   */
  get mayEndOwnLogin(): boolean {
    const request = this.#unapplied?.request;
    return request?.kind === "routed" && request.handler.kind === "serial" && request.handler.mayEndOwnLogin === true;
  }

  /** True if a request with a lasting effect has not begun, or if it is a Produce without its response. Other requests finish by themselves. */
  get hasEffectsLeft(): boolean {
    return this.#entries.some(({ request, state }) => {
      if (request.kind === "rejected" || state === "answered" || !hasLastingEffect(request)) return false;
      return state === "waiting" || this.#isDecoding || request.handler.kind === "pipelined";
    });
  }

  /** True if a request has work memory, and does not wait for more. */
  get holdsWorkMemory(): boolean {
    const { work } = this.#dispatcher;
    return this.#entries.some(({ account }) => account.heldBytes > 0) && !this.#entries.some(({ account }) => work.isWaiting(account));
  }

  hasRunning(test: (request: RoutedRequest) => boolean): boolean {
    return this.#entries.some(({ request, state }) => state === "running" && request.kind === "routed" && test(request));
  }

  /** Goes on after `mayProduce` has returned false. */
  goOn(): void {
    this.#advance();
    if (!this.#isClosed) this.#events.shortened();
  }

  /** Goes on without a client. No response is sent any more, and only requests with a lasting effect begin. */
  finish(): void {
    this.#isFinishing = true;
    this.endLongPoll();
  }

  /** Queues a request. `lease` is its reservation of request memory, which is released when the request is done. */
  add(request: RoutedRequest | Rejection, lease: MemoryLease): void {
    if (this.#isClosed) {
      lease.release();
      return;
    }
    this.#entries.push({
      request,
      lease,
      account: request.kind === "routed" ? request : { heldBytes: 0 },
      state: "waiting",
      output: undefined,
    });
    if (isFindCoordinator(request)) this.endLongPoll();
    this.#advance();
  }

  /** Closes the queue, so that no request begins and no response is sent any more. Running requests release their memory when they end. */
  close(): void {
    this.#isClosed = true;
    this.endLongPoll();
    for (const entry of this.#entries) {
      if (entry.state === "waiting") entry.lease.release();
      else if (entry.state === "answered") for (const piece of entry.output?.pieces ?? []) releasePiece(piece);
      if (entry.state !== "running") this.#dispatcher.work.release(entry.account);
    }
    this.#entries.length = 0;
    this.#nextToBegin = 0;
  }

  /** Drops the requests that have not begun. The others still get their responses, and a Fetch gets it now. */
  dropWaiting(): void {
    this.endLongPoll();
    for (const entry of this.#entries.splice(this.#nextToBegin)) this.#release(entry);
  }

  #release({ lease, account }: Entry): void {
    lease.release();
    this.#dispatcher.work.release(account);
  }

  endLongPoll(): void {
    this.#stopWaiting?.abort();
    this.#stopWaiting = undefined;
  }

  /** Returns the signal that ends the long poll of a Fetch that begins now. */
  #getStopWaiting(): Signal {
    if (this.#entries.length > 1 && this.#entries.some(({ request }) => isFindCoordinator(request))) return AbortSignal.abort();
    this.#stopWaiting ??= new PlainSignal();
    return this.#stopWaiting;
  }

  #advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    try {
      let isChanged = true;
      while (isChanged && !this.#isClosed) isChanged = this.#emitAnswered() || this.#beginNext();
    } finally {
      this.#isAdvancing = false;
    }
  }

  #emitAnswered(): boolean {
    const head = this.#entries[0];
    if (head?.state !== "answered") return false;
    this.#entries.shift();
    this.#nextToBegin--;
    if (this.#isFinishing) for (const piece of head.output?.pieces ?? []) releasePiece(piece);
    else if (head.output !== undefined) this.#events.send(head.output);
    this.#dispatcher.work.release(head.account);
    if (!this.#isClosed) this.#events.shortened();
    return true;
  }

  #beginNext(): boolean {
    const entry = this.#entries[this.#nextToBegin];
    if (entry === undefined || this.#unapplied !== undefined || this.#isAdmissionPending) return false;
    const { request } = entry;
    const isAlone = this.#nextToBegin === 0;
    if (request.kind === "rejected") {
      if (isAlone) this.#events.rejected(request);
      return false;
    }
    const { handler } = request;
    const isSerial = handler.kind === "serial";
    const mayOverlap = isSerial && handler.mayOverlap === true;
    if ((isSerial && !mayOverlap && !isAlone) || this.#dispatcher.work.isWaiting(request)) return false;
    const isLarge = this.#dispatcher.isLarge(request);
    const rejection = this.#events.findRefusal(request) ?? (isLarge ? undefined : this.#dispatcher.decode(request, this.#view));
    if (rejection !== undefined) {
      entry.request = rejection;
      if (isAlone) this.#events.rejected(rejection);
      return false;
    }
    if (request.costBytes > FREE_WORK_BYTES && !this.#tryCharge(request)) return false;
    this.#isHeldBack = !isSerial && awaitsAcknowledgement(request) && !this.#events.mayProduce(request, isAlone);
    if (this.#isHeldBack) return false;
    this.#nextToBegin++;
    if (this.#isFinishing && !hasLastingEffect(request)) {
      entry.state = "answered";
      entry.lease.release();
      return true;
    }
    entry.state = "running";
    if (isSerial) this.#unapplied = entry;
    const isFetch = handler.api.key === fetchApi.key;
    if (isFetch) this.#view.rack = (request.message as FetchRequest).rackId;
    const onApplied = mayOverlap ? () => this.#applied(entry) : undefined;
    const context = this.#dispatcher.contextOf(request, this.#view, isFetch ? this.#getStopWaiting() : undefined, onApplied);
    if (isLarge) this.#beginLarge(entry, request, context).catch((error: unknown) => this.#failed(entry, request, error));
    else this.#begin(entry, request, context);
    return true;
  }

  /** Charges a decoded request's items. If it must wait for that memory, it is decoded again afterwards. */
  #tryCharge(request: RoutedRequest): boolean {
    const wait = this.#dispatcher.work.grow(request, request.costBytes);
    if (wait === undefined) return true;
    request.message = undefined;
    void wait.then(() => this.goOn());
    return false;
  }

  /**
   * Decodes a large request in time slices, and then begins it. Only requests with a serial handler are decoded like this, so no later
   * request begins meanwhile.
   */
  async #beginLarge(entry: Entry, request: RoutedRequest, context: RequestContext): Promise<void> {
    this.#isDecoding = true;
    const rejection = await this.#dispatcher.decodeInSlices(request, context);
    this.#isDecoding = false;
    if (this.#isClosed) this.#release(entry);
    else if (rejection === undefined) this.#begin(entry, request, context);
    else {
      entry.request = rejection;
      entry.state = "waiting";
      this.#nextToBegin--;
      this.#unapplied = undefined;
      this.#advance();
    }
  }

  #begin(entry: Entry, request: RoutedRequest, context: RequestContext): void {
    const { handler, message } = request;
    try {
      if (handler.kind === "serial") {
        const answer = handler.handle(message, context);
        if (answer instanceof Promise) this.#await(entry, request, context, answer);
        else this.#answered(entry, request, context, answer);
        return;
      }
      const { admitted, answer } = handler.begin(message, context);
      if (admitted !== undefined) {
        this.#isAdmissionPending = true;
        admitted.then(this.#admitted, this.#admitted);
      }
      this.#await(entry, request, context, answer);
    } catch (error) {
      this.#failed(entry, request, error);
    }
  }

  /**
   * Notes that a request has taken effect, so that the next one may begin. The next one begins in a microtask, because the handler that
   * calls this is still running.
   */
  #applied(entry: Entry): void {
    if (this.#unapplied !== entry) return;
    this.#unapplied = undefined;
    if (!this.#isAdvancing && this.#entries.length > this.#nextToBegin) void Promise.resolve().then(() => this.#advance());
  }

  readonly #admitted = (): void => {
    const wasHeldUp = this.isHeldUp;
    this.#isAdmissionPending = false;
    this.#advance();
    if (wasHeldUp && !this.#isClosed) this.#events.shortened();
  };

  #await(entry: Entry, request: RoutedRequest, context: RequestContext, answer: Promise<unknown>): void {
    const fail = (error: unknown): void => this.#failed(entry, request, error);
    answer.then((response) => {
      try {
        this.#answered(entry, request, context, response);
      } catch (error) {
        fail(error);
      }
    }, fail);
  }

  #answered(entry: Entry, request: RoutedRequest, context: RequestContext, response: unknown): void {
    const output = response === undefined ? undefined : this.#dispatcher.encode(request, response, context);
    if (output instanceof Promise) {
      this.#await(entry, request, context, output);
      return;
    }
    this.#dispatcher.recordAnswered(request, response, this.#view, this.#entries.length);
    // The released memory may let the connection add its next request, which advances the queue. This one must still be running then.
    entry.lease.release();
    entry.state = "answered";
    if (this.#isClosed) {
      for (const piece of output?.pieces ?? []) releasePiece(piece);
      this.#dispatcher.work.release(request);
      return;
    }
    entry.output = output;
    if (this.#unapplied === entry) this.#unapplied = undefined;
    this.#advance();
  }

  #failed(entry: Entry, request: RoutedRequest, error: unknown): void {
    if (entry.state === "running") entry.lease.release();
    entry.state = "answered";
    this.#dispatcher.work.release(request);
    if (!this.#isClosed) this.#events.failed(request, error);
    if (!this.#isFinishing) return;
    if (this.#unapplied === entry) this.#unapplied = undefined;
    this.#advance();
  }
}

function isFindCoordinator(request: RoutedRequest | Rejection): boolean {
  return request.kind === "routed" && request.handler.api.key === findCoordinatorApi.key;
}
