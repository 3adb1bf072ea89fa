/**
 * Keeps the last written record of each classic group, so that compaction of __consumer_offsets can write it again. The group in memory
 * cannot be used for that, because it has unwritten changes while members join.
 */
import { copyBytes } from "../../base/copy-bytes.ts";

export class StoredGroups {
  readonly #values = new Map<string, Uint8Array>();
  #totalBytes = 0;

  get totalBytes(): number {
    return this.#totalBytes;
  }

  get(groupId: string): Uint8Array | undefined {
    return this.#values.get(groupId);
  }

  /** Keeps a copy of `value`. A null value is a tombstone. */
  note(groupId: string, value: Uint8Array | null): void {
    this.#totalBytes += (value?.length ?? 0) - (this.#values.get(groupId)?.length ?? 0);
    if (value === null) this.#values.delete(groupId);
    else this.#values.set(groupId, copyBytes(value));
  }
}
