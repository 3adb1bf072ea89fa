/**
 * The retention under which a topic's records have been kept, whether it came from the topic's own settings or from defaults. Pure.
 *
 * The image notes it at the topic's creation, and whenever it grows. A shorter one is noted together with a hidden fork, just before it first
 * deletes a record that the noted one would keep (`maintenance/retention-guard.ts`). So it does not matter where a setting was changed.
 */
import type { Config } from "../../config/config.ts";
import { getEffectiveTopicSetting } from "../../config/topic-settings.ts";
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

/** The limits that delete records. -1: none. */
export function toLimits(retention: TopicRetention): { readonly retentionMs: number; readonly retentionBytes: number } {
  if (!deletes(retention)) return { retentionMs: -1, retentionBytes: -1 };
  return { retentionMs: Number(retention.ms), retentionBytes: Number(retention.bytes) };
}

/** Whether `next` may delete a record that `noted` keeps. */
export function isShorter(next: TopicRetention, noted: TopicRetention): boolean {
  return deletes(next) && (!deletes(noted) || isBelow(next.ms, noted.ms) || isBelow(next.bytes, noted.bytes));
}

/** For each setting, the value that keeps more. */
export function widen(noted: TopicRetention, next: TopicRetention): TopicRetention {
  return {
    policy: deletes(next) && !deletes(noted) ? noted.policy : next.policy,
    ms: isBelow(noted.ms, next.ms) ? next.ms : noted.ms,
    bytes: isBelow(noted.bytes, next.bytes) ? next.bytes : noted.bytes,
  };
}

export function isSameRetention(left: TopicRetention, right: TopicRetention | undefined): boolean {
  return left.policy === right?.policy && left.ms === right.ms && left.bytes === right.bytes;
}

function deletes({ policy }: TopicRetention): boolean {
  return policy.split(",").some((each) => each.trim() === "delete");
}

function isBelow(limit: string, other: string): boolean {
  return Number(limit) >= 0 && (Number(other) < 0 || Number(limit) < Number(other));
}
