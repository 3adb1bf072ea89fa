/**
 * Moves consumers to the end of a log whose last offsets have no records, because log compaction removed them or their WAL was lost.
 *
 * Only a batch can move a reader, so the response is one empty batch at the last offset. It has no producer and is no control batch. This
 * is the only empty batch that a client ever receives.
 *
 * KafkaJS and kafka-go do not move past an empty batch. If it came at once, KafkaJS would fetch in a busy loop, and kafka-go would go back
 * to offset 1, which it does unless its own deadline for the fetch has passed. So the Fetch versions of these libraries wait for a record
 * first.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { makeEmptyBatch } from "../../partition/batch/empty-batch.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import { PrivateSlice } from "../../storage/stream/private-slice.ts";
import { type FetchRead, isInLastGap } from "./fetch-read.ts";

/** Clients of this Fetch version or a later one get the empty batch without waiting. */
export const PASSES_GAPS_FROM_VERSION = 12;
/** The time that is added to the wait of older clients. kafka-go derives its maximum wait from its deadline by rounding down. */
export const GAP_DELAY_MS = 5;

/** Gives each reader in the last gap of its log the empty batch, within the limits of the fetch. */
export function coverGaps(read: FetchRead, maxBytes: number, crc32c: Crc32c): void {
  for (const one of read.reads) {
    const { log, target, seenEnd } = one;
    if (log === undefined || !isInLastGap(one)) continue;
    if (read.bytes > 0 && Math.min(target.maxBytes, maxBytes - read.bytes) < BATCH_HEADER_BYTES) continue;
    const baseOffset = seenEnd - 1;
    const bytes = makeEmptyBatch({ baseOffset, offsets: 1, leaderEpoch: log.epochOf(baseOffset) ?? -1 }, crc32c);
    one.slice = new PrivateSlice(baseOffset, seenEnd, bytes, undefined);
    read.bytes += bytes.length;
  }
}
