/** Finds out what each way of relaying would have to carry of a fetch, so that the two can be priced. */
import type { RecordsSlice } from "../../storage/types.ts";
import { WINDOW_BYTES } from "../lanes/repeated-batches.ts";
import type { FetchedBytes } from "../way-choice.ts";

const ANY_RELAY = -1;
const MARK_EVERY_BYTES = WINDOW_BYTES / 8;

interface Sent {
  /** The offset up to which the partition's records were sent. */
  end: number;
  /** Offsets that the lane's window would still have, each with the bytes that had gone to the relay before it. */
  readonly marks: { readonly offset: number; readonly afterBytes: number }[];
}

export class FetchedEnds {
  /** For each open partition log, what was sent, by the relay's node id. */
  readonly #sent = new WeakMap<object, Map<number, Sent>>();
  /** By the relay's node id. */
  readonly #laneBytes = new Map<number, number>();

  /** Notes that the records are sent to `relay`. The sizes are estimates, which take all records of the slice to be equally large. */
  advance(log: object, relay: number, slice: Pick<RecordsSlice, "firstOffset" | "nextOffset" | "sizeBytes">): FetchedBytes {
    const { firstOffset, nextOffset, sizeBytes } = slice;
    const getBytesBelow = (offset: number): number =>
      sizeBytes * Math.min(1, Math.max(0, offset - firstOffset) / Math.max(1, nextOffset - firstOffset));
    const byRelay = this.#sent.getOrInsertComputed(log, () => new Map());
    const [sent, toAny] = [relay, ANY_RELAY].map((id) => byRelay.getOrInsertComputed(id, () => ({ end: 0, marks: [] }))) as [Sent, Sent];
    const { marks } = sent;
    const afterBytes = this.#laneBytes.get(relay) ?? 0;
    while (marks.length > 0 && marks[0]!.afterBytes < afterBytes - WINDOW_BYTES) marks.shift();
    const read = sizeBytes - getBytesBelow(sent.end);
    const bytes = { written: sizeBytes - getBytesBelow(toAny.end), read, onLane: read + getBytesBelow(marks[0]?.offset ?? sent.end) };
    if (read > 0 && (marks.at(-1)?.afterBytes ?? Number.NEGATIVE_INFINITY) <= afterBytes - MARK_EVERY_BYTES)
      marks.push({ offset: Math.max(sent.end, firstOffset), afterBytes });
    for (const each of [sent, toAny]) each.end = Math.max(each.end, nextOffset);
    this.#laneBytes.set(relay, afterBytes + bytes.onLane);
    return bytes;
  }
}
