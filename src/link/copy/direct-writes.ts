/**
 * Distinguishes the batches that producers wrote directly to a link's source cluster from those that this broker forwarded there. A
 * forwarded batch is recognized by the offset in the source's Produce response. That response may arrive before or after the batch is
 * copied back.
 */

interface Range {
  baseOffset: number;
  endOffset: number;
  readonly copiedAtMs: number;
}

/**
 * A copied batch may be one that this broker has forwarded to the source, and whose Produce response has not arrived yet. So if this broker
 * has just forwarded batches, a copied batch counts as a direct write to the source only after this time.
 */
const ANSWER_GRACE_MS = 2_000;
/**
 * The maximum sizes of the two lists that match copied batches with forwarded ones. If an entry is dropped, its batch counts as written
 * directly to the source. That errs on the safe side, because it can only delay a promotion.
 */
const MAX_UNCLAIMED = 256;
const MAX_ACKNOWLEDGED = 4_096;

export class DirectWrites {
  /**
   * The offset ranges that were copied from the source and match no batch that this broker has forwarded there, in offset order. They are
   * direct writes to the source, unless a matching Produce response still arrives.
   */
  readonly #unclaimed: Range[] = [];
  /** The base offsets of forwarded batches that the source has acknowledged, and that are not copied back yet. */
  readonly #acknowledged = new Set<number>();
  #copiedEndOffset = 0;
  #droppedAtMs: number | undefined;
  #forwardedAtMs = Number.NEGATIVE_INFINITY;

  noteCopied(baseOffset: number, endOffset: number, nowMs: number): void {
    this.#copiedEndOffset = endOffset;
    if (this.#acknowledged.delete(baseOffset)) return;
    const last = this.#unclaimed.at(-1);
    if (last?.endOffset === baseOffset && last.copiedAtMs === nowMs) last.endOffset = endOffset;
    else this.#unclaimed.push({ baseOffset, endOffset, copiedAtMs: nowMs });
    while (this.#unclaimed.length > MAX_UNCLAIMED) this.#droppedAtMs = this.#unclaimed.shift()!.copiedAtMs;
  }

  noteSent(nowMs: number): void {
    this.#forwardedAtMs = nowMs;
  }

  noteAcknowledged(baseOffset: number, endOffset: number, nowMs: number): void {
    this.#forwardedAtMs = nowMs;
    if (baseOffset >= this.#copiedEndOffset) {
      if (this.#acknowledged.size >= MAX_ACKNOWLEDGED) this.#acknowledged.delete(this.#acknowledged.values().next().value!);
      this.#acknowledged.add(baseOffset);
      return;
    }
    const index = this.#unclaimed.findLastIndex((range) => range.baseOffset <= baseOffset && endOffset <= range.endOffset);
    const range = this.#unclaimed[index];
    if (range === undefined) return;
    const rests = [
      { ...range, endOffset: baseOffset },
      { ...range, baseOffset: endOffset },
    ];
    this.#unclaimed.splice(index, 1, ...rests.filter((rest) => rest.baseOffset < rest.endOffset));
  }

  /**
   * Returns the time since this broker last copied a batch that a producer had written directly to the source, or null if it has seen none.
   */
  getAgeMs(nowMs: number): number | null {
    const isUndecided = ({ copiedAtMs }: Range) =>
      nowMs - copiedAtMs < ANSWER_GRACE_MS && copiedAtMs - this.#forwardedAtMs < ANSWER_GRACE_MS;
    const atMs = this.#unclaimed.findLast((range) => !isUndecided(range))?.copiedAtMs ?? this.#droppedAtMs;
    return atMs === undefined ? null : Math.round(nowMs - atMs);
  }
}
