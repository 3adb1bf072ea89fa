/**
 * Prefetches records from the WAL device for sequential consumers, so that the device works while a response is being sent. A consumer
 * counts as sequential if its read begins where an earlier one ended, and has the same size limit. Each time such a consumer still has to
 * wait for the device, one more read is prefetched for it.
 *
 * Invariant: the result of every prefetch is either returned to one reader, or freed. It is freed when its consumer has not read for
 * IDLE_MS, and at once when other reads need the memory.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { RecordsSlice } from "../types.ts";
import type { StreamLog } from "./stream-log.ts";

/** The most reads of the WAL device that are prefetched for one consumer. Few threads read the device, and uploads need them too. */
const MAX_DEPTH = 4;
/** The most consumers of one partition for which records are prefetched from the WAL device. */
const MAX_CONSUMERS_OF_A_STREAM = 16;
/** The interval at which prefetched data is dropped for consumers that have stopped reading. */
const IDLE_MS = 2_000;

export interface EarlyRead {
  readonly nextOffset: number;
  /** Resolves to undefined if the read has failed. The consumer then repeats the read, and receives the error itself. */
  readonly slice: Promise<RecordsSlice | undefined>;
}

interface Ahead extends EarlyRead {
  isDone: boolean;
}

interface Consumer {
  nextOffset: number;
  readonly maxBytes: number;
  depth: number;
  /**
   * The prefetches that were started for this consumer, in offset order. The first begins at `nextOffset`, and each later one where the
   * previous one ends.
   */
  readonly ahead: Ahead[];
  isIdle: boolean;
}

export interface DeviceRead {
  readonly log: StreamLog;
  readonly fromOffset: number;
  /** The offset at which this read ends at the latest. A prefetched result that ends earlier may be returned instead. */
  readonly nextOffset: number;
  readonly maxBytes: number;
  /** Reads the batches without read-ahead. Resolves to undefined if they are no longer on the device. */
  readonly readNow: () => Promise<RecordsSlice | undefined>;
  /**
   * Starts a prefetch with the same limits as this read, at `fromOffset`. Returns undefined if those batches need not be read from the
   * device, or if no memory is free.
   */
  readonly tryBegin: (fromOffset: number) => EarlyRead | undefined;
}

export class DeviceReadAhead {
  readonly #clock: Clock;
  /**
   * Maps each partition to the consumers that read it sequentially from the WAL device, least recently active first. A consumer is taken
   * out of the list while one of its reads is running.
   */
  readonly #consumers = new Map<StreamLog, Consumer[]>();
  #timer: TimerHandle | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async read(read: DeviceRead): Promise<RecordsSlice | undefined> {
    const known = this.#take(read);
    const consumer = known ?? { nextOffset: read.fromOffset, maxBytes: read.maxBytes, depth: 0, ahead: [], isIdle: false };
    const early = consumer.ahead.shift();
    if (known !== undefined && early?.isDone !== true) consumer.depth = Math.min(consumer.depth + 1, MAX_DEPTH);
    let slice = early && (await early.slice);
    if (slice === undefined) {
      drop(consumer);
      slice = await read.readNow();
    }
    if (slice === undefined) return undefined;
    consumer.nextOffset = slice.nextOffset;
    consumer.isIdle = false;
    while (consumer.ahead.length < consumer.depth) {
      const begun = read.tryBegin(consumer.ahead.at(-1)?.nextOffset ?? consumer.nextOffset);
      if (begun === undefined) break;
      consumer.ahead.push(watch(begun));
    }
    this.#keep(read.log, consumer);
    return slice;
  }

  dropAll(): void {
    for (const consumers of this.#consumers.values()) consumers.forEach(drop);
    this.#consumers.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #take({ log, fromOffset, nextOffset, maxBytes }: DeviceRead): Consumer | undefined {
    const consumers = this.#consumers.get(log) ?? [];
    const at = consumers.findIndex((one) => one.nextOffset === fromOffset);
    const [consumer] = at < 0 ? [] : consumers.splice(at, 1);
    if (consumer === undefined) return undefined;
    if (consumer.maxBytes === maxBytes && (consumer.ahead[0]?.nextOffset ?? 0) <= nextOffset) return consumer;
    drop(consumer);
    return undefined;
  }

  #keep(log: StreamLog, consumer: Consumer): void {
    const consumers = this.#consumers.getOrInsert(log, []);
    if (consumers.push(consumer) > MAX_CONSUMERS_OF_A_STREAM) drop(consumers.shift() as Consumer);
    this.#timer ??= this.#clock.schedule(IDLE_MS, () => this.#dropIdle());
  }

  #dropIdle(): void {
    for (const [log, consumers] of this.#consumers) {
      const active = consumers.filter(({ isIdle }) => !isIdle);
      for (const consumer of consumers) {
        if (consumer.isIdle) drop(consumer);
        consumer.isIdle = true;
      }
      if (active.length === 0) this.#consumers.delete(log);
      else this.#consumers.set(log, active);
    }
    this.#timer = this.#consumers.size === 0 ? undefined : this.#clock.schedule(IDLE_MS, () => this.#dropIdle());
  }
}

function watch(read: EarlyRead): Ahead {
  const ahead = { ...read, isDone: false };
  void read.slice.then(() => {
    ahead.isDone = true;
  });
  return ahead;
}

function drop({ ahead }: Consumer): void {
  for (const { slice } of ahead.splice(0)) void slice.then((read) => read?.release());
}
