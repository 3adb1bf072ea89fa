/**
 * Wraps `work` so that all callers that are waiting at the same time share one run of it. That run gets the first caller's arguments. Runs
 * never overlap. A caller never joins a run that began before its call, because that run may have missed what the caller is looking for.
 */
export function shareNextRun<Args extends readonly unknown[], Result>(
  work: (...args: Args) => Promise<Result>,
): (...args: Args) => Promise<Result> {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<Result> | undefined;
  return (...args) => {
    if (next !== undefined) return next;
    next = running.then(() => {
      next = undefined;
      return work(...args);
    });
    running = next.catch(() => {});
    return next;
  };
}
