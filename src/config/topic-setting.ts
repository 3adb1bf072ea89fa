/** The type that declares one topic setting. `topic-settings.ts` lists them. */
import type { SettingCheck, TopicSettingType } from "./checks/setting-checks.ts";
import type { SettingName } from "./settings.ts";

export type TopicSynonym = SettingName | { readonly name: SettingName; readonly unit: "hours" | "minutes" | "ms" };

export interface TopicSetting {
  readonly name: string;
  readonly type: TopicSettingType;
  readonly defaultValue: string;
  /** It is described only where it is set. */
  readonly isInternal?: true;
  readonly check?: SettingCheck;
  /** Broker settings that give the default, the strongest first. */
  readonly synonyms: readonly TopicSynonym[];
  readonly doc: string;
}
