/** A bucket that follows its own metadata log, and tells checkers of each change in the step that makes it. */
import { ClusterImage, emptyParts } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { slotKey } from "../../../src/metadata/log/keys.ts";
import { decodeLogBatch } from "../../../src/metadata/log/log-batch.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { KeptObject, PutResult } from "../../../src/objectstore/object-store.ts";
import { simCrc } from "../workloads/sim-batch.ts";
import { PARCEL_FOLDER } from "./store-rules.ts";

export interface Slot {
  readonly before: ClusterImage;
  readonly records: readonly MetadataRecord[];
  readonly after: ClusterImage;
}

/** Keys are those in the cluster's folder. */
export interface BucketWatcher {
  onCreated?(key: string, bytes: Uint8Array): void;
  onSlot?(slot: Slot): void;
  /** Also for keys that are not there. */
  onDelete?(keys: readonly string[]): void;
}

export class WatchedBucket extends MemoryStore {
  readonly watchers: BucketWatcher[] = [];
  /** Of the newest slot. */
  image: ClusterImage | undefined;

  override async createOnce(key: string, bytes: Uint8Array): Promise<PutResult> {
    const result = await super.createOnce(key, bytes);
    if (result.outcome === "created") this.#noteWrite(key, bytes, true);
    return result;
  }

  override async put(key: string, bytes: Uint8Array): Promise<void> {
    await super.put(key, bytes);
    // It may be a slot, where a test makes the bucket ignore conditions.
    this.#noteWrite(key, bytes, key.includes(PARCEL_FOLDER));
  }

  override delete(keys: readonly string[]): Promise<readonly KeptObject[]> {
    for (const watcher of this.watchers) watcher.onDelete?.(keys.map(inFolder));
    return super.delete(keys);
  }

  #noteWrite(key: string, bytes: Uint8Array, isCreated: boolean): void {
    try {
      if (isCreated) for (const watcher of this.watchers) watcher.onCreated?.(inFolder(key), bytes);
      this.#follow(key, bytes);
    } catch (error) {
      // An unhandled rejection fails the run. The writer would take the error for a fault of the bucket.
      void Promise.reject(error);
    }
  }

  #follow(key: string, bytes: Uint8Array): void {
    // A slot that is created for the second time lies below the floor.
    if (inFolder(key) !== slotKey((this.image?.slot ?? 0) + 1)) return;
    const { clusterId, records } = decodeLogBatch(bytes, key, simCrc);
    const before = this.image ?? new ClusterImage(emptyParts(clusterId));
    const draft = new ImageDraft(before);
    for (const record of records) draft.apply(record);
    const after = draft.done();
    this.image = after;
    for (const watcher of this.watchers) watcher.onSlot?.({ before, records, after });
  }
}

function inFolder(key: string): string {
  return key.slice(key.indexOf("/") + 1);
}
