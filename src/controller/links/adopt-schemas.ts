/** When a cluster link stops copying `_schemas`, the same metadata log entry gives it to Weir's registry, so no crash comes between. */
import type { LinkedState } from "../../metadata/links/link-maps.ts";
import { IDS_SKIPPED_AT_FAILOVER, REGISTRY_NOTES, REGISTRY_SETTING, SCHEMAS_TOPIC } from "../../metadata/registry-notes.ts";
import type { RecordEditor } from "../removal-rules.ts";

export function adoptSchemas(editor: RecordEditor, topicId: string, state: LinkedState): void {
  const topic = editor.draft.getTopic(topicId);
  if (topic?.name !== SCHEMAS_TOPIC || topic.partitions.length !== 1) return;
  for (const [name, value] of Object.entries({ "cleanup.policy": "compact", [REGISTRY_SETTING]: "true" })) {
    editor.add({ type: "topic-config", topicId, name, value });
  }
  if (state === "failed-over") editor.add(REGISTRY_NOTES.record("ids-to-skip", IDS_SKIPPED_AT_FAILOVER));
}
