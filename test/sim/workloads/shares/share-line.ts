/** One member's share session with one broker, and the records that the member holds there. It ends with its connection. */
import { newShareAcknowledgeRequest, shareAcknowledgeApi } from "../../../../src/protocol/messages/share-acknowledge.ts";
import {
  type AcknowledgementBatch,
  newShareFetchRequest,
  type PartitionData,
  shareFetchApi,
} from "../../../../src/protocol/messages/share-fetch.ts";
import {
  Acknowledge,
  type Acknowledgement,
  type Delivery,
  type Exchange,
  type Job,
  type Queue,
  type SessionSpan,
  wasHeld,
} from "../../checkers/share-model.ts";
import { ConnectionLost, type SimConnection } from "../sim-client.ts";
import { type ClientPlace, RETRIABLE } from "../sim-clients.ts";
import { decodeTextBatches } from "./share-batch.ts";

const OPEN_EPOCH = 0;
const CLOSE_EPOCH = -1;
/** INVALID_RECORD_STATE, and INVALID_REQUEST for an offset above all that a new window has delivered. */
const NOT_HELD: ReadonlySet<number> = new Set([121, 42]);
/** UNKNOWN_TOPIC_ID, FENCED_STATE_EPOCH. */
const PASSING: ReadonlySet<number> = new Set([...RETRIABLE, 100, 124]);
const ACKNOWLEDGE_ALONE_PERCENT = 25;
/** A new share session on the same connection keeps the locks. */
const REOPEN_PERCENT = 2;
/** An answer with more offsets would exhaust a real client. */
const MAX_ACQUIRED = 10_000;

export interface LineParts {
  readonly place: ClientPlace;
  readonly connection: SimConnection;
  readonly groupId: string;
  readonly memberId: string;
  readonly jobs: readonly Job[];
  /** 1 has no renewals and no `record_limit`. */
  readonly version: 1 | 2;
  readonly isRecordLimit: boolean;
  /** "keep": it is decided later. "forget": the lock will expire. */
  decide(queue: Queue, offset: number): Acknowledge | "keep" | "forget";
  /** The broker has refused the partition. */
  onRefused(queue: Queue): void;
}

interface Holding {
  readonly session: SessionSpan;
  readonly held: Map<number, Delivery>;
}

interface Decision {
  readonly offset: number;
  readonly delivery: Delivery;
  readonly type: Acknowledge;
}

/** A request that is on its way. */
interface Asking {
  readonly sentMs: number;
  readonly tenures: ReadonlyMap<Queue, string | undefined>;
  readonly decisions: Map<Queue, readonly Decision[]>;
}

export class ShareLine {
  readonly #parts: LineParts;
  /** The partitions of the share session. */
  readonly #holdings = new Map<Queue, Holding>();
  #epoch = OPEN_EPOCH;

  constructor(parts: LineParts) {
    this.#parts = parts;
  }

  get isOpen(): boolean {
    return this.#parts.connection.isOpen;
  }

