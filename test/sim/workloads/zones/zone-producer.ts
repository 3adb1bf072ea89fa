/**
 * A producer with five requests in flight on a connection. It sends as Java does, or as librdkafka does.
 *
 * - Java: one request has the next batch of every partition that a broker leads. New batches go to the leader of the moment, also while
 *   earlier ones are open elsewhere. A batch is sent again only when all before it are acknowledged.
 * - librdkafka: one request has one batch. After an error or a change of leader, a partition waits until its open batches are answered, and
 *   then sends all of them again at once. An acknowledgement also counts for all earlier batches. If a later batch gets
 *   OUT_OF_ORDER_SEQUENCE_NUMBER, the producer raises its epoch, and sends the batches of all partitions again as new ones.
 *
 * Without idempotence nothing is sent again, and order is promised only within one connection. The model has one producer for each.
 * Half of those producers leave a former address as librdkafka does.
 *
 *   overtaken-batch       OUT_OF_ORDER_SEQUENCE_NUMBER for a batch that was sent when all before it were acknowledged
 *   self-made-gap         that code for any other batch. These producers give up no batch, so only the cluster can have made the gap
 *   late-acknowledgement  a batch waits for seconds, although nothing breaks
 */
import { initProducerIdApi, newInitProducerIdRequest } from "../../../../src/protocol/messages/init-producer-id.ts";
import { type PartitionProduceResponse, type ProduceResponse, produceApi } from "../../../../src/protocol/messages/produce.ts";
import type { LogModel } from "../../checkers/history.ts";
import { encodeSimBatch } from "../sim-batch.ts";
import type { SimConnection } from "../sim-client.ts";
import { type ClientPlace, RETRIABLE } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { produceRequest } from "../transactions/txn-requests.ts";
import { ClusterView, skipLoss } from "./cluster-view.ts";

export const FAILED_IN_PIPELINE = "a batch has failed while another one of its partition was in flight";

const MAX_IN_FLIGHT = 5;
const RETRY_MS = 100;
const MAX_ACKNOWLEDGED_MS = 5_000;
const OUT_OF_ORDER_SEQUENCE = 45;
const DUPLICATE_SEQUENCE = 46;
const UNKNOWN_TOPIC_ID = 100;

export type ProducerKind = "java" | "java-without-idempotence" | "librdkafka";

interface Batch {
  readonly log: LogModel;
  readonly fillers: readonly number[];
  readonly madeMs: number;
  /** From its first try on. */
  content?: { readonly producer: number; readonly firstCounter: number; readonly timestampMs: number };
  state: "waiting" | "sent" | "resting" | "done";
  tries: number;
  /** At its last try. */
  wasFirst: boolean;
  connection?: SimConnection;
}

/** A producer of the model. */
interface Numbering {
  readonly producer: number;
  readonly nextCounters: Map<LogModel, number>;
}

export class ZoneProducer {
  readonly #place: ClientPlace;
  readonly #logs: readonly LogModel[];
  readonly #isIdempotent: boolean;
  readonly #isLibrdkafka: boolean;
  readonly #view: ClusterView;
  readonly #version: number;
  /** From the first batch that is not done. */
  readonly #queues = new Map<LogModel, Batch[]>();
  readonly #inFlight = new Map<SimConnection, number>();
  readonly #numberings = new Map<SimConnection | "all", Numbering>();
  /** librdkafka sends nothing to these partitions until their open batches are answered. */
  readonly #draining = new Set<LogModel>();
  /** The record that has sequence 0 under the current epoch. */
  readonly #firstCounters = new Map<LogModel, number>();
  #producerId = -1;
  #epoch = 0;
  #isEpochEnding = false;
  #onDone: () => void = () => {};

  constructor(place: ClientPlace, logs: readonly LogModel[], kind: ProducerKind) {
    this.#place = place;
    this.#logs = logs;
    this.#isIdempotent = kind !== "java-without-idempotence";
    this.#isLibrdkafka = kind === "librdkafka";
    this.#version = place.process.random.pick([7, 9, 12, 13]);
    this.#view = new ClusterView(place, logs, this.#isLibrdkafka || (!this.#isIdempotent && place.process.random.chance(50)));
    this.#view.onChange = () => this.#send();
    for (const log of logs) this.#queues.set(log, []);
  }

