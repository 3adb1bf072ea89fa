/**
 * Records to which bucket of `zone.buckets` each broker epoch writes its parcels. Parcels are the temporary objects that relay records
 * between zones. A broker records the bucket before it writes its first parcel there, so readers find the parcels whatever their own
 * settings say. The entry is removed after the last cleanup of those parcels (`controller/gc/parcel-sweep.ts`).
 */
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap, NUMBER, type ResourceSource, TEXT } from "./metadata-map.ts";

const PLACE = { type: OwnResourceType.PARCEL_BUCKET, resource: String };

/**
 * A broker sends records to other zones through temporary objects. This maps its broker epoch (one run of the broker) to the bucket for
 * those objects. The value has the same form as the setting `object.store`.
 */
export const PARCEL_BUCKETS = new MetadataMap<number, string>({ ...PLACE, name: () => "store", codec: TEXT });

/**
 * A stopped broker may leave behind temporary objects that carried records between zones. They are deleted in two passes. This maps the
 * stopped broker's epoch to the wall time of the first pass.
 */
export const PARCEL_SWEEPS = new MetadataMap<number, number>({ ...PLACE, name: () => "swept", codec: NUMBER });

/**
 * A broker sends records to other zones through temporary objects. This returns the bucket for those objects, for each broker epoch (one
 * run of a broker).
 */
export function readParcelBuckets(source: ResourceSource): ReadonlyMap<number, string> {
  const buckets = new Map<number, string>();
  for (const epoch of PARCEL_BUCKETS.resources(source).map(Number)) {
    const store = PARCEL_BUCKETS.get(source, epoch);
    if (store !== undefined) buckets.set(epoch, store);
  }
  return buckets;
}
