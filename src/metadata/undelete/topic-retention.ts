/**
 * Tracks the effective retention under which a topic's records have been kept, so that an accidental shortening can be undone. It makes no
 * difference whether the retention comes from the topic's own settings or from a default.
 *
 * 1. A topic is created with a retention of 7 days, which the metadata log records. A later increase would be recorded too.
 * 2. An operator shortens the retention to 1 hour.
 * 3. The leader is about to delete the first record that 7 days would keep. It first asks the controller to record the new retention
 * (`maintenance/retention-guard.ts`).
 * 4. The log entry that records the new retention also creates a hidden copy of the topic, which `weir topic undelete` can restore.
 */
import type { Config } from "../../config/config.ts";
import { getEffectiveTopicSetting, parseTopicValue } from "../../config/topic-settings.ts";
import type { TopicRetention } from "../cluster-metadata.ts";

export function getRetention(config: Config, configs: ReadonlyMap<string, string>): TopicRetention {
  const get = (name: string): string => getEffectiveTopicSetting(config, configs, name);
  return { policy: get("cleanup.policy"), ms: get("retention.ms"), bytes: get("retention.bytes") };
}

export function toSettings({ policy, ms, bytes }: TopicRetention): readonly (readonly [string, string])[] {
  return [
    ["cleanup.policy", policy],
    ["retention.ms", ms],
    ["retention.bytes", bytes],
  ];
}

/** Returns the time and size limits beyond which records are deleted. -1 means no limit, as for a topic that is only compacted. */
export function toLimits(retention: TopicRetention): { readonly retentionMs: number; readonly retentionBytes: number } {
  if (!deletes(retention)) return { retentionMs: -1, retentionBytes: -1 };
  return { retentionMs: toLimit(retention, "ms"), retentionBytes: toLimit(retention, "bytes") };
}

/** Returns whether changing a topic's retention settings from `noted` to `next` may delete records that would otherwise be kept. */
export function isShorter(next: TopicRetention, noted: TopicRetention): boolean {
  return deletes(next) && (!deletes(noted) || isBelow(next, noted, "ms") || isBelow(next, noted, "bytes"));
}

/** Combines two versions of a topic's retention settings. For each setting, it takes the value that keeps more records. */
export function widen(noted: TopicRetention, next: TopicRetention): TopicRetention {
  return {
    policy: deletes(next) && !deletes(noted) ? noted.policy : next.policy,
    ms: isBelow(noted, next, "ms") ? next.ms : noted.ms,
    bytes: isBelow(noted, next, "bytes") ? next.bytes : noted.bytes,
  };
}

export function isSameRetention(left: TopicRetention, right: TopicRetention | undefined): boolean {
  return left.policy === right?.policy && left.ms === right.ms && left.bytes === right.bytes;
}

function deletes({ policy }: TopicRetention): boolean {
  return parseTopicValue("cleanup.policy", policy)?.includes("delete") === true;
}

function toLimit(retention: TopicRetention, unit: "ms" | "bytes"): number {
  return parseTopicValue(`retention.${unit}`, retention[unit]) ?? -1;
}

function isBelow(left: TopicRetention, right: TopicRetention, unit: "ms" | "bytes"): boolean {
  const [limit, other] = [toLimit(left, unit), toLimit(right, unit)];
  return limit >= 0 && (other < 0 || limit < other);
}
