/**
 * Limits how many connections a listener accepts in one event-loop iteration. The rest wait in the kernel's backlog, where they cost
 * nothing and the broker's timeouts have not started. This also spreads TLS handshakes and logins over time (decision 0059).
 *
 * The runtime keeps accepting until accept(2) fails. So when the limit is reached, the listener's file descriptor is redirected to a dummy
 * listening socket that never has a connection. On that socket accept(2) fails with EAGAIN, the only error after which the runtime does not
 * pause the listener for about 10 ms. A duplicate descriptor keeps the real socket open and in the runtime's epoll set. Simply stopping the
 * listener would discard the keys of its TLS session tickets.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { tryReadFile } from "../../base/system/try-read-file.ts";
import { closeDescriptor, duplicateDescriptor, openEmptyListener, replaceDescriptor } from "../libc.ts";
import { HANDSHAKE_MS } from "../tls-sockets.ts";

/**
 * Accepting a TLS connection costs about 1 ms of CPU, so the next one is accepted only after an idle event-loop iteration. An iteration is
 * idle if it is shorter than `iterationMs`. The listener waits for one for up to `awaitedMs`, which is longer than a garbage collection. If
 * that wait times out, the event loop is busy, and the following waits last only `awaitedAgainMs`.
 */
const IDLE = { iterationMs: 0.1, awaitedMs: 30, awaitedAgainMs: 4 } as const;
/**
 * The longer an event-loop iteration has taken, the more connections a listener may accept in the next one. A plaintext listener accepts 8
 * more for each 4 ms, up to 8 times `MAX_GROWTH`. A TLS listener accepts 1. It accepts 2 only when a plaintext listener would be at its
 * maximum.
 */
const ITERATION_MS_FOR_ONE_MORE = 4;
const MAX_GROWTH = 5;
/**
 * The maximum number of new TLS connections in an event-loop iteration. The runtime reads only five handshake messages in an iteration,
 * newest first, and each handshake needs two. With more new connections, older handshakes would starve until they time out, including those
 * of other brokers.
 */
const MAX_HANDSHAKES = 2;
/** The number of plaintext connections that cost as much as one TLS connection. */
const PLAIN_PER_HANDSHAKE = 8;
/**
 * Defines when a TLS listener is backlogged, meaning that the event loop is too slow to accept the waiting connections. The state begins
 * after `afterIterations` long iterations in a row in which the listener hit its accept limit. It ends `forMs` after the listener last hit
 * that limit.
 */
const BACKLOGGED = { afterIterations: 3, forMs: 1_000 } as const;
/**
 * The smallest listen backlog with which accepting is limited. A shorter one would overflow while connections wait, and a client retries a
 * dropped attempt only after a second or more.
 */
const MIN_BACKLOG = 1024;

/** Whether connections can wait in a backlog of this size. The kernel shortens it to net.core.somaxconn. */
export function canLimitAccepting(backlog: number): boolean {
  return Math.min(backlog, Number(tryReadFile("/proc/sys/net/core/somaxconn") ?? backlog)) >= MIN_BACKLOG;
}

export class AcceptLimiter {
  readonly #clock: Clock;
  readonly #isTls: boolean;
  /**
   * The file descriptor of the dummy listening socket, which never has a connection. It is -1 if that could not be opened, and then
   * accepting is not limited.
   */
  readonly #empty = openEmptyListener();
  /** The number of connections accepted in this event-loop iteration. */
  #count = 0;
  #limit = 0;
  /** The time at which the latest burst of accepts began. A burst is all accepts of one event-loop iteration. */
  #beganMs = 0;
  /** True if the last wait for an idle event-loop iteration found one. */
  #wasIdle = true;
  #longFullIterations = 0;
  /**
   * The monotonic time until which connections are assumed to wait in the listen backlog because the event loop is slow. It is 0 if they
   * are not.
   */
  #backloggedUntilMs = 0;
  #hidden: { readonly descriptor: number; readonly duplicate: number } | undefined;

