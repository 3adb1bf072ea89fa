/**
 * Spreads the parsing of large request bodies over several event-loop iterations. Parsing a body is one synchronous step, which cannot be
 * interrupted. If 24 requests each parsed a body in the same iteration, the broker would pause for the sum of their times.
 */
import type { Clock } from "../../base/clock.ts";

/**
 * The smallest request body that waits in the queue before it is parsed. Parsing a smaller one takes a few milliseconds at most, so it need
 * not wait behind large bodies.
 */
const LONG_STEP_BYTES = 32 * 1024;
/**
 * The total bytes of queued request bodies that may be parsed in one event-loop iteration. Several bodies share an iteration, so that a
 * busy broker still serves many requests a second.
 */
const ITERATION_BYTES = 256 * 1024;

/**
 * Large request bodies wait in a queue to be parsed. This is the last entry of each broker's queue, keyed by the broker's clock. The
 * promise resolves when that body may be parsed. Its value is the number of bytes admitted so far in that event-loop iteration.
 */
const lastInQueue = new WeakMap<Clock, Promise<number>>();

/**
 * Await this before synchronous work on `bytes` bytes, such as parsing a body. Work on 32 KiB or more waits in a queue, so that the event
 * loop can run between such steps. Smaller work does not wait.
 */
export function waitBeforeStep(clock: Clock, bytes: number): Promise<unknown> | undefined {
  if (bytes < LONG_STEP_BYTES) return undefined;
  const turn = (lastInQueue.get(clock) ?? Promise.resolve(0)).then((used) =>
    used + bytes <= ITERATION_BYTES ? used + bytes : new Promise<number>((resolve) => clock.defer(() => resolve(bytes))),
  );
  lastInQueue.set(clock, turn);
  return turn;
}
