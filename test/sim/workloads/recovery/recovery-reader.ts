/** Reads logs that have gaps, in both isolation levels, and tells the model what it got and what it passed over. */
import { type FetchResponse, fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import {
  type ListOffsetsResponse,
  listOffsetsApi,
  newListOffsetsPartition,
  newListOffsetsRequest,
  newListOffsetsTopic,
} from "../../../../src/protocol/messages/list-offsets.ts";
import type { RecoveryLog, RecoveryModel } from "../../checkers/recovery-model.ts";
import { decodeChangelogBatches } from "../changelogs/changelog-batch.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { abortedFilter, FETCH_VERSION, fetchRequest } from "../transactions/txn-requests.ts";

const OFFSET_OUT_OF_RANGE = 1;
const EARLIEST = -2n;
const COMMITTED_PERCENT = 60;
/** Of 100 polls, so many go back and read again what a loss may have changed. */
const REWIND_PERCENT = 2;
const LARGEST_REWIND_RECORDS = 100;
const NOTHING: ReadonlySet<number> = new Set();

class TopicGone extends Error {}

/** One reader's place in one log. */
interface Cursor {
  readonly log: RecoveryLog;
  readonly isCommitted: boolean;
  position: number;
  /** The highest offset of each key that the reader got. */
  readonly newest?: Map<number, number>;
}

interface Ends {
  readonly stable: number;
  readonly end: number;
}

export class RecoveryReader {
  readonly #place: ClientPlace;
  readonly #model: RecoveryModel;
  readonly #channel: TxnChannel;
  #isStopping = false;

  constructor(place: ClientPlace, model: RecoveryModel) {
    this.#place = place;
    this.#model = model;
    this.#channel = new TxnChannel(place);
  }

  stop(): void {
    this.#isStopping = true;
  }

  close(): void {
    this.#channel.close();
  }

  /** Follows all logs. A position that was in a lost tail is kept, as a consumer keeps it. */
  async run(): Promise<void> {
    const { pace, process } = this.#place;
    const { random } = process;
    const cursors = new Map<string, Cursor>();
    while (!this.#isStopping) {
      await pace.next();
      const log = random.pick(this.#model.logs);
      const isCommitted = random.chance(COMMITTED_PERCENT);
      const name = `${log.name} ${isCommitted}`;
      const cursor = cursors.get(name) ?? { log, isCommitted, position: log.getOffsetFromEnd(LARGEST_REWIND_RECORDS) };
      cursors.set(name, cursor);
      if (random.chance(REWIND_PERCENT)) cursor.position = log.getOffsetFromEnd(1 + random.nextInt(LARGEST_REWIND_RECORDS));
      await this.#poll(cursor).catch((error: unknown) => {
        if (!(error instanceof TopicGone)) throw error;
      });
    }
    this.close();
  }

  /**
   * Nobody writes to the log any more. Its last stable offset must reach its end within `patienceMs`, and everything that is due must be
   * there.
   */
  async checkWhole(log: RecoveryLog, patienceMs: number): Promise<void> {
    const { history, process } = this.#place;
    const newest = new Map<number, number>();
    const cursors: readonly Cursor[] = [
      { log, isCommitted: false, position: 0 },
      { log, isCommitted: true, position: 0, newest },
    ];
    const endMs = history.nowMs + patienceMs;
    for (const cursor of cursors) {
      for (;;) {
        const before = cursor.position;
        const ends = await this.#poll(cursor);
        if (ends !== undefined && cursor.position >= ends.end) break;
        if (cursor.position > before) continue;
        if (history.nowMs > endMs) {
          const anomaly = ends !== undefined && cursor.position >= ends.stable ? "hanging-transaction" : "stuck";
          return log.find(anomaly, `a reader stays at ${cursor.position}. The last stable offset is ${ends?.stable}, the end ${ends?.end}`);
        }
        await process.clock.sleep(500);
      }
      log.pass(cursor.position, Number.POSITIVE_INFINITY, NOTHING, cursor.isCommitted);
    }
    log.checkAbsent(newest);
  }

  /** undefined: the answer does not tell where the log ends. */
  async #poll(cursor: Cursor): Promise<Ends | undefined> {
    const { log, isCommitted, position } = cursor;
    const { confirmedStart } = log;
    const request = fetchRequest({ positions: new Map([[log, position]]), isCommitted, maxBytes: 131_072, maxWaitMs: 0 });
    const codesOf = ({ errorCode, responses }: FetchResponse): number[] => [errorCode, responses[0]?.partitions[0]?.errorCode ?? -1];
    const { answer, isCurrent } = await this.#channel.ask(log, "poll", fetchApi, FETCH_VERSION, request, codesOf, () => stopWhenGone(log));
    const part = answer.responses[0]?.partitions[0];
    if (part?.errorCode === OFFSET_OUT_OF_RANGE) return this.#skipToStart(cursor);
    if (part?.errorCode !== 0) {
      log.find("unexpected-error", `Fetch at ${position} was answered with error ${part?.errorCode}`);
      return undefined;
    }
    if (isCurrent && position < confirmedStart)
      log.find("deleted-read", `offset ${position} can be read, below the start ${confirmedStart}`);
    if (part.records instanceof Uint8Array)
      this.#take(cursor, part.records, isCommitted ? abortedFilter(part.abortedTransactions ?? []) : () => true);
    if (isCurrent) return { stable: Number(part.lastStableOffset), end: Number(part.highWatermark) };
    await this.#channel.turnAway();
    return undefined;
  }

  #take(cursor: Cursor, bytes: Uint8Array, counts: ReturnType<typeof abortedFilter>): void {
    const { log, isCommitted, position } = cursor;
    const given = new Set<number>();
    for (const batch of decodeChangelogBatches(bytes)) {
      cursor.position = Math.max(cursor.position, batch.lastOffset + 1);
      if (batch.marker !== undefined) log.seeMarker(batch.producerId, batch.baseOffset);
      const isVisible = counts(batch);
      for (const { id, key, offset } of batch.records) {
        const record = this.#model.getRecord(id);
        if (record?.key !== key) {
          log.find("corrupt-value", `nobody has sent the record at ${offset}`);
          continue;
        }
        log.place(record, offset, "was read at");
        if (!isVisible || offset < position) continue;
        given.add(offset);
        cursor.newest?.set(key, offset);
        if (isCommitted) log.seeCommitted(record, offset);
      }
    }
    log.pass(position, cursor.position, given, isCommitted);
  }

  /** The log start that the broker reports excuses nothing: the records below it must have been deleted by a request. */
  async #skipToStart(cursor: Cursor): Promise<undefined> {
    const { log, position } = cursor;
    const partitions = [newListOffsetsPartition({ partitionIndex: log.partition, timestamp: EARLIEST })];
    const request = newListOffsetsRequest({ replicaId: -1, topics: [newListOffsetsTopic({ name: log.topic, partitions })] });
    const codesOf = ({ topics }: ListOffsetsResponse): number[] => [topics[0]?.partitions[0]?.errorCode ?? -1];
    const { answer, isCurrent } = await this.#channel.ask(log, "list-offsets", listOffsetsApi, 7, request, codesOf, () =>
      stopWhenGone(log),
    );
    const start = Number(answer.topics[0]?.partitions[0]?.offset);
    if (start > position) {
      log.pass(position, start, NOTHING, cursor.isCommitted);
      cursor.position = start;
    } else if (isCurrent) log.find("nonmonotonic-poll", `offset ${position} is out of range, and the log starts at ${start}`);
    return undefined;
  }
}

function stopWhenGone({ isGone }: RecoveryLog): void {
  if (isGone) throw new TopicGone();
}
