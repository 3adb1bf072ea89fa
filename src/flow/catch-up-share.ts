/**
 * Divides a saturated network between producers and lagging consumers, so that those consumers catch up. Otherwise TCP would give each
 * connection an equal share, and the WAL's remote replica uses 16 connections where a consumer uses one.
 *
 * Each produced byte is sent twice, to the WAL's replica and in an upload. So a network of 100 MB/s carries 50 MB/s from producers. With
 * one lagging consumer group, producers get 29 MB/s and the group gets 42 MB/s. If the group reads more slowly, producers still get 25
 * MB/s.
 *
 * The rate limits apply only if the network was recently full and the responses to the lagging consumers are queueing in it. So a slow
 * bucket never slows a consumer, and a consumer that does not read its socket never slows a producer.
 */
import type { Clock } from "../base/clock.ts";
import type { Movement } from "../base/waits/progress.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import { OptionalRateLimiter } from "./network/optional-rate-limiter.ts";

/** The connection of a consumer. */
export interface Reader {
  readonly closed: AbortSignal;
  /**
   * Returns the state of the consumer's socket: its byte counter, and whether it is still sending. It is unknown if the consumer is
   * connected through a relay in another zone.
   */
  readMovement?(): Movement | undefined;
}

interface Behind {
  /** The partitions in which the consumer is still behind after its last response. Each is an opaque object, compared only by identity. */
  partitions: readonly object[];
  /** The byte counter of the consumer's socket at the last poll. */
  movedBytes: number | undefined;
  hasMoved: boolean;
}

/** The rate limits on a full network, and the measurements that they come from. Rates are in bytes a millisecond. */
interface Limits {
  /**
   * The estimated capacity of the network. It is the rate of the lagging consumers plus twice the rate of producers, because each produced
   * byte is sent to the WAL's replica and in an upload.
   */
  readonly capacity: number;
  readonly read: number;
  readonly produced: number;
  /** `producers` is the rate limit for producers, and `readers` the one for lagging consumers. */
  readonly producers: number;
  readonly readers: number;
  readonly readerCount: number;
}

/** The length of the period over which the rates of producers and lagging consumers are measured. */
const PERIOD_MS = 1_000;
/** The rates are moving averages over about this number of periods. */
const AVERAGED_PERIODS = 3;
/** The network counts as full for this long after a queue was seen, because a queue is noticed only now and then. */
const QUEUE_LASTS_MS = 500;
/**
 * The rate limits of producers and lagging consumers end this long after the last observed queue in the network. Lifting them shows whether
 * the network is still full.
 */
const AFTER_QUEUE_MS = 10_000;
/**
 * The log event `catch-up.ended` is written only after this long without rate limits. If the limits return sooner, no new
 * `catch-up.started` is logged either.
 */
const LOG_END_AFTER_MS = 4_000;
/**
 * The sockets of lagging consumers are polled many times in each measuring period. If a socket was still sending at this fraction of the
 * polls, the responses count as queued in the network. The lower threshold (`toGoOn`) applies while rates are limited, because responses
 * then leave sooner.
 */
const SENDING_SHARE = { toBegin: 1 / 2, toGoOn: 1 / 4 };
/** A socket whose bytes have not moved for this long is waiting for its consumer, and not for the network. */
const SENDING_PAUSE_MS = 300;
/** On a full network, a lagging consumer group should read this many times as fast as producers write, so that it catches up. */
const GAIN = 1.45;
/**
 * Lagging consumers may use this fraction of the network capacity that is not reserved for producers. The rest is a margin, because the
 * measured capacity is only approximate.
 */
const READERS_MARGIN = 0.9;
/** Producers that reach this share of their rate limit are slowed by that limit, and not by the network. */
const AT_LIMIT = 0.8;
/**
 * On a full network, each lagging consumer group gets its own share of the bandwidth, up to this many groups. If more groups lag, they
 * split this many shares among them.
 */
