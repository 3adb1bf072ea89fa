/**
 * A lane is a relay's path from one client connection to one leader. This file forwards a lane's requests. Their bodies travel with
 * them, or through parcels. The requests keep the client's order, even if a later body is ready first. No request is sent twice.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { PARCEL_DEADLINE_MS, type ParcelPlace } from "../parcels/parcel-place.ts";
import type { LaneContent, LaneRequest } from "./lane-messages.ts";

export interface Ask extends Omit<LaneRequest, "groups"> {
  readonly body: Uint8Array;
  /**
   * Resolves to the body's location in a temporary object (parcel) once that is stored. Without a location, the body is sent directly over
   * the connection to the leader.
   */
  readonly place?: Promise<ParcelPlace | undefined> | undefined;
  /** True if the client sends the request again when it gets no response. */
  readonly isRepeated?: boolean;
  /** Called just before the request is sent, to check whether it should still be sent. */
  readonly isStillWanted?: () => boolean;
  /**
   * Called if the request's body was sent to the leader over the network, which is cross-zone traffic, instead of through the object store.
   */
  readonly onSentDirectly?: () => void;
  /**
   * Called if the relayed connection (lane) ends before this request has a response. The call is synchronous, so it comes before a later
   * request can open a new lane.
   */
  readonly onLaneEnded?: () => void;
}

/**
 * The result of a forwarded request: the leader's response, or "not-sent" if the leader has certainly not processed it. "unknown" means
 * that the relayed connection (lane) ended after the request was sent, so the leader may have processed it.
 */
export type AskOutcome = Uint8Array | "not-sent" | "unknown";

export type LaneEnd = "client" | "link" | "owner" | "timeout";

/** A relay's connection to a leader. This interface is what one relayed client connection (a lane) needs of it. */
export interface LaneCarrier {
  /** Resolves when the connection to the leader is open, or when opening it has failed. */
  readonly whenSettled: Promise<void>;
  send(content: LaneContent): void;
  /**
   * Called when the relayed client connection (lane) ends. After a timeout, `overdueSinceMs` is the send time of the unanswered request.
   */
  ended(why: LaneEnd, overdueSinceMs?: number): void;
}

interface Sent {
  readonly ask: Ask;
  readonly resolve: (outcome: AskOutcome) => void;
  readonly timer: TimerHandle;
}

/**
 * How long a relay waits for the leader's response beyond the request's own timeout. The margin allows for the worst case: the
 * leader's read of the body from the object store times out, and the relay then has to send the body directly.
 */
const ANSWER_MARGIN_MS = 3 * PARCEL_DEADLINE_MS;

export class RelayLane {
  /** The authorization groups of the client's user. A re-authentication may change them. */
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

  /** Why the relaying of this client connection to the leader has ended, or undefined while it is still open. */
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

  /** Tells the leader to respond now to a Fetch that is waiting there for records. */
  endWait(): void {
    this.#queueTail = this.#queueTail.then(() => {
      if (this.#sent.size > 0) this.#carrier.send({ type: "wake" });
    });
  }

  /**
   * Records that the client has disconnected. Its pending requests are still forwarded to the leader, because a producer with acks=0
   * disconnects without waiting for them. But if the client repeats one of them, they all end, so that none is stored behind newer records.
   */
  noteClientGone(): void {
    this.#isClientGone = true;
    if (this.#open.values().some(({ isRepeated }) => isRepeated)) this.end("client", "the client's connection was closed");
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
    for (const ask of this.#open) ask.onLaneEnded?.();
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
