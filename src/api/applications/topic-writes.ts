/**
 * Detects hot partitions, by counting how the records that clients send to this broker are spread over a topic's partitions. Only a
 * partition that receives the majority matters. So Boyer and Moore's majority vote is used, and each topic takes the same small amount of
 * memory however many partitions it has.
 *
 * Records are counted in periods of `WRITE_PERIOD_MS`. There is no timer. A period that is over is closed by the next write or report.
 * Times come from the monotonic clock.
 */
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import {
  type TopicWritesFields,
  UNEVEN_SHARE,
  WRITE_PERIOD_MS,
  WRITE_PERIODS,
  type WritePeriodFields,
} from "../../protocol/clients/client-findings-report.ts";

export const MAX_WRITTEN_TOPICS = 5_000;
export const WRITE_WINDOW_MS = (WRITE_PERIODS + 1) * WRITE_PERIOD_MS;
/**
 * The minimum number of records that a topic must receive in a 20 s period before one of its partitions can count as hot in that period.
 * That is 50 records a second.
 */
const MIN_RECORDS = 1_000;
/**
 * The time after partitions were added in which a topic is not reported as unevenly written. Producers learn of new partitions within
 * `metadata.max.age.ms`, which is 5 minutes by default.
 */
const GROWTH_MS = 360_000;
const NOTHING: WritePeriodFields = { records: 0, partition: -1, partitionRecords: 0 };

type Partitions = Pick<ImageView, "getPartition">;

/**
 * Returns whether the topic is internal to Kafka, Weir or Kafka Streams. An application does not choose the keys, timestamps and retention
 * of such a topic.
 */
export function isInternalTopic({ name, isInternal }: TopicView): boolean {
  return isInternal || name.startsWith("_") || name.endsWith("-repartition") || name.endsWith("-changelog");
}

export class TopicWrites {
  /** The partition that may have received most of the records in the current period. It is the candidate of the majority vote. */
  partition = -1;
  periodEndMs: number;
  /** The last time at which this topic's counters were looked up for a Produce request. Counters that stay unused can be evicted. */
  lastMs = 0;
  #topic: TopicView;
  #records = 0;
  #bytes = 0;
  #partitionRecords = 0;
  #lead = 0;
  /** The record counts of the topic's last completed counting periods, most recent first. */
  #whole: WritePeriodFields[] = Array(WRITE_PERIODS).fill(NOTHING);
  /** The number of consecutive periods in which the same partition received nearly all records, and no leader of the topic changed. */
  #unevenPeriods = 0;
  #unevenBytes = 0;
  #leaderEpochs = 0;
  #grewMs = Number.NEGATIVE_INFINITY;

  constructor(topic: TopicView, nowMs: number) {
    this.periodEndMs = nowMs + WRITE_PERIOD_MS;
    this.#topic = topic;
  }

  get topic(): TopicView {
    return this.#topic;
  }

  /** Counts the records of one batch. This is on the hot path of Produce. */
  count(partition: number, records: number, bytes: number): void {
    this.#records += records;
    this.#bytes += bytes;
    if (partition === this.partition) {
      this.#lead += records;
      this.#partitionRecords += records;
    } else if (records > this.#lead) {
      this.partition = partition;
      this.#lead = records - this.#lead;
      this.#partitionRecords = records;
    } else this.#lead -= records;
  }

