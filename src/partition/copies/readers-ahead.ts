/**
 * Tracks consumers that fetch beyond the end of a partition that a cluster link copies. A consumer that has switched over from the source
 * cluster may be ahead of the copy, and should wait for it. But it cannot be ahead of an end offset that the source has reported after the
 * consumer's fetch. Such an offset is out of range, as it would be at the source.
 */

/**
 * How long a consumer's fetch offset may be beyond the end offset of the link's source, before it is out of range. The high watermark of a
 * new leader at the source can be too low for a moment.
 */
const PATIENCE_MS = 2_000;
const MAX_OFFSETS = 256;

export class ReadersAhead {
  /** The waiting consumers by fetch offset. `sinceMs` is a monotonic time after the consumer's first fetch. */
  #waiting: Map<number, { sinceMs?: number; isBeyond?: boolean }> | undefined;

  /** Returns whether a fetch offset beyond the copy's end is known to be beyond the source's end too. */
  isBeyondSource(offset: number): boolean {
    this.#waiting ??= new Map();
    const known = this.#waiting.get(offset);
    if (known !== undefined) return known.isBeyond === true;
    if (this.#waiting.size >= MAX_OFFSETS) this.#waiting.delete(this.#waiting.keys().next().value!);
    this.#waiting.set(offset, {});
    return false;
  }

  /** Notes the source's end offset, from a request that was sent at `askedAtMs`. */
  noteSourceEnd(endOffset: number, askedAtMs: number, nowMs: number): void {
    if (this.#waiting === undefined) return;
    for (const [offset, reader] of this.#waiting) {
      reader.sinceMs ??= nowMs;
      if (offset <= endOffset) this.#waiting.delete(offset);
      else if (askedAtMs >= reader.sinceMs + PATIENCE_MS) reader.isBeyond = true;
    }
    if (this.#waiting.size === 0) this.#waiting = undefined;
  }
}
