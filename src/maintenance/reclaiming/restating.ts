/**
 * Writes a new checkpoint of producer state for idle partitions, at the end of their uploaded records. Normally a checkpoint is written
 * only together with new records. So without this, an idle partition would keep two things in the bucket for ever:
 * - The deleted batches after its last checkpoint, because they are needed to rebuild the state.
 * - In a cloned topic, the object that holds the source topic's checkpoint.
 *
 * The metadata log records the new checkpoint as if a merge had only copied the old one. So the metadata still shows the old checkpoint's
 * offset. That is safe, because every release opens a partition by the offset that is stored inside the checkpoint. The partition's next
 * upload writes an ordinary checkpoint.
 */
import type { Clock } from "../../base/clock.ts";
import { joinInSteps } from "../../base/pieced-bytes.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { runSteps } from "../../base/work/steps.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { Merger, RestatedCheckpoint } from "../../storage/merge/merger.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";

export interface RestatingOptions {
  readonly partitions: Pick<PartitionRegistry, "open">;
  readonly clock: Clock;
  readonly ranges: CommittedRangesPort;
  readonly merger: Pick<Merger, "restate" | "objectBytes">;
}

interface Restated extends RestatedCheckpoint {
  readonly logStartOffset: number;
}

/**
 * The most checkpoints of producer state that are written into one segment object. An object's index has a size limit, and needs an entry
 * for each checkpoint.
 */
const CHECKPOINTS_PER_OBJECT = 2_000;

/**
 * Writes new checkpoints of producer state for idle partitions. Returns the log start offset of each partition that got one. No batch below
 * that offset is needed any more. Partitions that are being written to, or cannot be opened, are left out. Rejects with a Trouble, or with
 * `signal.reason`.
 */
export async function restateCheckpoints(
  streams: readonly StreamId[],
  options: RestatingOptions,
  signal: AbortSignal,
): Promise<ReadonlyMap<StreamKey, number>> {
  const { merger } = options;
  const starts = new Map<StreamKey, number>();
  let waiting: Restated[] = [];
  let waitingBytes = 0;
  const write = async (): Promise<void> => {
    const accepted = await merger.restate(waiting, signal);
    for (const [at, { stream, logStartOffset }] of waiting.entries()) if (accepted[at]) starts.set(streamKey(stream), logStartOffset);
    waiting = [];
    waitingBytes = 0;
  };
  for (const stream of streams) {
    signal.throwIfAborted();
    const restated = await takeState(stream, options);
    if (restated === undefined) continue;
    waiting.push(restated);
    waitingBytes += restated.bytes.length;
    if (waiting.length === CHECKPOINTS_PER_OBJECT || waitingBytes >= merger.objectBytes / 4) await write();
  }
  if (waiting.length > 0) await write();
  return starts;
}

async function takeState(stream: StreamId, { partitions, ranges, clock }: RestatingOptions): Promise<Restated | undefined> {
  // A partition that cannot be opened is skipped, so that it does not stop the others. The error is not logged here, because the
  // partition's clients receive it.
  const log = await partitions.open(stream.topicId, stream.partition).catch(ignoreTrouble);
  if (!(log instanceof PartitionLog) || !log.isServing) return undefined;
  log.requireCheckpoint();
  const place = ranges.getCheckpoint(stream);
  if (place === undefined || log.logEndOffset !== ranges.getCommittedEnd(stream)) return undefined;
  const { logStartOffset } = log;
  return { stream, place, bytes: await runSteps(clock, "writing a checkpoint", joinInSteps(log.encodeState())), logStartOffset };
}
