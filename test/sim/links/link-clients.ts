/** The clients of one region in the simulation of links. Each repeats a request until it is answered, or until it is stopped. */
import { Trouble } from "../../../src/base/trouble.ts";
import { deleteRecords } from "../../../src/client/admin/topic-changes.ts";
import type { ClientConnection } from "../../../src/client/client-connection.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import {
  addPartitionsToTxnApi,
  newAddPartitionsToTxnRequest,
  newAddPartitionsToTxnTopic,
} from "../../../src/protocol/messages/add-partitions-to-txn.ts";
import { endTxnApi, newEndTxnRequest } from "../../../src/protocol/messages/end-txn.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { produceRequest } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { RETRIABLE } from "../workloads/sim-clients.ts";
import type { SimProcess } from "../world/process.ts";
import { type LinkModel, TRANSACTIONS } from "./link-model.ts";
import type { LinkNemesis } from "./link-nemesis.ts";
import { expectNoError, findLeader, findRoute, type Place, readLog, resetRoutes } from "./link-reads.ts";
import type { Region } from "./two-regions.ts";

const TRANSACTIONAL = 0x10;
const REQUEST_TIMEOUT_MS = 8_000;
const KEYS = 12;
const MAX_PAUSE_MS = 4_000;
/** Error codes that are no reason to give up. */
const REPEATED: ReadonlySet<number> = new Set([...RETRIABLE, ErrorCodes.CONCURRENT_TRANSACTIONS]);

export interface Producer {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly transactionalId: string | null;
  sequence: number;
}

/** Rejects with a Trouble. */
export async function openProducer(client: KafkaClient, transactionalId: string | null): Promise<Producer> {
  const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: 600_000, producerId: -1n, producerEpoch: -1 });
  const connection = transactionalId === null ? await client.any() : await findCoordinator(client, transactionalId);
  const { errorCode, producerId, producerEpoch } = await connection.request(initProducerIdApi, request, { max: 4 });
  expectNoError(errorCode, "InitProducerId");
  return { producerId: Number(producerId), producerEpoch, transactionalId, sequence: 0 };
}

/** `keyType`: 0 for a group, 1 for a transactional id. */
export async function findCoordinator(client: KafkaClient, key: string, keyType = 1): Promise<ClientConnection> {
  const ask = async (): Promise<number> => {
    const found = await (await client.any()).request(findCoordinatorApi, newFindCoordinatorRequest({ key, keyType }), { max: 2 });
    expectNoError(found.errorCode, "FindCoordinator");
    return found.nodeId;
  };
  return client.broker(await findRoute(client, key, ask));
}

export async function joinTransaction(client: KafkaClient, producer: Producer, { topic, partition }: Place): Promise<void> {
  const request = newAddPartitionsToTxnRequest({
    v3AndBelowTransactionalId: producer.transactionalId!,
    v3AndBelowProducerId: BigInt(producer.producerId),
    v3AndBelowProducerEpoch: producer.producerEpoch,
    v3AndBelowTopics: [newAddPartitionsToTxnTopic({ name: topic, partitions: [partition] })],
  });
  const answer = await (await findCoordinator(client, producer.transactionalId!)).request(addPartitionsToTxnApi, request, { max: 3 });
  expectNoError(answer.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode, "AddPartitionsToTxn");
}

export async function endTransaction(client: KafkaClient, producer: Producer, committed: boolean): Promise<void> {
  const { producerId, producerEpoch, transactionalId } = producer;
  const request = newEndTxnRequest({ transactionalId: transactionalId!, producerId: BigInt(producerId), producerEpoch, committed });
  expectNoError((await (await findCoordinator(client, transactionalId!)).request(endTxnApi, request, { max: 3 })).errorCode, "EndTxn");
}

/** Answers the offset. */
export async function sendRecord(client: KafkaClient, producer: Producer, place: Place, value: string, key = "key"): Promise<number> {
  const { producerId, producerEpoch, transactionalId, sequence: baseSequence } = producer;
  const attributes = transactionalId === null ? 0 : TRANSACTIONAL;
  const timestampMs = client.options.clock.wallMs();
  const batch = encodeBatch({ values: [value], keys: [key], producerId, producerEpoch, baseSequence, attributes, timestampMs });
  const request = { ...produceRequest(place.topic, place.partition, batch), transactionalId, timeoutMs: 5_000 };
  const leader = await client.broker(await findLeader(client, place));
  const answer = (await leader.request(produceApi, request, { max: 11 })).responses[0]?.partitionResponses[0];
  expectNoError(answer?.errorCode, "Produce");
  producer.sequence++;
  return Number(answer!.baseOffset);
}

/** An answer with an error code that is not retried. */
export class Refusal extends Error {
  readonly errorCode: number;

  constructor(errorCode: number, message: string) {
    super(message);
    this.errorCode = errorCode;
  }
}

export interface ClientRound {
  readonly model: LinkModel;
  readonly nemesis: LinkNemesis;
}

