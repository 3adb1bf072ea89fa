/**
 * A producer that sends as Java does. One request has the next batch of every partition that a broker leads, and five requests are in flight
 * on a connection. New batches go to the leader of the moment, also while earlier ones are open elsewhere. A batch is sent again only when
 * all before it are acknowledged.
 *
 * Without idempotence nothing is sent again, and order is promised only within one connection. The model has one producer for each.
 *
 *   overtaken-batch       OUT_OF_ORDER_SEQUENCE_NUMBER for a batch that was sent when all before it were acknowledged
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

const MAX_IN_FLIGHT = 5;
const RETRY_MS = 100;
const MAX_ACKNOWLEDGED_MS = 5_000;
const OUT_OF_ORDER_SEQUENCE = 45;
const DUPLICATE_SEQUENCE = 46;
const UNKNOWN_TOPIC_ID = 100;

interface Batch {
  readonly log: LogModel;
  readonly fillers: readonly number[];
  readonly madeMs: number;
  /** From its first try on. */
  content?: { readonly producer: number; readonly firstCounter: number; readonly bytes: Buffer };
  state: "waiting" | "sent" | "resting" | "done";
  tries: number;
  /** At its last try. */
  wasFirst: boolean;
  unrelayedLeaderEpoch: number | undefined;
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
  readonly #view: ClusterView;
  readonly #version: number;
  /** From the first batch that is not done. */
  readonly #queues = new Map<LogModel, Batch[]>();
  readonly #inFlight = new Map<SimConnection, number>();
  readonly #numberings = new Map<SimConnection | "all", Numbering>();
  #producerId = -1;
  #onDone: () => void = () => {};

  constructor(place: ClientPlace, logs: readonly LogModel[], isIdempotent: boolean) {
    this.#place = place;
    this.#logs = logs;
    this.#isIdempotent = isIdempotent;
    this.#version = place.process.random.pick([7, 9, 12, 13]);
    this.#view = new ClusterView(place, logs);
    this.#view.onChange = () => this.#send();
    for (const log of logs) this.#queues.set(log, []);
  }

  /** Writes at the client's pace, and resolves when every batch is done. */
  async run(isOver: () => boolean): Promise<void> {
    const { pace, process } = this.#place;
    if (this.#isIdempotent) await this.#initialise();
    for (await pace.next(); !isOver(); await pace.next()) {
      const chosen = this.#logs.filter(() => process.random.chance(40));
      for (const log of chosen.length === 0 ? [process.random.pick(this.#logs)] : chosen) this.#add(log);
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
    queue.push({ log, fillers, madeMs: history.nowMs, state: "waiting", tries: 0, wasFirst: false, unrelayedLeaderEpoch: undefined });
  }

  #send(): void {
    for (;;) {
      const requests = new Map<SimConnection, Batch[]>();
      for (const [log, queue] of this.#queues) {
        const batch = queue.find(({ state }) => state === "waiting" || state === "resting");
        if (batch?.state !== "waiting" || (batch.tries > 0 && batch !== queue[0])) continue;
        const leader = this.#view.tryGetLeader(log);
        const connection = leader && this.#view.tryGetConnection(leader.leaderId);
        if (connection === undefined || (this.#inFlight.get(connection) ?? 0) >= MAX_IN_FLIGHT) continue;
        requests.set(connection, [...(requests.get(connection) ?? []), batch]);
      }
      if (requests.size === 0) return;
      for (const [connection, batches] of requests) this.#produce(connection, batches).catch((error) => this.#place.process.bug(error));
    }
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
    batch.unrelayedLeaderEpoch = this.#place.findUnrelayedLeaderEpoch(connection.host, log);
    if (batch.content !== undefined) return batch.content.bytes;
    const key = this.#isIdempotent ? "all" : connection;
    const numbering = this.#numberings.get(key) ?? { producer: this.#place.history.takeProducerNumber(), nextCounters: new Map() };
    this.#numberings.set(key, numbering);
    const { producer, nextCounters } = numbering;
    const firstCounter = nextCounters.get(log) ?? 0;
    nextCounters.set(log, firstCounter + fillers.length);
    const sequence = this.#isIdempotent ? { producerEpoch: 0, baseSequence: firstCounter } : { producerEpoch: -1, baseSequence: -1 };
    const identity = { producerId: this.#producerId, ...sequence, timestampMs: this.#place.process.clock.wallMs() };
    batch.content = { producer, firstCounter, bytes: encodeSimBatch(producer, firstCounter, fillers, identity) };
    return batch.content.bytes;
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
      if (part !== undefined && code !== OUT_OF_ORDER_SEQUENCE) this.#view.noteRefusal(log, part.currentLeader);
      if (this.#isIdempotent) {
        this.#retryLater(batch);
        return;
      }
    }
    batch.state = "done";
    const queue = this.#queues.get(log)!;
    while (queue[0]?.state === "done") queue.shift();
    this.#onDone();
  }

  #retryLater(batch: Batch): void {
    batch.state = "resting";
    this.#place.process.clock.schedule(RETRY_MS, () => {
      batch.state = "waiting";
      this.#send();
    });
  }

  #acknowledge(batch: Batch, { errorCode, baseOffset }: PartitionProduceResponse, host: string): void {
    const { history, findUnrelayedLeaderEpoch, nameBroker } = this.#place;
    const { log, fillers, madeMs, tries, unrelayedLeaderEpoch } = batch;
    const { producer, firstCounter } = batch.content!;
    const waitedMs = history.nowMs - madeMs;
    if (history.isCalm && waitedMs > MAX_ACKNOWLEDGED_MS)
      log.find("late-acknowledgement", `producer ${producer}'s batch at ${firstCounter} had to wait for ${waitedMs.toFixed(0)} ms`);
    // A relay passes on the acknowledgement of another broker.
    if (
      errorCode === 0 &&
      tries === 1 &&
      unrelayedLeaderEpoch !== undefined &&
      unrelayedLeaderEpoch === findUnrelayedLeaderEpoch(host, log)
    )
      log.releases.acknowledged(Number(baseOffset), nameBroker(host));
    log.acknowledge(producer, firstCounter, fillers.length, errorCode === 0 ? Number(baseOffset) : -1);
  }
}

function findParts({ responses }: ProduceResponse, log: LogModel, id: string): readonly PartitionProduceResponse[] {
  const topics = responses.filter(({ name, topicId }) => name === log.topic || topicId === id);
  return topics.flatMap(({ partitionResponses }) => partitionResponses.filter(({ index }) => index === log.partition));
}
