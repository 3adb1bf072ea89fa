/**
 * A consumer that reads as Java does. It has one Fetch open at each broker, for all partitions that it reads there, in an incremental session.
 * It names the leader epoch. Now and then it leaves a partition out, or seeks.
 *
 *   misplaced-records  the first batch of an answer does not hold the offset that was asked for
 *   false-truncation   an answer says that the log has diverged from what was read
 *   unstable-read      records at or above the high watermark of their answer
 *   missed-wakeup      a record was acknowledged seconds ago and has not come, although nothing breaks
 */
import {
  type FetchRequest,
  fetchApi,
  newFetchPartition,
  newFetchRequest,
  newFetchTopic,
  newForgottenTopic,
  type PartitionData,
} from "../../../../src/protocol/messages/fetch.ts";
import type { LogModel } from "../../checkers/history.ts";
import { decodeLeaderEpochs, decodeTransactionalBatches } from "../sim-batch.ts";
import type { SimConnection } from "../sim-client.ts";
import { type ClientPlace, RETRIABLE } from "../sim-clients.ts";
import { ClusterView, skipLoss } from "./cluster-view.ts";

const OFFSET_OUT_OF_RANGE = 1;
const UNKNOWN_TOPIC_ID = 100;
/** FETCH_SESSION_ID_NOT_FOUND and INVALID_FETCH_SESSION_EPOCH. */
const SESSION_LOST: ReadonlySet<number> = new Set([70, 71]);
const LAST_EPOCH_VERSION = 12;
/** Above every batch. */
const WIDE_LIMIT_BYTES = 131_072;
const RETRY_MS = 100;
const SEEK_PERCENT = 6;
const DEEPEST_SEEK = 150;
const SKIP_PERCENT = 3;
const MAX_WAKEUP_MS = 4_000;
const MAX_EMPTY_POLLS = 12;

interface Reading {
  readonly log: LogModel;
  position: number;
  /** Of the batch before the position. -1 after a seek. */
  lastEpoch: number;
  /** It has read every offset below. */
  reached: number;
  isAsked: boolean;
  /** Answers in a row that had none of the records which were acknowledged. */
  stall?: { readonly sinceMs: number; readonly polls: number } | undefined;
}

/** What a Fetch says of one partition. */
interface Request {
  readonly reading: Reading;
  readonly topicId: string;
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly lastEpoch: number;
}

interface Session {
  readonly id: number;
  readonly epoch: number;
  readonly requests: readonly Request[];
}

const NO_SESSION: Session = { id: 0, epoch: 0, requests: [] };

export class ZoneConsumer {
  readonly #place: ClientPlace;
  readonly #view: ClusterView;
  /** A partition that has given records goes to the end, so that each gets its turn for a batch above the limits. */
  readonly #readings: Reading[];
  readonly #version: number;
  readonly #partitionMaxBytes: number;
  readonly #usesSessions: boolean;
  readonly #sessions = new Map<number, Session>();
  readonly #busyNodes = new Set<number>();
  #wake: () => void = () => {};
  #isCatchingUp = false;

  constructor(place: ClientPlace, logs: readonly LogModel[]) {
    const { random } = place.process;
    this.#place = place;
    this.#view = new ClusterView(place, logs, random.chance(50));
    this.#view.onChange = () => this.#wake();
    this.#readings = logs.map((log) => ({ log, position: 0, lastEpoch: -1, reached: 0, isAsked: false }));
    this.#version = random.pick([11, 12, 17]);
    this.#partitionMaxBytes = random.pick([4_096, WIDE_LIMIT_BYTES, WIDE_LIMIT_BYTES]);
    this.#usesSessions = random.chance(80);
  }

