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

/** Reads to the end of the log, or until its image has reached `slot`. Rejects when the log cannot be followed, or when `signal` aborts. */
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
 * A running broker waits out whatever the object store says, also what would end a start (refused credentials, a bucket that is gone): somebody else can
 * fix it. What the log itself says is final unless it is marked retryable.
 */
export function mayPass(trouble: Trouble): boolean {
  return trouble.retryable || trouble.code.startsWith("store-");
}
