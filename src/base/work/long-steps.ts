/**
 * Runs steps of work that cannot be split, and that may take long, such as decompressing a record batch. The steps of all callers run one at
 * a time, in the order of arrival. After a long step the event loop belongs to others for a while. One iteration would be too little,
 * because a client's request takes several.
 */
import type { Clock } from "../clock.ts";
import { TimeSlices } from "../time-slices.ts";

/** Up to this duration, a step is only a part of a time slice. */
const SHORT_MS = 10;
/** The pause after a longer step is as long as the step, up to this limit. */
const MAX_PAUSE_MS = 100;

/** The last step of each event loop. The key is its clock, because the simulator runs many in one process. */
const lastSteps = new WeakMap<Clock, Promise<void>>();

/** `work` is the name that the log reports if the step blocks the event loop. */
export function runLongStep<Result>(clock: Clock, work: string, step: () => Result): Promise<Result> {
  let tookMs = 0;
  const run = async (): Promise<Result> => {
    await new TimeSlices(clock, work).next();
    const beganMs = clock.monotonicMs();
    try {
      return step();
    } finally {
      tookMs = clock.monotonicMs() - beganMs;
    }
  };
  const pause = () => (tookMs > SHORT_MS ? clock.sleep(Math.min(tookMs, MAX_PAUSE_MS)) : undefined);
  const result = (lastSteps.get(clock) ?? Promise.resolve()).then(run);
  lastSteps.set(clock, result.then(pause, pause));
  return result;
}
