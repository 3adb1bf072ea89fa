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
  /**
   * The WAL's end position at the moment when this object's upload was planned. The upload has no records beyond it. `durable` resolves
   * when the WAL is durable up to there.
   */
  readonly cutLsn: Lsn;
  readonly durable: Promise<WalPosition>;
  /** True if recording this object in the metadata log completes the upload of the WAL up to the position `cutLsn`. */
  readonly advances: boolean;
  readonly isLastOfCut: boolean;
  /** The objects of an upload are submitted to the metadata log in groups. This is true for the last object of its group. */
  isLastOfGroup: boolean;
  /** How much this object counts against the limit on parallel uploads. A small object counts less than 1. */
  readonly weight: number;
  readonly cutNumber: number;
  readonly proof: UploadProof;
  /** Is called once, in the event-loop iteration in which this object is submitted to the metadata log. */
  readonly onCommitting: (() => void) | undefined;
  uploaded: Promise<UploadedObject> | undefined;
}

export interface UploadedPart {
  readonly part: Part;
  readonly object: UploadedObject;
  /** The controller's decision about each offset range of the object. It is undefined until the controller has responded. */
  outcomes: readonly RangeOutcome[] | undefined;
}

export function toCommit({ part, object }: UploadedPart, walId: string, walCommitted: WalPosition, uploadedMs: number): ObjectCommit {
  const ranges = part.plan.runs.map((run) => ({
    stream: run.log.id,
    leaderEpoch: run.log.leaderEpoch,
    baseOffset: run.baseOffset,
    endOffset: run.endOffset,
    // For retention, records without a timestamp (-1) count as written at the time of their upload. Kafka likewise uses the modification
    // time of the segment file.
    maxTimestampMs: run.maxTimestampMs < 0 ? uploadedMs : run.maxTimestampMs,
    sizeBytes: run.sizeBytes,
    hasCheckpoint: run.checkpoint !== undefined,
  }));
  return { objectKey: object.key, objectSizeBytes: object.sizeBytes, walId, walCommitted, ranges };
}

/**
 * Starts a partition's part of a new upload. It takes all batches that belong to no upload yet, and the partition's checkpoint of producer
 * state.
 */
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
  log.cutBytes += log.dirtyBytes;
  log.dirtyBytes = 0;
  return run;
}
