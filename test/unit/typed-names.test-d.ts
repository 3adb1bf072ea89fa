/** Names of settings and log events are types. The compiler runs this test: `npm run lint` fails if a marked line compiles. */
import type { Config } from "../../src/config/config.ts";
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

export function logEvents(logger: Logger, structured: StructuredLogger): void {
  logger.info("balance.taken", "");
  // @ts-expect-error: only the logger writes an older name.
  logger.info("share.taken", "");
  // @ts-expect-error
  logger.debug("typo", "");
  // @ts-expect-error
  logger.warn("typo", "");
  // @ts-expect-error
  logger.error("typo", "");
  // @ts-expect-error
  structured.info("typo", "");
}
