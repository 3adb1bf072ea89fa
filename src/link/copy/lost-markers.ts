/**
 * Ends the transactions whose marker the source may have removed before it was copied. Retention does that, and so does log compaction at a
 * Weir source. Such a transaction would stay open here, until a later marker of its producer decided it.
 *
 * A source keeps a marker as long as a record of its transaction. So a transaction is in doubt only if the source has none of its copied
 * records any more. They are aborted, superseded or deleted there, and an abort is right in each case. Its marker takes an offset of the gap.
 * If the transaction goes on behind the gap, that part is a new one here, and the source's marker decides it.
 */
import type { LinkStop } from "../../metadata/links/link-tables.ts";
import { type CopiedBatch, checkCopiedBatch } from "../../partition/copies/copied-batch.ts";
import { MARKER_BATCH_BYTES, type OpenTransaction } from "../../partition/transaction-ports.ts";
import type { CopiedPartition } from "./copied-partition.ts";
import { type CopyOptions, invalidAnswer } from "./copy-context.ts";
import { markersLost } from "./stops.ts";

/** Where the offsets without records end, if the batch is the log's next one. An empty batch can stand for a marker. */
export function getGapEnd({ baseOffset, lastOffset, recordCount }: CopiedBatch): number {
  return recordCount === 0 && baseOffset === lastOffset ? baseOffset + 1 : baseOffset;
}

/** Those of `open` of which the source has no copied record. `fetchAt` gives the source's batches from an offset on. Rejects with a Trouble. */
export async function findRemoved(
  { crc32c }: CopyOptions,
  copy: CopiedPartition,
  open: readonly OpenTransaction[],
  fetchAt: (offset: number) => Promise<Uint8Array>,
): Promise<OpenTransaction[]> {
  const { logEndOffset } = copy.log!;
  const context = { crc32c, largestBatchBytes: Number.POSITIVE_INFINITY };
  const unseen = new Map(open.map((transaction) => [transaction.producerId, transaction]));
  for (let position = copy.sourceStartOffset ?? 0; ; ) {
    const firstOffset = unseen.values().reduce((lowest, each) => Math.min(lowest, each.firstOffset), logEndOffset);
    const fromOffset = Math.max(position, firstOffset);
    if (fromOffset >= logEndOffset) return [...unseen.values()];
    const records = await fetchAt(fromOffset);
    for (let at = 0; ; ) {
      const batch = checkCopiedBatch(records, at, context);
      if (batch === "incomplete" || batch.kind === "refused") break;
      const { producerId, baseOffset, lastOffset, recordCount } = batch;
      const isOfTransaction = baseOffset >= (unseen.get(producerId)?.firstOffset ?? logEndOffset) && baseOffset < logEndOffset;
      if (isOfTransaction && recordCount > 0) unseen.delete(producerId);
      position = Math.max(position, lastOffset + 1);
      at = batch.end;
    }
    if (position <= fromOffset) throw invalidAnswer(`no batch at offset ${fromOffset} of ${copy.name}`);
  }
}

/** The source has no record between the log's end and `gapEnd`. Rejects with a Trouble if the WAL has failed, and with `signal.reason`. */
export async function abortInGap(
  { storage, clock }: CopyOptions,
  copy: CopiedPartition,
  removed: readonly OpenTransaction[],
  gapEnd: number,
  turns: { isWanted(): boolean; readonly signal?: AbortSignal },
): Promise<"done" | "not-owner" | LinkStop> {
  const log = copy.log!;
  if (removed.length > Math.max(0, gapEnd - log.logEndOffset)) return markersLost(copy);
  for (const transaction of removed) {
    const reservation = storage.tryReserve(MARKER_BATCH_BYTES, 1) ?? (await storage.reserve(MARKER_BATCH_BYTES, 1, turns.signal));
    try {
      if (!turns.isWanted() || !log.abortCopied(transaction, reservation, clock.latestWallMs())) return "not-owner";
    } finally {
      reservation.release();
    }
  }
  return "done";
}
