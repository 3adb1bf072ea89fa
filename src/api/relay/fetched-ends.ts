/** Finds out how much of a relayed fetch is new to its relay, and how much is new to all relays. The two ways of relaying are priced by that. */
import type { RecordsSlice } from "../../storage/types.ts";

const ANY_RELAY = -1;

export class FetchedEnds {
  /** For each open partition log, the offset up to which its records were sent, by the relay's node id. */
  readonly #ends = new WeakMap<object, Map<number, number>>();

  /** Notes that the records are sent to `relay`. The sizes are estimates, which take all records of the slice to be equally large. */
  advance(log: object, relay: number, slice: Pick<RecordsSlice, "firstOffset" | "nextOffset" | "sizeBytes">) {
    const { firstOffset, nextOffset, sizeBytes } = slice;
    const ends = this.#ends.getOrInsertComputed(log, () => new Map());
    const takeNew = (reader: number): number => {
      const end = Math.max(ends.get(reader) ?? 0, firstOffset);
      ends.set(reader, Math.max(end, nextOffset));
      return end >= nextOffset ? 0 : (sizeBytes * (nextOffset - end)) / (nextOffset - firstOffset);
    };
    return { bytes: takeNew(relay), firstBytes: takeNew(ANY_RELAY) };
  }
}
