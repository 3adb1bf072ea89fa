/**
 * Tracks consumers that fetch beyond the end of a partition that a cluster link copies. A consumer that has switched over from the source
 * cluster may be ahead of the copy. It should then wait until the copy catches up. But if the source later reports an end offset below the
 * consumer's fetch offset, that fetch offset is out of range, as it would be at the source.
 */

/**
 * A consumer's fetch offset becomes out of range once it has been beyond the end offset of a cluster link's source for this long. The delay
 * is needed because a new leader at the source can briefly report too low a high watermark.
 */
const PATIENCE_MS = 2_000;
const MAX_OFFSETS = 256;

export class ReadersAhead {
  /**
   * The fetch offsets at which consumers wait beyond the end of the copied log. `sinceMs` is the monotonic time at which the source first
   * reported its end offset after such a fetch.
   */
  #waiting: Map<number, { sinceMs?: number; isBeyond?: boolean }> | undefined;

  /**
   * A consumer has fetched at `offset`, beyond the end of a partition that a cluster link copies. Returns true if that offset is known to
   * be beyond the end of the source partition too.
   */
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
