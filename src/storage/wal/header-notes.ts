/**
 * Updates the header of an open WAL. The header stores the newest metadata log entry that this broker has seen, and the size limits for
 * commits. One header write is in flight at a time. Changes that arrive meanwhile are written together.
 */
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { confirmHeader, writeNextHeader } from "./header-store.ts";
import type { WalDevice } from "./wal-device.ts";
import { HEADER_COPIES, type WalHeader } from "./wal-format.ts";

export class HeaderNotes {
  readonly #device: WalDevice;
  readonly #crc32c: Crc32c;
  #header: WalHeader;
  #next: Partial<Pick<WalHeader, "metadataSlot" | "maxCommitBlocks" | "maxInFlightBytes">> | undefined;
  #writing: Promise<void> | undefined;
  #rewriting: Promise<void> | undefined;

  constructor(device: WalDevice, crc32c: Crc32c, header: WalHeader) {
    this.#device = device;
    this.#crc32c = crc32c;
    this.#header = header;
  }

  /**
   * Records a metadata log entry's number (`slot`) and hash in the WAL's header. Resolves when the header durably names this entry or a
   * later one. If the write fails, it rejects with the device's Trouble and is not retried.
   */
  note(slot: number, hash: string): Promise<void> {
    const newest = this.#next?.metadataSlot ?? this.#header.metadataSlot;
    if (newest === undefined || slot > newest.slot) this.#next = { ...this.#next, metadataSlot: { slot, hash } };
    if (this.#next === undefined) return this.#writing ?? Promise.resolve();
    this.#writing ??= this.#writeAll();
    return this.#writing;
  }

  /**
   * Raises two limits in both copies of the WAL's header: the size of one commit, and the bytes of all commits in flight. Crash recovery
   * uses them to decide how far to search the WAL, so they must be durable before a commit exceeds the old limits. Rejects if the header
   * cannot be written.
   */
  async allowCommits(limits: Pick<WalHeader, "maxCommitBlocks" | "maxInFlightBytes">): Promise<void> {
    const { maxCommitBlocks, maxInFlightBytes } = this.#header;
    assert(limits.maxCommitBlocks >= maxCommitBlocks && limits.maxInFlightBytes >= maxInFlightBytes, "a limit of the header shrinks");
    for (let copy = 0; copy < HEADER_COPIES; copy++) {
      this.#next = { ...this.#next, ...limits };
      this.#writing ??= this.#writeAll();
      await this.#writing;
    }
    assert(this.#header.maxCommitBlocks === limits.maxCommitBlocks, "longer commits are allowed before the header says so");
  }

  /**
   * Writes the WAL's header again with the same content, unless a header write is already running. Rejects if another process has opened
   * the WAL meanwhile (`confirmHeader`), or if the write fails.
   */
  rewrite(): Promise<void> {
    this.#rewriting ??= this.#rewriteIfOwn().finally(() => {
      this.#rewriting = undefined;
    });
    return this.#rewriting;
  }

  async idle(): Promise<void> {
    await this.#rewriting?.catch(() => undefined);
    await this.#writing?.catch(() => undefined);
  }

  /**
   * Rewrites the WAL's header after checking that it is still this broker's. Another machine may have opened the volume. This broker learns
   * that only from the header that the other machine wrote, so it must not overwrite that header.
   */
  async #rewriteIfOwn(): Promise<void> {
    await confirmHeader(this.#device, this.#crc32c, this.#header);
    if (this.#writing === undefined) {
      this.#next ??= {};
      this.#writing = this.#writeAll();
    }
    await this.#writing;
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