  advance(topic: TopicView, image: Partitions, nowMs: number): void {
    if (topic.partitionCount !== this.#topic.partitionCount) this.#grewMs = nowMs;
    this.#topic = topic;
    if (nowMs < this.periodEndMs) return;
    const endedCount = Math.floor((nowMs - this.periodEndMs) / WRITE_PERIOD_MS) + 1;
    for (let ended = 0; ended < Math.min(endedCount, WRITE_PERIODS + 1); ended++) this.#endPeriod(image);
    this.periodEndMs += endedCount * WRITE_PERIOD_MS;
  }

  /**
   * Returns whether one partition has received nearly all of the topic's records at this broker, in each recent counting period. It returns
   * false after any of the topic's partitions has changed its leader. The previous leader may have stopped, and then its counts for the
   * other partitions are lost.
   */
  looksUneven(image: Partitions, nowMs: number): boolean {
    if (this.#unevenPeriods < WRITE_PERIODS || this.#topic.partitionCount < 2 || this.hasGrown(nowMs)) return false;
    return this.#sumLeaderEpochs(image) === this.#leaderEpochs;
  }

  hasGrown(nowMs: number): boolean {
    return nowMs - this.#grewMs < GROWTH_MS;
  }

  report(): TopicWritesFields {
    const { name, partitionCount } = this.#topic;
    return { topic: name, partitionCount, periods: [this.#reportCurrent(), ...this.#whole], unevenBytes: this.#unevenBytes };
  }

  #reportCurrent(): WritePeriodFields {
    return this.#records === 0 ? NOTHING : { records: this.#records, partition: this.partition, partitionRecords: this.#partitionRecords };
  }

  #endPeriod(image: Partitions): void {
    const isUneven = this.#records >= MIN_RECORDS && this.#partitionRecords >= UNEVEN_SHARE * this.#records;
    const leaderEpochs = isUneven ? this.#sumLeaderEpochs(image) : 0;
    if (!isUneven || this.partition !== this.#whole[0]!.partition || leaderEpochs !== this.#leaderEpochs) {
      this.#unevenPeriods = this.#unevenBytes = 0;
    }
    if (isUneven) {
      this.#unevenPeriods++;
      this.#unevenBytes += this.#bytes;
    }
    this.#leaderEpochs = leaderEpochs;
    this.#whole = [this.#reportCurrent(), ...this.#whole.slice(0, -1)];
    this.#records = this.#bytes = this.#partitionRecords = this.#lead = 0;
  }

  #sumLeaderEpochs(image: Partitions): number {
    const { topicId, partitionCount } = this.#topic;
    let sum = 0;
    for (let partition = 0; partition < partitionCount; partition++) sum += image.getPartition(topicId, partition)?.leaderEpoch ?? 0;
    return sum;
  }
}

/** For each topic that clients produce to through this broker, counts how the records are spread over the partitions. */
export class WrittenTopics {
  /** The write counts of each topic, by topic id. */
  readonly #all = new Map<string, TopicWrites>();
  /**
   * The time since which every produced record has been counted. Before it, the broker was not running, or some topic was not counted
   * because the limit `MAX_WRITTEN_TOPICS` was reached.
   */
  #completeSinceMs: number;
  #sweptMs = 0;

  constructor(nowMs: number) {
    this.#completeSinceMs = nowMs;
  }

  /**
   * Returns the topic's record counters, and creates them if needed. The caller may use them until their `periodEndMs`, and must then call
   * this again. Returns undefined if `MAX_WRITTEN_TOPICS` other topics are being counted.
   */
  open(topic: TopicView, image: Partitions, nowMs: number): TopicWrites | undefined {
    if (!this.#all.has(topic.topicId) && !this.#hasRoom(nowMs)) {
      this.#completeSinceMs = nowMs + WRITE_PERIOD_MS;
      return undefined;
    }
    const writes = this.#all.getOrInsertComputed(topic.topicId, () => new TopicWrites(topic, nowMs));
    writes.lastMs = nowMs;
    writes.advance(topic, image, nowMs);
    return writes;
  }

  /**
   * Lists the topics in which one partition receives nearly all records that this broker sees, those with the most partitions first. The
   * list can have false positives. A healthy topic looks the same at a broker that leads only one of its partitions.
   */
  listUneven(image: Partitions & Pick<ImageView, "getTopicById">, nowMs: number): TopicView[] {
    const uneven: TopicWrites[] = [];
    for (const [topicId, writes] of this.#all) {
      const topic = image.getTopicById(topicId);
      if (topic === undefined) this.#all.delete(topicId);
      else {
        writes.advance(topic, image, nowMs);
        if (writes.looksUneven(image, nowMs)) uneven.push(writes);
      }
    }
    const weighed = uneven.map((writes) => ({ topic: writes.topic, records: writes.report().periods[1]!.records }));
    weighed.sort((left, right) => right.topic.partitionCount - left.topic.partitionCount || right.records - left.records);
    return weighed.map(({ topic }) => topic);
  }

  /**
   * Reports how a topic's records were spread over its partitions. Returns undefined if the counts may be incomplete, or if producers may
   * not know all partitions yet.
   */
  report(topic: TopicView, image: Partitions, nowMs: number): TopicWritesFields | undefined {
    if (nowMs - this.#completeSinceMs < WRITE_PERIODS * WRITE_PERIOD_MS) return undefined;
    const writes = this.#all.get(topic.topicId);
    writes?.advance(topic, image, nowMs);
    return writes?.hasGrown(nowMs) === true ? undefined : (writes ?? new TopicWrites(topic, nowMs)).report();
  }

  #hasRoom(nowMs: number): boolean {
    if (this.#all.size >= MAX_WRITTEN_TOPICS && nowMs - this.#sweptMs >= WRITE_PERIOD_MS) {
      this.#sweptMs = nowMs;
      for (const [topicId, writes] of this.#all) if (nowMs - writes.lastMs > WRITE_WINDOW_MS) this.#all.delete(topicId);
    }
    return this.#all.size < MAX_WRITTEN_TOPICS;
  }
}
