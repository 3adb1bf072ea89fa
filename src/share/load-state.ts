/**
 * Loads the stored delivery state of a share-partition. If it has no start offset, `share.auto.offset.reset` is applied and stored before
 * any delivery.
 */
import { type Backoff, drawPauseMs } from "../base/backoff.ts";
import { messageOf } from "../base/trouble.ts";
import {
  NO_START,
  type SharePartitionKey,
  type ShareState,
  type ShareStateRefusal,
  type WindowHolder,
} from "../coordinator/share-state-port.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import { findByTimestamp } from "../partition/record-search.ts";
import type { ShareParts } from "./share-parts.ts";
import type { ShareSettings } from "./share-settings.ts";

export const STATE_BACKOFF: Backoff = { firstPauseMs: 20, maxPauseMs: 500, shares: [0.5, 1] };

export interface StateLoad {
  readonly key: SharePartitionKey;
  readonly holder: WindowHolder;
  readonly log: PartitionLog;
  readonly reset: ShareSettings["reset"];
  readonly signal: AbortSignal;
}

/**
 * Loads a share-partition's stored state, and retries while the share coordinator is unavailable. The result is "not-now" only after
 * `signal` has aborted.
 */
export async function loadState(parts: ShareParts, load: StateLoad): Promise<ShareState | ShareStateRefusal | "unreadable"> {
  const { state, clock, random, logger } = parts;
  const { key, holder, log, reset, signal } = load;
  // Read the log end offset for `share.auto.offset.reset=latest` before asking the share coordinator. Otherwise the group would skip the
  // records that arrive while it waits for the response.
  const endOffset = log.highWatermark;
  for (let failures = 1; !signal.aborted; failures++) {
    const stored = await state.read(key, holder);
    if (typeof stored === "object" && stored.startOffset === NO_START) {
      if (signal.aborted) break;
      let startOffset = reset === "earliest" ? log.logStartOffset : endOffset;
      try {
        if (typeof reset === "number") {
          const found = await findByTimestamp(log, Math.max(0, clock.earliestWallMs() - reset), endOffset, parts);
          startOffset = found?.offset ?? endOffset;
        }
      } catch (error) {
        const message = `a share group cannot read a partition: ${messageOf(error)}`;
        logger.warn("share.read-failed", message, { group: key.groupId, topicId: key.topicId, partition: key.partition });
        return "unreadable";
      }
      const written = await state.write(key, holder, stored, { startOffset, ranges: [] });
      if (written === "done") return { ...stored, startOffset };
      if (written !== "not-now") return written;
    } else if (stored !== "not-now") return stored;
    await clock.sleep(drawPauseMs(STATE_BACKOFF, failures, random), signal).catch(() => {});
  }
  return "not-now";
}
