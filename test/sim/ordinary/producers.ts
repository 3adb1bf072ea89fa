/** Producers of one partition each. They are idempotent, wait for `acks=all`, and obey throttle times. */
import {
  addPartitionsToTxnApi,
  newAddPartitionsToTxnRequest,
  newAddPartitionsToTxnTopic,
} from "../../../src/protocol/messages/add-partitions-to-txn.ts";
import { endTxnApi, newEndTxnRequest } from "../../../src/protocol/messages/end-txn.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { type ProduceRequest, type ProduceResponse, produceApi } from "../../../src/protocol/messages/produce.ts";
import { ignoreLoss } from "../workloads/consumer-groups/consumer-requests.ts";
import type { SimConnection } from "../workloads/sim-client.ts";
import { produceRequest } from "../workloads/transactions/txn-requests.ts";
import { Bell, type Channel, Client, REQUEST_TIMEOUT_MS, type Site, type Use } from "./client.ts";
import { encodeNoise, type Ledger } from "./ledger.ts";
import type { Work } from "./meter.ts";

const PRODUCE_VERSION = 11;
const IN_FLIGHT = 5;
const TRANSACTION_TIMEOUT_MS = 60_000;

export interface Offering {
  /** The application hands over so many records at once. */
  readonly recordCount: number;
  readonly recordBytes: number;
  readonly everyMs: number;
  /** `batch.size` */
  readonly batchBytes: number;
}

interface Batch {
  readonly records: readonly Work[];
  readonly bytes: Buffer;
  /** The connection on which it waits for a response. */
  sentOn?: SimConnection;
}

const getPart = ({ responses }: ProduceResponse) => responses[0]!.partitionResponses[0]!;

abstract class Writer extends Client {
  readonly ledger: Ledger;
  readonly offering: Offering;
  protected leader!: Channel;
  protected bell = new Bell();
  protected transactionalId: string | null = null;
  #queue: Work[] = [];
  #identity = { producerId: -1, producerEpoch: -1, baseSequence: 0 };

  constructor(site: Site, name: string, zone: string | undefined, ledger: Ledger, offering: Offering) {
    super(site, name, zone);
    this.ledger = ledger;
    this.offering = offering;
  }

  override stop(): void {
    super.stop();
    this.meter.dropOpen();
  }

  /** Gets a producer id through that channel, and lets the application begin. */
  protected async begin(channel: Channel) {
    const { recordCount, recordBytes, everyMs } = this.offering;
    const { transactionalId } = this;
    this.bell = new Bell();
    this.#queue = [];
    this.repeat(everyMs, () => {
      for (let count = 0; count < recordCount; count++) this.#queue.push(this.meter.add(this.site.scheduler.nowMs, recordBytes));
      this.bell.ring();
    });
    const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS });
    const { producerId, producerEpoch } = await channel.ask(initProducerIdApi, 4, request, ({ errorCode }) => errorCode);
    this.#identity = { producerId: Number(producerId), producerEpoch, baseSequence: 0 };
    return { producerId, producerEpoch };
  }

  protected get hasRecords(): boolean {
    return this.#queue.length > 0;
  }

  protected takeBatch(): Batch {
    const { batchBytes, recordBytes } = this.offering;
    const { clock, random, scheduler } = this.process;
    const records = this.#queue.splice(0, Math.floor(batchBytes / recordBytes));
    const timestampMs = Math.floor(clock.wallMs() - (scheduler.nowMs - records[0]!.dueMs));
    const identity = { ...this.#identity, timestampMs, isTransactional: this.transactionalId !== null };
    this.#identity.baseSequence += records.length;
    return { records, bytes: encodeNoise(records, identity, random) };
  }

  protected makeRequest({ bytes }: Batch): ProduceRequest {
    return { ...produceRequest(this.transactionalId, [{ log: this.ledger, bytes }]), timeoutMs: REQUEST_TIMEOUT_MS };
  }

  protected complete({ records, bytes }: Batch, response: ProduceResponse): void {
    for (const record of records) record.doneMs = this.site.scheduler.nowMs;
    this.ledger.acknowledge(Number(getPart(response).baseOffset), bytes, records);
  }
}

/** It has up to five requests in flight. */
export class Producer extends Writer {
  listUses(): readonly Use[] {
    return [{ target: this.ledger, part: "wal", through: this.leader.host }];
  }

  protected async run(): Promise<void> {
    this.leader = this.makeChannel(this.ledger);
    await this.begin(this.leader);
    const unacknowledged = new Set<Batch>();
    const findUnsent = () => unacknowledged.values().find(({ sentOn }) => sentOn?.isOpen !== true);
    for (;;) {
      while (findUnsent() === undefined && !(this.hasRecords && unacknowledged.size < IN_FLIGHT)) await this.bell.wait();
      const connection = await this.leader.open();
      const batch = findUnsent() ?? (this.hasRecords ? this.takeBatch() : undefined);
      if (batch === undefined) continue;
      unacknowledged.add(batch);
      void this.#send(connection, batch, unacknowledged);
    }
  }

  async #send(connection: SimConnection, batch: Batch, unacknowledged: Set<Batch>): Promise<void> {
    batch.sentOn = connection;
    const response = await connection.request(produceApi, PRODUCE_VERSION, this.makeRequest(batch)).catch(ignoreLoss);
    if (response !== false) {
      const { errorCode } = getPart(response);
      if (this.leader.accept(connection, "Produce", errorCode, response.throttleTimeMs) && unacknowledged.delete(batch))
        this.complete(batch, response);
    }
    this.bell.ring();
  }
}

/** Each transaction has all records that are waiting. They are done when it has committed. */
export class TransactionalProducer extends Writer {
  #coordinator!: Channel;

  listUses(): readonly Use[] {
    return [this.leader, this.#coordinator].map(({ target, host }) => ({ target, part: "wal", through: host }));
  }

  protected async run(): Promise<void> {
    const transactionalId = this.name;
    this.transactionalId = transactionalId;
    this.leader = this.makeChannel(this.ledger);
    this.#coordinator = this.makeChannel({ transactionalId });
    const { producerId, producerEpoch } = await this.begin(this.#coordinator);
    const addition = newAddPartitionsToTxnRequest({
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [newAddPartitionsToTxnTopic({ name: this.ledger.topic, partitions: [this.ledger.partition] })],
    });
    const end = newEndTxnRequest({ transactionalId, producerId, producerEpoch, committed: true });
    for (;;) {
      while (!this.hasRecords) await this.bell.wait();
      await this.#coordinator.ask(
        addPartitionsToTxnApi,
        3,
        addition,
        ({ resultsByTopicV3AndBelow }) => resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode,
      );
      const batch = this.takeBatch();
      const response = await this.leader.ask(produceApi, PRODUCE_VERSION, this.makeRequest(batch), (each) => getPart(each).errorCode);
      await this.#coordinator.ask(endTxnApi, 3, end, ({ errorCode }) => errorCode);
      this.complete(batch, response);
    }
  }
}
