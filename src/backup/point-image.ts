/**
 * Handles the cluster metadata that a backup's restore point stores. It is the cluster's metadata image without the unreferenced objects.
 */
import { ObjectEdits } from "../metadata/edits/object-edits.ts";
import { ClusterImage } from "../metadata/image.ts";
import { ImageDraft } from "../metadata/image-draft.ts";
import { ImageHash } from "../metadata/image-hash.ts";
import { chunkHash, encodeChunks, type SnapshotChunkRef, type SnapshotManifest } from "../metadata/log/snapshot-format.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { BackupWorld } from "./backup-world.ts";
import { imageKey } from "./point-format.ts";

/**
 * Applies `additions` to the cluster's metadata image, and removes the unreferenced objects from it. A backup does not copy those objects,
 * so a restored cluster would report them as missing if they were still listed.
 */
export function makePointImage(source: ClusterImage, additions: readonly MetadataRecord[]): ClusterImage {
  const draft = new ImageDraft(source);
  for (const record of additions) draft.apply(record);
  const { parts } = draft.done();
  const hash = new ImageHash(parts.hash);
  const objects = new ObjectEdits(parts, hash);
  for (const key of parts.garbage.keys()) objects.remove(key);
  return new ClusterImage({ ...parts, ...objects.done(), hash: hash.value });
}

/**
 * Writes a restore point's cluster metadata to the backup, in chunks. `stored` has the chunks of the previous point, and unchanged ones are
 * reused. Chunks that only older points have must not be reused, because pruning deletes them.
 */
export async function writePointImage(
  image: ClusterImage,
  { store, number, stored }: { readonly store: ObjectStore; readonly number: number; readonly stored: readonly SnapshotChunkRef[] },
  world: BackupWorld,
): Promise<SnapshotManifest> {
  const known = new Map(stored.map((chunk) => [chunk.hash, chunk]));
  const chunks: SnapshotChunkRef[] = [];
  for (const bytes of encodeChunks(image, world.crc32c)) {
    if (bytes === undefined) continue;
    const hash = chunkHash(bytes);
    const same = known.get(hash);
    // A chunk of the previous restore point is reused only if it still exists. A bucket lifecycle rule may have deleted it.
    const isStored = same !== undefined && (await store.head(same.key))?.sizeBytes === bytes.length;
    const chunk = isStored ? same : { key: imageKey(number, hash), sizeBytes: bytes.length, hash };
    if (!isStored) await store.put(chunk.key, bytes);
    chunks.push(chunk);
  }
  return { clusterId: image.clusterId, slot: image.slot, imageHash: image.hash, floorStep: 0, floor: 0, chunks };
}
