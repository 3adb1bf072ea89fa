/**
 * The log level of a running broker. It has two sources:
 *
 * - The setting `logger.level`, from the configuration file or from the metadata log.
 * - The broker logger `root` (KIP-412). It overrides the setting in this process, until it is deleted.
 *
 * For example, with `logger.level=warn` and `root=DEBUG` the broker logs at debug. After a restart it logs at warn.
 */
import { LOG_LEVELS } from "./logger.ts";
import type { Logger, LogLevel } from "./telemetry.ts";

/** The levels of Kafka's loggers, each with the nearest level of Weir. */
export const KAFKA_LOG_LEVELS = { TRACE: "debug", DEBUG: "debug", INFO: "info", WARN: "warn", ERROR: "error", FATAL: "error" } as const;
export type KafkaLogLevel = keyof typeof KAFKA_LOG_LEVELS;

export interface Requester {
  readonly principal: string;
  readonly host: string;
}

/** Returns undefined if the text names no level. */
export function tryParseLogLevel(text: string | undefined): LogLevel | undefined {
  return LOG_LEVELS.find((level) => level === text?.trim());
}

export class LiveLogLevel {
  readonly #logger: Logger;
  /** The clients whose changes of `logger.level` this broker is writing to the metadata log. */
  readonly #requesters: Requester[] = [];
  #setting: LogLevel;
  #root: KafkaLogLevel | undefined;

  /** `setting` is the value of `logger.level`. The logger must already be set to that level. */
  constructor(logger: Logger, setting: string) {
    this.#logger = logger;
    this.#setting = tryParseLogLevel(setting) ?? "info";
  }

  /** The level in force. */
  get level(): LogLevel {
    return this.#root === undefined ? this.#setting : KAFKA_LOG_LEVELS[this.#root];
  }

  /** The level of the broker logger `root`, or undefined if the setting decides. */
  get root(): KafkaLogLevel | undefined {
    return this.#root;
  }

  setRoot(root: KafkaLogLevel | undefined, requester: Requester): void {
    const previous = this.level;
    this.#root = root;
    this.#apply(previous, "the broker logger root", requester);
  }

  followSetting(setting: string): void {
    const previous = this.level;
    this.#setting = tryParseLogLevel(setting) ?? this.#setting;
    // Name the client that changed the setting only if exactly one such request is pending. The metadata log does not store who made a
    // change, so with two requests either could be the cause.
    this.#apply(previous, "logger.level", this.#requesters.length === 1 ? this.#requesters[0] : undefined);
  }

  /**
   * Announces that a client is about to change `logger.level`. Until the result is disposed, the log line about a change names this client.
   */
  expectChange(requester: Requester): Disposable {
    this.#requesters.push(requester);
    return { [Symbol.dispose]: () => void this.#requesters.splice(this.#requesters.indexOf(requester), 1) };
  }

  #apply(previous: LogLevel, source: string, requester: Requester | undefined): void {
    const { level } = this;
    if (level === previous) return;
    this.#logger.setLevel?.(level);
    const who = requester === undefined ? "the cluster's settings" : JSON.stringify(requester.principal);
    this.#logger.info("log.level-changed", `${who} changed the log level from ${previous} to ${level}, with ${source}`, {
      from: previous,
      to: level,
      principal: requester?.principal,
      host: requester?.host,
    });
  }
}