export class LinkClient {
  isDone = false;
  lastTrouble = "";
  readonly region: Region;
  readonly process: SimProcess;
  readonly kafka: KafkaClient;
  #isStopping = false;
  #sent = 0;
  readonly #model: LinkModel;
  readonly #nemesis: LinkNemesis;

  constructor(region: Region, { model, nemesis }: ClientRound, name: string, work: (client: LinkClient) => Promise<void>) {
    this.region = region;
    this.#model = model;
    this.#nemesis = nemesis;
    this.process = region.brokers.makeProcess(`${name} at ${region.name}`, "client");
    this.kafka = region.openClient(this.process, REQUEST_TIMEOUT_MS);
    resetRoutes(this.kafka);
    this.process.post(0, "client.start", () => this.#run(work).catch((error: unknown) => this.process.bug(error)));
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** It ends after the operation that it has begun. */
  stop(): void {
    this.#isStopping = true;
  }

  kill(): void {
    this.isDone = true;
    this.process.kill("done");
  }

  /** One idempotent producer. */
  async write(place: Place): Promise<void> {
    const producer = await this.insist(() => openProducer(this.kafka, null));
    while (await this.#awaitTurn(place)) await this.#send(producer, place);
  }

  async transact(): Promise<void> {
    const { random, name } = this.process;
    const producer = await this.insist(() => openProducer(this.kafka, name));
    while (await this.#awaitTurn(TRANSACTIONS)) {
      await this.insist(() => joinTransaction(this.kafka, producer, TRANSACTIONS));
      const values: string[] = [];
      for (let left = 1 + random.nextInt(3); left > 0; left--) {
        values.push(await this.#send(producer, TRANSACTIONS));
        await this.#awaitTurn(TRANSACTIONS);
      }
      const committed = random.chance(70);
      if (committed) this.#model.noteCommit(values, "asked");
      await this.insist(() => endTransaction(this.kafka, producer, committed));
      if (committed) this.#model.noteCommit(values, "acknowledged");
    }
  }

  async read(place: Place, fromOffset: number): Promise<void> {
    const isCommitted = place === TRANSACTIONS && this.process.random.chance(50);
    for (let next = fromOffset; await this.pause(2 * MAX_PAUSE_MS);) {
      const log = await this.insist(() => readLog(this.kafka, place, next, isCommitted));
      this.#model.see(this.region.name, place, log);
      if (isCommitted) this.#model.checkVisible(this.region.name, log);
      next = log.endOffset;
      this.region.history.done("read");
    }
  }

  /** It deletes only what was read from the copy. */
  async trim(place: Place, copyName: string): Promise<void> {
    while (await this.pause(15_000)) {
      const offset = Math.min(...[copyName, this.region.name].map((name) => this.#model.getReadEnd(name, place))) - 10;
      if (offset <= 0) continue;
      this.#model.noteTrim(place, offset);
      await this.insist(() => deleteRecords(this.kafka, place.topic, place.partition, BigInt(offset)));
    }
  }

  async pause(atMostMs: number): Promise<boolean> {
    await this.process.clock.sleep(this.process.random.nextFloat() * atMostMs);
    return !this.#isStopping;
  }

  /** Rejects with a `Refusal`. */
  async insist<Answer>(attempt: () => Promise<Answer>): Promise<Answer> {
    for (let tries = 1; ; tries++) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        const errorCode = Number(/^error-(-?\d+)$/.exec(error.code)?.[1]);
        if (!Number.isNaN(errorCode) && !REPEATED.has(errorCode)) throw new Refusal(errorCode, error.message);
        this.lastTrouble = error.message;
        resetRoutes(this.kafka);
        await this.pause(Math.min(200 * tries, 2_000));
      }
    }
  }

  /** A producer whose records were lost with a WAL is refused, and starts again. */
  async #run(work: (client: LinkClient) => Promise<void>): Promise<void> {
    do {
      try {
        await work(this);
        break;
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        if (!this.#model.hasLostWal) this.region.history.find("unexpected-error", `${this.process.name}: ${error.message}`);
      }
    } while (await this.pause(4_000));
    this.kill();
  }

  /** Answers the value. */
  async #send(producer: Producer, place: Place): Promise<string> {
    const { name, random, scheduler } = this.process;
    const value = `${name} #${this.#sent++}`;
    const key = place === TRANSACTIONS ? value : `key-${random.nextInt(KEYS)}`;
    const offset = await this.insist(() => sendRecord(this.kafka, producer, place, value, key));
    this.#model.acknowledge(place, { writer: name, region: this.region.name, value, key, offset, atMs: scheduler.nowMs });
    this.region.history.done("produce");
    return value;
  }

  /** Producers are slow in calm times, and fast just before something happens. */
  async #awaitTurn(place: Place): Promise<boolean> {
    const { clock, random } = this.process;
    await clock.sleep(Math.min(random.nextFloat() * MAX_PAUSE_MS, this.#nemesis.getCalmMs(place) + random.nextFloat() * 200));
    return !this.#isStopping;
  }
}
