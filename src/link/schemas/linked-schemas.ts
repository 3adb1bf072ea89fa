/** What the registry needs while `_schemas` is a copy. `controller/links/adopt-schemas.ts` adopts the topic at its switch. */

/**
 * Lets all callers that wait at the same time share one run of `work`. A caller never joins a run that began before its call, because that
 * run may have missed what the caller is looking for.
 */
export function shareNextRun<Result>(work: (topicId: string) => Promise<Result>): (topicId: string) => Promise<Result> {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<Result> | undefined;
  return (topicId) => {
    if (next !== undefined) return next;
    next = running.then(() => {
      next = undefined;
      return work(topicId);
    });
    running = next.catch(() => {});
    return next;
  };
}
