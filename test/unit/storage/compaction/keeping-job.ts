/** A job for the tests of the rewriter. */
import type { JobKind, Jobs, RunningJob } from "../../../../src/base/jobs.ts";
import { type BatchRules, RewriteJob, type RewriteTools } from "../../../../src/storage/compaction/rewrite-job.ts";
import type { StreamId } from "../../../../src/storage/types.ts";

/** A rewrite that keeps every batch. A scan shows each one to `visit`. */
export function startKeepingJob(jobs: Jobs, stream: StreamId, visit: (batch: Uint8Array) => boolean = () => true): RunningJob<RewriteJob> {
  class KeepingJob extends RewriteJob {
    protected visit(batch: Uint8Array): boolean {
      return visit(batch);
    }

    protected getRules(): BatchRules {
      return { compact: (bytes) => ({ bytes, maxTimestampMs: 99 }), empty: (bytes) => ({ bytes: bytes.slice(), maxTimestampMs: 99 }) };
    }
  }
  const kind: JobKind<StreamId, RewriteJob, RewriteTools> = {
    name: "keeping",
    begin: (id, tools) => new KeepingJob({ stream: id, zstdLevel: 1 }, tools),
  };
  return jobs.start(kind, stream);
}
