/**
 * Collects the correctness violations that a bench run finds, such as lost records, and words their messages. It counts all of them, and
 * keeps the first `MAX_VIOLATIONS`.
 */
import type { RecordViolationKind, Violation } from "../bench-result.ts";

export const MAX_VIOLATIONS = 100;

const WORDS: Readonly<Record<RecordViolationKind, readonly [one: string, several: string]>> = {
  lost: ["is lost: it was never read", "are lost: they were never read"],
  duplicate: ["is a duplicate: it was read before", "are duplicates: they were read before"],
  "out-of-order": ["is out of order: a later one was read first", "are out of order: a later one was read first"],
  changed: ["has changed: it differs from what was written", "have changed: they differ from what was written"],
  aborted: ["was read, but its transaction is aborted or open", "were read, but their transaction is aborted or open"],
  truncated: ["was read, and is no longer in the log", "were read, and are no longer in the log"],
  deleted: ["was deleted, and the topic's settings do not explain that", "were deleted, and the topic's settings do not explain that"],
  moved: ["is not the one that was acknowledged there", "are not all at the offsets that were acknowledged"],
};
const LOST_LATER = [
  "is lost: it is missing when the topic is read again",
  "are lost: they are missing when the topic is read again",
] as const;

type Found = { -readonly [Field in keyof Omit<Violation, "message">]: Violation[Field] } & { kind: RecordViolationKind };

export class Violations {
  count = 0;
  readonly #topic: string;
  readonly #kept: Found[] = [];
  readonly #partitions = new Set<number>();
  #last: Found | undefined;
  #toldCount = 0;

  constructor(topic: string) {
    this.#topic = topic;
  }

  get isFull(): boolean {
    return this.#kept.length === MAX_VIOLATIONS;
  }

  concern(partition: number): boolean {
    return this.#partitions.has(partition);
  }

  /**
   * Adds a violation. Violations of the same kind at consecutive offsets are merged into one. `group` is the consumer group that found it,
   * or "" if it was found when the records were read a second time. In that case it is not added if it is already known.
   */
  add(kind: RecordViolationKind, group: string, partition: number, offset: number, records = 1): void {
    const covers = (known: Found): boolean =>
      known.kind === kind && known.partition === partition && known.offset <= offset && offset + records <= known.offset + known.records;
    if (group === "" && this.#kept.some(covers)) return;
    this.#partitions.add(partition);
    const last = this.#last;
    if (last?.kind === kind && last.group === group && last.partition === partition && last.offset + last.records === offset) {
      last.records += records;
      return;
    }
    this.#last = { kind, group, partition, offset, records };
    this.count++;
    if (!this.isFull) this.#kept.push(this.#last);
  }

  list(): Violation[] {
    return this.#kept.map((violation) => {
      const { kind, group, partition, offset, records } = violation;
      const [one, several] = kind === "lost" && group === "" ? LOST_LATER : WORDS[kind];
      const words = records === 1 ? `the record at offset ${offset} ${one}` : `${records} records from offset ${offset} ${several}`;
      return { ...violation, message: `${this.#topic}, partition ${partition}: ${words}${group === "" ? "" : ` (group ${group})`}` };
    });
  }

  /** Returns the violations since the last call. */
  takeNew(): Violation[] {
    const from = this.#toldCount;
    this.#toldCount = this.#kept.length;
    return from === this.#toldCount ? [] : this.list().slice(from);
  }
}