  /** Writes at the client's pace, and resolves when every batch is done. */
  async run(isOver: () => boolean): Promise<void> {
    const { pace, process } = this.#place;
    if (this.#isIdempotent) await this.#initialise();
    for (await pace.next(); !isOver(); await pace.next()) {
      const chosen = this.#logs.filter(() => process.random.chance(40));
      for (const log of chosen.length === 0 ? [process.random.pick(this.#logs)] : chosen) {
        for (let count = this.#isLibrdkafka ? 1 + process.random.nextInt(3) : 1; count > 0; count--) this.#add(log);
      }
      this.#send();
      while (this.#queues.values().every((queue) => queue.length >= MAX_IN_FLIGHT)) await this.#nextDone();
    }
    while (this.#queues.values().some((queue) => queue.length > 0)) await this.#nextDone();
    this.#view.close();
  }

  async #initialise(): Promise<void> {
    const channel = new TxnChannel(this.#place);
    const request = newInitProducerIdRequest({ transactionalId: null, transactionTimeoutMs: 60_000, producerId: -1n, producerEpoch: -1 });
    const { answer } = await channel.ask(undefined, "init-producer-id", initProducerIdApi, 4, request, (one) => [one.errorCode]);
    channel.close();
    this.#producerId = Number(answer.producerId);
  }

  #nextDone(): Promise<void> {
    return new Promise((resolve) => {
      this.#onDone = resolve;
    });
  }

  #add(log: LogModel): void {
    const { process, history } = this.#place;
    const queue = this.#queues.get(log)!;
    // The broker remembers five batches of a producer.
    if (queue.length >= MAX_IN_FLIGHT) return;
    const largest = process.random.chance(2) ? 14_000 : 200;
    const fillers = Array.from({ length: 1 + process.random.nextInt(3) }, () => process.random.nextInt(largest));
    queue.push({ log, fillers, madeMs: history.nowMs, state: "waiting", tries: 0, wasFirst: false });
  }

  #send(): void {
    if (this.#isEpochEnding && !this.#tryRaiseEpoch()) return;
    for (;;) {
      const requests = new Map<SimConnection, Batch[]>();
      for (const [log, queue] of this.#queues) {
        const batch = queue.find(({ state }) => state === "waiting" || state === "resting");
        if (batch?.state !== "waiting" || (!this.#isLibrdkafka && batch.tries > 0 && batch !== queue[0])) continue;
        const leader = this.#view.tryGetLeader(log);
        const connection = leader && this.#view.tryGetConnection(leader.leaderId);
        if (connection === undefined || (this.#inFlight.get(connection) ?? 0) >= MAX_IN_FLIGHT) continue;
        if (this.#isLibrdkafka && (requests.has(connection) || this.#mustDrain(log, connection))) continue;
        requests.set(connection, [...(requests.get(connection) ?? []), batch]);
      }
      if (requests.size === 0) return;
      for (const [connection, batches] of requests) this.#produce(connection, batches).catch((error) => this.#place.process.bug(error));
    }
  }

  #mustDrain(log: LogModel, connection: SimConnection): boolean {
    const open = this.#queues.get(log)!.filter(({ state }) => state === "sent");
    if (open.length === 0) this.#draining.delete(log);
    return this.#draining.has(log) || open.some((batch) => batch.connection !== connection);
  }

  /** False: batches of the old epoch are still open. */
  #tryRaiseEpoch(): boolean {
    if (this.#inFlight.values().some((count) => count > 0)) return false;
    this.#isEpochEnding = false;
    this.#epoch++;
    const { nextCounters } = this.#numberings.get("all")!;
    for (const [log, [first]] of this.#queues) this.#firstCounters.set(log, first?.content?.firstCounter ?? nextCounters.get(log) ?? 0);
    return true;
  }

  async #produce(connection: SimConnection, batches: readonly Batch[]): Promise<void> {
    const request = produceRequest(
      null,
      batches.map((batch) => ({ log: batch.log, bytes: this.#beginTry(batch, connection) })),
    );
    const topicIds = new Map(batches.map(({ log }) => [log.topic, this.#view.tryGetLeader(log)!.topicId]));
    for (const topic of request.topicData) topic.topicId = topicIds.get(topic.name)!;
    this.#inFlight.set(connection, (this.#inFlight.get(connection) ?? 0) + 1);
    const answer = await connection.request(produceApi, this.#version, request).catch(skipLoss);
    this.#inFlight.set(connection, this.#inFlight.get(connection)! - 1);
    if (answer === undefined) this.#view.refresh();
    else this.#place.done("send");
    for (const batch of batches) {
      const parts = answer === undefined ? [] : findParts(answer, batch.log, topicIds.get(batch.log.topic)!);
      if (answer !== undefined && parts.length !== 1)
        batch.log.find("unexpected-error", `the answer to a Produce has the partition ${parts.length} times`);
      this.#settle(batch, parts[0], connection.host);
    }
    this.#send();
  }

  /** Answers the batch's bytes. */
  #beginTry(batch: Batch, connection: SimConnection): Buffer {
    const { log, fillers } = batch;
    batch.state = "sent";
    batch.tries++;
    batch.wasFirst = this.#queues.get(log)?.[0] === batch;
    batch.connection = connection;
    batch.content ??= this.#number(batch, connection);
    const { producer, firstCounter, timestampMs } = batch.content;
    const baseSequence = firstCounter - (this.#firstCounters.get(log) ?? 0);
    const sequence = this.#isIdempotent ? { producerEpoch: this.#epoch, baseSequence } : { producerEpoch: -1, baseSequence: -1 };
    return encodeSimBatch(producer, firstCounter, fillers, { producerId: this.#producerId, ...sequence, timestampMs });
  }

  #number({ log, fillers }: Batch, connection: SimConnection): NonNullable<Batch["content"]> {
    const key = this.#isIdempotent ? "all" : connection;
    const numbering = this.#numberings.get(key) ?? { producer: this.#place.history.takeProducerNumber(), nextCounters: new Map() };
    this.#numberings.set(key, numbering);
    const { producer, nextCounters } = numbering;
    const firstCounter = nextCounters.get(log) ?? 0;
    nextCounters.set(log, firstCounter + fillers.length);
    return { producer, firstCounter, timestampMs: this.#place.process.clock.wallMs() };
  }

  /** `part` undefined: the connection was lost. */
  #settle(batch: Batch, part: PartitionProduceResponse | undefined, host: string): void {
    const { log, wasFirst } = batch;
    const { producer, firstCounter } = batch.content!;
    const what = `producer ${producer}'s batch at ${firstCounter}`;
    const code = part?.errorCode;
    if (part !== undefined && (code === 0 || code === DUPLICATE_SEQUENCE)) this.#acknowledge(batch, part, host);
    else if (code === OUT_OF_ORDER_SEQUENCE && wasFirst)
      log.find("overtaken-batch", `${host} says that ${what} is out of order, and all before it are acknowledged`);
    else if (code !== undefined && code !== OUT_OF_ORDER_SEQUENCE && code !== UNKNOWN_TOPIC_ID && !RETRIABLE.has(code))
      log.find("unexpected-error", `${host} has answered ${what} with error ${code}`);
    else {
      if (code === OUT_OF_ORDER_SEQUENCE) {
        log.find("self-made-gap", `${host} says that ${what} is out of order, and the producer has not given up an earlier one`);
        this.#isEpochEnding = this.#isLibrdkafka;
      } else if (part !== undefined) this.#view.noteRefusal(log, part.currentLeader);
      if (this.#isIdempotent) {
        this.#retryLater(batch);
        return;
      }
      if (this.#place.history.isCalm) log.forbid(producer, firstCounter);
    }
    batch.state = "done";
    const queue = this.#queues.get(log)!;
    while (queue[0]?.state === "done") queue.shift();
    this.#onDone();
  }

  #retryLater(batch: Batch): void {
    batch.state = "resting";
    this.#draining.add(batch.log);
    if (this.#queues.get(batch.log)!.some(({ state }) => state === "sent")) this.#place.history.tally(FAILED_IN_PIPELINE);
    this.#place.process.clock.schedule(RETRY_MS, () => {
      if (batch.state === "resting") batch.state = "waiting";
      this.#send();
    });
  }

  #acknowledge(batch: Batch, { errorCode, baseOffset }: PartitionProduceResponse, host: string): void {
    const { history, nameBroker } = this.#place;
    const { log, fillers, madeMs, tries } = batch;
    const { producer, firstCounter } = batch.content!;
    const waitedMs = history.nowMs - madeMs;
    if (history.isCalm && waitedMs > MAX_ACKNOWLEDGED_MS)
      log.find("late-acknowledgement", `producer ${producer}'s batch at ${firstCounter} had to wait for ${waitedMs.toFixed(0)} ms`);
    if (errorCode === 0 && tries === 1) log.releases.acknowledged(Number(baseOffset), nameBroker(host));
    log.acknowledge(producer, firstCounter, fillers.length, errorCode === 0 ? Number(baseOffset) : -1);
    if (!this.#isLibrdkafka) return;
    const queue = this.#queues.get(log)!;
    for (const earlier of queue.slice(0, queue.indexOf(batch))) {
      log.acknowledge(producer, earlier.content!.firstCounter, earlier.fillers.length, -1);
      earlier.state = "done";
    }
  }
}

function findParts({ responses }: ProduceResponse, log: LogModel, id: string): readonly PartitionProduceResponse[] {
  const topics = responses.filter(({ name, topicId }) => name === log.topic || topicId === id);
  return topics.flatMap(({ partitionResponses }) => partitionResponses.filter(({ index }) => index === log.partition));
}
