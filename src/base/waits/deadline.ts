/** Waits for work for a limited time. To stop the work as well, give it the signal of a `CallTimeout`. */
import type { Clock } from "../clock.ts";

/**
 * The callers that still wait for work that has missed a deadline. A callback cannot be removed from a promise. So if many requests share
 * one promise that hangs, as during an outage of the bucket, each callback would keep its request in memory until the outage ends.
 */
const overdue = new WeakMap<Promise<unknown>, Set<() => void>>();

function noteOverdue(work: Promise<unknown>): void {
  if (overdue.has(work)) return;
  const waiters = new Set<() => void>();
  const wakeAll = (): void => {
    overdue.delete(work);
    for (const wake of waiters) wake();
  };
  overdue.set(work, waiters);
  work.then(wakeAll, wakeAll);
}

/**
 * Settles as `work` does. If `withinMs` pass first, it resolves with undefined, or with what `onLate` returns or throws. The work then
 * goes on, and its result or failure is ignored. No timer is left behind.
 */
export function withDeadline<Value, Late = undefined>(
  clock: Pick<Clock, "schedule">,
  withinMs: number,
  work: Promise<Value>,
  onLate?: () => Late,
): Promise<Value | NoInfer<Late>> {
  return new Promise((resolve, reject) => {
    const waiters = overdue.get(work);
    const timer = clock.schedule(withinMs, () => {
      waiters?.delete(follow);
      noteOverdue(work);
      try {
        resolve(onLate?.() as Late);
      } catch (error) {
        reject(error);
      }
    });
    const cancel = (): void => timer.cancel();
    const follow = (): void => {
      work.then(cancel, cancel);
      work.then(resolve, reject);
    };
    if (waiters === undefined) follow();
    else waiters.add(follow);
  });
}
