/**
 * Deletes many objects at a limited rate. S3 accepts a few thousand writes a second for one prefix, and counts each key of a DeleteObjects
 * request as one. The default of one request with 1,000 keys a second therefore leaves room for uploads.
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Logger } from "../../telemetry/telemetry.ts";

export interface LimitedDeletion {
  readonly store: Pick<ObjectStore, "delete">;
  readonly clock: Clock;
  /** Is called before each bulk delete request to the bucket. If it returns false, no more requests are sent. */
  readonly mayGoOn: () => boolean;
  /** Aborting this signal stops the deletion of objects from the bucket, even during the pause between two delete requests. */
  readonly signal: AbortSignal;
  /** How many delete requests are sent in a second. The default is 1. At higher rates, several requests are in flight at once. */
  readonly requestsPerSecond?: number;
  /** Called after each delete request, with the keys of the objects that were deleted. */
  readonly onDeleted?: (keys: readonly string[]) => Promise<void>;
}

export interface DeletionResult {
  readonly deletedCount: number;
  /** How many objects were in a delete request and are not confirmed as deleted. */
  readonly keptCount: number;
  /** The first error while deleting objects from the bucket. It says why an object was not deleted, or why the deletion stopped early. */
  readonly trouble: Trouble | undefined;
}

/** The most delete requests in flight. A store that throttles responds slowly, so this limit also lowers the rate then. */
const MAX_REQUESTS_AT_ONCE = 8;
/** The most keys that S3 accepts in one DeleteObjects request. */
export const MAX_KEYS_PER_REQUEST = 1_000;

/**
 * Deletes objects from the bucket at a limited rate, with one bulk delete request for each list of keys. It continues if the store refuses
 * to delete individual objects, and stops if a whole request fails.
 */
export async function deleteAtLimitedRate(
  pages: Iterable<readonly string[]> | AsyncIterable<readonly string[]>,
  { store, clock, mayGoOn, signal, requestsPerSecond = 1, onDeleted }: LimitedDeletion,
): Promise<DeletionResult> {
  let [deletedCount, askedCount, dueMs] = [0, 0, 0];
  let trouble: Trouble | undefined;
  const failures: unknown[] = [];
  const running: Promise<unknown>[] = [];
  const maxRunning = Math.min(MAX_REQUESTS_AT_ONCE, Math.ceil(2 * requestsPerSecond - 1));
  const request = async (keys: readonly string[]): Promise<void> => {
    askedCount += keys.length;
    const kept = await store.delete(keys);
    trouble ??= kept[0]?.trouble;
    const keptKeys = new Set(kept.map(({ key }) => key));
    const deleted = keys.filter((key) => !keptKeys.has(key));
    deletedCount += deleted.length;
    if (deleted.length > 0) await onDeleted?.(deleted);
  };
  try {
    for await (const keys of pages) {
      const waitMs = dueMs - clock.monotonicMs();
      if (waitMs > 0) await clock.sleep(waitMs, signal);
      if (signal.aborted || failures.length > 0 || !mayGoOn()) break;
      dueMs = clock.monotonicMs() + 1_000 / requestsPerSecond;
      running.push(request(keys).catch((error: unknown) => failures.push(error)));
      if (running.length >= maxRunning) await running.shift();
      if (failures.length > 0) break;
    }
  } catch (error) {
    failures.push(error);
  }
  await Promise.all(running);
  for (const error of failures) {
    if (error instanceof Trouble) trouble ??= error;
    else if (!signal.aborted) throw error;
  }
  return { deletedCount, keptCount: askedCount - deletedCount, trouble };
}

export function logDeletionTrouble(logger: Logger, { deletedCount, keptCount, trouble }: DeletionResult, what: string): void {
  if (trouble === undefined) return;
  const message = `some ${what} could not be deleted, the deletion is retried: ${trouble.message}`;
  logger.warn("objects.delete-failed", message, { code: trouble.code, count: keptCount, deleted: deletedCount });
}
