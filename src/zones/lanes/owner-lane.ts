/**
 * Receives, at the leader, the requests that a relay forwards for one client connection (a lane). Their bodies are read from the object
 * store in parallel, but the requests are started in order. If one cannot be started, the lane ends, so that no later request overtakes it.
 */
import { AssertionFailure, assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/trouble.ts";
import type { MemoryBudget, MemoryLease } from "../../storage/cache/memory-budget.ts";
import type { ParcelReader } from "../parcels/parcel-reader.ts";
import type { LentBytes, RelayBuffers } from "../relay-buffers.ts";
import type { AskMessage, LaneClient, LaneContent, LaneRequest } from "./lane-messages.ts";
import type { BatchSpan, PackedAnswer } from "./repeated-batches.ts";

/** A response that has record batches. Those that the relay has received before are not sent again. */
export interface RecordsAnswer {
  readonly bytes: Uint8Array;
  readonly batches: readonly BatchSpan[];
  /** Is released when the socket has taken the response. */
  readonly lease?: MemoryLease | undefined;
}

/** The relay at the other end of a lane. */
export interface LaneRelay {
  readonly nodeId: number;
  /** Limits the fetched records that wait for that relay's stream, where they take memory and delay other responses. */
  readonly room: MemoryBudget;
}

export interface ArrivedRequest extends LaneRequest {
  /** False if the body has come over the lane. */
  readonly isFromParcel: boolean;
}

/** Serves, at the leader, the requests that a relay forwards for one client connection. */
export interface LaneHandler {
  /**
   * Starts a relayed request. The connection's next request starts when the returned `admitted` resolves. If the returned `answer` rejects,
   * the relayed connection ends. The memory of `body` is reused once `answer` has settled.
   */
  begin(
    request: ArrivedRequest,
    body: Uint8Array,
  ): { readonly admitted: Promise<unknown> | undefined; readonly answer: Promise<Uint8Array | RecordsAnswer> };
  endWait(): void;
}

/** Creates the request handler for one relayed client connection (lane). `ended` aborts when that lane ends. */
export type OpenLaneHandler = (client: LaneClient, ended: AbortSignal, relay: LaneRelay) => LaneHandler;

/** The stream that carries a lane. */
export interface LaneOutlet {
  send(content: LaneContent): void;
  pack(answer: RecordsAnswer): PackedAnswer;
  /** Calls `listener` when the socket has taken all that was sent. */
  afterSent(listener: () => void): void;
}

export interface OwnerLaneOptions {
  readonly parcels: Pick<ParcelReader, "read">;
  /**
   * The leader's memory budget for request bodies that it has read from the object store. They are held until the response. It is separate
   * from this broker's budget as a relay, because two brokers that relay to each other could otherwise deadlock.
   */
  readonly incoming: MemoryBudget;
  readonly buffers: RelayBuffers;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

export class OwnerLane {
  readonly #options: OwnerLaneOptions;
  readonly #outlet: LaneOutlet;
  readonly #onEnded: () => void;
  readonly #ending = new AbortController();
  readonly #handler: LaneHandler;
  /**
   * The relayed requests whose body the leader could not read from the object store, by request number. Each waits for the relay to
   * send the body directly.
   */
  readonly #wanted = new Map<number, PromiseWithResolvers<Uint8Array>>();
  /** Resolves when all earlier requests of this relayed client connection have been started, so that the next one may start. */
  #queueTail: Promise<unknown> = Promise.resolve();
  #nextNumber = 0;
  #begunCount = 0;

  constructor(open: (ended: AbortSignal) => LaneHandler, outlet: LaneOutlet, onEnded: () => void, options: OwnerLaneOptions) {
    this.#options = options;
    this.#outlet = outlet;
    this.#onEnded = onEnded;
    this.#handler = open(this.#ending.signal);
  }

  ask(message: AskMessage): void {
    if (message.number !== this.#nextNumber++) {
      this.#fail(new Error(`request ${message.number} is out of order`));
      return;
    }
    const admission = Promise.withResolvers<void>();
    const queueTail = this.#queueTail;
    this.#queueTail = admission.promise;
    this.#serve(message, queueTail, admission.resolve)
      .catch((error: unknown) => this.#fail(error))
      .finally(admission.resolve);
  }

  takeBody(number: number, bytes: Uint8Array): void {
    this.#wanted.get(number)?.resolve(bytes);
    this.#wanted.delete(number);
  }

  endWait(): void {
    this.#queueTail = this.#queueTail.then(() => this.#handler.endWait());
  }

  end(): void {
    this.#ending.abort(new Error("the relayed connection has ended"));
    for (const { reject } of this.#wanted.values()) reject(this.#ending.signal.reason);
    this.#wanted.clear();
    this.#onEnded();
  }

  async #serve(message: AskMessage, queueTail: Promise<unknown>, onAdmitted: () => void): Promise<void> {
    const { incoming, parcels, buffers, clock } = this.#options;
    const { signal } = this.#ending;
    const dueMs = clock.monotonicMs() + message.leftMs;
    let { body } = message;
    let lease: MemoryLease | undefined;
    let memory: LentBytes | undefined;
    try {
      if (!(body instanceof Uint8Array)) {
        lease = await incoming.acquire(body.sizeBytes, signal);
        memory = buffers.take(body.sizeBytes);
        body = (await parcels.read(body, memory.bytes)) ? memory.bytes : await this.#want(message.number);
      }
      await queueTail;
      signal.throwIfAborted();
      assert(message.number === this.#begunCount++, "a request of a lane begins out of turn", message.number);
      const leftMs = Math.floor(dueMs - clock.monotonicMs());
      const { admitted, answer } = this.#handler.begin({ ...message, leftMs, isFromParcel: body === memory?.bytes }, body);
      Promise.resolve(admitted).then(onAdmitted, () => {});
      const response = await answer;
      this.#answer(message.number, response instanceof Uint8Array ? { bytes: response, batches: [] } : response);
    } finally {
      memory?.giveBack();
      lease?.release();
    }
  }

  #answer(number: number, answer: RecordsAnswer): void {
    const [outlet, { bytes, batches, lease }] = [this.#outlet, answer];
    if (!this.#ending.signal.aborted)
      outlet.send(batches.length === 0 ? { type: "answer", number, bytes } : { type: "packed", number, ...outlet.pack(answer) });
    if (lease !== undefined) outlet.afterSent(() => lease.release());
  }

  #want(number: number): Promise<Uint8Array> {
    this.#ending.signal.throwIfAborted();
    const wanted = Promise.withResolvers<Uint8Array>();
    this.#wanted.set(number, wanted);
    this.#outlet.send({ type: "want", number });
    return wanted.promise;
  }

  #fail(error: unknown): void {
    if (error instanceof AssertionFailure) this.#options.onBug(error);
    if (this.#ending.signal.aborted) return;
    this.#outlet.send({ type: "end", reason: messageOf(error) });
    this.end();
  }
}
