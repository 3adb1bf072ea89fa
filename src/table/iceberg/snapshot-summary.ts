/**
 * The summary of an Iceberg snapshot. Its `operation` matters to other engines. They use it to validate their own commits, and their
 * streaming readers skip a snapshot whose operation is `replace`.
 */
import { Content, countLiveFiles, countLiveRows, type Manifest, type ManifestFile } from "./manifests/manifest-format.ts";
import type { Snapshot } from "./table-metadata.ts";

/** Returns undefined if the engine that wrote the snapshot has left the statistic out. */
export function findStat(snapshot: Snapshot | undefined, key: string): number | undefined {
  const text = snapshot?.summary[key];
  return text !== undefined && /^\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : undefined;
}

export function removesFiles(snapshot: Snapshot): boolean {
  return (findStat(snapshot, "deleted-data-files") ?? 0) + (findStat(snapshot, "removed-delete-files") ?? 0) > 0;
}

/** The totals of the files that a snapshot adds, or of those that it removes. */
export class FileTally {
  dataFiles = 0;
  rows = 0;
  deleteFiles = 0;
  deletes = 0;
  bytes = 0;

  get files(): number {
    return this.dataFiles + this.deleteFiles;
  }

  add(file: ManifestFile): void {
    this.bytes += file.file_size_in_bytes;
    if (file.content === Content.rows) {
      this.dataFiles++;
      this.rows += file.record_count;
    } else {
      this.deleteFiles++;
      this.deletes += file.record_count;
    }
  }
}

export interface SummaryParts {
  readonly parent: Snapshot | undefined;
  /** Whether the commit leaves the table's content unchanged. */
  readonly isReplace: boolean;
  readonly added: FileTally;
  readonly removed: FileTally;
  /** All manifests of the new snapshot. */
  readonly manifests: readonly Manifest[];
}

function getOperation({ isReplace, added, removed }: SummaryParts): string {
  if (isReplace) return "replace";
  if (added.deleteFiles + removed.files === 0) return "append";
  return added.dataFiles === 0 ? "delete" : "overwrite";
}

export function summarize(parts: SummaryParts): Record<string, string> {
  const { parent, added, removed, manifests } = parts;
  const sum = (content: number, count: (manifest: Manifest) => number) =>
    manifests.reduce((total, manifest) => total + (manifest.content === content ? count(manifest) : 0), 0);
  const changes = {
    "added-data-files": added.dataFiles,
    "added-records": added.rows,
    "added-delete-files": added.deleteFiles,
    "added-position-delete-files": added.deleteFiles,
    "added-position-deletes": added.deletes,
    "added-files-size": added.bytes,
    "deleted-data-files": removed.dataFiles,
    "deleted-records": removed.rows,
    "removed-delete-files": removed.deleteFiles,
    "removed-position-delete-files": removed.deleteFiles,
    "removed-position-deletes": removed.deletes,
    "removed-files-size": removed.bytes,
  };
  const bytes = (parent === undefined ? 0 : (findStat(parent, "total-files-size") ?? Number.NaN)) + added.bytes - removed.bytes;
  const totals = {
    "total-records": sum(Content.rows, countLiveRows),
    "total-data-files": sum(Content.rows, countLiveFiles),
    "total-delete-files": sum(Content.deletes, countLiveFiles),
    "total-position-deletes": sum(Content.deletes, countLiveRows),
    "total-equality-deletes": 0,
    ...(bytes >= 0 ? { "total-files-size": bytes } : {}),
  };
  const stats = [...Object.entries(changes).filter(([, count]) => count > 0), ...Object.entries(totals)];
  return { operation: getOperation(parts), ...Object.fromEntries(stats.map(([key, count]) => [key, String(count)])) };
}
