/**
 * Where the metadata lies in the bucket. `weir.cluster` (cluster-id.ts) lies directly below the configured prefix; everything else in the cluster's own folder,
 * `<cluster id>/`, to which the stores of metadata and storage are scoped:
 *
 *   meta/log/<slot>                 a batch of records, created once         log-batch.ts
 *   meta/floor/<step>               a rise of the floor, created once, kept  floor.ts
 *   meta/snapshot/<slot>/<chunk>    a part of the image after `slot`         snapshot-format.ts
 *   meta/snapshot/<slot>/manifest   names the chunks; written last
 *   meta/node/<node id>             the id of the WAL that has this node id  controller/node-id.ts
 *   meta/asked-id                   the `cluster.id` of the configuration    asked-id.ts
 *   wal/<WAL id>/...                the sides of WALs                        storage/wal/sides/bucket-keys.ts
 *   data/<broker epoch>-...         segment objects                          storage
 *   {meta,wal,data}/probe-<number>  a moment long, to prove a write          cluster/fitness/store-probe.ts
 *   parcels/<broker epoch>/<number> records on their way to another zone     zones
 *
 * Numbers are decimal, padded with zeros to 16 digits (2^53 has 16), so that byte order is numeric order.
 */
import { assertSafe } from "../../base/assert.ts";

export const CLUSTER_KEY = "weir.cluster";
/** Beside `weir.cluster`, while `weir restore --from` fills the prefix. */
export const RESTORE_KEY = "weir.restore";
/** In the place of `weir.cluster`, below the URL of a backup (`backup/point-format.ts`). */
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

/** Undefined for a foreign key. */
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

/** The slot of a key below SNAPSHOT_PREFIX; undefined for a foreign key. */
export function snapshotSlotOf(key: string): number | undefined {
  const match = /^(\d{16})\/(\d{16}|manifest)$/.exec(key.slice(SNAPSHOT_PREFIX.length));
  return match === null ? undefined : Number(match[1]);
}

/** Brokers share so many keys in each folder, which bounds what crashes leave behind. */
const PROBE_KEYS = 16;

export function probeKey(folder: "meta" | "wal" | "data", nodeId: number): string {
  return `${folder}/probe-${nodeId % PROBE_KEYS}`;
}

export function isProbeKey(key: string): boolean {
  return /^(?:meta|wal|data)\/probe-\d+$/.test(key);
}

/** What the keys of all segment objects begin with that were written under the broker epoch. */
export function writerPrefix(brokerEpoch: number): string {
  return `${DATA_PREFIX}${brokerEpoch}-`;
}

/** The broker epoch under which a segment object was written; undefined for a foreign key. */
export function writerEpochOf(key: string): number | undefined {
  const match = /^data\/(\d{1,16})-/.exec(key);
  return match === null ? undefined : Number(match[1]);
}

/** Who wrote a segment object or page, and its number among that writer's keys. Undefined for a foreign key. */
export function parseWriterKey(
  key: string,
): { readonly brokerEpoch: number; readonly walPart: string; readonly count: number } | undefined {
  const match = /^data\/(\d{1,16})-(.+)-(\d{1,16})-[0-9a-f]{16}(?:-[a-z]+)*$/.exec(key);
  return match === null ? undefined : { brokerEpoch: Number(match[1]), walPart: match[2]!, count: Number(match[3]) };
}

/** What the keys of all parcels begin with that were written under the broker epoch. */
export function parcelPrefix(brokerEpoch: number): string {
  return `${PARCEL_PREFIX}${padNumber(brokerEpoch)}/`;
}

export function parcelKey(brokerEpoch: number, number: number): string {
  return parcelPrefix(brokerEpoch) + padNumber(number);
}

/** Undefined for a foreign key. */
export function parseParcelKey(key: string): { readonly brokerEpoch: number; readonly number: number } | undefined {
  const match = /^parcels\/(\d{16})\/(\d{16})$/.exec(key);
  return match === null ? undefined : { brokerEpoch: Number(match[1]), number: Number(match[2]) };
}
