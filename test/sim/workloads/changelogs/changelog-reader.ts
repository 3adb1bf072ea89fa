/** Reads a compacted topic as those do who restore a table from it: from an offset to the end, keeping the newest record of each key. */
import { type FetchResponse, fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import {
  type ListOffsetsResponse,
  listOffsetsApi,
  newListOffsetsPartition,
  newListOffsetsRequest,
  newListOffsetsTopic,
} from "../../../../src/protocol/messages/list-offsets.ts";
import type { ChangelogLog, ChangelogModel, SentRecord } from "../../checkers/changelog-model.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { abortedFilter, FETCH_VERSION, fetchRequest } from "../transactions/txn-requests.ts";
import { decodeChangelogBatches } from "./changelog-batch.ts";

/** Polls in a row that bring nothing although the log goes on. */
const MAX_EMPTY_POLLS = 40;
/** Of one who waits for all transactions to end. */
const MAX_LAST_POLLS = 400;
const FROM_START_PERCENT = 60;
const COMMITTED_PERCENT = 60;
const TIME_LOOKUP_PERCENT = 50;
const MAX_TIMESTAMP = -3n;
const EARLIEST = -2n;
const OFFSET_OUT_OF_RANGE = 1;
const KAFKA_STORAGE_ERROR = 56;
const CALM_AFTER_MS = 15_000;

/** The topic was deleted meanwhile. */
class TopicGone extends Error {}

export class ChangelogReader {
  private readonly place: ClientPlace;
  private readonly model: ChangelogModel;
  private readonly channel: TxnChannel;
  private readonly name: string;
  /** Whoever reads for longer may miss a tombstone, as in Kafka, and starts over. */
  private readonly patienceMs: number;
  private readonly ends = new Map<ChangelogLog, number>();
  private isStopping = false;

  constructor(place: ClientPlace, name: string, model: ChangelogModel, patienceMs: number) {
    this.place = place;
    this.name = name;
    this.model = model;
    this.patienceMs = patienceMs;
    this.channel = new TxnChannel(place);
  }

  stop(): void {
    this.isStopping = true;
  }

  close(): void {
    this.channel.close();
  }

  async run(): Promise<void> {
    const { random } = this.place.process;
    while (!this.isStopping) {
      const log = random.pick(this.model.logs);
      const end = this.ends.get(log) ?? log.startOffset;
      const from = log.startOffset + (random.chance(FROM_START_PERCENT) ? 0 : random.nextInt(Math.max(end - log.startOffset, 0) + 1));
      await this.readChangelog(log, from, random.chance(COMMITTED_PERCENT));
      if (!this.isStopping && random.chance(TIME_LOOKUP_PERCENT)) await this.checkTimes(log);
    }
    this.close();
  }

  /** Nobody writes any more, so that every transaction ends. */
  private get isLast(): boolean {
    return this.patienceMs === Number.POSITIVE_INFINITY;
  }

  private get isCalm(): boolean {
    const { disturbances, disturbedMs, nowMs } = this.place.history;
    return disturbances === 0 && nowMs - disturbedMs > CALM_AFTER_MS;
  }

  /** Answers how many records it was given, or undefined when it gave up. */
  async readChangelog(log: ChangelogLog, from: number, isCommitted: boolean): Promise<number | undefined> {
    try {
      return await this.readOn(log, from, isCommitted);
    } catch (error) {
      if (error instanceof TopicGone) return undefined;
      throw error;
    }
  }

  private async readOn(log: ChangelogLog, first: number, isCommitted: boolean): Promise<number | undefined> {
    const { pace, process } = this.place;
    const { random, scheduler } = process;
    const reader = `${this.name}, ${isCommitted ? "read_committed" : "read_uncommitted"},`;
    const newest = new Map<number, SentRecord>();
    const given = new Set<SentRecord>();
    const { keptSinceMs } = log.of;
    let isKeptKnown = log.of.isKeptKnown();
    const onTry = (): void => stopWhenGone(log);
    let from = first;
    const startMs = scheduler.nowMs;
    let emptyPolls = 0;
    let count = 0;
    for (let position = from; !this.isStopping;) {
      await pace.next();
      if (scheduler.nowMs - startMs > this.patienceMs) return undefined;
      const maxBytes = random.pick([1_500, 10_000, 131_072]);
      const plan = { positions: new Map([[log, position]]), isCommitted, maxBytes, maxWaitMs: random.nextInt(50) };
      let refusals = 0;
      const codesOf = (one: FetchResponse): readonly number[] => {
        const codes = [one.errorCode, ...one.responses.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))];
        if (codes.includes(KAFKA_STORAGE_ERROR) && this.isCalm && ++refusals % MAX_EMPTY_POLLS === 0)
          log.find("stuck", `${reader} cannot read offset ${position}, and nothing has been broken for a while`);
        return codes;
      };
      const request = fetchRequest(plan);
      const { answer, isCurrent, sentMs } = await this.channel.ask(log, "poll", fetchApi, FETCH_VERSION, request, codesOf, onTry);
      // One request may take longer than tombstones are kept.
      if (scheduler.nowMs - startMs > this.patienceMs) return undefined;
      // A replaced broker may still serve records that its successor has compacted away.
      isKeptKnown &&= isCurrent;
      const part = answer.responses[0]?.partitions[0];
      if (part?.errorCode === OFFSET_OUT_OF_RANGE) {
        // Whoever answers may have been replaced: asked again.
        if (!(await this.readStart(log))) continue;
        // Who has read what was deleted since starts over where the log does.
        if (log.startOffset > position) {
          position = from = log.startOffset;
          continue;
        }
      }
      if (part === undefined || part.errorCode !== 0) {
        log.find("unexpected-error", `${reader} was answered with error ${part?.errorCode ?? answer.errorCode} at offset ${position}`);
        return undefined;
      }
      log.noteStart(Number(part.logStartOffset));
      const end = Number(isCommitted && !this.isLast ? part.lastStableOffset : part.highWatermark);
      let next = position;
      try {
        const counts = isCommitted ? abortedFilter(part.abortedTransactions ?? []) : () => true;
        for (const batch of decodeChangelogBatches(part.records instanceof Uint8Array ? part.records : new Uint8Array(0))) {
          if (batch.lastOffset < next && batch.lastOffset >= position)
            log.find("nonmonotonic-poll", `${reader} was given offset ${batch.lastOffset} after ${next}`);
          next = Math.max(next, batch.lastOffset + 1);
          if (!counts(batch)) continue;
          for (const record of batch.records) {
            if (record.offset < position) continue;
            const sent = log.see(record, reader, isCommitted, isCurrent ? sentMs : 0);
            count++;
            if (sent === undefined) continue;
            newest.set(sent.key, sent);
            given.add(sent);
          }
        }
      } catch (error) {
        log.find("corrupt-value", `${reader} at ${position}: ${error instanceof Error ? error.message : String(error)}`);
        return undefined;
      }
      if (next > position) emptyPolls = 0;
      else if (position < end && ++emptyPolls > (this.isLast ? MAX_LAST_POLLS : MAX_EMPTY_POLLS)) {
        log.find("stuck", `${reader} is given nothing at offset ${position}, and the log goes on to ${end}`);
        return undefined;
      }
      position = next;
      if (position < end) continue;
      // One that was replaced and does not know it yet cannot say where the log ends.
      if (!isCurrent) {
        await this.channel.turnAway();
        continue;
      }
      this.ends.set(log, position);
      log.check({ reader, from, end: position, isCommitted, newest, given, keptSinceMs, isKeptKnown });
      return count;
    }
    return undefined;
  }

  /** ListOffsets by time, and for the greatest time, against records that must be there. */
  async checkTimes(log: ChangelogLog): Promise<void> {
    const lasting = log.listLasting();
    if (lasting.length === 0) return;
    const { random } = this.place.process;
    const isGreatest = random.chance(30);
    const wantedMs = random.pick(lasting).timestampMs - random.nextInt(20);
    const found = await this.listOffset(log, isGreatest ? MAX_TIMESTAMP : BigInt(wantedMs));
    if (found === undefined || !(await this.readStart(log))) return;
    const { offset, timestampMs } = found;
    // What was the newest of its key all the while.
    const due = log.listLasting().filter((record) => lasting.includes(record));
    const missed = due.find((record) =>
      isGreatest ? record.timestampMs > timestampMs : record.timestampMs >= wantedMs && (offset < 0 || record.offset! < offset),
    );
    const what = isGreatest ? "the greatest time" : `time ${wantedMs}`;
    const told = `${this.name} asked for ${what} and was told offset ${offset} and time ${timestampMs}`;
    if (missed !== undefined) log.find("wrong-time", `${told}; offset ${missed.offset} has time ${missed.timestampMs}`);
    const known = log.getAt(offset);
    if (known !== undefined && known.timestampMs !== timestampMs) log.find("wrong-time", `${told}, which has time ${known.timestampMs}`);
  }

  /** Where the log begins. False: the topic is gone, or whoever answered was replaced. */
  async readStart(log: ChangelogLog): Promise<boolean> {
    const start = await this.listOffset(log, EARLIEST);
    if (start !== undefined) log.noteStart(start.offset);
    return start !== undefined;
  }

  /** undefined: as for `readStart`. */
  async listOffset(log: ChangelogLog, timestamp: bigint): Promise<{ readonly offset: number; readonly timestampMs: number } | undefined> {
    const topic = newListOffsetsTopic({
      name: log.topic,
      partitions: [newListOffsetsPartition({ partitionIndex: log.partition, timestamp })],
    });
    const request = newListOffsetsRequest({ replicaId: -1, topics: [topic] });
    const codesOf = ({ topics }: ListOffsetsResponse): readonly number[] =>
      topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
    try {
      const onTry = (): void => stopWhenGone(log);
      const { answer, isCurrent } = await this.channel.ask(log, "list-offsets", listOffsetsApi, 7, request, codesOf, onTry);
      const found = answer.topics[0]?.partitions[0];
      return isCurrent && found !== undefined ? { offset: Number(found.offset), timestampMs: Number(found.timestamp) } : undefined;
    } catch (error) {
      if (error instanceof TopicGone) return undefined;
      throw error;
    }
  }
}

function stopWhenGone({ of }: ChangelogLog): void {
  if (of.isGone) throw new TopicGone();
}
