/** Compares the records "NAME NUMBER" of one partition with what the producers have written. */
import type { BatchHeader } from "../stored-producers.ts";

export interface NumberedBatch extends Pick<BatchHeader, "producerId" | "kind"> {
  readonly values: readonly string[];
}

export interface NumberFaults {
  lost: number;
  doubled: number;
  reordered: number;
  /** Records that no producer has written or committed. */
  foreign: number;
}

/** The values that a reader with `read_committed` gets. Those of a transaction take the place of its marker, which keeps each producer's order. */
function listCommitted(batches: readonly NumberedBatch[]): string[] {
  const open = new Map<number, readonly string[]>();
  return batches.flatMap(({ producerId, kind, values }) => {
    if (kind === "plain") return values;
    const earlier = open.get(producerId) ?? [];
    open.set(producerId, kind === "transactional" ? [...earlier, ...values] : []);
    return kind === "commit" ? earlier : [];
  });
}

/** `written`: name -> how many records the partition must have of that producer. */
export function checkNumbers(batches: readonly NumberedBatch[], written: ReadonlyMap<string, number>): NumberFaults {
  const faults = { lost: [...written.values()].reduce((sum, count) => sum + count, 0), doubled: 0, reordered: 0, foreign: 0 };
  const seen = new Set<string>();
  const highest = new Map<string, number>();
  for (const value of listCommitted(batches)) {
    const [name = "", text] = value.split(" ");
    const number = Number(text);
    if (!(number < (written.get(name) ?? 0))) faults.foreign++;
    else if (seen.has(value)) faults.doubled++;
    else {
      seen.add(value);
      faults.lost--;
      if (number < (highest.get(name) ?? 0)) faults.reordered++;
      else highest.set(name, number);
    }
  }
  return faults;
}
