/**
 * Spreads the parsing of large request bodies over event-loop iterations. One such step cannot be interrupted. If 24 requests each ran one
 * in the same iteration, the broker would pause for the sum of their times.
 */
import type { Clock } from "../../base/clock.ts";

/**
 * The size from which a step waits in the queue. Parsing less takes a few milliseconds at most, so it need not wait behind large bodies.
 */
const LONG_STEP_BYTES = 32 * 1024;
/**
 * The total bytes that queued steps may process in one event-loop iteration. Steps share an iteration, so that a busy broker still serves
 * many requests a second.
 */
const ITERATION_BYTES = 256 * 1024;

/** For each broker, the tail of the queue. It resolves with the bytes used in the event-loop iteration of the last step. */
const lastInQueue = new WeakMap<Clock, Promise<number>>();

/**
 * Await this before synchronous work on `bytes` bytes, such as parsing a body. A broker's long steps then run in order, and the event loop
 * runs between them.
 */
export function waitBeforeStep(clock: Clock, bytes: number): Promise<unknown> | undefined {
  if (bytes < LONG_STEP_BYTES) return undefined;
  const turn = (lastInQueue.get(clock) ?? Promise.resolve(0)).then((used) =>
    used + bytes <= ITERATION_BYTES ? used + bytes : new Promise<number>((resolve) => clock.defer(() => resolve(bytes))),
  );
  lastInQueue.set(clock, turn);
  return turn;
}
