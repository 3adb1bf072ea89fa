/**
 * Counts the entries of a WAL that are not trimmed yet. Each of them takes memory, in the broker's index and in a recovery. So a WAL with
 * very small batches must count as full before its device is (`OpenWalOptions.maxEntries`).
 */
import type { Lsn } from "../types.ts";

export class EntryCount {
  #appended: number;
  #trimmed = 0;
  /** For each cut that the WAL is not trimmed to yet, how many entries were appended before it. A WAL is only trimmed to a cut. */
  readonly #cuts: { readonly lsn: Lsn; readonly appended: number }[] = [];

  constructor(recovered: number) {
    this.#appended = recovered;
  }

  get count(): number {
    return this.#appended - this.#trimmed;
  }

  noteAppend(): void {
    this.#appended += 1;
  }

  noteCut(lsn: Lsn): void {
    if (this.#cuts.at(-1)?.lsn !== lsn) this.#cuts.push({ lsn, appended: this.#appended });
  }

  trimTo(lsn: Lsn): void {
    while (this.#cuts[0] !== undefined && this.#cuts[0].lsn <= lsn) this.#trimmed = this.#cuts.shift()!.appended;
  }
}
