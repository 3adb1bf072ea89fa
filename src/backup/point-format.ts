/**
 * What a backup stores. Keys are below its URL, and numbers are padded as in `metadata/log/keys.ts`.
 *
 *   weir.backup                   the id of the cluster, as JSON. Created once
 *   points/<number>               the manifest of a point. Created once, and last
 *   set-back/<number>-<hash>      the bucket with that hash was rolled back to a state before that point (`set-back.ts`)
 *   set-back/<number>             the same, from releases up to 0.3.0. It holds for every bucket
 *   images/<number>-<hash>        a chunk of an image (`metadata/log/snapshot-format.ts`), first written for that point
 *   data/...                      segment objects and pages, under their keys in the cluster
 *   data/0-p<number>-...          segment objects that were made for that point (`extend-partitions.ts`)
 *
 * | offset | bytes | field of a manifest                                             |
 * |--------|-------|-----------------------------------------------------------------|
 * | 0      | 8     | magic "WEIRPOIN"                                                |
 * | 8      | 4     | format version, 1                                               |
 * | 12     | 4     | CRC32C of the rest                                              |
 * | 16     |       | `PointFacts` as JSON, then a snapshot's manifest. Each follows its length as a varint |
 */
import type { Crc32c } from "../base/crc32c.ts";
import type { BucketIdentity } from "../metadata/log/bucket-identity.ts";
import { padNumber, parseWriterKey } from "../metadata/log/keys.ts";
import { beginChecked, openChecked, sealChecked, troubleOf } from "../metadata/log/log-batch.ts";
import { chunkHash, decodeManifest, encodeManifest, type SnapshotManifest } from "../metadata/log/snapshot-format.ts";

export const POINT_PREFIX = "points/";
export const IMAGE_PREFIX = "images/";

const MAGIC = "WEIRPOIN";
const VERSION = 1;

/** Describes committed transactions of one producer that a restore point may contain only in part. */
export interface PartialTransactions {
  /** The producer's transactional id. It is null if no uploaded record of `__transaction_state` names the producer id. */
  readonly transactionalId: string | null;
  readonly producerId: number;
  /** The commit times of the first and the last transaction that the restore point may contain only in part. */
  readonly fromMs: number;
  readonly toMs: number;
  /**
   * The partitions that may lack records of the producer's transactions, as `TOPIC-PARTITION`. The list is empty if the partitions are
   * unknown.
   */
  readonly partitions: readonly string[];
}

/**
 * A broker whose latest acknowledged records may be missing from a restore point. The restore point can still contain consumer offsets that
 * were committed after those records were written.
 */
export interface UnconfirmedBroker {
  readonly nodeId: number;
  /** The names of up to ten of this broker's topics that may lack records in the restore point. `topicCount` counts all of them. */
  readonly topics: readonly string[];
  readonly topicCount: number;
}

export interface PointFacts {
  readonly number: number;
  /**
   * The number of the oldest restore point that the backup still retained when this one was made. Points with a lower number may have lost
   * objects to pruning.
   */
  readonly floor: number;
  /**
   * The `timeMs` of the previous restore point, which identifies this point's predecessor. It is absent in a backup's first point, and in
   * points that release 0.2.0 has written.
   */
  readonly previousMs?: number | undefined;
  /**
   * The value of the option `--keep` with which this restore point was created, or null if the option was not given. Release 0.2.0 does not
   * write this field.
   */
  readonly keepMs?: number | null;
  /** The time at which the backup last read the metadata log for this restore point. The restore point has no records newer than that. */
  readonly timeMs: number;
  readonly topics: number;
  /** The number of objects that the restore point needs, including the many that it shares with other points. */
  readonly objects: number;
  readonly bytes: number;
  /** Identifies the version of the cluster metadata that this restore point is based on, without the backup's own additions. */
  readonly source: {
    readonly slot: number;
    readonly hash: string;
    readonly nextObjectNumber: number;
    /** The incarnation id of each broker in that version of the metadata. A broker gets a new one at each restart. */
    readonly incarnations: readonly string[];
    /** The bucket from which the point was made. Releases up to 0.3.0 do not write it. */
    readonly bucket?: BucketIdentity;
  };
  readonly partialTransactions: readonly PartialTransactions[];
  /**
   * The brokers whose latest records may be missing from the point. It is undefined if release 0.2.0 has made the point, because that
   * release did not wait for their uploads.
   */
  readonly unconfirmedBrokers?: readonly UnconfirmedBroker[];
}

export interface Point extends PointFacts {
  readonly snapshot: SnapshotManifest;
}

export function pointKey(number: number): string {
  return POINT_PREFIX + padNumber(number);
}

export function setBackKey(number: number, bucket?: BucketIdentity): string {
  const suffix = bucket && `-${chunkHash(Buffer.from(`${bucket.foundedSeconds} ${bucket.names[0]}`)).toString(16)}`;
  return `set-back/${padNumber(number)}${suffix ?? ""}`;
}

export function imageKey(number: number, hash: bigint): string {
  return `${IMAGE_PREFIX}${padNumber(number)}-${hash.toString(16).padStart(16, "0")}`;
}

/**
 * The key of a segment object names its writer, which is normally the id of a broker's WAL. This returns the writer name for the objects
 * that the backup itself writes, such as "p7" for restore point 7.
 */
export function pointWriter(number: number): string {
  return `p${number}`;
}

/**
 * Returns the number of the restore point for which the backup wrote this key. Returns undefined for an object that was copied from the
 * cluster, and for an unknown key.
 */
export function pointNumberOf(key: string): number | undefined {
  const writer = parseWriterKey(key);
  const match = writer?.brokerEpoch === 0 ? /^p(\d+)$/.exec(writer.walPart) : /^(?:points|images)\/(\d{16})(?:-[0-9a-f]{16})?$/.exec(key);
  return match === null ? undefined : Number(match[1]);
}

export function encodePoint({ snapshot, ...facts }: Point, crc32c: Crc32c): Uint8Array {
  const writer = beginChecked(MAGIC, VERSION);
  writer.string(JSON.stringify(facts));
  writer.bytes(encodeManifest(snapshot, crc32c));
  return sealChecked(writer, crc32c);
}

/** Decodes the manifest of a restore point. Throws the error "metadata-damaged" or "metadata-format-unknown". */
export function decodePoint(bytes: Uint8Array, key: string, crc32c: Crc32c): Point {
  try {
    const reader = openChecked(bytes, MAGIC, VERSION, crc32c);
    const facts = JSON.parse(reader.string()) as PointFacts;
    const snapshot = decodeManifest(reader.bytes(), key, crc32c);
    reader.expectEnd();
    return { ...facts, snapshot };
  } catch (error) {
    throw troubleOf(error, key);
  }
}
