/**
 * The object keys of a WAL replica (*side*) in a bucket, below the cluster's folder.
 *
 *   wal/<WAL id>/<side number>/header   the replica's header, as one block of `wal-format.ts`
 *   wal/<WAL id>/<side number>/<LSN>    consecutive commits from that LSN on; the LSN after the last one is the next key
 *   wal/<WAL id>/<side number>/copy.*   a replica that another broker stored and has uploaded (`uploaded-replica.ts`)
 *
 * An empty object is a fence. It ends the replica, because the old broker's conditional PUT of that key fails. A fence is never deleted,
 * because a paused broker may wake up and send that PUT at any later time.
 *
 * A fence at the highest LSN blocks no PUT. It tells a broker that cannot read the metadata log that its failover has begun.
 */
import { assertSafe } from "../../../base/assert.ts";

export const WAL_PREFIX = "wal/";
/**
 * A log sequence number that no WAL ever reaches. A failover creates an empty object at the key for this position, to tell the old broker
 * that the failover has begun.
 */
export const HIGHEST_LSN = Number.MAX_SAFE_INTEGER;
export const FENCE = new Uint8Array(0);
const LSN_DIGITS = 16;

export function walPrefix(walId: string): string {
  return `${WAL_PREFIX}${walId}/`;
}

export function sidePrefix(walId: string, sideNumber: number): string {
  return `${walPrefix(walId)}${sideNumber}/`;
}

export function sideHeaderKey(walId: string, sideNumber: number): string {
  return `${sidePrefix(walId, sideNumber)}header`;
}

export function commitsKey(walId: string, sideNumber: number, lsn: number): string {
  return sidePrefix(walId, sideNumber) + String(assertSafe(lsn, "LSN")).padStart(LSN_DIGITS, "0");
}

export function isFence({ key, sizeBytes }: { readonly key: string; readonly sizeBytes: number }): boolean {
  return sizeBytes === 0 && parseSideKey(key)?.lsn !== undefined;
}

export interface SideKey {
  readonly walId: string;
  readonly sideNumber: number;
  /**
   * The log sequence number (LSN) at which the WAL data in this object begins. It is undefined for the header object of a WAL replica. It
   * is also undefined for the `copy.*` objects, which hold a replica that another broker kept and later uploaded.
   */
  readonly lsn: number | undefined;
  readonly isOfCopy?: true;
}

/** Splits the object key of a WAL replica into its parts. Returns undefined for a key of any other form. */
export function parseSideKey(key: string): SideKey | undefined {
  const [, walId, sideNumber, name] = /^wal\/([\w-]+)\/(\d{1,15})\/(\d{16}|header|copy\.[\w.-]+)$/.exec(key) ?? [];
  if (walId === undefined) return undefined;
  if (name?.startsWith("copy.")) return { walId, sideNumber: Number(sideNumber), lsn: undefined, isOfCopy: true };
  return { walId, sideNumber: Number(sideNumber), lsn: name === "header" ? undefined : Number(name) };
}