const MAX_GROUPS = 3;
/** The longest pause that either rate limiter imposes on a producer or a consumer. */
const LONGEST_PAUSE_MS = 2_000;

const makePeriod = (sinceMs: number) => ({ sinceMs, producedBytes: 0, readBytes: 0, checks: 0, sendingChecks: 0, queueChecks: 0 });

export class CatchUpShare {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #logger: Logger;
  readonly #behind = new Map<Reader, Behind>();
  readonly #known = new WeakSet<Reader>();
  readonly #producers: OptionalRateLimiter;
  readonly #readers: OptionalRateLimiter;
  #period: ReturnType<typeof makePeriod> | undefined;
  #limits: Limits | undefined;

  /** When the rate limits were last computed. It is undefined except between the log events `catch-up.started` and `catch-up.ended`. */
  #renewedMs: number | undefined;

  constructor({ clock, logger, metrics }: { clock: Pick<Clock, "monotonicMs">; logger: Logger; metrics: Metrics }) {
    this.#clock = clock;
    this.#logger = logger;
    this.#producers = new OptionalRateLimiter(clock, LONGEST_PAUSE_MS, () => this.#limits?.producers ?? Number.POSITIVE_INFINITY);
    this.#readers = new OptionalRateLimiter(clock, LONGEST_PAUSE_MS, () => this.#limits?.readers ?? Number.POSITIVE_INFINITY);
    const help = "1 while a full network is divided between producers and the consumers that are behind.";
    metrics.observedGauge("weir_network_shared", help, () => Number(this.isInForce));
  }

  get isInForce(): boolean {
    return this.#limits !== undefined;
  }

  /** False while producers must pause to leave bandwidth to lagging consumers. This is on the hot path. */
  get mayProduce(): boolean {
    return this.#producers.pauseMs === 0;
  }

