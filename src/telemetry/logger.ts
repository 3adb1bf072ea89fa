/**
 * Implements Logger. It writes one line per event to a sink, as text for people or JSON for programs. Lines that repeat are counted instead
 * of written (`log-rate-limits.ts`), and the count is written when the rate limit's window ends. So clients cannot make the log's output or
 * its memory grow without bound.
 *
 * Text: `2026-11-23T06:10:00.123Z INFO broker.started Weir 0.8.0 serves nodeId=1 clusterId=...`
 */
import type { Clock } from "../base/clock.ts";
import { AUDIT_EVENTS, type EventName } from "./events.ts";
import { rateLimitOf, subjectOf } from "./log-rate-limits.ts";
import type { LogFields, Logger, LogLevel } from "./telemetry.ts";

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const satisfies readonly LogLevel[];

export interface LoggerOptions {
  readonly clock: Clock;
  readonly level: LogLevel;
  readonly format: "text" | "json";
  /** The fields that every line has, before its own. */
  readonly commonFields?: LogFields;
  /** Writes one whole log line, which includes its newline. */
  readonly write: (line: string, level: LogLevel) => void;
  /** Writes one line of an event in `AUDIT_EVENTS`. If it is absent, those lines go to `write` too. */
  readonly writeAudit?: ((line: string, level: LogLevel) => void) | undefined;
  /** Is called with the parts of each line that is written, except for audit events. */
  readonly onLine?: (time: string, level: LogLevel, event: string, message: string, fields: LogFields) => void;
}

/** Counts the lines of one event that have the same subject or message, during one window of the rate limit. */
interface Repetition {
  written: number;
  suppressed: number;
  readonly level: LogLevel;
  readonly message: string;
  readonly subject: LogFields;
}

/**
 * A log event normally has a rate limit for each distinct subject or message. Once it has `maxKinds` of them in one window, all further
 * ones share a single limit under this key.
 */
const OTHERS = "";

export class StructuredLogger implements Logger {
  readonly #options: LoggerOptions;
  #leastSevere: number;
  /**
   * The counts of written and suppressed lines in the current rate limit windows, by event name and then by the lines' subject or message.
   */
  readonly #repetitions = new Map<string, Map<string, Repetition>>();

  constructor(options: LoggerOptions) {
    this.#options = options;
    this.#leastSevere = LOG_LEVELS.indexOf(options.level);
  }

  get level(): LogLevel {
    return LOG_LEVELS[this.#leastSevere]!;
  }

  setLevel(level: LogLevel): void {
    this.#leastSevere = LOG_LEVELS.indexOf(level);
  }

  debug(event: EventName, message: string, fields?: LogFields): void {
    this.#log("debug", event, message, fields);
  }

  info(event: EventName, message: string, fields?: LogFields): void {
    this.#log("info", event, message, fields);
  }

  warn(event: EventName, message: string, fields?: LogFields): void {
    this.#log("warn", event, message, fields);
  }

  error(event: EventName, message: string, fields?: LogFields): void {
    this.#log("error", event, message, fields);
  }

  /** Writes the counts of suppressed lines now, without waiting for their windows to end. It is called when the process ends. */
  flush(): void {
    for (const [event, kinds] of this.#repetitions) for (const kind of [...kinds.keys()]) this.#endWindow(event, kind);
  }

  #log(level: LogLevel, event: EventName, message: string, fields: LogFields | undefined): void {
    // A separate audit log file gets every audit event, whatever the level of the ordinary log.
    const isAudited = this.#options.writeAudit !== undefined && AUDIT_EVENTS.has(event);
    // A change of the level is always written, because it explains why other lines are missing.
    if (LOG_LEVELS.indexOf(level) < this.#leastSevere && !isAudited && event !== "log.level-changed") return;
    const rateLimit = rateLimitOf(event, fields);
    const subject = rateLimit.isBySubject ? subjectOf(fields ?? {}) : {};
    const kinds = this.#repetitions.getOrInsertComputed(event, () => new Map());
    let kind = Object.keys(subject).length > 0 ? JSON.stringify(subject) : message;
    if (!kinds.has(kind) && kinds.size >= rateLimit.maxKinds) kind = OTHERS;
    let repetition = kinds.get(kind);
    if (repetition === undefined) {
      repetition = { written: 0, suppressed: 0, level, message, subject: kind === OTHERS ? {} : subject };
      kinds.set(kind, repetition);
      this.#options.clock.schedule(rateLimit.windowMs, () => this.#endWindow(event, kind));
    }
    if (repetition.written >= rateLimit.lines) {
      repetition.suppressed++;
      return;
    }
    repetition.written++;
    this.#emit(level, event, message, fields);
  }

  #endWindow(event: string, kind: string): void {
    const repetition = this.#repetitions.get(event)?.get(kind);
    this.#repetitions.get(event)?.delete(kind);
    if (repetition === undefined || repetition.suppressed === 0) return;
    const { level, message, suppressed, subject } = repetition;
    this.#emit(level, "log.repeated", message, { event, times: suppressed, ...subject });
  }

  #emit(level: LogLevel, event: string, message: string, ownFields: LogFields | undefined): void {
    const fields = { ...this.#options.commonFields, ...ownFields };
    const time = new Date(this.#options.clock.wallMs()).toISOString();
    const { write, writeAudit = write } = this.#options;
    const isAudit = AUDIT_EVENTS.has(event === "log.repeated" ? String(ownFields?.event) : event);
    if (!isAudit) this.#options.onLine?.(time, level, event, message, ownFields ?? {});
    (isAudit ? writeAudit : write)(
      this.#options.format === "json" ? renderJson(time, level, event, message, fields) : renderText(time, level, event, message, fields),
      level,
    );
  }
}

function renderJson(time: string, level: LogLevel, event: string, message: string, fields: LogFields): string {
  return `${JSON.stringify({ time, level, event, message, ...fields })}\n`;
}

function renderText(time: string, level: LogLevel, event: string, message: string, fields: LogFields): string {
  let line = `${time} ${level.toUpperCase()} ${event} ${escapeControls(message)}`;
  for (const [name, value] of Object.entries(fields)) {
    if (value !== undefined) line += ` ${name}=${renderValue(value)}`;
  }
  return `${line}\n`;
}

function renderValue(value: string | number | boolean | null): string {
  if (typeof value !== "string") return String(value);
  return /^[^\s"=\\]+$/.test(value) && escapeControls(value) === value ? value : JSON.stringify(value);
}

/**
 * Escapes control characters, so that none reaches a terminal or splits a log line. Clients choose parts of messages, such as client ids.
 */
function escapeControls(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not get through.
  return text.replace(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
