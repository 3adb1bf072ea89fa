/**
 * Limits how many connections a listener accepts in one turn of the event loop. The others wait in the kernel's backlog, where they cost
 * nothing and no deadline of theirs has begun. That also spreads the TLS handshakes and the logins that follow (decision 0059).
 *
 * The runtime accepts until accept(2) fails. So for the rest of the turn, the listener's descriptor refers to /dev/null. A duplicate keeps
 * the socket open and in the runtime's epoll set. Stopping the listener instead would discard the keys of its TLS session tickets.
 */
import { openSync } from "node:fs";
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { tryReadFile } from "../../base/system/try-read-file.ts";
import { closeDescriptor, duplicateDescriptor, replaceDescriptor } from "../libc.ts";
import { HANDSHAKE_MS } from "../tls-sockets.ts";

/** A connection with TLS costs about 1 ms. A listener takes one in each turn, and one more for each such time that its last turn lasted. */
const TURN_MS_FOR_ONE_MORE = 4;
const MAX_GROWTH = 5;
/**
 * The runtime reads five handshake messages in a turn, the newest first, and a handshake has two. With more new connections in each turn,
 * some handshakes would wait until they time out. Those of other brokers share that queue.
 */
const MAX_HANDSHAKES = 2;
/** So many connections without TLS cost as much as one with it. */
const PLAIN_PER_HANDSHAKE = 8;
/** A listener is behind after so many long turns in a row in which it has reached its limit. It stays so while it keeps reaching it. */
const BEHIND = { afterTurns: 3, forMs: 1_000 } as const;
/** A shorter backlog would overflow while connections wait, and a client repeats a dropped attempt only after a second or more. */
const MIN_BACKLOG = 1024;

/** Whether connections can wait in a backlog of this size. The kernel shortens it to net.core.somaxconn. */
export function canPaceAccepting(backlog: number): boolean {
  return Math.min(backlog, Number(tryReadFile("/proc/sys/net/core/somaxconn") ?? backlog)) >= MIN_BACKLOG;
}

export class AcceptPace {
  readonly #clock: Clock;
  readonly #isTls: boolean;
  readonly #nothing = openSync("/dev/null", "r");
  /** Accepted in this turn. */
  #count = 0;
  #limit = 0;
  /** When the last turn with a new connection accepted its first one. */
  #beganMs = 0;
  #longFullTurns = 0;
  /** 0: it is not behind. */
  #behindUntilMs = 0;
  #liftedMs = Number.NEGATIVE_INFINITY;
  #hidden: { readonly descriptor: number; readonly duplicate: number } | undefined;

  constructor(clock: Clock, isTls: boolean) {
    this.#clock = clock;
    this.#isTls = isTls;
  }

  /** The whole backlog was accepted lately, so a handshake may time out through no fault of its client. */
  get wasLifted(): boolean {
    return this.#clock.monotonicMs() < this.#liftedMs + HANDSHAKE_MS;
  }

  /** TLS connections wait because the turns are long (`read-pace.ts`). */
  get isBehind(): boolean {
    if (this.#behindUntilMs !== 0 && this.#clock.monotonicMs() >= this.#behindUntilMs) this.#behindUntilMs = 0;
    return this.#behindUntilMs !== 0;
  }

  /** The listener with this descriptor has accepted a connection. */
  noteAccepted(descriptor: number): void {
    if (this.#count++ === 0) this.#beginTurn();
    if (this.#count < this.#limit || this.#hidden !== undefined) return;
    const duplicate = duplicateDescriptor(descriptor);
    if (duplicate < 0) return;
    if (replaceDescriptor(descriptor, this.#nothing)) this.#hidden = { descriptor, duplicate };
    else closeDescriptor(duplicate);
  }

  /**
   * Accepts the whole backlog in this turn, because clients give up in it. One by one, each client would get its handshake just before
   * its own timeout. The runtime begins with the newest connection instead.
   */
  lift(): void {
    if (this.#count++ === 0) this.#beginTurn();
    this.#limit = Number.POSITIVE_INFINITY;
    this.#liftedMs = this.#beganMs;
    this.#behindUntilMs = this.#beganMs + HANDSHAKE_MS;
  }

  /** Gives the descriptor its socket again. It must be called before the descriptor is used or the listener is stopped. */
  restore(): void {
    if (this.#hidden === undefined) return;
    const { descriptor, duplicate } = this.#hidden;
    this.#hidden = undefined;
    assert(replaceDescriptor(descriptor, duplicate), "an open descriptor can always be replaced by another open one");
    closeDescriptor(duplicate);
  }

  close(): void {
    this.restore();
    closeDescriptor(this.#nothing);
  }

  #beginTurn(): void {
    const nowMs = this.#clock.monotonicMs();
    const growth = Math.min(1 + Math.floor((nowMs - this.#beganMs) / TURN_MS_FOR_ONE_MORE), MAX_GROWTH);
    this.#limit = this.#isTls ? Math.min(growth, MAX_HANDSHAKES) : growth * PLAIN_PER_HANDSHAKE;
    this.#beganMs = nowMs;
    this.#clock.defer(() => {
      const isFull = this.#isTls && this.#count >= MAX_HANDSHAKES;
      this.#longFullTurns = isFull && growth === MAX_GROWTH ? this.#longFullTurns + 1 : 0;
      if (this.#longFullTurns >= BEHIND.afterTurns || (isFull && this.isBehind))
        this.#behindUntilMs = Math.max(this.#behindUntilMs, nowMs + BEHIND.forMs);
      this.#count = 0;
      this.restore();
    });
  }
}
