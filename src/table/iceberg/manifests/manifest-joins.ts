/**
 * Chooses the Iceberg manifests that a commit merges to keep their number low. A manifest that is at least half full is never chosen. A
 * table may have a few smaller manifests of each kind (`ManifestKind`). When there are more, the smallest are merged. So an entry is
 * rewritten only a few times in its life, and a commit does bounded work.
 */
import type { TableFolderId } from "../../files/file-names.ts";
import { countLiveFiles, type Manifest } from "./manifest-format.ts";
import { findLabel } from "./manifest-names.ts";
import { getFill } from "./manifest-writer.ts";

/**
 * An Iceberg commit merges some small manifests once there are this many. A manifest is small if it is less than half full. They are
 * counted separately for each `ManifestKind`, and for data and delete files.
 */
const MAX_SMALL_MANIFESTS = 8;
const SETTLED_FILL = 0.5;
/**
 * The maximum number and total size of other engines' manifests that one commit rewrites. Weir rewrites them because their file names lack
 * the summary that its own manifests have (`ManifestLabel`).
 */
const MAX_ADOPTED_MANIFESTS = 32;
const MAX_ADOPTED_BYTES = 2 * 1024 ** 2;

interface Small {
  readonly manifest: Manifest;
  readonly group: string;
  readonly fill: number;
}

function pickSmallest(group: readonly Small[]): Manifest[] {
  if (group.length < MAX_SMALL_MANIFESTS) return [];
  const picked: Manifest[] = [];
  let total = 0;
  for (const { manifest, fill } of group.toSorted((a, b) => a.fill - b.fill)) {
    const areFewLeft = group.length - picked.length < MAX_SMALL_MANIFESTS - 2;
    if (total >= SETTLED_FILL || (areFewLeft && fill > total)) break;
    picked.push(manifest);
    total += fill;
  }
  return picked;
}

export function pickJoined(table: TableFolderId, manifests: readonly Manifest[]): Manifest[] {
  const small: Small[] = [];
  const adopted: Manifest[] = [];
  let adoptedBytes = 0;
  for (const manifest of manifests) {
    const label = findLabel(table, manifest.manifest_path);
    if (label !== undefined) {
      const fill = getFill(label.kind, countLiveFiles(manifest), label.contentBytes);
      if (fill < SETTLED_FILL) small.push({ manifest, group: `${label.kind} ${manifest.content}`, fill });
    } else if (adoptedBytes < MAX_ADOPTED_BYTES && adopted.length < MAX_ADOPTED_MANIFESTS) {
      adopted.push(manifest);
      adoptedBytes += manifest.manifest_length;
    }
  }
  return [...adopted, ...[...Map.groupBy(small, ({ group }) => group).values()].flatMap(pickSmallest)];
}
