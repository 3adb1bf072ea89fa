/**
 * The format of a *parcel*: a temporary object in a bucket that carries records from one zone to another, to avoid the cost of cross-zone
 * traffic. Nothing durable refers to it. It has no index. Instead, a message between the brokers gives each item's location
 * (`ParcelPlace`).
 *
 * A parcel begins with the 8 bytes "WEIRPCL1". Then come its sections. A section has all items for one reader, which gets it with one GET.
 *
 * An encoded location normally begins with the writer's broker epoch. For a parcel in a single-zone bucket it begins with an extra 0, which
 * is never a broker epoch.
 */
import type { ByteReader, ByteWriter } from "../../metadata/byte-codec.ts";

export const PARCEL_MAGIC = "WEIRPCL1";
const IN_ZONE_BUCKET = 0;

export interface ParcelPlace {
  /**
   * True if the temporary object (parcel) is in the zone bucket of the broker that wrote it. The metadata log records that bucket under
   * `brokerEpoch`. False if it is in the cluster's bucket.
   */
  readonly isInZoneBucket: boolean;
  /** The epoch of the broker that wrote the temporary object (parcel). Together with the sequence `number`, it forms the object's key. */
  readonly brokerEpoch: number;
  readonly number: number;
  readonly sectionAt: number;
  readonly sectionBytes: number;
  readonly sectionCrc: number;
  /** The byte position of the relayed item, counted from the start of its section of the object (`sectionAt`). */
  readonly at: number;
  readonly sizeBytes: number;
}

export function writePlace(w: ByteWriter, place: ParcelPlace): void {
  if (place.isInZoneBucket) w.varint(IN_ZONE_BUCKET);
  for (const value of [place.brokerEpoch, place.number, place.sectionAt, place.sectionBytes]) w.varint(value);
  w.u32(place.sectionCrc);
  w.varint(place.at);
  w.varint(place.sizeBytes);
}

export function readPlace(r: ByteReader): ParcelPlace {
  const first = r.varint();
  const isInZoneBucket = first === IN_ZONE_BUCKET;
  const brokerEpoch = isInZoneBucket ? r.varint() : first;
  const section = { isInZoneBucket, brokerEpoch, number: r.varint(), sectionAt: r.varint(), sectionBytes: r.varint(), sectionCrc: r.u32() };
  return { ...section, at: r.varint(), sizeBytes: r.varint() };
}

/** The longest timeout for a PUT or GET of a temporary object with relayed records (a parcel). Single-zone buckets get a shorter one. */
export const PARCEL_DEADLINE_MS = 2_000;
