/** Reads the metadata log up to its end or to a given entry, and retries while the object store is unavailable. */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import type { MetadataLog } from "../metadata/log/metadata-log.ts";
import type { Logger } from "../telemetry/telemetry.ts";

export interface CatchUpDependencies {
  readonly log: MetadataLog;
  readonly clock: Clock;
  readonly logger: Logger;
}

const RETRY_PAUSE_MS = 1_000;

/** Reads the metadata log to its end, or up to the entry `slot`. Rejects if the log is unusable, or when `signal` aborts. */
export async function catchUp({ log, clock, logger }: CatchUpDependencies, signal: AbortSignal, slot?: number): Promise<void> {
  for (;;) {
    try {
      if (slot === undefined) return await log.readToEnd();
      await log.reach(slot);
      if (log.image.slot >= slot) return;
    } catch (error) {
      if (!(error instanceof Trouble) || !mayPass(error)) throw error;
      signal.throwIfAborted();
      logger.warn("metadata.waiting", "the metadata log cannot be read; the read is retried", { code: error.code, reason: error.message });
    }
    await clock.sleep(RETRY_PAUSE_MS, signal);
  }
}

/**
 * Whether a failed read of the metadata log is worth retrying. A running broker retries after every error of the object store, even
 * rejected credentials or a missing bucket, because an operator can fix those. Any other error is final unless it is marked retryable.
 */
export function mayPass(trouble: Trouble): boolean {
  return trouble.retryable || trouble.code.startsWith("store-");
}
