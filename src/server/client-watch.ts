/**
 * Finds out whether the client of a connection is still there, while the broker does not read its socket. A paused socket reports no close.
 *
 * The kernel knows of a close that has arrived. But a close can also be stuck in the client's kernel, behind bytes for which this side has
 * no room. That kernel answers the next byte with a reset. So after a long silence, a Produce is *probed*: the first byte of its response is
 * sent ahead, and the request begins only when that byte is acknowledged. It is the highest byte of the response's size, which is 0.
 */
import { longestPauseMs } from "../base/backoff.ts";
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { PeerState, TransportConnection } from "../base/transport.ts";
import { GIVEN_UP_MS } from "./lasting-effects.ts";

const NEVER = Number.POSITIVE_INFINITY;
const POLLS = { firstPauseMs: 1, maxPauseMs: 1_000 };
/** A silence may end with a timeout, which reaches the client just before it gives up too. So the first probe alone proves little. */
const PROBES = 2;

export class ClientWatch {
  readonly #transport: Pick<TransportConnection, "readPeer">;
  readonly #clock: Clock;
  readonly #onProbed: () => void;
  /** Since when the broker has been behind the client's requests. A break in the pauses ends that only if it spans two sweeps. */
  #behindMs = NEVER;
  /** Since when the broker has been behind, and has sent no response. */
  #silentMs = NEVER;
  #wasPaused = false;
  #hasLeft = false;
  #owedProbes = 0;
  #hasProbed = false;
  #probe: TimerHandle | undefined;
  #probeSentMs = 0;

  /** `onProbed` is called when a probe has shown whether the client is there. */
  constructor(transport: Pick<TransportConnection, "readPeer">, clock: Clock, onProbed: () => void) {
    this.#transport = transport;
    this.#clock = clock;
    this.#onProbed = onProbed;
  }

  /** True once the client is known to have closed the connection. Its last bytes may still be unread. */
  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  /** True if a probe is overdue. The client's machine may be lost, which the kernel reports only after about 15 minutes. */
  get isUnreachable(): boolean {
    return this.#probe !== undefined && this.#clock.monotonicMs() - this.#probeSentMs >= GIVEN_UP_MS;
  }

  /** The monotonic time from which a request that is read now may have waited in the socket. It is infinite if none has. */
  get behindMs(): number {
    return this.#behindMs;
  }

  /** Notes that the socket has not been read since `sinceMs`. */
  notePaused(sinceMs: number): void {
    this.#wasPaused = true;
    this.#silentMs = Math.min(this.#silentMs, sinceMs);
    this.#behindMs = Math.min(this.#behindMs, sinceMs);
  }

  noteLeft(): void {
    this.#hasLeft = true;
  }

  /** Is called about once a second. */
  sweep(isPaused: boolean): void {
    if (isPaused) this.#look();
    else if (!this.#wasPaused && !this.#hasLeft) [this.#behindMs, this.#silentMs, this.#owedProbes] = [NEVER, NEVER, 0];
    this.#wasPaused = isPaused;
  }

  noteResponse(): void {
    if (this.#behindMs !== NEVER) this.#endSilence();
  }

  /**
   * Returns what must happen before a Produce that gets a response may begin. After "probe", the caller must send that response's first
   * byte. `isNext` says that all earlier requests are answered.
   */
  judge(isNext: boolean): "begin" | "wait" | "probe" {
    if (this.#probe !== undefined && !this.#hasLeft) return "wait";
    if (this.#behindMs === NEVER || this.#hasProbed) {
      this.#hasProbed = false;
      return "begin";
    }
    if (this.#isSilent()) this.#endSilence();
    if (this.#owedProbes === 0 || (this.#look() ?? "closed") === "closed") return "begin";
    if (!isNext) return "wait";
    this.#owedProbes -= 1;
    this.#probeSentMs = this.#clock.monotonicMs();
    this.#poll(1);
    return "probe";
  }

  close(): void {
    this.#probe?.cancel();
  }

  #endSilence(): void {
    if (this.#isSilent()) this.#owedProbes = PROBES;
    this.#silentMs = this.#clock.monotonicMs();
  }

  #isSilent(): boolean {
    return this.#clock.monotonicMs() - this.#silentMs >= GIVEN_UP_MS;
  }

  #look(): PeerState | undefined {
    const peer = this.#hasLeft ? "closed" : this.#transport.readPeer?.();
    if (peer === "closed") this.#hasLeft = true;
    return peer;
  }

  #poll(count: number): void {
    this.#probe = this.#clock.schedule(longestPauseMs(POLLS, count), () => {
      if (this.#look() === "awaited") return this.#poll(count + 1);
      [this.#probe, this.#hasProbed] = [undefined, true];
      this.#onProbed();
    });
  }
}
