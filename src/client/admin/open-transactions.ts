/** Lists the transactions that are open in partitions, says what to do about one, and aborts it. */
import { mistake } from "../../base/trouble.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { OPEN_TRANSACTIONS_CALL, type OpenTransactionFields } from "../../protocol/lag/lag-report.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../protocol/messages/init-producer-id.ts";
import { newWritableTxnMarker, writeTxnMarkersApi } from "../../protocol/messages/write-txn-markers.ts";
import { expectNone, kafkaTrouble } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { comparePartitions } from "./groups/group-view.ts";
import { noteMissing, type OnMissing } from "./groups/partition-bounds.ts";

export interface OpenTransaction extends OpenTransactionFields {
  /** The node id of the partition's owner. */
  readonly owner: number;
}

/** The shortest timeout that every cluster accepts. No transaction is begun with it. */
const FENCING_TIMEOUT_MS = 1;

/** By partition and first offset. Null: of all topics. `onUnserved` is called for a broker that does not know the call. */
export async function readOpenTransactions(
  client: KafkaClient,
  topics: readonly string[] | null,
  onMissing: OnMissing,
  onUnserved: (nodeId: number) => void = () => {},
): Promise<OpenTransaction[]> {
  if (topics?.length === 0) return [];
  const work = (await client.listBrokers()).map(async (owner) => {
    try {
      const answer = await askBroker(await client.broker(owner), OPEN_TRANSACTIONS_CALL, { topics });
      if (answer === undefined) onUnserved(owner);
      return answer?.transactions.map((each) => ({ ...each, owner })) ?? [];
    } catch (error) {
      noteMissing(error, onMissing);
      return [];
    }
  });
  return (await Promise.all(work)).flat().sort((left, right) => comparePartitions(left, right) || left.firstOffset - right.firstOffset);
}

/** The command names no transactional id, so it has no text that a client has chosen, and cannot end a later transaction. */
export function adviseOnTransaction(open: OpenTransactionFields): { readonly remedy: string; readonly command: string | null } {
  const command = `weir transaction abort --topic ${open.topic} --partition ${open.partition} --offset ${open.firstOffset}`;
  switch (open.state) {
    case "ongoing":
      return { remedy: "Let its producer commit, or restart the producer. An abort discards the records of the transaction.", command };
    case "hanging":
      return { remedy: "No coordinator knows it, so it never times out. An abort discards the records of the transaction.", command };
    case "ending":
      return { remedy: "It is decided, and ends when its coordinator reaches this partition. Check that all brokers run.", command: null };
    case "copied":
      return { remedy: "The topic is a copy. End the transaction in the source cluster of its link.", command: null };
    case "unknown":
      return { remedy: "Its coordinator has not answered. Check that all brokers run.", command: null };
  }
}

/**
 * An ongoing transaction is aborted by its coordinator in all partitions, and its producer is fenced. A hanging one
 * gets a marker in this partition. Rejects with a Trouble.
 */
export async function abortTransaction(client: KafkaClient, open: OpenTransaction): Promise<void> {
  const { state, transactionalId, coordinator, producer, topic, partition } = open;
  const failure = "the transaction was not aborted";
  if (state === "unknown") throw kafkaTrouble(ErrorCodes.COORDINATOR_NOT_AVAILABLE, failure);
  if (state === "ending" || state === "copied") throw mistake(`transaction-${state}`, failure, adviseOnTransaction(open).remedy);
  if (state === "ongoing") {
    if (transactionalId === null || coordinator === null)
      throw mistake("transactional-id-authorization-failed", failure, "you need WRITE on its transactional id");
    const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: FENCING_TIMEOUT_MS });
    const { errorCode } = await (await client.broker(coordinator)).request(initProducerIdApi, request, { max: 5 });
    // The coordinator answers this when it begins the abort. A blind retry could fence the producer's successor.
    if (errorCode !== ErrorCodes.CONCURRENT_TRANSACTIONS) expectNone(errorCode, failure);
    return;
  }
  if (producer === null) throw mistake("topic-authorization-failed", failure, `you need READ on topic ${topic}, and ALTER on the cluster`);
  const marker = newWritableTxnMarker({
    producerId: BigInt(producer.id),
    producerEpoch: producer.epoch,
    coordinatorEpoch: producer.coordinatorEpoch,
    transactionResult: false,
    topics: [{ name: topic, partitionIndexes: [partition] }],
  });
  const { markers } = await (await client.broker(open.owner)).request(writeTxnMarkersApi, { markers: [marker] });
  expectNone(markers[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCodes.UNKNOWN_SERVER_ERROR, failure);
}