  constructor(clock: Clock, isTls: boolean) {
    this.#clock = clock;
    this.#isTls = isTls;
  }

  /** True if TLS connections wait because event-loop iterations are long (`read-limiter.ts`). */
  get isBacklogged(): boolean {
    if (this.#backloggedUntilMs !== 0 && this.#clock.monotonicMs() >= this.#backloggedUntilMs) this.#backloggedUntilMs = 0;
    return this.#backloggedUntilMs !== 0;
  }

  /**
   * Counts a connection that the listener with this descriptor has accepted. `isSaturated` is true if the broker is overloaded, and its
   * event-loop iterations are short only because `read-limiter.ts` delays requests. A TLS connection that was closed before its
   * handshake is not served, and costs as little as one without TLS.
   */
  noteAccepted(descriptor: number, isSaturated = false, isServed = true): void {
    if (this.#count === 0) this.#beginIteration(isSaturated);
    this.#count += isServed ? 1 : 1 / PLAIN_PER_HANDSHAKE;
    if (this.#count < this.#limit || this.#hidden !== undefined) return;
    const duplicate = duplicateDescriptor(descriptor);
    if (duplicate < 0) return;
    if (replaceDescriptor(descriptor, this.#empty)) this.#hidden = { descriptor, duplicate };
    else closeDescriptor(duplicate);
  }

  /**
   * Accepts all waiting connections in this event-loop iteration, without a limit. Call it when clients are timing out in the listen
   * backlog. Accepting them one by one would give each client its handshake only just before its timeout. Once all are accepted, the
   * runtime does the newest connection's handshake first.
   */
  acceptAll(): void {
    if (this.#count++ === 0) this.#beginIteration();
    this.#limit = Number.POSITIVE_INFINITY;
    this.#backloggedUntilMs = this.#beganMs + HANDSHAKE_MS;
  }

  /**
   * Makes the listener's file descriptor refer to the real listening socket again, if it was redirected to the dummy socket to pause
   * accepting. Call it before the descriptor is used or the listener is stopped.
   */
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

  #beginIteration(isSaturated = false): void {
    const nowMs = this.#clock.monotonicMs();
    const growth = Math.min(1 + Math.floor((nowMs - this.#beganMs) / ITERATION_MS_FOR_ONE_MORE), MAX_GROWTH);
    const isLong = growth === MAX_GROWTH;
    if (!this.#isTls) this.#limit = growth * PLAIN_PER_HANDSHAKE;
    else this.#limit = !this.#wasIdle && (isLong || isSaturated) ? MAX_HANDSHAKES : 1;
    this.#beganMs = nowMs;
    this.#clock.defer(() => {
      const isFull = this.#isTls && this.#count >= MAX_HANDSHAKES;
      this.#longFullIterations = isFull && isLong ? this.#longFullIterations + 1 : 0;
      if (this.#longFullIterations >= BACKLOGGED.afterIterations || (isFull && this.isBacklogged))
        this.#backloggedUntilMs = Math.max(this.#backloggedUntilMs, nowMs + BACKLOGGED.forMs);
      if (this.#isTls && !isFull) this.#endWhenIdle(nowMs + (this.#wasIdle ? IDLE.awaitedMs : IDLE.awaitedAgainMs));
      else this.#endIteration();
    });
  }

  /**
   * Resumes accepting connections after an idle event-loop iteration, or at `latestMs`. The pause leaves time for the new connection's TLS
   * handshake, and then for the requests that arrived during it. Another handshake would delay those requests further.
   */
  #endWhenIdle(latestMs: number): void {
    const beganMs = this.#clock.monotonicMs();
    this.#wasIdle = false;
    if (beganMs >= latestMs) {
      this.#endIteration();
      return;
    }
    this.#clock.defer(() => {
      this.#wasIdle = this.#clock.monotonicMs() - beganMs < IDLE.iterationMs;
      if (this.#wasIdle) this.#endIteration();
      else this.#endWhenIdle(latestMs);
    });
  }

  #endIteration(): void {
    this.#count = 0;
    this.restore();
  }
}
