/**
 * The keys of a cluster's objects in the bucket. `weir.cluster` (cluster-id.ts) is directly under the configured prefix. All keys below are
 * relative to the cluster's own folder, `<cluster id>/`. A slot is the number of an entry of the metadata log.
 *
 *   meta/log/<slot>                 one log entry, created once              log-batch.ts
 *   meta/floor/<step>               the first log entry that is still valid  floor.ts
 *   meta/snapshot/<slot>/<chunk>    a part of the image after `slot`         snapshot-format.ts
 *   meta/snapshot/<slot>/manifest   names the chunks; written last
 *   meta/node/<node id>             the id of the WAL that has this node id  controller/node-id.ts
 *   meta/asked-id                   the `cluster.id` of the configuration    asked-id.ts
 *   wal/<WAL id>/...                the remote replicas of WALs              storage/wal/sides/bucket-keys.ts
 *   data/<broker epoch>-...         segment objects                          storage
 *   {meta,wal,data}/probe-<number>  short-lived tests of write access        cluster/fitness/store-probe.ts
 *   parcels/<broker epoch>/<number> records on their way to another zone     zones
 *
 * Numbers are decimal, padded with zeros to 16 digits (2^53 has 16), so that byte order is numeric order.
 */
import { assertSafe } from "../../base/assert.ts";

export const CLUSTER_KEY = "weir.cluster";
/**
 * The key of a marker object that says that `weir restore --from` has begun to copy a backup into this bucket prefix, and has not finished.
 */
export const RESTORE_KEY = "weir.restore";
/**
 * The key of the object that marks a prefix in a bucket as a backup. A live cluster has the object `weir.cluster` instead
 * (`backup/point-format.ts`).
 */
export const BACKUP_KEY = "weir.backup";
export const ASKED_ID_KEY = "meta/asked-id";
const DIGITS = 16;

export function padNumber(value: number): string {
  return String(assertSafe(value, "number in a key")).padStart(DIGITS, "0");
}

export const LOG_PREFIX = "meta/log/";
export const SNAPSHOT_PREFIX = "meta/snapshot/";
export const NODE_PREFIX = "meta/node/";
export const DATA_PREFIX = "data/";
export const PARCEL_PREFIX = "parcels/";

export function slotKey(slot: number): string {
  return LOG_PREFIX + padNumber(slot);
}

export function floorKey(step: number): string {
  return `meta/floor/${padNumber(step)}`;
}

export function nodeKey(nodeId: number): string {
  return NODE_PREFIX + padNumber(nodeId);
}

/** Returns the node id in a `meta/node/` key, or undefined if the key has another form. */
export function nodeIdOf(key: string): number | undefined {
  const match = /^meta\/node\/(\d{16})$/.exec(key);
  return match === null ? undefined : Number(match[1]);
}

export function manifestKey(slot: number): string {
  return `${SNAPSHOT_PREFIX}${padNumber(slot)}/manifest`;
}

export function chunkKey(slot: number, index: number): string {
  return `${SNAPSHOT_PREFIX}${padNumber(slot)}/${padNumber(index)}`;
}

/** Returns the log entry number in the key of a snapshot's chunk or manifest, or undefined if the key has another form. */
export function snapshotSlotOf(key: string): number | undefined {
  const match = /^(\d{16})\/(\d{16}|manifest)$/.exec(key.slice(SNAPSHOT_PREFIX.length));
  return match === null ? undefined : Number(match[1]);
}

/**
 * Brokers test their write access with small probe objects. They share this many keys in each folder, so crashes leave few objects behind.
 */
const PROBE_KEYS = 16;

export function probeKey(folder: "meta" | "wal" | "data", number: number): string {
  return `${folder}/probe-${number % PROBE_KEYS}`;
}

export function isProbeKey(key: string): boolean {
  return /^(?:meta|wal|data)\/probe-\d+$/.test(key);
}

/** Returns the key prefix of all segment objects that were written under this broker epoch. */
export function writerPrefix(brokerEpoch: number): string {
  return `${DATA_PREFIX}${brokerEpoch}-`;
}

/** Returns the broker epoch under which a segment object was written, or undefined if the key has another form. */
export function writerEpochOf(key: string): number | undefined {
  const match = /^data\/(\d{1,16})-/.exec(key);
  return match === null ? undefined : Number(match[1]);
}

/**
 * Parses the key of a segment object, which holds records, or of a metadata page, which lists such objects. `brokerEpoch` and `walPart` (a
 * part of the WAL id) identify the broker that wrote the object. `count` is the object's sequence number among that broker's objects.
 * Returns undefined if the key has another form.
 */
export function parseWriterKey(
  key: string,
): { readonly brokerEpoch: number; readonly walPart: string; readonly count: number } | undefined {
  const match = /^data\/(\d{1,16})-(.+)-(\d{1,16})-[0-9a-f]{16}(?:-[a-z]+)*$/.exec(key);
  return match === null ? undefined : { brokerEpoch: Number(match[1]), walPart: match[2]!, count: Number(match[3]) };
}

/** Returns the key prefix of all parcels (temporary objects that relay records between zones) that were written under this broker epoch. */
export function parcelPrefix(brokerEpoch: number): string {
  return `${PARCEL_PREFIX}${padNumber(brokerEpoch)}/`;
}

export function parcelKey(brokerEpoch: number, number: number): string {
  return parcelPrefix(brokerEpoch) + padNumber(number);
}

/** Parses the key of a temporary object that carries records between availability zones (a parcel). Returns undefined for any other key. */
export function parseParcelKey(key: string): { readonly brokerEpoch: number; readonly number: number } | undefined {
  const match = /^parcels\/(\d{16})\/(\d{16})$/.exec(key);
  return match === null ? undefined : { brokerEpoch: Number(match[1]), number: Number(match[2]) };
}
