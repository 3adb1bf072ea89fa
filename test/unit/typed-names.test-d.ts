/** Names of settings and log events are types. The compiler runs this test: `npm run lint` fails if a marked line compiles. */
import type { Config } from "../../src/config/config.ts";
import { acts, type TopicSetting } from "../../src/config/topic-setting.ts";
import { getTopicValue } from "../../src/config/topic-settings.ts";
import type { StructuredLogger } from "../../src/telemetry/logger.ts";
import type { Logger } from "../../src/telemetry/telemetry.ts";

export function readSettings(config: Config): void {
  config.getNumber("log.cleaner.backoff.ms");
  config.get("object.store");
  // @ts-expect-error
  config.get("object.stor");
  // @ts-expect-error
  config.getNumber("log.cleaner.backof.ms");
  // @ts-expect-error
  config.getBoolean("typo");
  // @ts-expect-error
  config.getList("typo");
  // @ts-expect-error
  config.isSet("typo");
}

export function declareTopicSettings(): TopicSetting[] {
  const rest = { name: "weir.key.required", type: "boolean", defaultValue: "false", synonyms: [], meaning: acts(""), doc: "" } as const;
  return [
    { ...rest, isForInternalTopics: false },
    // @ts-expect-error: a topic setting says whether internal topics may have it.
    rest,
  ];
}

export function readTopicSettings(config: Config, configs: ReadonlyMap<string, string>): void {
  getTopicValue(configs, "confluent.key.schema.validation") satisfies boolean;
  getTopicValue(configs, "retention.ms", config) satisfies number;
  getTopicValue(configs, "weir.schema.check") satisfies "off" | "warn" | "refuse";
  getTopicValue(configs, "cleanup.policy", config) satisfies readonly ("compact" | "delete")[];
  // @ts-expect-error: a boolean is not read as a text.
  getTopicValue(configs, "confluent.key.schema.validation") satisfies string;
  // @ts-expect-error: this boolean has no default.
  getTopicValue(configs, "weir.balance") satisfies boolean;
  // @ts-expect-error: without the broker's configuration, its default would be ignored.
  getTopicValue(configs, "retention.ms");
  // @ts-expect-error
  getTopicValue(configs, "retention.msec", config);
}

export function logEvents(logger: Logger, structured: StructuredLogger): void {
  logger.info("balance.taken", "");
  // @ts-expect-error
  logger.debug("typo", "");
  // @ts-expect-error
  logger.warn("typo", "");
  // @ts-expect-error
  logger.error("typo", "");
  // @ts-expect-error
  structured.info("typo", "");
}
