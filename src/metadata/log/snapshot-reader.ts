/**
 * Loads the cluster's metadata from a snapshot, which is in the cluster's bucket or in a backup. A snapshot consists of several objects
 * (chunks), and a manifest that lists them.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { DamagedBytes } from "../byte-codec.ts";
import type { ClusterImage } from "../image.ts";
import { ImageLoader } from "./image-loader.ts";
import { manifestKey } from "./keys.ts";
import { troubleOf } from "./log-batch.ts";
import { chunkHash, decodeChunk, type SnapshotChunkRef, type SnapshotManifest } from "./snapshot-format.ts";

/** A metadata snapshot consists of several objects. While one is decoded, about this many bytes of the following ones are prefetched. */
const READ_AHEAD_BYTES = 32 * 1024 * 1024;

/**
 * Loads the cluster metadata from a snapshot in the bucket. Rejects with the error code "metadata-damaged" or "metadata-format-unknown" if
 * the snapshot cannot be decoded. Errors of the object store are passed on.
 */
export async function readSnapshot(store: ObjectStore, manifest: SnapshotManifest, crc32c: Crc32c): Promise<ClusterImage> {
  const loader = new ImageLoader(manifest.clusterId);
  for await (const [chunk, bytes] of readChunks(store, manifest.chunks)) {
    decodeChunk(bytes, chunk.key, crc32c, (kind, reader) => loader.add(kind, reader));
  }
  try {
    return loader.finish(manifest.slot, manifest.imageHash);
  } catch (error) {
    throw troubleOf(error, manifestKey(manifest.slot));
  }
}

/** Reads an object that must exist. Rejects with the error code "metadata-damaged" if it is missing. */
export async function requireObject(store: ObjectStore, key: string): Promise<Uint8Array> {
  const bytes = await store.get(key);
  if (bytes === undefined) throw troubleOf(new DamagedBytes("is missing"), key);
  return bytes;
}

async function* readChunks(store: ObjectStore, chunks: readonly SnapshotChunkRef[]): AsyncGenerator<[SnapshotChunkRef, Uint8Array]> {
  const reads: Promise<Uint8Array>[] = [];
  let [begunCount, aheadBytes] = [0, 0];
  for (const chunk of chunks) {
    for (; begunCount < chunks.length && aheadBytes < READ_AHEAD_BYTES; begunCount++) {
      const read = readChunk(store, chunks[begunCount]!);
      // The prefetch of a snapshot chunk may fail before it is awaited. This empty handler keeps that from being an unhandled rejection.
      read.catch(() => {});
      reads.push(read);
      aheadBytes += chunks[begunCount]!.sizeBytes;
    }
    yield [chunk, await reads.shift()!];
    aheadBytes -= chunk.sizeBytes;
  }
}

async function readChunk(store: ObjectStore, chunk: SnapshotChunkRef): Promise<Uint8Array> {
  const bytes = await requireObject(store, chunk.key);
  if (bytes.length === chunk.sizeBytes && chunkHash(bytes) === chunk.hash) return bytes;
  throw troubleOf(new DamagedBytes("is not the chunk that its manifest names"), chunk.key);
}
