/** The state of one upload of WAL records to the bucket, and of each of its objects (*parts*). `uploader.ts` advances it. */
import { assert } from "../../base/assert.ts";
import type { ObjectCommit, RangeOutcome } from "../ports.ts";
import type { StreamLog } from "../stream/stream-log.ts";
import type { Lsn, WalPosition } from "../types.ts";
import type { UploadProof } from "./object-keys.ts";
import type { CutRun, PlannedPart } from "./upload-plan.ts";

export interface UploadedObject {
  readonly key: string;
  readonly sizeBytes: number;
}

export interface Part {
  readonly plan: PlannedPart;
  /** The position of its cut. `durable` resolves with it. */
  readonly cutLsn: Lsn;
  readonly durable: Promise<WalPosition>;
  /** The WAL is in objects up to that position when this part is committed. */
  readonly advances: boolean;
  readonly isLastOfCut: boolean;
  /** A group is given to the metadata log at once. */
  readonly isLastOfGroup: boolean;
  /** What it counts among the parallel uploads. */
  readonly weight: number;
  readonly cutNumber: number;
  readonly proof: UploadProof;
  /** Runs once, in the event-loop iteration in which the part is given to the metadata log. */
  readonly onCommitting: (() => void) | undefined;
  uploaded: Promise<UploadedObject> | undefined;
}

export interface UploadedPart {
  readonly part: Part;
  readonly object: UploadedObject;
  /** Undefined until its commit is answered. */
  outcomes: readonly RangeOutcome[] | undefined;
}

export function toCommit({ part, object }: UploadedPart, walId: string, walCommitted: WalPosition, uploadedMs: number): ObjectCommit {
  const ranges = part.plan.runs.map((run) => ({
    stream: run.log.id,
    leaderEpoch: run.log.leaderEpoch,
    baseOffset: run.baseOffset,
    endOffset: run.endOffset,
    // Records without a timestamp (-1) age from their upload, as Kafka's do from their segment's last write.
    maxTimestampMs: run.maxTimestampMs < 0 ? uploadedMs : run.maxTimestampMs,
    sizeBytes: run.sizeBytes,
    hasCheckpoint: run.checkpoint !== undefined,
  }));
  return { objectKey: object.key, objectSizeBytes: object.sizeBytes, walId, walCommitted, ranges };
}

/** Everything of the log above its last cut. */
export function takeRun(log: StreamLog, isForced: boolean): CutRun {
  const run: CutRun = {
    log,
    firstSequence: log.cutSequence,
    endSequence: log.index.endSequence,
    baseOffset: log.cutOffset,
    endOffset: log.nextOffset,
    sizeBytes: log.dirtyBytes,
    checkpoint: log.checkpointSource?.takeCheckpoint(isForced),
  };
  assert(run.firstSequence < run.endSequence && run.baseOffset < run.endOffset, "a run of a cut is empty", log.key);
  log.cutSequence = run.endSequence;
  log.cutOffset = run.endOffset;
  log.isDirty = false;
  log.dirtyBytes = 0;
  return run;
}