  /** One request. Afterwards the share session has the `wanted` partitions, unless the request only acknowledged. */
  async step(wanted: readonly Queue[]): Promise<void> {
    const { random } = this.#parts.place.process;
    const keepsAll = [...this.#holdings.keys()].every((queue) => wanted.includes(queue));
    if (keepsAll && random.chance(REOPEN_PERCENT)) this.#epoch = OPEN_EPOCH;
    const decisions = this.#decide(this.#epoch !== OPEN_EPOCH, true);
    const isAlone = decisions.size > 0 && (!keepsAll || random.chance(ACKNOWLEDGE_ALONE_PERCENT));
    await this.#ask(decisions, wanted, (asking) => (isAlone ? this.#acknowledge(asking, this.#epoch) : this.#fetch(asking, wanted)));
  }

  /** With or without last acknowledgements. The broker releases the other records. */
  async close(): Promise<void> {
    const acknowledges = this.#parts.place.process.random.chance(50);
    if (this.#epoch !== OPEN_EPOCH && this.isOpen)
      await this.#ask(this.#decide(acknowledges, false), [], (asking) => this.#acknowledge(asking, CLOSE_EPOCH));
    this.drop();
  }

  drop(): void {
    this.#parts.connection.close();
    for (const { session } of this.#holdings.values()) session.end ??= "connection lost";
  }

  #decide(mayAcknowledge: boolean, mayRenew: boolean): Asking["decisions"] {
    const all: Asking["decisions"] = new Map();
    if (!mayAcknowledge) return all;
    for (const [queue, { held }] of this.#holdings) {
      const decisions: Decision[] = [];
      for (const [offset, delivery] of held) {
        const type = delivery.hasRecord ? this.#parts.decide(queue, offset) : Acknowledge.GAP;
        if (type === "keep" || (type === Acknowledge.RENEW && !(mayRenew && this.#parts.version > 1))) continue;
        if (type !== Acknowledge.RENEW) held.delete(offset);
        if (type !== "forget") decisions.push({ offset, delivery, type });
      }
      decisions.sort((a, b) => a.offset - b.offset);
      if (decisions.length > 0) all.set(queue, decisions);
    }
    return all;
  }

  async #ask(decisions: Asking["decisions"], wanted: readonly Queue[], send: (asking: Asking) => Promise<void>): Promise<void> {
    const tenures = new Map([...this.#holdings.keys(), ...wanted].map((queue) => [queue, this.#findTenure(queue)]));
    const asking = { sentMs: this.#parts.place.history.nowMs, tenures, decisions };
    try {
      await send(asking);
      for (const queue of decisions.keys()) this.#find("unexpected-error", queue, "the answer says nothing about the acknowledgements");
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      for (const queue of decisions.keys()) this.#record(asking, queue, "unknown");
      for (const queue of tenures.keys()) this.#parts.onRefused(queue);
      this.drop();
    }
  }

  async #acknowledge(asking: Asking, shareSessionEpoch: number): Promise<void> {
    const { place, connection, groupId, memberId, version } = this.#parts;
    const topics = listTopics([...asking.decisions.keys()], asking);
    const request = newShareAcknowledgeRequest({ groupId, memberId, shareSessionEpoch, isRenewAck: hasRenewal(asking), topics });
    const answer = await connection.request(shareAcknowledgeApi, version, request);
    place.done("share-acknowledge");
    this.#confirm(asking, answer.errorCode);
    if (shareSessionEpoch === CLOSE_EPOCH) for (const { session } of this.#holdings.values()) session.end = "session closed";
    for (const { topicId, partitions } of answer.responses)
      for (const { partitionIndex, errorCode } of partitions)
        this.#settle(asking, this.#getQueue(asking, topicId, partitionIndex), errorCode);
  }

  async #fetch(asking: Asking, wanted: readonly Queue[]): Promise<void> {
    const { place, connection, groupId, memberId, version, isRecordLimit } = this.#parts;
    const { random } = place.process;
    const isOpening = this.#epoch === OPEN_EPOCH;
    const named = wanted.filter((queue) => isOpening || !this.#holdings.has(queue) || asking.decisions.has(queue));
    const forgotten = [...this.#holdings.keys()].filter((queue) => !wanted.includes(queue));
    for (const queue of forgotten) {
      this.#holdings.get(queue)!.session.end = "session closed";
      this.#holdings.delete(queue);
    }
    for (const queue of wanted)
      if (!this.#holdings.has(queue)) this.#holdings.set(queue, { session: { confirmedMs: 0, end: undefined }, held: new Map() });
    const isRenewAck = hasRenewal(asking);
    const maxRecords = random.pick([1, 3, 20, 500, 500]);
    const maxWaitMs = place.pace.isBehind ? 0 : random.pick([0, 100, 500, 1_500]);
    const limits = { maxWaitMs, minBytes: 1, maxBytes: random.pick([200, 50_000, 50_000]), maxRecords, batchSize: random.pick([2, 500]) };
    const request = newShareFetchRequest({
      ...{ groupId, memberId, shareSessionEpoch: this.#epoch, shareAcquireMode: isRecordLimit ? 1 : 0, isRenewAck },
      ...(isRenewAck ? { maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0 } : limits),
      topics: listTopics(named, asking),
      forgottenTopicsData: isOpening ? [] : forgotten.map(({ log }) => ({ topicId: log.topicId, partitions: [log.partition] })),
    });
    const answer = await connection.request(shareFetchApi, version, request).catch((error: unknown) => {
      for (const queue of wanted) queue.lostFetchesMs.push(asking.sentMs);
      throw error;
    });
    place.done("share-fetch");
    this.#confirm(asking, answer.errorCode);
    let count = 0;
    for (const { topicId, partitions } of answer.responses) {
      for (const part of partitions) {
        const queue = this.#getQueue(asking, topicId, part.partitionIndex);
        this.#settle(asking, queue, part.acknowledgeErrorCode);
        if (part.errorCode === 0) count += this.#take(asking, queue, part);
        else this.#refuse(queue, part.errorCode);
      }
    }
    if (count > (isRenewAck ? 0 : isRecordLimit ? maxRecords : count))
      place.history.find("too-many-records", `${memberId} asked for ${request.maxRecords} records and got ${count}`);
  }

  #confirm({ sentMs }: Asking, errorCode: number): void {
    const { place, memberId } = this.#parts;
    if (errorCode !== 0) {
      place.history.tally(`share session refused with error ${errorCode}`);
      if (place.history.isCalm) place.history.find("unexpected-error", `the share session of ${memberId} got error ${errorCode}`);
      throw new ConnectionLost("no share session");
    }
    for (const { session } of this.#holdings.values()) session.confirmedMs = sentMs;
    this.#epoch++;
  }

  #settle(asking: Asking, queue: Queue, errorCode: number): void {
    const decisions = asking.decisions.get(queue);
    if (decisions === undefined) return;
    if (NOT_HELD.has(errorCode)) {
      const exchange = this.#describe(asking, queue);
      if (decisions.every(({ delivery }) => wasHeld(delivery, exchange)))
        this.#find("lost-lock", queue, `offsets ${decisions.map(({ offset }) => offset)} were refused before their locks could end`);
      for (const { offset } of decisions) this.#holdings.get(queue)?.held.delete(offset);
    } else if (errorCode !== 0) this.#refuse(queue, errorCode);
    this.#record(asking, queue, errorCode === 0 ? "done" : NOT_HELD.has(errorCode) ? "refused" : "unknown");
  }

  #record(asking: Asking, queue: Queue, result: Acknowledgement["result"]): void {
    const exchange = this.#describe(asking, queue);
    for (const { delivery, type } of asking.decisions.get(queue) ?? []) queue.acknowledge(delivery, { ...exchange, type, result });
    asking.decisions.delete(queue);
  }

  #refuse(queue: Queue, errorCode: number): void {
    if (!PASSING.has(errorCode)) this.#find("unexpected-error", queue, `it got error ${errorCode}`);
    this.#parts.onRefused(queue);
  }

  /** Answers the number of records. */
  #take(asking: Asking, queue: Queue, { records: bytes, acquiredRecords }: PartitionData): number {
    if (acquiredRecords.length === 0) return 0;
    const holding = this.#holdings.get(queue);
    if (holding === undefined || acquiredRecords.some(({ firstOffset, lastOffset }) => lastOffset - firstOffset > MAX_ACQUIRED)) {
      this.#find("too-many-records", queue, `it got offsets from ${acquiredRecords[0]?.firstOffset} on that it cannot have asked for`);
      return 0;
    }
    const { records } = decodeTextBatches(bytes);
    const seen = {
      ...this.#describe(asking, queue),
      member: this.#parts.memberId,
      session: holding.session,
    };
    let count = 0;
    for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords) {
      for (let offset = Number(firstOffset); offset <= lastOffset; offset++) {
        const record = records.get(offset);
        holding.held.set(offset, queue.deliver(offset, { ...seen, count: deliveryCount, hasRecord: record !== undefined }));
        if (record === undefined) continue;
        count++;
        const job = this.#parts.jobs[Number.parseInt(record.value ?? "", 10)];
        if (job?.value !== record.value || job.key !== record.key || (queue.log.jobs.get(offset) ?? job) !== job)
          this.#find("corrupt-value", queue, `offset ${offset} has a record that nobody wrote there`);
        else queue.log.jobs.set(offset, job);
      }
    }
    return count;
  }

  #describe({ sentMs, tenures }: Asking, queue: Queue): Exchange {
    const tenure = this.#findTenure(queue);
    return { sentMs, answeredMs: this.#parts.place.history.nowMs, tenure: tenure === tenures.get(queue) ? tenure : undefined };
  }

  #findTenure({ log }: Queue): string | undefined {
    return this.#parts.place.findTenure(this.#parts.connection.host, log);
  }

  #getQueue({ tenures }: Asking, topicId: string, partition: number): Queue {
    const queue = [...tenures.keys()].find(({ log }) => log.topicId === topicId && log.partition === partition);
    if (queue === undefined) throw new Error(`an answer has partition ${partition} of ${topicId}, which is not in the share session`);
    return queue;
  }

  #find(anomaly: string, queue: Queue, detail: string): void {
    this.#parts.place.history.find(anomaly, `${queue.name}, ${this.#parts.memberId}: ${detail}`);
  }
}

function hasRenewal({ decisions }: Asking): boolean {
  return [...decisions.values()].some((own) => own.some(({ type }) => type === Acknowledge.RENEW));
}

function listTopics(queues: readonly Queue[], { decisions }: Asking) {
  return [...Map.groupBy(queues, ({ log }) => log.topicId)].map(([topicId, own]) => ({
    topicId,
    partitions: own.map((queue) => ({
      partitionIndex: queue.log.partition,
      acknowledgementBatches: makeBatches(decisions.get(queue) ?? []),
    })),
  }));
}

/** As Java's: neighbours share a batch, which has one type if they all have the same. */
function makeBatches(decisions: readonly Decision[]): AcknowledgementBatch[] {
  const batches: AcknowledgementBatch[] = [];
  for (const { offset, type } of decisions) {
    const last = batches.at(-1);
    if (last?.lastOffset === BigInt(offset - 1)) {
      last.lastOffset++;
      last.acknowledgeTypes.push(type);
    } else batches.push({ firstOffset: BigInt(offset), lastOffset: BigInt(offset), acknowledgeTypes: [type] });
  }
  for (const batch of batches) if (new Set(batch.acknowledgeTypes).size === 1) batch.acknowledgeTypes.length = 1;
  return batches;
}
