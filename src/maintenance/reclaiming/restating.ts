/**
 * Saves the producer state (checkpoint) of idle partitions at the end of their uploaded records. Uploads take checkpoints only together
 * with records. Without this, an idle partition would keep two things for ever: the deleted batches above its last checkpoint, and in a
 * forked topic the object with its source's checkpoint.
 *
 * The new checkpoint replaces the old one as a merged copy would, so the metadata log keeps the old end offset. Every release opens a
 * partition by the end offset inside the checkpoint. The partition's next upload takes an ordinary checkpoint.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { Merger, RestatedCheckpoint } from "../../storage/merge/merger.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";

export interface RestatingOptions {
  readonly partitions: Pick<PartitionRegistry, "open">;
  readonly ranges: CommittedRangesPort;
  readonly merger: Pick<Merger, "restate" | "objectBytes">;
}

interface Restated extends RestatedCheckpoint {
  readonly logStartOffset: number;
}

/** The number of checkpoints per object, chosen so that their index entries fit into it. */
const CHECKPOINTS_PER_OBJECT = 2_000;

/**
 * Writes new checkpoints for idle partitions. Returns the log start offset of each partition that got one, below which no batch is needed
 * any more. Partitions that are being written to, or cannot be opened, are left out. Rejects with a Trouble, or with `signal.reason`.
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

async function takeState(stream: StreamId, { partitions, ranges }: RestatingOptions): Promise<Restated | undefined> {
  // Skip a partition that cannot be opened, so that it does not stop the others. Its clients are told the cause.
  const log = await partitions.open(stream.topicId, stream.partition).catch(ignoreTrouble);
  if (!(log instanceof PartitionLog) || !log.isServing) return undefined;
  log.requireCheckpoint();
  const place = ranges.getCheckpoint(stream);
  if (place === undefined || log.logEndOffset !== ranges.getCommittedEnd(stream)) return undefined;
  return { stream, place, bytes: log.encodeState(), logStartOffset: log.logStartOffset };
}
