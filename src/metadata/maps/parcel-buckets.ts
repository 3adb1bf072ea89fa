/**
 * The bucket of `zone.buckets` to which a broker epoch writes parcels, the temporary objects that relay records between zones. The broker
 * notes it before its first parcel there. Readers find the parcels by the note, whatever their own settings say. The note goes after the
 * last sweep (`controller/gc/parcel-sweep.ts`).
 */
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap, NUMBER, type ResourceSource, TEXT } from "./metadata-map.ts";

const PLACE = { type: OwnResourceType.PARCEL_BUCKET, resource: String };

/** By broker epoch, in the syntax of `object.store`. */
export const PARCEL_BUCKETS = new MetadataMap<number, string>({ ...PLACE, name: () => "store", codec: TEXT });

/** By broker epoch: the wall time of the first sweep of its bucket. */
export const PARCEL_SWEEPS = new MetadataMap<number, number>({ ...PLACE, name: () => "swept", codec: NUMBER });

/** By broker epoch. */
export function readParcelBuckets(source: ResourceSource): ReadonlyMap<number, string> {
  const buckets = new Map<number, string>();
  for (const epoch of PARCEL_BUCKETS.resources(source).map(Number)) {
    const store = PARCEL_BUCKETS.get(source, epoch);
    if (store !== undefined) buckets.set(epoch, store);
  }
  return buckets;
}
