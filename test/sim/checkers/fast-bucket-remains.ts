/**
 * What may stay in a fast bucket after the last sweeps: fences, the listed sides that are in this bucket, parcels of running brokers, and
 * recent probes. Everything else is the finding `unswept-object`. That includes a side which was begun and never listed.
 */
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { isProbeKey, parseParcelKey } from "../../../src/metadata/log/keys.ts";
import { hasEnded } from "../../../src/metadata/maps/ended-epochs.ts";
import { isInUse } from "../../../src/metadata/takeovers/remote-wals.ts";
import type { ObjectInfo } from "../../../src/objectstore/object-store.ts";
import { listWholeFolder } from "../../../src/objectstore/object-store.ts";
import { isFence, parseSideKey } from "../../../src/storage/wal/sides/bucket-keys.ts";
import type { FastBucket } from "../world/fast-bucket.ts";

/** A probe that was left is deleted by the next second sweep of a WAL, unless it is young then. */
const RECENT_PROBE_MS = 600_000;

/** Takes no time. Answers keys in the cluster's folder. */
export async function listRemains(bucket: FastBucket, image: ClusterImage, wallMs: number): Promise<readonly string[]> {
  const folder = `${image.clusterId}/`;
  const remains: string[] = [];
  for await (const page of listWholeFolder(bucket, folder)) {
    const objects = page.map((object) => ({ ...object, key: object.key.slice(folder.length) }));
    for (const object of objects) if (!mayStay(object, bucket, image, wallMs)) remains.push(object.key);
  }
  return remains;
}

function mayStay(object: ObjectInfo, { store }: FastBucket, image: ClusterImage, wallMs: number): boolean {
  if (isFence(object) || isProbeKey(object.key)) return true;
  if (object.key.startsWith("probe/")) return wallMs - object.lastModifiedMs < RECENT_PROBE_MS;
  const parcel = parseParcelKey(object.key);
  if (parcel !== undefined) return !hasEnded(parcel.brokerEpoch, image);
  const { walId = "", sideNumber } = parseSideKey(object.key) ?? {};
  const remoteWal = image.getRemoteWal(walId);
  if (!isInUse(remoteWal)) return false;
  const { number, place } = remoteWal.side;
  return number === sideNumber && place.kind === "bucket" && place.store === store;
}
