/**
 * Records to which bucket of `zone.buckets` each broker epoch writes its parcels. Parcels are the temporary objects that relay records
 * between zones. A broker records the bucket before it writes its first parcel there, so readers find the parcels whatever their own
 * settings say. The entry is removed after the last cleanup of those parcels (`controller/gc/parcel-sweep.ts`).
 */
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap, NUMBER, type ResourceSource, TEXT } from "./metadata-map.ts";

const PLACE = { type: OwnResourceType.PARCEL_BUCKET, resource: String };

/** Maps a broker epoch to the bucket with its relay objects (parcels). The value has the syntax of `object.store`. */
export const PARCEL_BUCKETS = new MetadataMap<number, string>({ ...PLACE, name: () => "store", codec: TEXT });

/** Maps a broker epoch to the wall time at which its leftover relay objects (parcels) were first deleted from the bucket. */
export const PARCEL_SWEEPS = new MetadataMap<number, number>({ ...PLACE, name: () => "swept", codec: NUMBER });

/** Returns the bucket that holds the relay objects (parcels) of each broker epoch. */
export function readParcelBuckets(source: ResourceSource): ReadonlyMap<number, string> {
  const buckets = new Map<number, string>();
  for (const epoch of PARCEL_BUCKETS.resources(source).map(Number)) {
    const store = PARCEL_BUCKETS.get(source, epoch);
    if (store !== undefined) buckets.set(epoch, store);
  }
  return buckets;
}
