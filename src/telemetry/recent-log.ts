/**
 * Keeps the latest log lines in memory, for the diagnostic file that `weir cluster report` writes. That file is sent outside the cluster,
 * so a line keeps only what is known not to be sensitive: its event name, its numbers, and the fields that are names or codes. Its message
 * is dropped, because it can quote a record or another server's response.
 */
import { findFailureSigns } from "../base/text/failure-signs.ts";
import type { LogFields } from "./telemetry.ts";

export type RecentLine = Readonly<Record<string, string | number | boolean | null | readonly string[]>>;

/**
 * The number of lines in each of two ring buffers. Warnings and errors have their own buffer, so that routine lines do not push them out.
 */
export const RECENT_LINES = 250;

const NAME_CHARACTERS = 255;
const NAME_FIELDS: ReadonlySet<string> = new Set(
  `api client clusterId commit feature group link listener objectKey peer principal remote table tenant topic topicId transactionalId version
  walId zone`.split(/\s+/),
);
/**
 * The log fields that usually hold a code, and so may go into a diagnostic report. Some events put a sentence there instead, which could be
 * sensitive. So a value is kept only if it is one lower-case word, such as `no-receiver`, or the name of a Kafka error.
 */
const CODE_FIELDS: ReadonlySet<string> = new Set("by cause code event fault kind mark operation outcome reason rule state work".split(" "));
const CODE = /^[a-z]{1,20}(?:[.-][a-z]{1,20}){0,5}$/;
const KAFKA_ERROR = /^[A-Z]{2,20}(?:_[A-Z]{2,20}){1,7}$/;
/**
 * Matches a list of setting names. The log field `key` goes into a diagnostic report only if it matches, because in other events that field
 * holds the key of an object in the bucket.
 */
const SETTING_NAMES = /^(?:[a-z]{1,20}(?:\.[a-z]{1,20}){1,7}(?:, |$)){1,10}$/;
const FRAME = /^ {4}at (?:async |new )?[\w$#.<> ]{0,100}\(?[\w$./:@-]{1,200}:\d+:\d+\)?$/gm;
const FRAMES_MAX = 12;

interface Entry {
  readonly number: number;
  readonly line: RecentLine;
}

export class RecentLog {
  readonly #severe: Entry[] = [];
  readonly #routine: Entry[] = [];
  #count = 0;

  readonly note = (time: string, level: string, event: string, message: string, fields: LogFields): void => {
    const ring = level === "warn" || level === "error" ? this.#severe : this.#routine;
    ring.push({ number: this.#count++, line: { time, level, event, ...pickHarmless(message, fields) } });
    if (ring.length > RECENT_LINES) ring.shift();
  };

  /** Returns the lines, oldest first. */
  list(): { readonly lines: readonly RecentLine[]; readonly olderCount: number } {
    const entries = [...this.#severe, ...this.#routine].sort((left, right) => left.number - right.number);
    return { lines: entries.map(({ line }) => line), olderCount: this.#count - entries.length };
  }
}

function pickHarmless(message: string, fields: LogFields): RecentLine {
  const kept: Record<string, RecentLine[string]> = {};
  const signs = findFailureSigns(message);
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    // A field must not overwrite the line's own event, level or time. For example, `log.repeated` has a field `event`, and
    // `feature.updated` has a field `level`.
    const shownName = name === "event" || name === "level" || name === "time" ? `${name}Field` : name;
    if (typeof value !== "string" || isHarmless(name, value)) kept[shownName] = value;
    else if (name !== "remedy") signs.push(...findFailureSigns(value));
    const frames = (name === "error" || name === "stack") && typeof value === "string" ? value.match(FRAME) : null;
    if (frames !== null) kept.frames = frames.slice(0, FRAMES_MAX).map((frame) => frame.trim());
  }
  return signs.length === 0 ? kept : { ...kept, signs: [...new Set(signs)] };
}

function isHarmless(name: string, value: string): boolean {
  if (NAME_FIELDS.has(name)) return value.length <= NAME_CHARACTERS;
  if (name === "key") return SETTING_NAMES.test(value);
  return (CODE_FIELDS.has(name) && CODE.test(value)) || ((name === "error" || name === "code") && KAFKA_ERROR.test(value));
}
