/**
 * Gives `_schemas` to Weir's schema registry in the same metadata log entry that ends its copying by a cluster link, so no crash can come
 * between the two.
 */
import type { LinkedState } from "../../metadata/links/link-maps.ts";
import { REGISTRY_NOTES, REGISTRY_SETTING, SCHEMAS_TOPIC } from "../../metadata/registry-notes.ts";
import type { RecordEditor } from "../removal-rules.ts";

/** A lost source may have assigned ids that were not copied, and records carry them. */
export const IDS_SKIPPED_AT_FAILOVER = 10_000;

export function adoptSchemas(editor: RecordEditor, topicId: string, state: LinkedState): void {
  const topic = editor.draft.getTopic(topicId);
  if (topic?.name !== SCHEMAS_TOPIC || topic.partitions.length !== 1) return;
  for (const [name, value] of Object.entries({ "cleanup.policy": "compact", [REGISTRY_SETTING]: "true" })) {
    editor.add({ type: "topic-config", topicId, name, value });
  }
  if (state === "failed-over") editor.add(REGISTRY_NOTES.record("ids-to-skip", IDS_SKIPPED_AT_FAILOVER));
}
