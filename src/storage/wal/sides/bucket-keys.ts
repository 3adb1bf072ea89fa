/**
 * The object keys of a WAL replica (*side*) in a bucket, below the cluster's folder.
 *
 *   wal/<WAL id>/<side number>/header   one header block of `wal-format.ts`
 *   wal/<WAL id>/<side number>/<LSN>    whole consecutive commits from that LSN on; the end of the last one is the next key
 *   wal/<WAL id>/<side number>/copy.*   of a side on a peer, which its holder has uploaded (`uploaded-replica.ts`)
 *
 * An empty object is a fence: the side ends there. It is never deleted, because no clock bounds the sleep of a former owner.
 */
import { assertSafe } from "../../../base/assert.ts";

export const WAL_PREFIX = "wal/";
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
  /** Undefined: the header, or a part of an uploaded copy. */
  readonly lsn: number | undefined;
  readonly isOfCopy?: true;
}

/** Undefined for a foreign key. */
export function parseSideKey(key: string): SideKey | undefined {
  const [, walId, sideNumber, name] = /^wal\/([\w-]+)\/(\d{1,15})\/(\d{16}|header|copy\.[\w.-]+)$/.exec(key) ?? [];
  if (walId === undefined) return undefined;
  if (name?.startsWith("copy.")) return { walId, sideNumber: Number(sideNumber), lsn: undefined, isOfCopy: true };
  return { walId, sideNumber: Number(sideNumber), lsn: name === "header" ? undefined : Number(name) };
}
