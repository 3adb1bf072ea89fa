/** Decides which settings of a source topic a cluster link applies to its copy. */
import type { Config } from "../../config/config.ts";
import { describeLargestBatch } from "../../config/limits.ts";
import { findTopicConfigError, getBrokerDefault, getTopicSetting, parseTopicValue } from "../../config/topic-settings.ts";

export interface SourceSetting {
  readonly name: string;
  readonly value: string | null;
  /** Whether the setting is set on the source topic itself. It is false if the topic inherits the value from the source's brokers. */
  readonly isOwn: boolean;
}

export interface CopiedSettings {
  readonly configs: ReadonlyMap<string, string>;
  readonly dropped: readonly { readonly name: string; readonly reason: string }[];
  /**
   * The settings whose value is above a limit of this cluster's brokers. The source's value is copied anyway, but the lower limit applies.
   */
  readonly lowered: readonly { readonly name: string; readonly reason: string }[];
}

/** Matches the topic settings that concern the source cluster's own brokers and disks. They are not copied. */
const OF_THE_SOURCE = /^(weir\.|remote\.|local\.retention\.|internal\.)|\.throttled\.replicas$/;

/**
 * Returns whether a cluster link keeps this topic setting equal to that of the source topic. Clients may change the other settings of a
 * copied topic.
 */
export function isCopiedSetting(name: string): boolean {
  return !OF_THE_SOURCE.test(name) && getTopicSetting(name) !== undefined;
}

/**
 * Returns the settings for the copy of a topic. A value that the source topic only inherits from its brokers is copied too, if this
 * cluster's default differs.
 */
export function translateSettings(config: Config, settings: readonly SourceSetting[]): CopiedSettings {
  const wanted = new Map<string, string>();
  const dropped: { name: string; reason: string }[] = [];
  for (const { name, value, isOwn } of settings) {
    const known = getTopicSetting(name);
    if (known !== undefined && isCopiedSetting(name) && value !== null) {
      if (isOwn || value !== getBrokerDefault(config, known)) wanted.set(name, value);
    } else if (isOwn) {
      dropped.push({ name, reason: known === undefined ? "Weir has no such setting" : "it applies only to the source" });
    }
  }
  const lowered = listLowered(config, wanted);
  if (findTopicConfigError(config, wanted) === undefined) return { configs: wanted, dropped, lowered };
  // At least one setting is invalid in this cluster. To find out which, the settings are added one at a time. Each is checked together with
  // those already accepted, because some values are invalid only in combination.
  const configs = new Map<string, string>();
  for (const [name, value] of wanted) {
    const reason = findTopicConfigError(config, configs.set(name, value));
    if (reason === undefined) continue;
    configs.delete(name);
    dropped.push({ name, reason });
  }
  return { configs, dropped, lowered };
}

function listLowered({ sizeLimits }: Config, wanted: ReadonlyMap<string, string>): CopiedSettings["lowered"] {
  const name = "max.message.bytes";
  const value = parseTopicValue(name, wanted.get(name));
  if (value === undefined || value <= sizeLimits.largestBatchBytes) return [];
  return [{ name, reason: `the source allows ${value}, and this cluster at most ${describeLargestBatch(sizeLimits)}` }];
}
