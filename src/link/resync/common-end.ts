/**
 * Finds the offset up to which a partition's log equals that of the source cluster (the *common end*). It is needed for a resync, which
 * turns a writable topic back into a cluster link's copy.
 *
 * Leader epochs give a candidate offset, as they do between Kafka's replicas. But two clusters can use the same epoch for different
 * records, so the last batch before that offset must be equal too. If that cannot be proved, a lower offset is used. That is safe, and only
 * means that more is copied again.
 */
import { expectNone } from "../../client/client-troubles.ts";
import { fetchFrom } from "../../client/consumer.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import { copySlice } from "../../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newOffsetForLeaderEpochRequest,
  newOffsetForLeaderPartition,
  newOffsetForLeaderTopic,
  offsetForLeaderEpochApi,
} from "../../protocol/messages/offset-for-leader-epoch.ts";

export interface SourcePartition {
  readonly client: KafkaClient;
  readonly topic: string;
  readonly partition: number;
  readonly leaderId: number;
}

/**
 * Returns the offset up to which the log equals the source's. It is a batch boundary, or 0. The log must take no appends meanwhile, and all
 * of it must be durable. Rejects with a Trouble.
 */
export async function findCommonEnd(log: PartitionLog, source: SourcePartition): Promise<number> {
  const { logStartOffset } = log;
  for (let end = log.logEndOffset; end > logStartOffset;) {
    const epoch = log.epochOf(end - 1);
    if (epoch === undefined) break;
    const theirs = await readEpochEnd(source, epoch);
    const proposed = Math.min(end, theirs.endOffset);
    if (theirs.epoch === epoch && proposed > logStartOffset) {
      const cut = await checkEnd(log, source, proposed);
      if (cut !== undefined) return cut;
    }
    end = Math.min(end - 1, log.endOfEpoch(epoch - 1)?.endOffset ?? 0);
  }
  return 0;
}

export async function readEpochEnd({ client, topic, partition, leaderId }: SourcePartition, leaderEpoch: number) {
  const partitions = [newOffsetForLeaderPartition({ partition, currentLeaderEpoch: -1, leaderEpoch })];
  const request = newOffsetForLeaderEpochRequest({ replicaId: -1, topics: [newOffsetForLeaderTopic({ topic, partitions })] });
  const found = (await (await client.broker(leaderId)).request(offsetForLeaderEpochApi, request)).topics[0]?.partitions[0];
  expectNone(found?.errorCode ?? ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, `the leader epochs of ${topic}-${partition} at the source`);
  return { epoch: found!.leaderEpoch, endOffset: Number(found!.endOffset) };
}

/**
 * Verifies that the local log and the source's log are equal up to the offset `end`, by comparing the batches that end there. Returns
 * undefined if they differ. Otherwise it returns the offset up to which a resync may keep the local records.
 *
 * That is normally `end`. But a transaction may span `end`, and be aborted or still open at the source. Its first offset is then returned,
 * because the kept records would wrongly count as committed if the transaction was committed here.
 */
async function checkEnd(log: PartitionLog, source: SourcePartition, end: number): Promise<number | undefined> {
  const own = await readBatchAt(log, end);
  if (own === undefined) return undefined;
  const theirs = (await fetchAt(source, end - 1, false))?.records;
  if (!(theirs instanceof Uint8Array) || Buffer.compare(own, theirs.subarray(0, own.length)) !== 0) return undefined;
  let cut = end;
  for (;;) {
    const decided = await fetchAt(source, cut - 1, true);
    if (decided === undefined) return undefined;
    const firstOffsets = (decided.abortedTransactions ?? []).map(({ firstOffset }) => Number(firstOffset));
    const stableEnd = Number(decided.lastStableOffset);
    const first = firstOffsets.reduce((lowest, offset) => Math.min(lowest, offset), Math.min(cut, stableEnd));
    if (first <= log.logStartOffset) return first === 0 ? 0 : undefined;
    // A Fetch response lists aborted transactions only below the source's last stable offset. So if that offset is below `cut`, the loop
    // lowers `cut` and checks again.
    // The log will be kept up to the resulting offset. If that is below `end`, a local batch must end exactly there. A copied log can have
    // offsets without batches just before a transaction, and the kept part must not end in such a gap.
    if (stableEnd >= cut) return first === end || (await readBatchAt(log, first)) !== undefined ? first : undefined;
    cut = first;
  }
}

/** Reads the batch that ends at `offset`. */
export async function readBatchAt(log: PartitionLog, offset: number): Promise<Uint8Array | undefined> {
  const limits = { endOffset: log.logEndOffset, maxBytes: 1, atLeastOneBatch: true };
  const slice = await log.read(offset - 1, limits);
  try {
    if (slice.sizeBytes === 0) return undefined;
    const bytes = await copySlice(slice);
    const { end, lastOffset } = readStoredBatch(viewOf(bytes), 0);
    return lastOffset + 1 === offset ? bytes.subarray(0, end) : undefined;
  } finally {
    slice.release();
  }
}

/** Fetches the batch at `offset` from the source partition. Returns undefined if the source responds with OFFSET_OUT_OF_RANGE. */
export async function fetchAt({ client, topic, partition, leaderId }: SourcePartition, offset: number, isCommitted: boolean) {
  const ask = { topic, offsets: [[partition, BigInt(offset)] as const], maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1, isCommitted };
  const [found] = (await fetchFrom(client, leaderId, ask)).partitions;
  if (found?.errorCode === ErrorCodes.OFFSET_OUT_OF_RANGE) return undefined;
  expectNone(found?.errorCode ?? ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, `fetch of ${topic}-${partition} at the source`);
  return found;
}
