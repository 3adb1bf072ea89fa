/**
 * Saves the producer state (checkpoint) of idle partitions at their committed end. Uploads take checkpoints only together with records.
 * Without this, a silent partition would keep two things for ever: the deleted batches above its last checkpoint, and in a fork the object
 * with its source's checkpoint.
 *
 * The new checkpoint takes the old one's place as a merged copy does, so the metadata log keeps the old end offset. Whoever opens the partition
 * goes by the end that the content names, in every release. The partition's next upload takes an ordinary checkpoint.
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
 * Returns the log start of each partition with a new checkpoint. Nothing below it is needed. Partitions that are being written to, or
 * cannot be opened, are left out. Rejects with a Trouble, or with `signal.reason`.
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
  // One partition must not stop the others. Its clients learn why it cannot be opened.
  const log = await partitions.open(stream.topicId, stream.partition).catch(ignoreTrouble);
  if (!(log instanceof PartitionLog) || !log.isServing) return undefined;
  log.requireCheckpoint();
  const place = ranges.getCheckpoint(stream);
  if (place === undefined || log.logEndOffset !== ranges.getCommittedEnd(stream)) return undefined;
  return { stream, place, bytes: log.encodeState(), logStartOffset: log.logStartOffset };
}
