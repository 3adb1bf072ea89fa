/**
 * The types that declare a broker setting. Kafka's settings are declared in `kafka-settings.ts`, which is generated, and Weir's own in
 * `weir-settings.ts`. `settings.ts` says what each of Kafka's settings does in Weir.
 */
export type SettingType = "boolean" | "string" | "int" | "short" | "long" | "double" | "list" | "class" | "password" | "size";

export interface SettingLimits {
  readonly min?: number;
  readonly max?: number;
  /** Single values that are valid although they lie outside [min, max]. */
  readonly except?: readonly number[];
  /** The only valid values. For a list, they apply to each element. */
  readonly values?: readonly string[];
  readonly ignoreCase?: boolean;
}

/** The fields that all of Kafka's settings have, both broker settings and group settings. */
interface KafkaDefinition<Name extends string = string> {
  readonly name: Name;
  readonly type: SettingType;
  /** The default as it would be written in a properties file, or null if there is none. */
  readonly default: string | null;
  readonly importance: "high" | "medium" | "low";
  readonly isInternal: boolean;
  readonly limits: SettingLimits;
  /** Kafka's documentation text, which may contain HTML. */
  readonly doc: string;
}

/**
 * How a broker setting may be changed at run time (DynamicBrokerConfig, KIP-226). It is read-only, or can be set for single brokers, or can
 * also be set for the whole cluster.
 */
export type UpdateMode = "read-only" | "per-broker" | "cluster-wide";

export interface KafkaSetting<Name extends string = string> extends KafkaDefinition<Name> {
  readonly updateMode: UpdateMode;
}

/** A per-group setting (Kafka's ConfigResource.Type GROUP). */
export interface GroupSetting<BrokerName extends string = string> extends KafkaDefinition {
  /** The name of the broker setting that provides this group setting's default, or null if there is none. */
  readonly synonym: BrokerName | null;
}

/**
 * What a broker setting does in Weir:
 * - "used": Weir acts on it.
 * - "reported": it is only reported as the default of a topic setting.
 * - "none": it has no effect, and setting it logs a warning.
 * - "kraft": the same as "none", for a setting of Kafka's KRaft quorum.
 */
export type SettingMeaning = "used" | "reported" | "none" | "kraft";

/** The validation of a list whose entries have a syntax of their own. */
export interface EntryCheck {
  /** What the entries are, in the plural, for error messages. */
  readonly noun: string;
  /** Returns an error message or undefined. `stored` has the entries that are already set for the whole cluster. */
  findError(entries: readonly string[], stored?: readonly string[]): string | undefined;
}

export interface Setting<Name extends string = string> extends KafkaSetting<Name> {
  readonly origin: "kafka" | "weir";
  readonly meaning: SettingMeaning;
  /** Weir's note on what the setting does here, and on why its default differs from Kafka's, if it does. */
  readonly note: string;
  /** Kafka's default, if Weir's is different. It is undefined if the defaults are equal, or if only Weir has this setting. */
  readonly kafkaDefault?: string | null;
  readonly entryCheck?: EntryCheck;
}

/** Declares a setting that Kafka does not have. */
export const ours = <const Name extends string>(
  name: Name,
  type: Setting["type"],
  defaultValue: string | null,
  note: string,
  limits: Setting["limits"] = {},
  importance: Setting["importance"] = "medium",
): Setting<Name> => ({
  name,
  type,
  default: defaultValue,
  importance,
  isInternal: false,
  limits,
  doc: note,
  origin: "weir",
  updateMode: "read-only",
  meaning: "used",
  note,
});
