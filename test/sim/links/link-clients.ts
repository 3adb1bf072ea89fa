/** The clients of one region in the simulation of links. Each repeats a request until it is answered, or until it is stopped. */
import { Trouble } from "../../../src/base/trouble.ts";
import { commitOffsets } from "../../../src/client/admin/groups/committed-offsets.ts";
import { deleteRecords } from "../../../src/client/admin/topic-changes.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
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
import type { LinkModel } from "./link-model.ts";
import { expectNoError, findLeader, type Place, readLog } from "./link-reads.ts";
import type { Region } from "./two-regions.ts";

const TRANSACTIONAL = 0x10;
const REQUEST_TIMEOUT_MS = 8_000;
const KEYS = 12;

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

async function findCoordinator(client: KafkaClient, key: string) {
  const found = await (await client.any()).request(findCoordinatorApi, newFindCoordinatorRequest({ key, keyType: 1 }), { max: 2 });
  expectNoError(found.errorCode, "FindCoordinator");
  return client.broker(found.nodeId);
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

export class LinkClient {
  isDone = false;
  #isStopping = false;
  readonly #region: Region;
  readonly #model: LinkModel;
  readonly #process: SimProcess;
  readonly #client: KafkaClient;

  constructor(region: Region, model: LinkModel, name: string, work: (client: LinkClient) => Promise<void>) {
    this.#region = region;
    this.#model = model;
    const process = region.brokers.makeProcess(`${name} at ${region.name}`, "client");
    this.#process = process;
    this.#client = region.openClient(process, REQUEST_TIMEOUT_MS);
    process.post(0, "client.start", async () => {
      await work(this).catch((error: unknown) => process.bug(error));
      this.kill();
    });
  }

  /** It ends after the operation that it has begun. */
  stop(): void {
    this.#isStopping = true;
  }

  kill(): void {
    this.isDone = true;
    this.#process.kill("done");
  }

  /** One idempotent producer. */
  async write(place: Place, isForwarded: boolean): Promise<void> {
    const producer = await this.#insist(() => openProducer(this.#client, null));
    while (await this.#pause(400)) await this.#send(producer, place, isForwarded);
  }

  async transact(place: Place): Promise<void> {
    const { random, name } = this.#process;
    const producer = await this.#insist(() => openProducer(this.#client, name));
    while (await this.#pause(200)) {
      await this.#insist(() => joinTransaction(this.#client, producer, place));
      for (let left = 1 + random.nextInt(4); left > 0; left--) {
        await this.#send(producer, place, false);
        await this.#pause(600);
      }
      const committed = random.chance(70);
      await this.#insist(() => endTransaction(this.#client, producer, committed));
    }
  }

  /** With a group, it commits how far it has read. */
  async read(place: Place, groupId?: string): Promise<void> {
    for (let next = 0; await this.#pause(1_500); ) {
      const log = await this.#insist(() => readLog(this.#client, place, next));
      this.#model.see(this.#region.name, place, log);
      next = log.endOffset;
      this.#region.history.done("read");
      if (groupId === undefined) continue;
      await this.#insist(() => commitOffsets(this.#client, groupId, [{ ...place, offset: BigInt(next) }], "commit"));
      this.#model.committedOffset = next;
    }
  }

  /** It deletes only what was read from the copy. */
  async trim(place: Place, copyName: string): Promise<void> {
    while (await this.#pause(15_000)) {
      const offset = Math.min(...[copyName, this.#region.name].map((name) => this.#model.getReadEnd(name, place))) - 20;
      if (offset > 0) await this.#insist(() => deleteRecords(this.#client, place.topic, place.partition, BigInt(offset)));
    }
  }

  async #send(producer: Producer, place: Place, isForwarded: boolean): Promise<void> {
    const { name, random, scheduler } = this.#process;
    const [value, key] = [`${name} #${producer.sequence}`, `key-${random.nextInt(KEYS)}`];
    const offset = await this.#insist(() => sendRecord(this.#client, producer, place, value, key));
    this.#model.acknowledge(place, { writer: name, value, key, offset, atMs: scheduler.nowMs, isForwarded });
    this.#region.history.done(isForwarded ? "forwarded" : "direct");
  }

  async #pause(atMostMs: number): Promise<boolean> {
    await this.#process.clock.sleep(this.#process.random.nextFloat() * atMostMs);
    return !this.#isStopping;
  }

  async #insist<Answer>(attempt: () => Promise<Answer>): Promise<Answer> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        if (error.message.startsWith("Produce: ") && !RETRIABLE.has(Number(error.code.slice("error-".length))))
          this.#region.history.find("unexpected-error", `${this.#process.name}: ${error.message}`);
        await this.#pause(400);
      }
    }
  }
}
