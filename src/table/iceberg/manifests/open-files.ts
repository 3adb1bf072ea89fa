/**
 * Finds the files of an Iceberg table that merges and upserts may still replace. It skips Weir's manifests of the kind "full", which list
 * only files that are never replaced.
 */
import { forEachAtOnce } from "../../../base/collections/lists.ts";
import { Content, type Manifest } from "./manifest-format.ts";
import { findLabel } from "./manifest-names.ts";
import type { ManifestReader, SequencedFile } from "./manifest-reader.ts";
import type { TableLayout } from "./table-layout.ts";

export const READS_AT_ONCE = 4;

/** Returns the files that merge and upsert jobs may replace, grouped by their manifest, in the order of `manifests`. */
export async function findOpenFiles(
  layout: TableLayout,
  reader: ManifestReader,
  manifests: readonly Manifest[],
): Promise<Map<Manifest, readonly SequencedFile[]>> {
  const wanted = manifests.filter(
    ({ manifest_path: path, content }) => content === Content.deletes || findLabel(layout, path)?.kind !== "full",
  );
  const found = new Map<Manifest, readonly SequencedFile[]>(wanted.map((manifest) => [manifest, []]));
  let lastDelete = 0;
  await forEachAtOnce(wanted, READS_AT_ONCE, async (manifest) => {
    const { openFiles, lastSequenceNumber } = await reader.readDigest(manifest);
    found.set(manifest, openFiles);
    if (manifest.content === Content.deletes) lastDelete = Math.max(lastDelete, lastSequenceNumber);
  });
  if (layout.isPartitioned || lastDelete === 0) return found;
  // Another query engine has deleted rows from this append table. Weir ignores delete files when it merges the data files of such a table,
  // so a merge would bring those rows back. Therefore only files that are newer than the last delete file may be merged.
  return new Map([...found].map(([manifest, files]) => [manifest, files.filter((file) => file.sequenceNumber > lastDelete)]));
}
