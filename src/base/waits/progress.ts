/**
 * Distinguishes a slow request from a dead one, by the time since any of its bytes were last transferred. Timeouts count that time, and not
 * the request's age.
 *
 * Bytes that an earlier attempt has already sent do not count as progress when they are sent again. So a server that accepts every attempt
 * and answers none counts as silent.
 */
import type { Clock } from "../clock.ts";

export interface Movement {
  /** The number of bytes that the other end has acknowledged or sent since this attempt of the request began. */
  readonly bytes: number;
  /** The time since the other end last acknowledged or sent any bytes. */
  readonly agoMs: number;
  /** Whether the connection still has data to deliver: unsent bytes, or more than one unacknowledged TCP segment. */
  readonly isSending?: boolean;
  /** True if the unsent or unacknowledged TCP segments are held up by the receiving process, and not by the network. */
  readonly waitsForReceiver?: boolean;
}

/**
 * Reads the transfer progress of a connection. Returns undefined if the connection is closed or not open yet. It is called only on demand,
 * so it costs nothing for a request that completes in time.
 */
export type ReadMovement = () => Movement | undefined;

export interface GracePeriods {
  /** Returns the time that is allowed for sending the request's bytes. `isWatched` says whether their progress can be observed. */
  getSendingMs(isWatched: boolean): number;
  /** Returns how long the transfer may currently pause before that time begins to count towards a timeout. */
  getPauseMs(): number;
}

const NO_GRACE: GracePeriods = { getSendingMs: () => 0, getPauseMs: () => 0 };

function isMoving(movement: Movement | undefined, pauseMs: number): boolean {
  return movement?.isSending === true && movement.bytes > 0 && movement.agoMs <= pauseMs;
}

export class Progress {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #grace: GracePeriods;
  readonly #whole: Progress | undefined;
  #sources: readonly ReadMovement[] = [];
  #beganMs: number;
  #movedMs = Number.NEGATIVE_INFINITY;
  #movedBytes = 0;
  #attemptCount = 0;

  constructor(clock: Pick<Clock, "monotonicMs">, grace = NO_GRACE, whole?: Progress) {
    this.#clock = clock;
    this.#grace = grace;
    this.#whole = whole;
    this.#beganMs = clock.monotonicMs();
  }

  get isWatched(): boolean {
    return this.#sources.length > 0;
  }

  /** Whether any bytes had been transferred when `silentMs` was last read. */
  get hasMoved(): boolean {
    return this.#movedBytes > 0;
  }

  get isRepeated(): boolean {
    return this.#attemptCount > 1;
  }

  get ageMs(): number {
    return Math.max(0, this.#clock.monotonicMs() - this.#beganMs);
  }

  get silentMs(): number {
    const nowMs = this.#clock.monotonicMs();
    for (const read of this.#sources) {
      const movement = read();
      if (movement === undefined || movement.bytes <= this.#movedBytes) continue;
      this.#movedBytes = movement.bytes;
      this.#movedMs = Math.max(this.#movedMs, nowMs - movement.agoMs);
    }
    const sinceMs = Math.max(this.#movedMs, this.#beganMs + this.#grace.getSendingMs(this.isWatched));
    return Math.max(0, nowMs - sinceMs - this.#grace.getPauseMs());
  }

  /**
   * Returns whether the request is still being sent: some of its bytes are unacknowledged, and bytes were transferred within the last
   * `pauseMs`. Otherwise the request is waiting for the server, or hangs.
   */
  isSending(pauseMs: number): boolean {
    return this.#sources.some((read) => isMoving(read(), pauseMs));
  }

  /** Returns whether the request is still being sent (`isSending`), and is held up by the network and not by the receiving process. */
  isQueued(pauseMs: number): boolean {
    return this.#sources.map((read) => read()).some((movement) => isMoving(movement, pauseMs) && movement?.waitsForReceiver !== true);
  }

  /** Sets the request's start time, by the monotonic clock. Infinity means that it is still queued. */
  beginAt(beganMs: number): void {
    this.#beganMs = beganMs;
  }

  /**
   * Returns a new Progress that tracks one attempt of a request that may be retried. The bytes that the attempt transfers also count as
   * progress of the whole request, which this object tracks.
   */
  beginAttempt(): Progress {
    this.#attemptCount += 1;
    return new Progress(this.#clock, this.#grace, this);
  }

  /**
   * Registers a function that reads the transfer counters of the connection on which the request is sent. Returns the function that
   * unregisters it.
   */
  watch(read: ReadMovement): () => void {
    this.#sources = [...this.#sources, read];
    const endWhole = this.#whole?.watch(read);
    return () => {
      this.#sources = this.#sources.filter((other) => other !== read);
      endWhole?.();
    };
  }
}

/**
 * Calls `onSilent` once, when the request that `progress` tracks has transferred no bytes for `limitMs`. Without `progress` it is a plain
 * timer of `limitMs`.
 */
export function whenSilent(
  clock: Pick<Clock, "schedule">,
  progress: Pick<Progress, "silentMs"> | undefined,
  limitMs: number,
  onSilent: () => void,
): { cancel(): void } {
  const check = (): void => {
    const leftMs = progress === undefined ? 0 : Math.floor(limitMs - progress.silentMs);
    if (leftMs <= 0) onSilent();
    else timer = clock.schedule(leftMs, check);
  };
  let timer = clock.schedule(limitMs, check);
  return { cancel: () => timer.cancel() };
}