  async run(isOver: () => boolean): Promise<void> {
    const { pace, process } = this.#place;
    while (!isOver()) {
      if (!this.#isCatchingUp) await pace.next();
      if (!this.#isCatchingUp && process.random.chance(SEEK_PERCENT)) this.#seek(process.random.pick(this.#readings));
      while (!isOver() && !this.#fetchAll()) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }

  /** Nobody writes any more. It reads to these ends over the connections that it has, and must meet all that was acknowledged. */
  async catchUp(ends: ReadonlyMap<LogModel, number>): Promise<void> {
    this.#isCatchingUp = true;
    await this.run(() => this.#readings.every(({ log, reached }) => reached >= (ends.get(log) ?? 0)));
    for (const { log, reached } of this.#readings) log.checkComplete(reached);
    this.#view.close();
  }

  /** Back, or forward again. The Fetch that is open for the partition is then of no use. */
  #seek(reading: Reading): void {
    reading.position = Math.max(0, reading.reached - this.#place.process.random.nextInt(DEEPEST_SEEK));
    reading.lastEpoch = -1;
  }

  /** False: nothing could be sent. */
  #fetchAll(): boolean {
    const byNode = new Map<number, Request[]>();
    for (const reading of this.#readings) {
      const leader = reading.isAsked ? undefined : this.#view.tryGetLeader(reading.log);
      if (leader === undefined) continue;
      const { leaderId: nodeId, leaderEpoch, topicId } = leader;
      byNode.set(nodeId, [
        ...(byNode.get(nodeId) ?? []),
        { reading, topicId, offset: reading.position, leaderEpoch, lastEpoch: reading.lastEpoch },
      ]);
    }
    let hasSent = false;
    for (const [nodeId, all] of byNode) {
      const connection = this.#busyNodes.has(nodeId) ? undefined : this.#view.tryGetConnection(nodeId);
      if (connection === undefined) continue;
      const requests = all.length > 1 && this.#place.process.random.chance(SKIP_PERCENT) ? all.slice(1) : all;
      this.#fetch(nodeId, connection, requests).catch((error) => this.#place.process.bug(error));
      hasSent = true;
    }
    return hasSent;
  }

  async #fetch(nodeId: number, connection: SimConnection, requests: readonly Request[]): Promise<void> {
    const session = this.#sessions.get(nodeId) ?? NO_SESSION;
    this.#sessions.delete(nodeId);
    this.#busyNodes.add(nodeId);
    for (const { reading } of requests) reading.isAsked = true;
    const answer = await connection.request(fetchApi, this.#version, this.#makeRequest(session, requests)).catch(skipLoss);
    let isRefused = answer?.errorCode !== 0;
    if (answer === undefined) this.#view.refresh();
    else if (answer.errorCode === 0) {
      this.#place.done("poll");
      if (answer.sessionId !== 0) this.#sessions.set(nodeId, { id: answer.sessionId, epoch: session.epoch + 1, requests });
      for (const { topic, topicId, partitions } of answer.responses) {
        for (const part of partitions) {
          const isOfTopic = (request: Request): boolean => request.reading.log.topic === topic || request.topicId === topicId;
          const request = requests.find((each) => isOfTopic(each) && each.reading.log.partition === part.partitionIndex);
          if (request === undefined)
            this.#place.history.find("unexpected-error", `${connection.host} answers a partition that nobody asked for`);
          else this.#take(request, part, connection.host);
          isRefused ||= part.errorCode !== 0;
        }
      }
    } else if (!SESSION_LOST.has(answer.errorCode))
      this.#place.history.find("unexpected-error", `${connection.host} has answered a Fetch with error ${answer.errorCode}`);
    if (isRefused) await this.#place.process.clock.sleep(RETRY_MS);
    for (const request of requests) this.#checkWakeup(request);
    for (const { reading } of requests) reading.isAsked = false;
    this.#busyNodes.delete(nodeId);
    this.#wake();
  }

  #makeRequest(session: Session, requests: readonly Request[]): FetchRequest {
    const { pace, process } = this.#place;
    const isKnown = ({ reading, offset, leaderEpoch }: Request): boolean =>
      session.requests.some((known) => known.reading === reading && known.offset === offset && known.leaderEpoch === leaderEpoch);
    const changed = Map.groupBy(
      requests.filter((request) => !isKnown(request)),
      ({ reading }) => reading.log.topic,
    );
    const describe = ({ reading, offset, leaderEpoch, lastEpoch }: Request) =>
      newFetchPartition({
        partition: reading.log.partition,
        fetchOffset: BigInt(offset),
        currentLeaderEpoch: leaderEpoch,
        lastFetchedEpoch: this.#version >= LAST_EPOCH_VERSION ? lastEpoch : -1,
        partitionMaxBytes: this.#partitionMaxBytes,
      });
    const forgotten = session.requests.filter((known) => requests.every(({ reading }) => reading !== known.reading));
    return newFetchRequest({
      replicaId: -1,
      maxWaitMs: pace.isBehind && !this.#isCatchingUp ? process.random.pick([0, 500]) : process.random.pick([100, 500, 500, 2_000]),
      minBytes: process.random.chance(5) ? 500 : 1,
      maxBytes: process.random.chance(10) ? 2_000 : 1 << 20,
      sessionId: session.id,
      sessionEpoch: this.#usesSessions ? session.epoch : -1,
      topics: Array.from(changed, ([topic, own]) =>
        newFetchTopic({
          topic,
          topicId: own[0]!.topicId,
          partitions: own.map(describe),
        }),
      ),
      forgottenTopicsData: forgotten.map(({ reading: { log }, topicId }) =>
        newForgottenTopic({ topic: log.topic, topicId, partitions: [log.partition] }),
      ),
    });
  }

  #take({ reading, offset }: Request, part: PartitionData, host: string): void {
    const { log } = reading;
    const { errorCode, preferredReadReplica, records, highWatermark } = part;
    const name = `${this.#place.process.name} at ${host}`;
    if (errorCode !== 0) {
      if (errorCode === OFFSET_OUT_OF_RANGE) log.find("nonmonotonic-poll", `${name} asked for offset ${offset} and the log ends before it`);
      else if (!RETRIABLE.has(errorCode) && errorCode !== UNKNOWN_TOPIC_ID) log.find("unexpected-error", `${name} got error ${errorCode}`);
      this.#view.noteRefusal(log, part.currentLeader);
      return;
    }
    if (part.divergingEpoch.endOffset >= 0n)
      log.find("false-truncation", `${name} has read up to ${offset}, and is told to go back to ${part.divergingEpoch.endOffset}`);
    if (preferredReadReplica >= 0) log.find("unexpected-error", `${name} is sent to the read replica ${preferredReadReplica}`);
    if (!(records instanceof Uint8Array) || records.length === 0) return;
    try {
      const batches = decodeTransactionalBatches(records);
      const [first] = batches;
      if (first !== undefined && (first.baseOffset > offset || first.lastOffset < offset))
        log.find("misplaced-records", `${name} asked for offset ${offset}, and got ${first.baseOffset} to ${first.lastOffset} first`);
      const all = batches.flatMap((batch) => batch.records);
      const next = log.poll(name, offset, all);
      if (next > highWatermark) log.find("unstable-read", `${name} was given offsets up to ${next}, and the log ends at ${highWatermark}`);
      const leaderEpochs = decodeLeaderEpochs(records);
      for (const { baseOffset, leaderEpoch } of leaderEpochs) log.releases.read(baseOffset, leaderEpoch);
      reading.reached = Math.max(reading.reached, next);
      if (reading.position !== offset) return;
      reading.position = next;
      this.#readings.push(...this.#readings.splice(this.#readings.indexOf(reading), 1));
      reading.lastEpoch = leaderEpochs.at(-1)?.leaderEpoch ?? reading.lastEpoch;
    } catch (error) {
      log.find("corrupt-value", `${name} at ${offset}: ${error instanceof Error ? error.message : String(error)}`);
    }
  }

  /** Polls are counted as well as time, because a slow consumer pauses for seconds between them. */
  #checkWakeup({ reading, offset }: Request): void {
    const { history, process } = this.#place;
    // An owner gives a batch above the limit from the bucket only while no other partition has records in memory.
    if (!history.isCalm || this.#partitionMaxBytes < WIDE_LIMIT_BYTES) return;
    const isStuck = reading.position === offset && offset < reading.log.acknowledgedEnd;
    reading.stall = isStuck ? { sinceMs: reading.stall?.sinceMs ?? history.nowMs, polls: (reading.stall?.polls ?? 0) + 1 } : undefined;
    const lateMs = history.nowMs - (reading.stall?.sinceMs ?? history.nowMs);
    if (lateMs > MAX_WAKEUP_MS && (reading.stall?.polls ?? 0) > MAX_EMPTY_POLLS)
      reading.log.find("missed-wakeup", `${process.name} has got nothing at ${offset} for ${lateMs.toFixed(0)} ms`);
  }
}
