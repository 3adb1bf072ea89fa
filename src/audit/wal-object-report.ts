/** Explains one object below `wal/` in the cluster's bucket: whose it is, whether it is needed, and whether its checksums hold. */
import type { Crc32c } from "../base/crc32c.ts";
import { nonRetryable } from "../base/trouble.ts";
import { parseSideKey } from "../storage/wal/sides/bucket-keys.ts";
import { decodeObjectHead, listStoredCommits } from "../storage/wal/sides/bucket-object.ts";
import { WAL_BLOCK_BYTES } from "../storage/wal/wal-device.ts";
import { commitChecksumMatches, decodeCommitHeader, decodeHeader, writtenBytesOf } from "../storage/wal/wal-format.ts";
import type { AuditedCluster } from "./audited-cluster.ts";
import { describeWalUse, type WalObjectUse } from "./wal-audit.ts";

export interface WalObjectReport {
  readonly key: string;
  readonly sizeBytes: number;
  /** When the object was written, by the store's clock. */
  readonly writtenMs: number;
  readonly kind: "wal-header" | "wal-commits" | "wal-fence" | "wal-copy";
  /** This is null if the WAL is no longer in the metadata. */
  readonly nodeId: number | null;
  readonly walId: string;
  readonly sideNumber: number;
  readonly use: WalObjectUse;
  /** What the object contains, if it has WAL commits. `endLsn` is the WAL position at which the next object begins. */
  readonly content: { readonly lsn: number; readonly endLsn: number; readonly commits: number; readonly batches: number } | null;
  readonly damage: readonly string[];
}

/**
 * Extracts a WAL object's key, relative to the cluster's folder, from a URL or path that the user has pasted. Returns undefined if the text
 * names no WAL object.
 */
export function tryParseWalKey(text: string): string | undefined {
  const key = /(?:^|\/)(wal\/[^/]+\/[^/]+\/[^/]+)$/.exec(text.trim())?.[1];
  return key !== undefined && parseSideKey(key) !== undefined ? key : undefined;
}

/**
 * Reads and describes one WAL object. `key` comes from `tryParseWalKey`. Rejects with a Trouble, which is "object-missing" if the object
 * does not exist.
 */
export async function reportWalObject(key: string, { store, log }: AuditedCluster, crc32c: Crc32c): Promise<WalObjectReport> {
  const { walId, sideNumber, lsn, isOfCopy } = parseSideKey(key)!;
  const [info, bytes] = [await store.head(key), await store.get(key)];
  if (info === undefined || bytes === undefined) {
    const remedy = "a WAL's objects are deleted seconds after their upload; those in another bucket than object.store cannot be inspected";
    throw nonRetryable("object-missing", `${key} is not in ${store.description}`, remedy);
  }
  await log.readToEnd();
  const use = describeWalUse(info, log.image);
  const nodeId = log.image.getWal(walId)?.nodeId ?? null;
  const about = { key, sizeBytes: bytes.length, writtenMs: info.lastModifiedMs, nodeId, walId, sideNumber, use };
  if (use === "fence") return { ...about, kind: "wal-fence", content: null, damage: [] };
  if (isOfCopy) return { ...about, kind: "wal-copy", content: null, damage: [] };
  if (lsn !== undefined) return { ...about, kind: "wal-commits", ...checkCommits(bytes, lsn, crc32c) };
  const isWhole = bytes.length === WAL_BLOCK_BYTES && decodeHeader(bytes, crc32c).kind === "valid";
  return { ...about, kind: "wal-header", content: null, damage: isWhole ? [] : ["the header is damaged"] };
}

function checkCommits(object: Uint8Array, lsn: number, crc32c: Crc32c): Pick<WalObjectReport, "content" | "damage"> {
  const head = decodeObjectHead(object, crc32c);
  if (head?.lsn !== lsn) return { content: null, damage: ["the object's head is damaged"] };
  const commits = listStoredCommits(object, lsn);
  const damage: string[] = [];
  let [endLsn, batches] = [lsn, 0];
  for (const { at, usedBytes } of commits) {
    const header = decodeCommitHeader(object.subarray(at))!;
    // The lengths in the commit's header are checked before the buffer below is allocated, because a damaged header could ask for a huge
    // one.
    if (header.lsn + header.blockCount > head.endLsn || usedBytes > writtenBytesOf(header)) break;
    const padded = new Uint8Array(writtenBytesOf(header));
    padded.set(object.subarray(at, at + usedBytes));
    if (!commitChecksumMatches(padded, header, crc32c)) damage.push(`the commit at LSN ${header.lsn} is damaged`);
    endLsn += header.blockCount;
    batches += header.entryCount;
  }
  if (endLsn !== head.endLsn) damage.push(`the commits from LSN ${endLsn} on are missing`);
  return { content: { lsn, endLsn: head.endLsn, commits: commits.length, batches }, damage };
}
