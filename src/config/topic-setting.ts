/** The type that declares one topic setting. `README.md` has the recipe for a new one. */
import type { SettingCheck, TopicSettingType } from "./checks/setting-checks.ts";
import type { SettingName } from "./settings.ts";

export type TopicSynonym = SettingName | { readonly name: SettingName; readonly unit: "hours" | "minutes" | "ms" };

/** What Weir does with a topic setting. `acts` is true if it has an effect. A test compares that with the settings that the code reads. */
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
  /** Broker settings that give the default, the strongest first. */
  readonly synonyms: readonly TopicSynonym[];
  /**
   * The oldest version of the cluster's metadata format with which a topic may have this setting. It is a key of `FORMAT_LEVELS` in
   * `metadata/cluster-format.ts`, where the compiler checks it. "any" is only for the settings that the first release knew.
   */
  readonly format: string;
  /** Whether a client may set it on `__consumer_offsets`, `__transaction_state` and `__share_group_state`. */
  readonly isForInternalTopics: boolean;
  /** docs/configuration.md and the console show this text. */
  readonly meaning: TopicMeaning;
  /** DescribeConfigs returns this text. */
  readonly doc: string;

  /** The only valid values of a string, or of each element of a list. They are also the type that the getters return. */
  readonly values?: readonly string[];
  /** Turns the other spellings of a string into the one that is validated and read, such as "UPSERT" into "upsert". */
  readonly normalise?: (text: string) => string;
  /** Replaces Kafka's message for a string that is not in `values`. */
  readonly complaint?: string;
  /** Any other limit of the value. */
  readonly check?: SettingCheck;

  /**
   * If true, DescribeConfigs lists the setting only for topics that set it. Kafka calls such a config internal. That has nothing to do with
   * internal topics.
   */
  readonly isInternal?: true;
  /** The value is a name and cannot be a secret, so a bug report shows it. Other free text is hidden there. */
  readonly isName?: true;
  /** True if the setting affects which brokers serve the topic. Changing it on a tenant's topic needs an ACL on the cluster resource. */
  readonly isPlacement?: true;
  /**
   * True if the setting decides which records a topic accepts or keeps. `weir link verify` then compares it between the source and the copy
   * of a topic, even if neither sets it explicitly.
   */
  readonly isAlwaysCompared?: true;
}
