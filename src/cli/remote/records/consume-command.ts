/**
 * `weir consume TOPIC` prints records to stdout. It ends at --max-messages, after --timeout-ms without a record, or when nobody reads its
 * output. With --until-end, it also ends at the end offsets that it found at its start. The records of one partition come in order, and
 * those of several are interleaved. With --group it continues at the group's offsets, and commits after it has printed the records of each
 * poll.
 */

import { countBigRecords } from "../../../base/collections/offset-gaps.ts";
import { listSome } from "../../../base/text/list-some.ts";
import { usage } from "../../../base/trouble.ts";
import { earlierOf } from "../../../client/admin/groups/partition-bounds.ts";
import { readGaps, type TopicGaps } from "../../../client/admin/topics/read-gaps.ts";
import { type ConsumedRecord, Consumer, LATEST, readOffsets } from "../../../client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../../client/kafka-client.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import { noSuchPartition } from "../../output.ts";
import { makeProgress, type ShowProgress } from "../../progress.ts";
import type { BrokerSession } from "../broker-session.ts";
import { GroupProgress } from "../groups/group-progress.ts";
import { findLast, putInOrder, type Ranges } from "./last-records.ts";
import { explainTime, isBeginning, type Place, parsePlace, refuseTimeAsOffset, showTimeOf } from "./positions.ts";
import { RecordPrinter, type Rendering } from "./print-records.ts";

export interface ConsumeLimits {
  readonly maxMessages: number | undefined;
  /** The command ends after this time without a record. If it is undefined, there is no timeout. */
  readonly timeoutMs: number | undefined;
}

export interface ConsumeArguments extends Rendering, ConsumeLimits {
  /** The partitions to read (`--partition`). An empty list selects all partitions. */
  readonly partitions: readonly number[];
  readonly from: string;
  /** Whether `--from` was given. Otherwise `from` is a default. */
  readonly hasFrom: boolean;
  /** The consumer group of `--group`. Its offsets take precedence over `from`, and the offsets of printed records are committed to it. */
  readonly group: string | undefined;
  readonly to: string | undefined;
  readonly last: number | undefined;
  /** Whether the command ends at the end offsets that it found at its start. Otherwise it waits for new records. */
  readonly untilEnd: boolean;
  /** Whether the isolation level is read_committed. */
  readonly isCommitted: boolean;
}

/** The maximum time that a poll waits for records. */
export const POLL_MS = 500;
/** How long an open transaction must block the read before a warning is printed. Most transactions end sooner. */
const HELD_WARNING_MS = 3000;
const ENDLESS = 2n ** 63n - 1n;

export async function consume(session: BrokerSession, args: ConsumeArguments): Promise<void> {
  const printer = new RecordPrinter(session, args);
  const { topic, ranges: found } = await findRanges(session, args);
  const progress = args.group === undefined ? undefined : new GroupProgress(session, args.group, topic);
  const ranges = (await progress?.resume(found, args.hasFrom)) ?? found;
  const gaps = await readGaps(session.client, topic, (partition) => found.get(partition)?.end);
  const reader = new RangeReader(session, args, topic, printer, gaps);
  let rounds: AsyncIterable<readonly ConsumedRecord[]>;
  if (args.last !== undefined) rounds = reader.readLast(ranges, args.last);
  else rounds = reader.read(args.untilEnd ? ranges : toEndless(ranges, "start"), args.timeoutMs);
  let left = args.maxMessages ?? Number.POSITIVE_INFINITY;
  if (!(await printer.print([]))) return;
  for await (const records of rounds) {
    const printed = records.length > left ? records.slice(0, left) : records;
    if (progress?.isStopping || !(await printer.print(printed))) break;
    await progress?.commit(
      printed === records ? reader.reached : new Map(printed.map(({ partition, offset }) => [partition, offset + 1n])),
    );
    left -= records.length;
    if (left <= 0 || progress?.isStopping) break;
  }
  const unread = [...reader.timedOutAt].filter(([partition, offset]) => offset < found.get(partition)!.end);
  const places = unread.map(([partition, offset]) => `partition ${partition} from offset ${offset}`);
  if (places.length > 0) session.warn(`the timeout has passed, but stored records were not read: ${listPlaces(places)}`);
}

const toEndless = (ranges: Ranges, from: "start" | "end"): Ranges =>
  new Map([...ranges].map(([partition, range]) => [partition, { start: range[from], end: ENDLESS }]));

