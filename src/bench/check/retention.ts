/**
 * Checks that deleted records were due for deletion, by the retention settings that were in effect on the server. Each deletion is checked
 * once, when a reader first sees that the log start offset has moved. A later check would be useless, because after an hour the records'
 * age would justify any deletion.
 */
import type { Clock } from "../../base/clock.ts";
import type { RetentionSettings } from "../bench-result.ts";
import type { Violations } from "./violations.ts";
import type { WriteCounts } from "./write-counts.ts";

/** How far ahead a broker's clock may be. The check tolerates this much, or half of `retention.ms` if that is less. */
const SKEW_MS = 60_000;
/**
 * A deletion by size counts as justified if at least this fraction of `retention.bytes` remains in the partition. The fraction is so low
 * because the bench can only estimate the size of a log.
 */
const REMAINING_SHARE = 0.5;
const MAX_CHANGES = 20;

export interface RetentionOptions {
  readonly clock: Pick<Clock, "wallMs">;
  readonly writes: WriteCounts;
  readonly violations: Violations;
  /** The maximum size of a record in the log, if it has a batch of its own. */
  readonly recordBytes: number;
  /** The settings that the topic was created with. They apply until a broker has responded. */
  readonly asked: RetentionSettings;
}

const toLimit = (value: number): number => (value < 0 ? Number.POSITIVE_INFINITY : value);

export class Retention {
  /** The last settings that brokers have reported, the latest last. */
  readonly changes: RetentionSettings[] = [];
  /** Set if the topic's retention settings cannot be read from the server. It says why. */
  unknownReason: string | undefined;
  /** Set if the bench can neither prove nor rule out a loss of records. It says why, and makes the run's verdict "incomplete". */
  doubt: string | undefined;
  /**
   * Whether `OffsetLedger` may drop its data about deleted offsets. It becomes false when the bench begins to read the topic again after
   * the load has ended, because that read needs all the data.
   */
  mayForget = true;
  readonly #options: RetentionOptions;
  /**
   * For each partition, the highest log start offset seen so far. The deletions below it have already been checked against the retention
   * settings.
   */
  readonly #starts: Float64Array;
  /** For each partition, the offset below which earlier settings have allowed a deletion. */
  readonly #allowedEnds: Float64Array;
  readonly #ofBrokers = new Map<number, RetentionSettings>();
  #settings: RetentionSettings;
  #wasCompacted = false;

  constructor(options: RetentionOptions) {
    this.#options = options;
    this.#settings = options.asked;
    this.#starts = new Float64Array(options.writes.partitions);
    this.#allowedEnds = new Float64Array(options.writes.partitions);
  }

  /**
   * The topic's `retention.ms` in effect. It is infinite if it is -1, or if `cleanup.policy` lacks "delete". The same holds for
   * `limitBytes`.
   */
  get limitMs(): number {
    return this.#settings.isDeleted ? toLimit(this.#settings.retentionMs) : Number.POSITIVE_INFINITY;
  }

  get limitBytes(): number {
    return this.#settings.isDeleted ? toLimit(this.#settings.retentionBytes) : Number.POSITIVE_INFINITY;
  }

  getStart(partition: number): number {
    return this.#starts[partition]!;
  }

  /**
   * Records the topic's retention settings as one broker has reported them. Brokers can have different defaults. So the check uses the
   * shortest retention among the brokers that currently lead a partition (`isLeader`).
   */
  take(nodeId: number, settings: RetentionSettings, isLeader: (nodeId: number) => boolean): void {
    for (const known of this.#ofBrokers.keys()) if (!isLeader(known)) this.#ofBrokers.delete(known);
    const all = [...this.#ofBrokers.set(nodeId, settings).values()];
    const findLeast = (name: "retentionMs" | "retentionBytes"): number =>
      all.map((each) => each[name]).reduce((least, value) => (toLimit(value) < toLimit(least) ? value : least));
    const next: RetentionSettings = {
      retentionMs: findLeast("retentionMs"),
      retentionBytes: findLeast("retentionBytes"),
      isDeleted: all.some(({ isDeleted }) => isDeleted),
      isCompacted: all.some(({ isCompacted }) => isCompacted),
    };
    if (JSON.stringify(next) === JSON.stringify(this.changes.at(-1))) return;
    for (const partition of this.#allowedEnds.keys()) this.#allowedEnds[partition] = this.#findAllowedEnd(partition);
    this.#settings = next;
    this.#wasCompacted ||= next.isCompacted;
    if (this.changes.push(next) > MAX_CHANGES) this.changes.shift();
  }

  /** Whether the known settings allow the log to begin at `start`. */
  explains(partition: number, start: number): boolean {
    return this.#findUnexplained(partition, start) === undefined;
  }

  /**
   * Checks a new log start offset, and reports a violation if the retention settings do not justify it. If `explains` returned false, the
   * caller must first read the current settings.
   */
  judge(partition: number, start: number): void {
    if (start <= this.#starts[partition]!) return;
    const { violations, writes } = this.#options;
    const found = this.#findUnexplained(partition, start);
    this.#starts[partition] = start;
    if (this.mayForget) writes.ledger.forgetBelow(partition, start);
    if (found === undefined || this.excusesGap(partition)) return;
    if (this.unknownReason === undefined) violations.add("deleted", "", partition, found.offset, found.count);
    else this.doubt ??= `records of partition ${partition} were deleted, and the topic's settings are unknown: ${this.unknownReason}`;
  }

  /**
   * Returns whether missing records may be due to log compaction, and then marks the run as undecided. Compaction can remove any record
   * whose key has a newer one, and the bench does not remember keys.
   */
  excusesGap(partition: number): boolean {
    if (this.#wasCompacted)
      this.doubt ??= `records of partition ${partition} are gone, which may be correct, because cleanup.policy was changed to compact`;
    return this.#wasCompacted;
  }

  #findUnexplained(partition: number, start: number) {
    const from = Math.max(this.#starts[partition]!, this.#findAllowedEnd(partition));
    return this.#options.writes.ledger.findBetween(partition, from, start);
  }

  /**
   * Returns the offset below which the retention settings allow the partition's records to be deleted. Timestamps and sizes are known only
   * for ranges of offsets. So a whole range counts as deletable if its first record is.
   */
  #findAllowedEnd(partition: number): number {
    const { clock, writes, recordBytes } = this.#options;
    const { limitMs, limitBytes } = this;
    const spans = writes.ledger.listSpans(partition);
    const expiredMs = clock.wallMs() - limitMs + Math.min(SKEW_MS, limitMs / 2);
    const byTime = spans.find(({ oldestMs }) => oldestMs > expiredMs)?.first ?? writes.ledger.getEnd(partition);
    let remainingBytes = writes.countUnacknowledged(partition) * recordBytes;
    const oldestNeeded = spans.findLast(({ bytes }) => {
      remainingBytes += bytes;
      return remainingBytes >= REMAINING_SHARE * limitBytes;
    });
    return Math.max(this.#allowedEnds[partition]!, byTime, (oldestNeeded?.last ?? -1) + 1);
  }
}
