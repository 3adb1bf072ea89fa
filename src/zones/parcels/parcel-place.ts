/**
 * A parcel is a temporary object that carries bytes from one zone to another. Nothing durable refers to it, and it has no index: a
 * message between brokers says where each item lies.
 *
 *   0   8   magic "WEIRPCL1"
 *   8       sections, each made of the items for one reader. A reader gets its whole section with one request.
 *
 * In a message, the place of an item in a zone's bucket begins with a 0, which is no broker epoch. That needs the cluster format `zoneParcels`.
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
  /** `brokerEpoch` and `number` form the parcel's key. */
  readonly brokerEpoch: number;
  readonly number: number;
  readonly sectionAt: number;
  readonly sectionBytes: number;
  readonly sectionCrc: number;
  /** The item's byte position within the section. */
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

/** The longest deadline that any bucket gets for writing or reading a parcel. */
export const PARCEL_DEADLINE_MS = 2_000;
