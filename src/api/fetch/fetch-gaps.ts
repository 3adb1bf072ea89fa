/**
 * Moves consumers to the end of a log whose last offsets have no records, because log compaction removed them or their WAL was lost.
 *
 * A consumer advances its position only when it receives a batch, so the response is one empty batch at the last offset. It has no producer
 * and is not a control batch. This is the only empty batch that a client ever receives.
 *
 * KafkaJS and kafka-go do not move past an empty batch. If it were sent at once, KafkaJS would fetch in a busy loop. kafka-go would go back
 * to offset 1, unless its own deadline for the fetch has passed. So with the Fetch versions that these libraries use, the broker first
 * waits for a record until the request's maximum wait has passed.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { makeEmptyBatch } from "../../partition/batch/empty-batch.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import { PrivateSlice } from "../../storage/stream/private-slice.ts";
import { type FetchRead, isInLastGap } from "./fetch-read.ts";

/**
 * From this Fetch version on, a consumer whose remaining offsets have no records gets an empty batch at once, which moves it to the end of
 * the log. Older versions get that batch only after their maximum wait.
 */
export const PASSES_GAPS_FROM_VERSION = 12;
/**
 * Below Fetch v12, the empty batch that moves a client past offsets without records is sent this long after the fetch's maximum wait.
 * kafka-go handles that batch correctly only after its own deadline has passed. The deadline is slightly later than the maximum wait, which
 * kafka-go gets by rounding it down.
 */
export const GAP_DELAY_MS = 5;

/**
 * Adds an empty batch for each partition that has no record between the fetch offset and the end of the log, within the fetch's size
 * limits. The batch moves the consumer to the end.
 */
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
