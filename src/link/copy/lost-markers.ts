/**
 * Aborts the transactions in a linked partition whose commit or abort marker the source cluster may have removed before it was copied.
 * Retention removes markers, and so does log compaction at a Weir source. Such a transaction would otherwise stay open here, until the
 * marker of a later transaction of its producer ended it.
 *
 * A source keeps a marker as long as it has a record of that transaction. So a marker can be lost only if the source no longer has any of
 * the transaction's copied records. Those records were aborted, superseded or deleted there, and an abort is right in each case.
 *
 * The abort marker needs a free offset. It takes one in a *gap*, a range of offsets for which the source has no records. For example, the
 * copy ends at offset 100 and the source's next batch begins at 105, so up to five markers fit. If the transaction continues after the gap,
 * the rest is a new transaction here, and the source's marker ends it.
 *
 * A gap may be too short for all markers. A transaction is then left open only if a later gap has room before its producer's next batch. No
 * state is stored except the markers, so a new leader also aborts it in time.
 */
import type { LinkStop } from "../../metadata/topics/copied-topics.ts";
import { readMarker } from "../../partition/batch/control-batch.ts";
import { type CopiedBatch, checkCopiedBatch } from "../../partition/copies/copied-batch.ts";
import { MARKER_BATCH_BYTES, type OpenTransaction } from "../../partition/transaction-ports.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { CONTROL_BIT } from "../../protocol/record-batch.ts";
import type { CopiedPartition } from "./copied-partition.ts";
import { type CopyOptions, invalidAnswer } from "./copy-context.ts";
import { markersLost } from "./stops.ts";

export interface GapHooks {
  /** Returns whether the partition is still being copied here. Once it returns false, nothing more is appended. */
  isWanted(): boolean;
  /** Fetches the source's batches from this offset on. Rejects with a Trouble. */
  fetchAt(offset: number): Promise<Uint8Array>;
  readonly signal?: AbortSignal;
}

export type GapOutcome = "done" | "not-owner" | LinkStop;

/**
 * Returns the end of the gap before this batch. A gap is a range of offsets for which the source cluster has no records, so abort markers
 * can be placed in it. It normally ends at the batch's base offset. An empty batch with a single offset counts as part of the gap, because
 * it can stand for a removed transaction marker.
 */
export function getGapEnd({ baseOffset, lastOffset, recordCount }: CopiedBatch): number {
  return recordCount === 0 && baseOffset === lastOffset ? baseOffset + 1 : baseOffset;
}

/**
 * Writes abort markers for transactions that the source cluster has removed. The markers go into the unused offsets between the batches of
 * one Fetch response. The methods reject with a Trouble, or with `signal.reason` if the signal aborts.
 */
export class LostMarkers {
  readonly #options: CopyOptions;
  readonly #copy: CopiedPartition;
  readonly #hooks: GapHooks;
  /**
   * The log end offset of the local copy, before this Fetch response from the source cluster is applied. Only transactions that began below
   * it can have lost their markers. If a transaction begins inside the response, the source still had its marker when it built the
   * response.
   */
  readonly #answerOffset: number;
  /** The open transactions whose records the source has removed. This is undefined until the source has been asked. */
  #removed: OpenTransaction[] | undefined;

  constructor(options: CopyOptions, copy: CopiedPartition, hooks: GapHooks) {
    this.#options = options;
    this.#copy = copy;
    this.#hooks = hooks;
    this.#answerOffset = copy.log!.logEndOffset;
  }

  /**
   * Handles a gap that log compaction has left at the source, between the copy's log end offset and `gapEnd`. It writes abort markers into
   * the gap for open transactions whose records the source has removed. Returns undefined if there is nothing to do.
   */
  passGap(gapEnd: number): Promise<GapOutcome> | undefined {
    return gapEnd <= this.#copy.log!.logEndOffset || this.#removed?.length === 0 ? undefined : this.#passGap(gapEnd);
  }

