/**
 * Reads the bench's records a second time, long after the consumer groups have read them (decision 0068). During the load, one reader
 * follows far behind the producers, so that records are read again before retention deletes them. After the load, another reader reads the
 * whole topic, and checks that each record is at its acknowledged offset.
 */

import { LinkedController } from "../base/waits/linked-controller.ts";
import type { SecondReading } from "./bench-result.ts";
import { GroupCheck, type GroupCheckOptions } from "./check/group-check.ts";
import { TopicReader, type TopicReaderOptions } from "./load/topic-reader.ts";

const MAX_BEHIND_MS = 1_800_000;

type Options = TopicReaderOptions & GroupCheckOptions;

export class Rereading {
  readonly #options: Options;
  readonly #following: AbortController;
  readonly #farBehind: TopicReader;
  #second: TopicReader | undefined;
  #foundCount = 0;
  #startMs = 0;

  constructor(options: Options) {
    this.#following = new LinkedController(options.signal);
    const { signal } = this.#following;
    this.#options = options;
    this.#farBehind = new TopicReader(
      { ...options, signal, isDue: (partition, offset) => this.#isDue(partition, offset) },
      this.#makeCheck(),
    );
  }

  /** How many records the final read of the whole topic has passed so far. It is undefined until that read begins, after the load. */
  get passedCount(): number | undefined {
    return this.#second?.check.passedCount;
  }

  get isFinished(): boolean {
    return this.#second?.isFinished === true;
  }

  listUnfinished(): number[] {
    return (this.#second ?? this.#farBehind)
      .listPositions()
      .flatMap(({ partition, isFinished }) => (isFinished ? [] : [partition]))
      .sort((left, right) => left - right);
  }

  tick(): void {
    (this.#second ?? this.#farBehind).tick();
  }

  /** Begins to read the whole topic again. Call it after the producers have ended. */
  beginSecond(): void {
    const { writes, retention, measurements } = this.#options;
    this.#following.abort();
    this.#startMs = measurements.nowMs;
    retention.mayForget = false;
    const check = this.#makeCheck({
      onFound: (partition, writer, sequence, offset) => {
        this.#foundCount++;
        writes.ledger.noteFound(partition, writer, sequence, offset);
      },
      onSkipped: (partition, from, to) => writes.ledger.noteSkipped(partition, from, to),
    });
    this.#second = new TopicReader({ ...this.#options, asksForStarts: true }, check);
    this.#second.finish();
    this.#second.tick();
  }

  /**
   * Ends the second read of the topic. It reports the records that are still missing, or are not at their acknowledged offsets, and returns
   * the counts for the result.
   */
  end(): SecondReading {
    const { writes, violations, retention, measurements } = this.#options;
    const second = this.#second;
    for (const reader of [this.#farBehind, second]) reader?.check.reportMissing(Number.POSITIVE_INFINITY);
    let atOffsets = 0;
    for (const { partition, isFinished } of second?.listPositions() ?? []) {
      if (!isFinished) continue;
      const { matchingCount, differing } = writes.ledger.compare(partition);
      atOffsets += matchingCount;
      // Do not report records at wrong offsets if the partition already has another violation. A lost or duplicated record would cause the
      // same mismatch.
      if (differing.length === 0 || violations.concern(partition) || retention.excusesGap(partition)) continue;
      for (const { first, last } of differing) violations.add("moved", "", partition, first, last + 1 - first);
    }
    return {
      read: this.#foundCount,
      atOffsets,
      deleted: Math.min(second?.check.skippedCount ?? 0, Math.max(0, writes.acknowledgedCount - this.#foundCount)),
      unfinishedPartitions: this.listUnfinished().length,
      elapsedMs: second === undefined ? 0 : Math.round(measurements.nowMs - this.#startMs),
      readFarBehind: this.#farBehind.check.readCount,
    };
  }

  /**
   * Creates the verifier for a reader that reads records a second time. Unlike those of the consumer groups, it records no delivery
   * latency.
   */
  #makeCheck(listeners: Pick<GroupCheckOptions, "onFound" | "onSkipped"> = {}): GroupCheck {
    const { measurements } = this.#options;
    const timeOnly = {
      get nowMs() {
        return measurements.nowMs;
      },
      noteDelivered() {},
    };
    return new GroupCheck("", { ...this.#options, ...listeners, measurements: timeOnly });
  }

  /**
   * Returns whether the reader that trails far behind the producers may read this offset now. It may once the record is halfway to being
   * deleted by time or size retention, or is `MAX_BEHIND_MS` old.
   */
  #isDue(partition: number, offset: number): boolean {
    const { writes, retention, leaders, load } = this.#options;
    const behind = writes.ledger.getEnd(partition) - offset;
    if (behind <= 0) return false;
    if (behind * load.recordBytes > retention.limitBytes / 2) return true;
    const timestampMs = writes.ledger.findTimestamp(partition, offset);
    return timestampMs === undefined || leaders.options.clock.wallMs() - timestampMs >= Math.min(MAX_BEHIND_MS, retention.limitMs / 2);
  }
}
