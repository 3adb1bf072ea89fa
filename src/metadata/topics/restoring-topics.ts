/**
 * Identifies a topic that `weir restore --topic` is still filling (`api/own/restore-request.ts`). No client may read or write such a topic.
 *
 * Such a topic has the setting `weir.restore`, whose value is "LEADER_EPOCH SOURCE". LEADER_EPOCH is the partitions' first leader epoch,
 * and is higher than the epoch of any restored batch. SOURCE names the backup, the restore point and the topic. Only the restore command
 * interprets SOURCE.
 */
import { RESTORE_SETTING } from "../../config/topic-settings.ts";
import type { TopicView } from "../cluster-metadata.ts";

type Configured = Pick<TopicView, "configs">;

export interface RestoreMark {
  readonly leaderEpoch: number;
  readonly source: string;
}

export function isRestoring(topic: Configured | undefined): boolean {
  return topic?.configs.has(RESTORE_SETTING) === true;
}

export function findRestoreMark(topic: Configured | undefined): RestoreMark | undefined {
  const text = topic?.configs.get(RESTORE_SETTING);
  return text === undefined ? undefined : { leaderEpoch: Number.parseInt(text, 10), source: text.slice(text.indexOf(" ") + 1) };
}

/** Returns all settings that a topic has while it is being restored. They turn off retention and log compaction. */
export function toRestoringConfigs({ leaderEpoch, source }: RestoreMark): ReadonlyMap<string, string> {
  return new Map([
    [RESTORE_SETTING, `${leaderEpoch} ${source}`],
    ["cleanup.policy", "delete"],
    ["retention.ms", "-1"],
    ["retention.bytes", "-1"],
  ]);
}

export function describeRestoring(name: string): string {
  return `The topic ${name} is being restored from a backup. If \`weir restore --topic\` was interrupted, repeat it, or delete the topic.`;
}