  /**
   * Aborts all open transactions in the linked partition before copying skips ahead to `offset`. Copying skips because the source cluster
   * no longer has the records below `offset`. Each abort marker takes one of the skipped offsets. If there are too few of them, the result
   * is an error that stops the copying of the topic.
   */
  async skipTo(offset: number): Promise<GapOutcome> {
    const log = this.#copy.log!;
    const open = log.listOpenTransactions();
    return open.length > Math.max(0, offset - log.logEndOffset) ? markersLost(this.#copy) : this.#abort(open);
  }

  async #passGap(gapEnd: number): Promise<GapOutcome> {
    const log = this.#copy.log!;
    const removed = this.#removed ?? (await this.#findRemoved());
    const openOffsets = new Set(log.listOpenTransactions().map(({ firstOffset }) => firstOffset));
    const open = removed.filter(({ firstOffset }) => openOffsets.has(firstOffset));
    const room = gapEnd - log.logEndOffset;
    const ordered = open.length <= room ? open : await this.#orderByUrgency(open);
    if (ordered === undefined) return markersLost(this.#copy);
    this.#removed = ordered.slice(room);
    return this.#abort(ordered.slice(0, room));
  }

  /**
   * Returns the transactions that are open in the local copy, but whose copied records have all been removed at the source cluster since.
   * It finds them by fetching their offsets from the source again.
   */
  async #findRemoved(): Promise<OpenTransaction[]> {
    const log = this.#copy.log!;
    const { logEndOffset } = log;
    const earlier = log.listOpenTransactions().filter(({ firstOffset }) => firstOffset < this.#answerOffset);
    const unseen = new Map(earlier.map((open) => [open.producerId, open]));
    for (let position = this.#copy.sourceStartOffset ?? 0; ;) {
      const firstOffset = unseen.values().reduce((lowest, open) => Math.min(lowest, open.firstOffset), logEndOffset);
      position = Math.max(position, firstOffset);
      if (position >= logEndOffset) return [...unseen.values()];
      for (const { producerId, baseOffset, lastOffset, recordCount } of await this.#read(position)) {
        const isOfTransaction = baseOffset >= (unseen.get(producerId)?.firstOffset ?? logEndOffset) && baseOffset < logEndOffset;
        if (isOfTransaction && recordCount > 0) unseen.delete(producerId);
        position = lastOffset + 1;
      }
    }
  }

  /**
   * Decides which transactions to abort first, when there are too few free offsets for all abort markers. A free offset is one for which
   * the source cluster has no record.
   * Each transaction must be aborted before its producer's next batch. So they are sorted by that batch's offset at the source. A
   * transaction is left out if that batch is its abort marker. Returns undefined if there are too few free offsets before some producer's
   * next batch.
   */
  async #orderByUrgency(removed: readonly OpenTransaction[]): Promise<OpenTransaction[] | undefined> {
    const unseen = new Map(removed.map((open) => [open.producerId, open]));
    const ordered: OpenTransaction[] = [];
    let room = 0;
    for (let position = this.#copy.log!.logEndOffset; position < (this.#copy.sourceEndOffset ?? 0);) {
      for (const batch of await this.#read(position)) {
        room += Math.max(0, getGapEnd(batch) - position);
        position = batch.lastOffset + 1;
        const open = unseen.get(batch.producerId);
        if (open !== undefined && !isAbortMarker(batch)) ordered.push(open);
        unseen.delete(batch.producerId);
        if (room < ordered.length) return undefined;
        if (room >= ordered.length + unseen.size) return [...ordered, ...unseen.values()];
      }
    }
    return undefined;
  }

  /** Fetches at least one batch from the source, from `offset` on. The returned batches have ascending last offsets. */
  async #read(offset: number): Promise<CopiedBatch[]> {
    const context = { crc32c: this.#options.crc32c, largestBatchBytes: Number.POSITIVE_INFINITY };
    const records = await this.#hooks.fetchAt(offset);
    const batches: CopiedBatch[] = [];
    for (let at = 0; ;) {
      const batch = checkCopiedBatch(records, at, context);
      if (batch === "incomplete" || batch.kind === "refused") break;
      if (batch.lastOffset > (batches.at(-1)?.lastOffset ?? offset - 1)) batches.push(batch);
      at = batch.end;
    }
    if (batches.length === 0) throw invalidAnswer(`no batch at offset ${offset} of ${this.#copy.name}`);
    return batches;
  }

  async #abort(transactions: readonly OpenTransaction[]): Promise<GapOutcome> {
    const { storage, clock } = this.#options;
    for (const open of transactions) {
      const reservation = storage.tryReserve(MARKER_BATCH_BYTES, 1) ?? (await storage.reserve(MARKER_BATCH_BYTES, 1, this.#hooks.signal));
      try {
        if (!this.#hooks.isWanted() || !this.#copy.log!.abortCopied(open, reservation, clock.latestWallMs())) return "not-owner";
      } finally {
        reservation.release();
      }
    }
    return "done";
  }
}

function isAbortMarker(batch: CopiedBatch): boolean {
  return (batch.attributes & CONTROL_BIT) !== 0 && readMarker(batch.bytes, viewOf(batch.bytes), batch)?.isCommit === false;
}
