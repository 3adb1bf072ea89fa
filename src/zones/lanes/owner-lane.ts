/**
 * Receives, at the leader, the requests that a zone proxy relays for one client connection (a lane). Their temporary objects are read in
 * parallel, but requests are admitted in order. One that cannot be admitted ends the lane, so that no later one takes its place.
 */
import { AssertionFailure, assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/trouble.ts";
import type { MemoryBudget, MemoryLease } from "../../storage/cache/memory-budget.ts";
import type { ParcelReader } from "../parcels/parcel-reader.ts";
import type { LentBytes, RelayBuffers } from "../relay-buffers.ts";
import type { AskMessage, LaneClient, LaneContent, LaneRequest } from "./lane-messages.ts";

/** Serves the requests of one lane. */
export interface LaneHandler {
  /** The next request begins when `admitted` resolves. A rejected `answer` ends the lane. `body` is reused once `answer` has settled. */
  begin(request: LaneRequest, body: Uint8Array): { readonly admitted: Promise<unknown> | undefined; readonly answer: Promise<Uint8Array> };
  endWait(): void;
}

/** `ended` aborts with the lane. */
export type OpenLaneHandler = (client: LaneClient, ended: AbortSignal) => LaneHandler;

export interface OwnerLaneOptions {
  readonly parcels: Pick<ParcelReader, "read">;
  /**
   * The memory budget for bodies that were read from parcels, held until their response. It is separate from the relay's budget, because
   * two brokers could otherwise wait for each other.
   */
  readonly incoming: MemoryBudget;
  readonly buffers: RelayBuffers;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

export class OwnerLane {
  readonly #options: OwnerLaneOptions;
  readonly #send: (content: LaneContent) => void;
  readonly #onEnded: () => void;
  readonly #ending = new AbortController();
  readonly #handler: LaneHandler;
  /** The requests that wait for a body that could not be read from its parcel, by request number. */
  readonly #wanted = new Map<number, PromiseWithResolvers<Uint8Array>>();
  /** Resolves when every request so far has been admitted. */
  #queueTail: Promise<unknown> = Promise.resolve();
  #nextNumber = 0;
  #begunCount = 0;

  constructor(
    open: (ended: AbortSignal) => LaneHandler,
    send: (content: LaneContent) => void,
    onEnded: () => void,
    options: OwnerLaneOptions,
  ) {
    this.#options = options;
    this.#send = send;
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
      const { admitted, answer } = this.#handler.begin({ ...message, leftMs }, body);
      Promise.resolve(admitted).then(onAdmitted, () => {});
      const bytes = await answer;
      if (!signal.aborted) this.#send({ type: "answer", number: message.number, bytes });
    } finally {
      memory?.giveBack();
      lease?.release();
    }
  }

  #want(number: number): Promise<Uint8Array> {
    this.#ending.signal.throwIfAborted();
    const wanted = Promise.withResolvers<Uint8Array>();
    this.#wanted.set(number, wanted);
    this.#send({ type: "want", number });
    return wanted.promise;
  }

  #fail(error: unknown): void {
    if (error instanceof AssertionFailure) this.#options.onBug(error);
    if (this.#ending.signal.aborted) return;
    this.#send({ type: "end", reason: messageOf(error) });
    this.end();
  }
}