  /** Counts admitted bytes against the rate limit of producers. This is on the hot path. */
  noteProduced(bytes: number): void {
    if (this.#period === undefined) return;
    this.#period.producedBytes += bytes;
    this.#producers.spend(bytes);
  }

  /** Returns the delay and the size limit of the next response to this consumer, or undefined if it is not limited. */
  findLimit(reader: Reader): { readonly pauseMs: number; readonly maxBytes: number } | undefined {
    if (this.#limits === undefined || !this.#behind.has(reader)) return undefined;
    return { pauseMs: this.#readers.pauseMs, maxBytes: Math.ceil(this.#readers.portionBytes / this.#limits.readerCount) };
  }

  /**
   * Records a fetch response that is being sent to a consumer. `partitions` has the partitions in which the consumer is still behind after
   * this response. It is undefined if the consumer has caught up.
   */
  noteResponse(reader: Reader, bytes: number, partitions: readonly object[] | undefined): void {
    const behind = this.#behind.get(reader);
    if (behind !== undefined) this.#readers.spend(bytes);
    if (partitions === undefined) this.#behind.delete(reader);
    else if (behind !== undefined) behind.partitions = partitions;
    else if (reader.readMovement !== undefined && !reader.closed.aborted) {
      if (!this.#known.has(reader)) reader.closed.addEventListener("abort", () => this.#behind.delete(reader), { once: true });
      this.#known.add(reader);
      this.#behind.set(reader, { partitions, movedBytes: undefined, hasMoved: false });
    }
  }

  /**
   * Polls the sockets of the lagging consumers, and updates the rate limits. `sinceQueueMs` is the time since WAL commits or uploads last
   * queued in the network. Call this method at short, even intervals until `sinceQueueMs` reaches 15 s.
   */
  check(sinceQueueMs: number): void {
    if (sinceQueueMs >= AFTER_QUEUE_MS) {
      if (this.#period !== undefined) for (const behind of this.#behind.values()) behind.movedBytes = undefined;
      this.#period = undefined;
      this.#endLimits();
      return;
    }
    const nowMs = this.#clock.monotonicMs();
    this.#period ??= makePeriod(nowMs);
    const period = this.#period;
    let isSending = false;
    for (const [reader, behind] of this.#behind) {
      const movement = reader.readMovement?.();
      if (movement === undefined) continue;
      const bytes = movement.bytes - (behind.movedBytes ?? movement.bytes);
      period.readBytes += bytes;
      behind.movedBytes = movement.bytes;
      behind.hasMoved ||= bytes > 0;
      isSending ||= movement.isSending === true && behind.hasMoved && movement.agoMs < SENDING_PAUSE_MS;
    }
    period.checks += 1;
    period.sendingChecks += Number(isSending);
    period.queueChecks += Number(sinceQueueMs < QUEUE_LASTS_MS);
    if (nowMs - period.sinceMs < PERIOD_MS) return;
    this.#judge(period, nowMs - period.sinceMs);
    this.#period = makePeriod(nowMs);
  }

  #judge({ producedBytes, readBytes, checks, sendingChecks, queueChecks }: ReturnType<typeof makePeriod>, tookMs: number): void {
    const { groupCount, readerCount } = this.#takeCounts();
    const former = this.#limits;
    if (sendingChecks < checks * (former === undefined ? SENDING_SHARE.toBegin : SENDING_SHARE.toGoOn)) {
      this.#endLimits();
      return;
    }
    const [read, produced] = [readBytes / tookMs, producedBytes / tookMs];
    const carried = 2 * produced + read;
    const wasFull = 2 * queueChecks >= checks;
    if (former === undefined && !wasFull) return;
    const average = (before: number | undefined, now: number): number =>
      before === undefined ? now : before + (now - before) / AVERAGED_PERIODS;
    // The measured throughput equals the network's capacity only if the network itself has slowed producers down. Otherwise it is just a
    // lower bound.
    const isMeasured = former === undefined || (wasFull && produced < AT_LIMIT * former.producers);
    const capacity = average(former?.capacity, isMeasured ? carried : Math.max(carried, former.capacity));
    const averageRead = average(former?.read, read);
    const averageProduced = average(former?.produced, produced);
    const producers = Math.max(averageRead / (GAIN * groupCount), capacity / (2 + 2 * groupCount));
    // If producers use less than their share of the network, consumers get the rest. Enough bandwidth stays reserved for producers to
    // double their rate.
    const readers = READERS_MARGIN * Math.max((capacity * groupCount) / (1 + groupCount), capacity - 4 * averageProduced);
    this.#limits = { capacity, read: averageRead, produced: averageProduced, producers, readers, readerCount };
    const message = "the network is full and consumers are behind, so producers give way until those have caught up";
    if (this.#renewedMs === undefined) this.#logger.info("catch-up.started", message, { consumers: readerCount });
    this.#renewedMs = this.#clock.monotonicMs();
  }

  /**
   * Counts the lagging consumers that have read since the last call, and estimates how many groups they form. The consumers of one group
   * read different partitions. So the estimate is the highest number of consumers on one partition.
   */
  #takeCounts(): { readonly groupCount: number; readonly readerCount: number } {
    const byPartition = new Map<object, number>();
    let [groupCount, readerCount] = [1, 0];
    for (const behind of this.#behind.values()) {
      if (!behind.hasMoved) continue;
      behind.hasMoved = false;
      readerCount += 1;
      for (const partition of behind.partitions) {
        const count = (byPartition.get(partition) ?? 0) + 1;
        byPartition.set(partition, count);
        groupCount = Math.max(groupCount, count);
      }
    }
    return { groupCount: Math.min(groupCount, MAX_GROUPS), readerCount: Math.max(1, readerCount) };
  }

  #endLimits(): void {
    this.#limits = undefined;
    if (this.#renewedMs === undefined || this.#clock.monotonicMs() - this.#renewedMs < LOG_END_AFTER_MS) return;
    this.#renewedMs = undefined;
    this.#logger.info("catch-up.ended", "producers no longer give way to consumers that are behind");
  }
}
