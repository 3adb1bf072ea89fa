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
import { padNumber, parseWriterKey } from "../metadata/log/keys.ts";
import { beginChecked, openChecked, sealChecked, troubleOf } from "../metadata/log/log-batch.ts";
import { chunkHash, decodeManifest, encodeManifest, type SnapshotManifest } from "../metadata/log/snapshot-format.ts";

export const POINT_PREFIX = "points/";
export const IMAGE_PREFIX = "images/";

const MAGIC = "WEIRPOIN";
const VERSION = 1;

/** Committed transactions of one producer, of which a point may have only a part. */
export interface PartialTransactions {
  /** This is null if no uploaded record of a coordinator names the producer. */
  readonly transactionalId: string | null;
  readonly producerId: number;
  /** The commit times of the first and the last one. */
  readonly fromMs: number;
  readonly toMs: number;
  /** The partitions in which their records may be missing, as `TOPIC-PARTITION`. The list is empty if they are unknown. */
  readonly partitions: readonly string[];
}

/**
 * A broker whose acknowledged records may be missing from a backup point, although the point has consumer offsets that were committed after
 * those records were written.
 */
export interface UnconfirmedBroker {
  readonly nodeId: number;
  /** The first few topics that may lack records. */
  readonly topics: readonly string[];
  readonly topicCount: number;
}

/** Distinguishes the cluster's bucket from its copies (`source-bucket.ts`). */
export interface SourceBucket {
  /** The bucket's names, of which the first is shown. None has an endpoint or an option, because those have many spellings. */
  readonly names: readonly [string, ...string[]];
  /** When `weir.cluster` was written, by the store's clock. It is 0 if the store does not report it. */
  readonly foundedSeconds: number;
}

export interface PointFacts {
  readonly number: number;
  /** The number of the oldest point that the backup still retained. Points with a lower number may have lost objects to pruning. */
  readonly floor: number;
  /** The time of the previous point. Release 0.2.0 does not write it, and a first point has none. */
  readonly previousMs?: number | undefined;
  /** The `--keep` of the command that created the point, or null if it had none. Release 0.2.0 does not write it. */
  readonly keepMs?: number | null;
  /** The time at which the metadata log was last read for this point. The point has no newer records. */
  readonly timeMs: number;
  readonly topics: number;
  /** Counts all objects that the point needs. Points share most of them. */
  readonly objects: number;
  readonly bytes: number;
  /** Identifies the cluster's metadata image from which the point was made, before the backup added anything to it. */
  readonly source: {
    readonly slot: number;
    readonly hash: string;
    readonly nextObjectNumber: number;
    /** The incarnation id of each broker in that image, which changes whenever a broker restarts. */
    readonly incarnations: readonly string[];
    /** The bucket from which the point was made. Releases up to 0.3.0 do not write it. */
    readonly bucket?: SourceBucket;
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

export function setBackKey(number: number, bucket?: SourceBucket): string {
  const suffix = bucket && `-${chunkHash(Buffer.from(`${bucket.foundedSeconds} ${bucket.names[0]}`)).toString(16)}`;
  return `set-back/${padNumber(number)}${suffix ?? ""}`;
}

export function imageKey(number: number, hash: bigint): string {
  return `${IMAGE_PREFIX}${padNumber(number)}-${hash.toString(16).padStart(16, "0")}`;
}

/** Returns the name that replaces a WAL's id in the keys of a point's own segment objects. */
export function pointWriter(number: number): string {
  return `p${number}`;
}

/** Returns the point that a key was written for, or undefined for a key of the cluster or a foreign one. */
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

/** Decodes the manifest of a restore point. Throws the Trouble "metadata-damaged" or "metadata-format-unknown". */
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
