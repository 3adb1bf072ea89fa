/** The type that declares one topic setting. See "Add a topic setting" in this folder's `README.md`. */
import type { SettingCheck, TopicSettingType } from "./checks/setting-checks.ts";
import type { SettingName } from "./settings.ts";

export type TopicSynonym = SettingName | { readonly name: SettingName; readonly unit: "hours" | "minutes" | "ms" };

/**
 * Documents what Weir does with a topic setting. `acts` is true if the setting has an effect. A test checks `acts` against the settings
 * that the code actually reads.
 */
export interface TopicMeaning {
  readonly acts: boolean;
  readonly note: string;
}

export const acts = (note: string): TopicMeaning => ({ acts: true, note });
export const noEffect = (note: string): TopicMeaning => ({ acts: false, note });

export interface TopicSetting {
  readonly name: string;
  readonly type: TopicSettingType;
  /**
   * The value that applies if neither the topic nor one of the broker settings in `synonyms` sets one. For a boolean or a number, "" means
   * that there is no default, and the value is read as undefined.
   */
  readonly defaultValue: string;
  /** The broker settings that supply this setting's default, from highest to lowest precedence. */
  readonly synonyms: readonly TopicSynonym[];
  /** Whether a client may apply this setting to `__consumer_offsets`, `__transaction_state` and `__share_group_state`. */
  readonly isForInternalTopics: boolean;
  /** docs/configuration.md and the console show this text. */
  readonly meaning: TopicMeaning;
  /** DescribeConfigs returns this text. */
  readonly doc: string;

  /** The only valid values of a string, or of each element of a list. They are also the type that the getters return. */
  readonly values?: readonly string[];
  /** Converts a value to its canonical spelling before it is validated or read, such as "UPSERT" to "upsert". */
  readonly normalise?: (text: string) => string;
  /** A custom error message for a value that is not in `values`. It is used instead of Kafka's message. */
  readonly complaint?: string;
  /** An additional check of the value, beyond its type and `values`. */
  readonly check?: SettingCheck;

  /**
   * If true, DescribeConfigs lists the setting only for topics that set it. Kafka calls such a config internal. That has nothing to do with
   * internal topics.
   */
  readonly isInternal?: true;
  /** True if the setting's value is a name and cannot be a secret. Bug reports then show the value, whereas they hide other free text. */
  readonly isName?: true;
  /** True if the setting affects which brokers serve the topic. Changing it on a tenant's topic needs an ACL on the cluster resource. */
  readonly isPlacement?: true;
  /**
   * True if the setting decides which records a topic accepts or keeps. `weir link verify` then compares it between the source and the copy
   * of a topic, even if neither sets it explicitly.
   */
  readonly isAlwaysCompared?: true;
}
