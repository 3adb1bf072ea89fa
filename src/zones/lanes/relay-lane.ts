/**
 * Sends, at a zone proxy, the requests of one client connection to one leader (a lane). They keep their order, whichever of their temporary
 * objects is stored first. No request is sent twice.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { PARCEL_DEADLINE_MS, type ParcelPlace } from "../parcels/parcel-place.ts";
import type { LaneContent, LaneRequest } from "./lane-messages.ts";

export interface Ask extends Omit<LaneRequest, "groups"> {
  readonly body: Uint8Array;
  /** The place in a parcel where the body will be stored. Without a place, the body is sent over the connection. */
  readonly place?: Promise<ParcelPlace | undefined> | undefined;
  /** Called just before the request is sent, to check whether it should still be sent. */
  readonly isStillWanted?: () => boolean;
  /** Called if the body was sent over the connection. */
  readonly onSentDirectly?: () => void;
  /** Called in the event-loop iteration in which the lane ends without a response, before a later request can open another lane. */
  readonly onLaneEnded?: (isSent: boolean) => void;
}

/** "not-sent": the owner has certainly not acted on it. "unknown": it may have, and the lane has ended. */
export type AskOutcome = Uint8Array | "not-sent" | "unknown";

export type LaneEnd = "client" | "link" | "owner" | "timeout";

/** What a lane needs of the stream that carries it. */
export interface LaneCarrier {
  /** Resolves when the stream is open, or when it is known that it will not be. */
  readonly whenSettled: Promise<void>;
  send(content: LaneContent): void;
  /** `overdueSinceMs` is the send time of the request to which the leader has not responded. */
  ended(why: LaneEnd, overdueSinceMs?: number): void;
}

interface Sent {
  readonly ask: Ask;
  readonly resolve: (outcome: AskOutcome) => void;
  readonly timer: TimerHandle;
}

/** The time to wait for a response beyond the request's own timeout. The leader may wait for a parcel, and then for the bytes. */
const ANSWER_MARGIN_MS = 3 * PARCEL_DEADLINE_MS;

export class RelayLane {
  /** The client's groups. A re-authentication may change them. */
  groups: readonly string[] | undefined;
  readonly #carrier: LaneCarrier;
  readonly #clock: Clock;
  readonly #sent = new Map<number, Sent>();
  /** The requests without a response, whether they were sent or not. */
  readonly #open = new Set<Ask>();
  /** Resolves when every request so far has been sent or given up. */
  #queueTail: Promise<unknown>;
  #sentGroups: readonly string[] | undefined;
  #nextNumber = 0;
  #isClientGone = false;
  #endReason: string | undefined;

  constructor(carrier: LaneCarrier, clock: Clock) {
    this.#carrier = carrier;
    this.#clock = clock;
    this.#queueTail = carrier.whenSettled;
  }

  /** Undefined while the lane is open. */
  get endReason(): string | undefined {
    return this.#endReason;
  }

  async ask(ask: Ask): Promise<AskOutcome> {
    const dueMs = this.#clock.monotonicMs() + ask.leftMs;
    const { promise, resolve } = Promise.withResolvers<AskOutcome>();
    const { groups } = this;
    this.#open.add(ask);
    const sending = Promise.all([ask.place, this.#queueTail]).then(([place]) => this.#send(ask, groups, place, dueMs, resolve));
    this.#queueTail = sending;
    await sending;
    const outcome = await promise;
    this.#open.delete(ask);
    this.#endIfUnused();
    return outcome;
  }

  /** Makes the Fetch that waits at the leader return now. */
  endWait(): void {
    this.#queueTail = this.#queueTail.then(() => {
      if (this.#sent.size > 0) this.#carrier.send({ type: "hurry" });
    });
  }

  /** Records that the client has disconnected. Its requests are still forwarded, because with acks=0 it closes without waiting. */
  noteClientGone(): void {
    this.#isClientGone = true;
    this.endWait();
    this.#endIfUnused();
  }

  answered(number: number, bytes: Uint8Array): void {
    const sent = this.#sent.get(number);
    this.#sent.delete(number);
    sent?.timer.cancel();
    sent?.resolve(bytes);
  }

  sendBody(number: number): void {
    const ask = this.#sent.get(number)?.ask;
    if (ask === undefined) return;
    this.#carrier.send({ type: "bytes", number, bytes: ask.body });
    ask.onSentDirectly?.();
  }

  end(why: LaneEnd, reason: string, overdueSinceMs?: number): void {
    if (this.#endReason !== undefined) return;
    this.#endReason = reason;
    const sent = new Set(this.#sent.values().map(({ ask }) => ask));
    for (const ask of this.#open) ask.onLaneEnded?.(sent.has(ask));
    for (const { resolve, timer } of this.#sent.values()) {
      timer.cancel();
      resolve("unknown");
    }
    this.#sent.clear();
    if (why === "client" || why === "timeout") this.#carrier.send({ type: "end", reason: why });
    this.#carrier.ended(why, overdueSinceMs);
  }

  #send(
    ask: Ask,
    groups: RelayLane["groups"],
    place: ParcelPlace | undefined,
    dueMs: number,
    resolve: (outcome: AskOutcome) => void,
  ): void {
    if (this.#endReason !== undefined || ask.isStillWanted?.() === false) {
      resolve("not-sent");
      return;
    }
    const { apiKey, apiVersion, head, body } = ask;
    const number = this.#nextNumber++;
    const sentMs = this.#clock.monotonicMs();
    const leftMs = Math.max(0, Math.ceil(dueMs - sentMs));
    const waitMs = leftMs + ANSWER_MARGIN_MS;
    const timer = this.#clock.schedule(waitMs, () => this.end("timeout", `it has not responded within ${waitMs} ms`, sentMs));
    this.#sent.set(number, { ask, resolve, timer });
    const change = groups === this.#sentGroups ? undefined : { groups: groups ?? [] };
    this.#sentGroups = groups;
    this.#carrier.send({ type: "ask", number, apiKey, apiVersion, leftMs, head, body: place ?? body, ...change });
    if (place === undefined) ask.onSentDirectly?.();
  }

  #endIfUnused(): void {
    if (this.#isClientGone && this.#open.size === 0) this.end("client", "the client's connection was closed");
  }
}
