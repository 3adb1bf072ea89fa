/** The requests of one transactional id to its coordinator, in the versions before KIP-890, which every server has. */
import type { ClientConnection } from "../../client/client-connection.ts";
import { expectNone } from "../../client/client-troubles.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { ProducerIdentity } from "../../client/producer.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { addPartitionsToTxnApi, newAddPartitionsToTxnRequest } from "../../protocol/messages/add-partitions-to-txn.ts";
import { endTxnApi, newEndTxnRequest } from "../../protocol/messages/end-txn.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../protocol/messages/find-coordinator.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../protocol/messages/init-producer-id.ts";

const TRANSACTION_KEY = 1;
export const TRANSACTION_TIMEOUT_MS = 60_000;

/**
 * Sends the transaction requests of one transactional id to its coordinator. Each method makes one attempt, and rejects with a Trouble if
 * it fails.
 */
export class Transactions {
  readonly id: string;
  readonly #subject: string;
  readonly #coordinators = new WeakMap<KafkaClient, number>();

  constructor(id: string) {
    this.id = id;
    this.#subject = `transactional id ${id}`;
  }

  /** Initializes the producer id, which aborts the open transaction. */
  async init(client: KafkaClient): Promise<ProducerIdentity> {
    const request = newInitProducerIdRequest({ transactionalId: this.id, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS });
    const { errorCode, producerId, producerEpoch } = await (await this.#reach(client)).request(initProducerIdApi, request, { max: 4 });
    this.#expectNone(client, errorCode);
    return { producerId, producerEpoch };
  }

  async addPartitions(client: KafkaClient, identity: ProducerIdentity, name: string, partitions: number[]): Promise<void> {
    const request = newAddPartitionsToTxnRequest({
      v3AndBelowTransactionalId: this.id,
      v3AndBelowProducerId: identity.producerId,
      v3AndBelowProducerEpoch: identity.producerEpoch,
      v3AndBelowTopics: [{ name, partitions }],
    });
    const { resultsByTopicV3AndBelow } = await (await this.#reach(client)).request(addPartitionsToTxnApi, request, { max: 3 });
    const codes = resultsByTopicV3AndBelow[0]?.resultsByPartition.map(({ partitionErrorCode }) => partitionErrorCode) ?? [];
    const cause = codes.find((code) => code !== ErrorCodes.NONE && code !== ErrorCodes.OPERATION_NOT_ATTEMPTED);
    this.#expectNone(client, cause ?? codes[0] ?? ErrorCodes.UNKNOWN_SERVER_ERROR);
  }

  async end(client: KafkaClient, { producerId, producerEpoch }: ProducerIdentity, committed: boolean): Promise<void> {
    const request = newEndTxnRequest({ transactionalId: this.id, producerId, producerEpoch, committed });
    this.#expectNone(client, (await (await this.#reach(client)).request(endTxnApi, request, { max: 3 })).errorCode);
  }

  #expectNone(client: KafkaClient, code: number): void {
    if (code === ErrorCodes.NOT_COORDINATOR || code === ErrorCodes.COORDINATOR_NOT_AVAILABLE) this.#coordinators.delete(client);
    expectNone(code, this.#subject, undefined, true);
  }

  async #reach(client: KafkaClient): Promise<ClientConnection> {
    if (!this.#coordinators.has(client)) {
      const request = newFindCoordinatorRequest({ key: this.id, keyType: TRANSACTION_KEY });
      const { errorCode, errorMessage, nodeId } = await (await client.any()).request(findCoordinatorApi, request, { min: 1, max: 3 });
      expectNone(errorCode, this.#subject, errorMessage);
      this.#coordinators.set(client, nodeId);
    }
    return client.broker(this.#coordinators.get(client)!);
  }
}