export async function findTopic(client: KafkaClient, name: string): Promise<TopicInfo> {
  const [topic] = await client.topics([name]);
  if (topic === undefined) throw usage(`the broker does not know topic ${name}`, "see `weir topic list`");
  return topic;
}

/** Resolves --from and --to to an offset range for each partition. A time that is later than all records resolves to the end offset. */
async function findRanges({ client, warn }: BrokerSession, args: ConsumeArguments): Promise<{ topic: TopicInfo; ranges: Ranges }> {
  const nowMs = client.options.clock.wallMs();
  const [from, to] = [parsePlace("--from", args.from, nowMs), args.to === undefined ? undefined : parsePlace("--to", args.to, nowMs)];
  for (const note of [explainTime(args.from, showTimeOf(from)), to && explainTime(args.to!, showTimeOf(to))])
    if (note !== undefined) warn(note);
  if (to !== undefined && isAfter(from, to))
    throw usage(`--from ${args.from} is not before --to ${args.to}`, "no record lies between them");
  const { topic, starts, stops, ends, logEnds } = await client.retrying(async () => {
    const topic = await findTopic(client, args.topic);
    const locate = (place: Place): Promise<ReadonlyMap<number, bigint>> | ReadonlyMap<number, bigint> =>
      place.kind === "place"
        ? readOffsets(client, topic, place.timestamp, args.isCommitted)
        : new Map(topic.partitions.map(({ partition }) => [partition, place.offset]));
    // The log end offsets are read before the last stable offsets. In this order, a last stable offset below the log end proves that a
    // transaction is open, even while records are being produced.
    const logEnds = await readOffsets(client, topic, LATEST);
    const [starts, stops, ends] = await Promise.all([
      locate(from),
      to && locate(to),
      args.isCommitted ? readOffsets(client, topic, LATEST, true) : logEnds,
    ]);
    return { topic, starts, stops, ends, logEnds };
  });
  const all = topic.partitions.map(({ partition }) => partition);
  const unknown = args.partitions.find((partition) => !all.includes(partition));
  if (unknown !== undefined) throw noSuchPartition(unknown, topic.name, all.length);
  const wanted = args.partitions.length === 0 ? all : [...new Set(args.partitions)];
  const reached = wanted.map((partition) => logEnds.get(partition) ?? 0n);
  refuseTimeAsOffset("--from", from, reached);
  if (to !== undefined) refuseTimeAsOffset("--to", to, reached);
  if (from.kind === "offset" && args.untilEnd && reached.every((end) => end < from.offset))
    warn(`no partition has reached offset ${from.offset}`);
  const ranges = new Map<number, { start: bigint; end: bigint }>();
  const held: string[] = [];
  for (const partition of wanted) {
    const [start, stop, end, logEnd] = [
      starts.get(partition) ?? -1n,
      stops?.get(partition) ?? -1n,
      ends.get(partition) ?? 0n,
      logEnds.get(partition) ?? 0n,
    ];
    ranges.set(partition, { start: start < 0n ? end : start, end: stop < 0n ? end : earlierOf(stop, end) });
    if (end < (stop < 0n ? logEnd : earlierOf(stop, logEnd))) held.push(`partition ${partition} from offset ${end}`);
  }
  if (args.untilEnd && held.length > 0) warn(`records behind an open transaction are left out: ${listPlaces(held)}`);
  return { topic, ranges };
}

function isAfter(from: Place, to: Place): boolean {
  if (from.kind === "offset" && to.kind === "offset") return from.offset >= to.offset;
  return from.kind === "place" && to.kind === "place" && to.timestamp >= 0n && from.timestamp >= to.timestamp;
}

const listPlaces = (places: readonly string[]): string => listSome(places, 3, { and: ", and" });

class RangeReader {
  /** Maps each partition to the offset that follows everything polled so far, including transaction markers. */
  readonly reached = new Map<number, bigint>();
  /**
   * If `--timeout-ms` has ended the read, maps each unfinished partition to the next offset that would have been read. Otherwise it is
   * empty.
   */
  timedOutAt: ReadonlyMap<number, bigint> = new Map();
  readonly #session: BrokerSession;
  readonly #args: ConsumeArguments;
  readonly #topic: TopicInfo;
  readonly #printer: RecordPrinter;
  readonly #gaps: TopicGaps;
  readonly #showProgress: ShowProgress;
  /** Maps each partition that an open transaction blocks to its last stable offset, and to the time at which to warn the user. */
  readonly #waits = new Map<number, { readonly offset: bigint; warnAtMs: number }>();
  #readRecords = 0;

