/** Records in the metadata log whether a cluster link still copies a consumer group's offsets, or has moved the group. */
import { groupBySize } from "../../base/collections/lists.ts";
import type { ClusterMetadata, ImageView } from "../../metadata/cluster-metadata.ts";
import { LINKED_GROUPS, LINKS, type LinkedGroup } from "../../metadata/links/link-maps.ts";

export type GroupMetadata = Pick<ClusterMetadata, "image" | "alterConfigs">;

const WRITE_MS = 5_000;
const ENTRIES_PER_CHANGE = 500;

/**
 * Writes the entries of linked consumer groups to the metadata log. An undefined value removes an entry. An entry that has changed since
 * the image `seen` is silently left as it is, so callers must check the metadata afterwards. Rejects with a Trouble.
 */
export async function writeEntries(
  metadata: GroupMetadata,
  seen: ImageView,
  entries: readonly (readonly [string, LinkedGroup | undefined])[],
) {
  const changes = LINKED_GROUPS.planChanges(
    seen,
    entries.filter(([, entry]) => entry === undefined || LINKS.get(metadata.image, entry.link) !== undefined),
  );
  for (const some of groupBySize(changes, ENTRIES_PER_CHANGE, () => 1)) await metadata.alterConfigs(some, WRITE_MS);
}
