/**
 * Marks the topics that are about to be deleted. Their leaders reject records, so that the last upload has every acknowledged one
 * (`api/topics/last-upload.ts`). The mark is in the metadata log, so it also holds after a restart or a move of the partition.
 *
 * The controller deletes the topic only if it still has the same mark. So anybody may remove a mark, and the controller removes those of
 * deletions that were given up (`controller/gc/stop-expiry.ts`).
 */
import { MetadataMap, TEXT } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

/** All marks are stored in this one resource. */
export const ALL_STOPS = "";

/** Maps a topic id to its mark. A topic that is marked again gets another text. */
export const STOPPED_WRITES = new MetadataMap<string, string>({
  type: OwnResourceType.STOPPED_WRITES,
  resource: () => ALL_STOPS,
  name: (topicId) => topicId,
  codec: TEXT,
});
