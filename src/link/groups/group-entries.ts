/** Records in the metadata log whether a cluster link still copies a consumer group's offsets, or has moved the group. */
import { groupBySize } from "../../base/collections/lists.ts";
import type { ClusterMetadata, ImageView } from "../../metadata/cluster-metadata.ts";
import { LINKED_GROUPS, LINKS, type LinkedGroup } from "../../metadata/links/link-maps.ts";

export type GroupMetadata = Pick<ClusterMetadata, "image" | "alterConfigs">;

const WRITE_MS = 5_000;
const ENTRIES_PER_CHANGE = 500;

/**
 * Writes the link state of consumer groups to the metadata log. An undefined value removes a group's state. `seen` is the metadata on which
 * the changes are based. A group whose state has changed since then is silently skipped, so callers must check the metadata afterwards.
 * Rejects with a Trouble.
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
