/**
 * Limits how many connections a listener accepts in one turn of the event loop. The others wait in the kernel's backlog, where they cost
 * nothing and no deadline of theirs has begun. That also spreads the TLS handshakes and the logins that follow (decision 0059).
 *
 * The runtime accepts until accept(2) fails. So until it may accept again, the listener's descriptor refers to a listening socket that never
 * has a connection. There accept(2) fails with EAGAIN. After any other error, the runtime would pause the listener for about 10 ms. A
 * duplicate keeps the real socket open and in the runtime's epoll set. Stopping the listener instead would discard the keys of its TLS
 * session tickets.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { tryReadFile } from "../../base/system/try-read-file.ts";
import { closeDescriptor, duplicateDescriptor, openEmptyListener, replaceDescriptor } from "../libc.ts";
import { HANDSHAKE_MS } from "../tls-sockets.ts";

/**
 * A connection with TLS costs about 1 ms, so the next one is accepted after a turn that had nothing to do. The wait for such a turn outlasts
 * a garbage collection. If it was in vain, the loop is busy, and the following waits are short.
 */
const IDLE = { turnMs: 0.1, awaitedMs: 30, awaitedAgainMs: 4 } as const;
/** A listener without TLS takes more connections for each such time that its last turn lasted. One with TLS does after a long turn. */
const TURN_MS_FOR_ONE_MORE = 4;
const MAX_GROWTH = 5;
/**
 * The runtime reads five handshake messages in a turn, the newest first, and a handshake has two. With more new connections in each turn,
 * some handshakes would wait until they time out. Those of other brokers share that queue.
 */
const MAX_HANDSHAKES = 2;
/** So many connections without TLS cost as much as one with it. */
const PLAIN_PER_HANDSHAKE = 8;
/** A listener is backlogged after so many long turns in a row in which it has reached its limit. It stays so while it keeps reaching it. */
const BACKLOGGED = { afterTurns: 3, forMs: 1_000 } as const;
/** A shorter backlog would overflow while connections wait, and a client repeats a dropped attempt only after a second or more. */
const MIN_BACKLOG = 1024;

/** Whether connections can wait in a backlog of this size. The kernel shortens it to net.core.somaxconn. */
export function canPaceAccepting(backlog: number): boolean {
  return Math.min(backlog, Number(tryReadFile("/proc/sys/net/core/somaxconn") ?? backlog)) >= MIN_BACKLOG;
}

export class AcceptPace {
  readonly #clock: Clock;
  readonly #isTls: boolean;
  /** -1: it could not be opened, and accepting is not limited. */
  readonly #empty = openEmptyListener();
  /** Accepted in this turn. */
  #count = 0;
  #limit = 0;
  /** When the last turn with a new connection accepted its first one. */
  #beganMs = 0;
  /** The last wait for an idle turn has found one. */
  #wasIdle = true;
  #longFullTurns = 0;
  /** 0: it is not backlogged. */
  #backloggedUntilMs = 0;
  #acceptedAllMs = Number.NEGATIVE_INFINITY;
  #hidden: { readonly descriptor: number; readonly duplicate: number } | undefined;

  constructor(clock: Clock, isTls: boolean) {
    this.#clock = clock;
    this.#isTls = isTls;
  }

  /** The whole backlog was accepted lately, so a handshake may time out through no fault of its client. */
  get hasAcceptedAll(): boolean {
    return this.#clock.monotonicMs() < this.#acceptedAllMs + HANDSHAKE_MS;
  }

  /** TLS connections wait because the turns are long (`read-pace.ts`). */
  get isBacklogged(): boolean {
    if (this.#backloggedUntilMs !== 0 && this.#clock.monotonicMs() >= this.#backloggedUntilMs) this.#backloggedUntilMs = 0;
    return this.#backloggedUntilMs !== 0;
  }

  /** The listener with this descriptor has accepted a connection. `isSaturated`: turns are short only because requests wait (`read-pace.ts`). */
  noteAccepted(descriptor: number, isSaturated = false): void {
    if (this.#count++ === 0) this.#beginTurn(isSaturated);
    if (this.#count < this.#limit || this.#hidden !== undefined) return;
    const duplicate = duplicateDescriptor(descriptor);
    if (duplicate < 0) return;
    if (replaceDescriptor(descriptor, this.#empty)) this.#hidden = { descriptor, duplicate };
    else closeDescriptor(duplicate);
  }

  /**
   * Accepts the whole backlog in this turn, because clients give up in it. One by one, each client would get its handshake just before
   * its own timeout. The runtime begins with the newest connection instead.
   */
  acceptAll(): void {
    if (this.#count++ === 0) this.#beginTurn();
    this.#limit = Number.POSITIVE_INFINITY;
    this.#acceptedAllMs = this.#beganMs;
    this.#backloggedUntilMs = this.#beganMs + HANDSHAKE_MS;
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
    if (this.#empty >= 0) closeDescriptor(this.#empty);
  }

  #beginTurn(isSaturated = false): void {
    const nowMs = this.#clock.monotonicMs();
    const growth = Math.min(1 + Math.floor((nowMs - this.#beganMs) / TURN_MS_FOR_ONE_MORE), MAX_GROWTH);
    const isLong = growth === MAX_GROWTH;
    if (!this.#isTls) this.#limit = growth * PLAIN_PER_HANDSHAKE;
    else this.#limit = !this.#wasIdle && (isLong || isSaturated) ? MAX_HANDSHAKES : 1;
    this.#beganMs = nowMs;
    this.#clock.defer(() => {
      const isFull = this.#isTls && this.#count >= MAX_HANDSHAKES;
      this.#longFullTurns = isFull && isLong ? this.#longFullTurns + 1 : 0;
      if (this.#longFullTurns >= BACKLOGGED.afterTurns || (isFull && this.isBacklogged))
        this.#backloggedUntilMs = Math.max(this.#backloggedUntilMs, nowMs + BACKLOGGED.forMs);
      if (this.#isTls && !isFull) this.#endWhenIdle(nowMs + (this.#wasIdle ? IDLE.awaitedMs : IDLE.awaitedAgainMs));
      else this.#endTurn();
    });
  }

  /** The handshake comes in the next turn. Requests that arrive during it need a few turns more, and none of those gets another one. */
  #endWhenIdle(latestMs: number): void {
    const beganMs = this.#clock.monotonicMs();
    this.#wasIdle = false;
    if (beganMs >= latestMs) {
      this.#endTurn();
      return;
    }
    this.#clock.defer(() => {
      this.#wasIdle = this.#clock.monotonicMs() - beganMs < IDLE.turnMs;
      if (this.#wasIdle) this.#endTurn();
      else this.#endWhenIdle(latestMs);
    });
  }

  #endTurn(): void {
    this.#count = 0;
    this.restore();
  }
}
