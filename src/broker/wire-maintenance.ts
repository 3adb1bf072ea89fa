/** Constructs the background work on segment objects: retention, merging, log compaction, and moving old metadata to the bucket. */

import { RateLimiter } from "../base/rates/rate-limiter.ts";
import { Compaction } from "../maintenance/compaction/compaction.ts";
import { MergeLimit } from "../maintenance/merge-limit.ts";
import { Merging } from "../maintenance/merging.ts";
import { PageOpener } from "../maintenance/paging/page-opener.ts";
import { Paging } from "../maintenance/paging/paging.ts";
import { WholeObjects } from "../maintenance/paging/whole-objects.ts";
import { Retention } from "../maintenance/retention.ts";
import type { RecordHold } from "../partition/record-hold.ts";
import { type ServingParts, toCommonOptions } from "./parts.ts";
import type { Service } from "./services.ts";

/**
 * Constructs the background jobs for retention, merging segment objects, log compaction, and moving old metadata to the bucket. The jobs
 * are scheduled at once, so there is no need to call `start` on the result.
 */
export function wireMaintenance(parts: ServingParts, hold: RecordHold): Service {
  const common = { ...toCommonOptions(parts), hold };
  common.partitions.holdCopies(hold);
  const { metadata, storage, clock, crc32c } = common;
  const limit = new MergeLimit({ ...common, getUploadedBytes: () => storage.uploadedBytes });
  const limiter = new RateLimiter(clock, () => limit.getBytesPerSecond());
  const retention = new Retention(common);
  const merger = storage.createMerger(metadata, limiter);
  const wholeObjects = new WholeObjects(crc32c);
  storage.onObjectWritten((key, bytes) => wholeObjects.noteWritten(key, bytes));
  const opener = new PageOpener(common);
  const merging = new Merging({ ...common, merger, limit, onIndex: (object, index) => wholeObjects.note(object, index) });
  const compaction = new Compaction({
    ...common,
    rewriter: storage.createRewriter(metadata, limiter),
    isMergedSoon: (range) => merging.isMergedSoon(range),
    noteCompacted: (stream, endOffset) => storage.noteCompacted(stream, endOffset),
    upload: (signal) => storage.flushInBackground(signal),
    opener,
  });
  const paging = new Paging({ ...common, merger, opener, wholeObjects, isCompacting: (stream) => compaction.isRunning(stream) });
  return {
    // When a graceful shutdown begins, stop log compaction and the moving of old metadata. Retention and merging continue while the
    // partitions are handed over.
    beginDrain() {
      compaction.close();
      paging.close();
    },
    close() {
      compaction.close();
      paging.close();
      retention.close();
      merging.close();
    },
  };
}
