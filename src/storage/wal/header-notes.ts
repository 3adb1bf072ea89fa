/**
 * Updates the header of an open WAL with the newest known metadata log entry and the largest size of a commit. One header write is in
 * flight at a time. Changes that arrive meanwhile are written together.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { writeNextHeader } from "./header-store.ts";
import type { WalDevice } from "./wal-device.ts";
import { HEADER_COPIES, type WalHeader } from "./wal-format.ts";

export class HeaderNotes {
  readonly #device: WalDevice;
  readonly #crc32c: Crc32c;
  #header: WalHeader;
  #next: Partial<Pick<WalHeader, "metadataSlot" | "maxCommitBlocks" | "maxInFlightBytes">> | undefined;
  #writing: Promise<void> | undefined;

  constructor(device: WalDevice, crc32c: Crc32c, header: WalHeader) {
    this.#device = device;
    this.#crc32c = crc32c;
    this.#header = header;
  }

  /** Resolves when a note of this slot or a higher one is durable. Rejects with the device's Trouble; the note is then forgotten. */
  note(slot: number, hash: string): Promise<void> {
    const newest = this.#next?.metadataSlot ?? this.#header.metadataSlot;
    if (newest === undefined || slot > newest.slot) this.#next = { ...this.#next, metadataSlot: { slot, hash } };
    if (this.#next === undefined) return this.#writing ?? Promise.resolve();
    this.#writing ??= this.#writeAll();
    return this.#writing;
  }

  /** Resolves when both copies say it: the next recovery must know before a longer commit is written. Rejects with the device's Trouble. */
  async allowCommits(limits: Pick<WalHeader, "maxCommitBlocks" | "maxInFlightBytes">): Promise<void> {
    for (let copy = 0; copy < HEADER_COPIES; copy++) {
      this.#next = { ...this.#next, ...limits };
      this.#writing ??= this.#writeAll();
      await this.#writing;
    }
  }

  async idle(): Promise<void> {
    await this.#writing?.catch(() => undefined);
  }

  async #writeAll(): Promise<void> {
    try {
      for (let next = this.#next; next !== undefined; next = this.#next) {
        this.#next = undefined;
        this.#header = await writeNextHeader(this.#device, this.#crc32c, { ...this.#header, ...next });
      }
    } finally {
      this.#writing = undefined;
    }
  }
}
