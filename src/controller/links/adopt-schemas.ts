/**
 * When a cluster link's copy of the topic `_schemas` is promoted or failed over, this hands the topic to Weir's built-in schema registry.
 * Both changes are in the same metadata log entry, so a crash cannot leave the topic without a writer.
 */

import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { IDS_SKIPPED_AT_FAILOVER, REGISTRY_NOTES, REGISTRY_SETTING } from "../../metadata/registry-notes.ts";
import type { LinkedState } from "../../metadata/topics/copied-topics.ts";
import type { RecordEditor } from "../removal-rules.ts";

export function adoptSchemas(editor: RecordEditor, topicId: string, state: LinkedState): void {
  const topic = editor.draft.getTopic(topicId);
  if (topic?.name !== SCHEMAS_TOPIC || topic.partitions.length !== 1) return;
  for (const [name, value] of Object.entries({ "cleanup.policy": "compact", [REGISTRY_SETTING]: "true" })) {
    editor.add({ type: "topic-config", topicId, name, value });
  }
  if (state === "failed-over") editor.add(REGISTRY_NOTES.record("ids-to-skip", IDS_SKIPPED_AT_FAILOVER));
}
