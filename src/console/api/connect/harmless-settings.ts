/**
 * Decides which settings of a connector may be shown with their values. All other values are hidden, because a plugin can put a secret
 * under any name.
 */

export type RawSettings = Readonly<Record<string, string | null>>;

export interface ShownSetting {
  readonly name: string;
  /** Null if the value is hidden. */
  readonly value: string | null;
}

const CLASS = /^[\w$.]+$/;
const NAMES = /^[\w., -]*$/;
const NUMBER = /^-?\d+$/;
const BOOLEAN = /^(?:true|false)$/i;

/**
 * The settings of Connect and of Kafka's clients that may be shown. Each entry has a pattern for the name, and a pattern that the value
 * must match.
 */
const HARMLESS: readonly (readonly [RegExp, RegExp])[] = [
  [/^(?:connector\.class|(?:key|value|header)\.converter|(?:transforms|predicates)\.[\w-]+\.type)$/, CLASS],
  [/^(?:topics?|transforms|predicates|transforms\.[\w-]+\.predicate|errors\.deadletterqueue\.topic\.name)$/, NAMES],
  [/^topics\.regex$/, /^[\w.*+?|()[\]\\^$-]*$/],
  [/^consumer\.override\.group\.id$/, NAMES],
  [/^(?:tasks\.max|errors\.retry\.(?:timeout|delay\.max\.ms)|errors\.deadletterqueue\.topic\.replication\.factor)$/, NUMBER],
  [/^topic\.creation\.[\w-]+\.(?:partitions|replication\.factor)$/, NUMBER],
  [/^(?:consumer|producer)\.override\.(?:max\.poll\.(?:records|interval\.ms)|batch\.size|linger\.ms|max\.request\.size)$/, NUMBER],
  [/^(?:(?:key|value)\.converter\.schemas\.enable|tasks\.max\.enforce|transforms\.[\w-]+\.negate)$/, BOOLEAN],
  [/^errors\.(?:log\.enable|log\.include\.messages|deadletterqueue\.context\.headers\.enable)$/, BOOLEAN],
  [
    /^(?:errors\.tolerance|exactly\.once\.support|transaction\.boundary|config\.action\.reload|consumer\.override\.auto\.offset\.reset)$/,
    /^(?:none|all|requested|required|poll|interval|connector|restart|earliest|latest)$/i,
  ],
];

/**
 * The settings of connector plugins whose values may be shown. These are some known settings of widely used plugins, and the booleans and
 * numbers of any plugin. A number could be a PIN, so it is shown only if the setting's name ends in a word such as "ms" or "size".
 */
const OF_PLUGINS: readonly (readonly [RegExp, RegExp])[] = [
  [/^[a-z]+(?:[._][a-z]+)+$/, BOOLEAN],
  [/^(?:[a-z]+[._])+(?:size|ms|seconds|bytes|records|rows|retries|attempts|timeout|interval|port|partitions|threads)$/, NUMBER],
  [/^(?:format|storage|partitioner)\.class$/, CLASS],
  [/^(?:(?:table|schema|column|database)\.(?:include|exclude)\.list|table\.whitelist|topic\.prefix|pk\.fields|slot\.name)$/, NAMES],
  [
    /^(?:mode|(?:insert|pk|snapshot|decimal\.handling)\.mode|plugin\.name)$/,
    /^(?:none|bulk|incrementing|timestamp|timestamp\+incrementing|insert|upsert|update|kafka|record_key|record_value|initial|initial_only|always|never|no_data|when_needed|precise|double|string|pgoutput|decoderbufs)$/i,
  ],
];
const SECRET_NAME = /pass|pwd|secret|token|credential|jaas/i;

export function tryShowValue(name: string, value: string | null | undefined): string | undefined {
  const text = value?.trim();
  if (text === undefined) return undefined;
  const fits = ([names, form]: readonly [RegExp, RegExp]): boolean => names.test(name) && form.test(text);
  return HARMLESS.some(fits) || (!SECRET_NAME.test(name) && OF_PLUGINS.some(fits)) ? text : undefined;
}

/**
 * Returns whether the name of a connector's setting may be shown. A stray line break in a properties file can turn part of a secret into a
 * setting name. Such names are recognized by their unusual form, or by having no value.
 */
function isPlainName(name: string, value: string | null | undefined): boolean {
  return /^[a-z][\w.-]{0,199}$/i.test(name) && (name.includes(".") || /\w/.test(value ?? ""));
}

/** Returns the settings, sorted by name. */
export function showSettings(settings: RawSettings): ShownSetting[] {
  return Object.keys(settings)
    .filter((name) => name !== "name")
    .sort()
    .map((name) => {
      const value = tryShowValue(name, settings[name]) ?? null;
      return { name: value !== null || isPlainName(name, settings[name]) ? name : "…", value };
    });
}