  constructor(session: BrokerSession, args: ConsumeArguments, topic: TopicInfo, printer: RecordPrinter, gaps: TopicGaps) {
    this.#gaps = gaps;
    this.#session = session;
    this.#args = args;
    this.#topic = topic;
    this.#printer = printer;
    this.#showProgress = makeProgress(session.client.options.clock);
  }

  /**
   * Reads the offsets in `ranges`, and yields for each poll the records that pass the filters, such as `--key`. It ends early after
   * `timeoutMs` without progress.
   */
  async *read(ranges: Ranges, timeoutMs = Number.POSITIVE_INFINITY): AsyncGenerator<readonly ConsumedRecord[]> {
    const { client } = this.#session;
    const { clock } = client.options;
    const positions = new Map([...ranges].map(([partition, { start }]) => [partition, start]));
    const consumer = new Consumer(client, this.#topic, positions, loadAddon(), this.#args.isCommitted);
    const { from, group, last } = this.#args;
    if (isBeginning(from) && group === undefined && last === undefined) consumer.followStarts();
    let lastRecordMs = clock.monotonicMs();
    for (;;) {
      for (const [partition, offset] of consumer.positions) if (offset >= ranges.get(partition)!.end) consumer.drop(partition);
      const restMs = lastRecordMs + timeoutMs - clock.monotonicMs();
      if (consumer.positions.size === 0) return;
      this.#warnOfWaits(consumer, restMs <= 0);
      if (restMs <= 0) {
        this.timedOutAt = consumer.positions;
        return;
      }
      const before = sumOf(consumer.positions.values());
      const polled = await consumer.poll(Math.min(POLL_MS, Math.ceil(restMs)));
      const records = polled.filter(({ partition, offset }) => offset < ranges.get(partition)!.end);
      this.#readRecords += records.length;
      for (const [partition, offset] of consumer.positions) this.reached.set(partition, earlierOf(offset, ranges.get(partition)!.end));
      yield await this.#printer.select(records);
      // The timeout restarts whenever the position advances, even if only aborted records were skipped.
      if (sumOf(consumer.positions.values()) > before) lastRecordMs = clock.monotonicMs();
      this.#showProgress(() => this.#describe(ranges, consumer.positions));
    }
  }

  async *readLast(ranges: Ranges, count: number): AsyncGenerator<readonly ConsumedRecord[]> {
    const places = await findLast(ranges, count, (windows) => this.read(windows), this.#gaps);
    const chosen = new Map<number, { start: bigint; end: bigint }>();
    for (const { partition, offset } of places) chosen.set(partition, { start: chosen.get(partition)?.start ?? offset, end: offset + 1n });
    yield* putInOrder(places, this.read(chosen));
    if (!this.#args.untilEnd) yield* this.read(toEndless(ranges, "end"), this.#args.timeoutMs);
  }

  #describe(ranges: Ranges, positions: ReadonlyMap<number, bigint>): string {
    const read = `${this.#readRecords.toLocaleString("en-US")} records read`;
    if ([...ranges.values()].some(({ end }) => end === ENDLESS))
      return this.#readRecords === 0 && this.#args.from === "latest"
        ? "waiting for new records; --from beginning or --last 10 shows earlier ones"
        : `${read}; Ctrl-C ends`;
    const left = sumOf(
      [...positions].map(([partition, offset]) => countBigRecords(offset, ranges.get(partition)!.end, this.#gaps.get(partition))),
    );
    return `${read}, ${left.toLocaleString("en-US")} offsets left`;
  }

  /**
   * Warns of partitions that an open transaction has blocked for `HELD_WARNING_MS`. With `isLast`, the command is about to end, so it warns
   * at once.
   */
  #warnOfWaits({ heldAt }: Consumer, isLast: boolean): void {
    const nowMs = this.#session.client.options.clock.monotonicMs();
    const due: string[] = [];
    for (const [partition, offset] of heldAt) {
      if (this.#waits.get(partition)?.offset !== offset) this.#waits.set(partition, { offset, warnAtMs: nowMs + HELD_WARNING_MS });
      const wait = this.#waits.get(partition)!;
      if (wait.warnAtMs === Number.POSITIVE_INFINITY || (nowMs < wait.warnAtMs && !isLast)) continue;
      wait.warnAtMs = Number.POSITIVE_INFINITY;
      due.push(`partition ${partition} from offset ${offset}`);
    }
    if (due.length > 0) this.#session.warn(`records wait behind an open transaction: ${listPlaces(due)}`);
  }
}

const sumOf = (offsets: Iterable<bigint>): bigint => [...offsets].reduce((sum, offset) => sum + offset, 0n);
